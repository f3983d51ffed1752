/** Allocates the sequence numbers of a node's change feed. They increase and are never reused. */

import type { Random } from "../../../base/async/clock.ts";
import type { GroupCommit } from "../../../base/disk/group_commit.ts";

export const FEED_STEP = 1_000_000; // sequence numbers of the change feed reserved at a time

interface FeedRow {
  readonly id: string;
  readonly ceiling: number;
}

const ID_BYTES = 16;

export class RecordFeed {
  /** See RecordStore.feedId. */
  readonly id: string;
  readonly #group: GroupCommit;
  #lastSeq: number;
  /**
   * A persisted upper bound on the issued sequence numbers, which is raised half a step before they
   * reach it. A restart resumes from here, because other nodes may have seen numbers whose changes
   * a crash rolled back.
   */
  #ceiling: number;

  private constructor(group: GroupCommit, { id, ceiling }: FeedRow) {
    this.id = id;
    this.#group = group;
    this.#lastSeq = ceiling;
    this.#ceiling = ceiling + FEED_STEP;
  }

  static async open(group: GroupCommit, random: Random): Promise<RecordFeed> {
    const { statements } = group;
    const row = await group.transact(() => {
      const known = statements.get<FeedRow>("SELECT id, ceiling FROM feed");
      const row = known ?? { id: random.bytes(ID_BYTES).toHex(), ceiling: 0 };
      if (known === undefined) {
        statements.run("INSERT INTO feed(id, ceiling) VALUES(?, 0)", row.id);
      }
      statements.run("UPDATE feed SET ceiling = ?", row.ceiling + FEED_STEP);
      return row;
    });
    return new RecordFeed(group, row);
  }

  get lastSeq(): number {
    return this.#lastSeq;
  }

  /** Returns the next sequence number. Must be called in the transaction that makes the change. */
  next(): number {
    this.#lastSeq++;
    if (this.#ceiling - this.#lastSeq < FEED_STEP / 2) {
      const ceiling = this.#lastSeq + FEED_STEP;
      this.#group.statements.run("UPDATE feed SET ceiling = ?", ceiling);
      this.#group.onCommit(() => this.#ceiling = ceiling);
    }
    return this.#lastSeq;
  }
}
