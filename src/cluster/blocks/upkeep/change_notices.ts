/**
 * Notifies the other nodes of two events that they cannot learn from a shared index. When this node
 * removes a reference to a block, the block's holders check whether they may delete it. When this
 * node may have lost blocks, their other holders send it new copies. A member that has missed a
 * notice is later asked to scan all of its blocks instead.
 */

import type { JsonObject } from "../../../base/json.ts";
import { isMemberKey, type MemberKey, type Members } from "../../members/member.ts";
import { type Peers, WRITE_CALL_MS } from "../../members/peers.ts";
import { succeeds } from "../../members/unavailable.ts";
import { decodeHashes, malformed } from "../../transport/message_fields.ts";
import type { BlockStore } from "../block.ts";
import type { Upkeep } from "./upkeep.ts";

const NOTICE_HASHES_MAX = 10_000;

export interface ChangeNoticesOptions {
  readonly membership:
    & Pick<Members, "others">
    & Record<"liveOthers" | "registeredOthers", () => readonly MemberKey[]>;
  readonly peers: Pick<Peers, "call">;
  readonly blocks: Pick<BlockStore, "generation" | "has" | "onLoss">;
  readonly upkeep: Pick<Upkeep, "noteChange" | "requestScanFor" | "requestRoutineScan">;
  /** The job that finds blocks of which no node has a copy. It receives every notice too. */
  readonly lossSearch?: {
    suspect(hashes: readonly string[]): void;
    requestFor(member: MemberKey): void;
  };
}

export class ChangeNotices {
  readonly #options: ChangeNoticesOptions;
  /**
   * For each member, the `generation` that it has last been notified of. The generation changes
   * when this node may have lost blocks that it cannot name, and the member must then scan.
   */
  readonly #notified = new Map<MemberKey, number>();
  /** The members that have missed a notice. */
  readonly #behind = new Set<MemberKey>();
  /** The hashes of the individual blocks that this node has lost since the last round. */
  readonly #lost = new Set<string>();
  /** The number of individual blocks that this node has lost since it started. */
  losses = 0;

  constructor(options: ChangeNoticesOptions) {
    this.#options = options;
    options.blocks.onLoss = (hash) => {
      this.#lost.add(hash);
      this.losses++;
    };
  }

  /** Whether all members know what this node may have lost, including those that are stopped. */
  get isDelivered(): boolean {
    const { membership, blocks: { generation } } = this.#options;
    return this.#lost.size === 0 &&
      membership.registeredOthers().every((other) => this.#notified.get(other) === generation);
  }

  /** Marks all members as notified. Call it after a restart in which no block was lost. */
  resume(): void {
    const { membership, blocks } = this.#options;
    for (const other of membership.others()) this.#notified.set(other, blocks.generation);
  }

  /** Whether a running member does not know yet that this node may have lost blocks. */
  get isPending(): boolean {
    const { membership, blocks } = this.#options;
    return this.#lost.size > 0 ||
      membership.liveOthers().some((other) => this.#notified.get(other) !== blocks.generation);
  }

  /** Notifies all nodes, including this one, that the blocks have lost a reference or a copy. */
  async notify(hashes: readonly string[]): Promise<void> {
    const { membership } = this.#options;
    this.#scheduleVisits(hashes);
    const live = new Set(membership.liveOthers());
    await Promise.all(
      membership.others().map(async (member) => {
        for (let start = 0; start < hashes.length; start += NOTICE_HASHES_MAX) {
          const data = { hashes: hashes.slice(start, start + NOTICE_HASHES_MAX) };
          if (live.has(member) && await this.#send(member, data)) continue;
          this.#behind.add(member);
          return;
        }
      }),
    );
  }

  /** Reports the lost blocks, and requests a scan from each running member that needs one. */
  async round(): Promise<void> {
    const { membership, blocks: { generation } } = this.#options;
    const lost = [...this.#lost];
    if (lost.length > 0) {
      await this.notify(lost);
      // A member that missed this notice gets an urgent scan, because a routine one is too slow
      // to restore the lost copies.
      for (const member of this.#behind) this.#notified.delete(member);
    }
    for (const hash of lost) this.#lost.delete(hash);
    await Promise.all(
      membership.liveOthers().map(async (member) => {
        const isUnaware = this.#notified.get(member) !== generation;
        if (isUnaware && await this.#send(member, { scan: "lost" })) {
          this.#notified.set(member, generation);
        }
        if (this.#behind.delete(member) && !await this.#send(member, { scan: "routine" })) {
          this.#behind.add(member);
        }
      }),
    );
  }

  /** Answers `block.changed`. */
  answer({ as, scan, hashes = [] }: JsonObject): void {
    const { upkeep, lossSearch } = this.#options;
    if (!isMemberKey(as)) throw malformed("the sender's member key");
    if (scan === "lost") {
      upkeep.requestScanFor(as);
      lossSearch?.requestFor(as);
    } else if (scan !== undefined) upkeep.requestRoutineScan();
    this.#scheduleVisits(decodeHashes(hashes, NOTICE_HASHES_MAX));
  }

  #scheduleVisits(hashes: readonly string[]): void {
    const { blocks, upkeep, lossSearch } = this.#options;
    lossSearch?.suspect(hashes);
    for (const hash of hashes) if (blocks.has(hash)) upkeep.noteChange(hash);
  }

  #send(member: MemberKey, data: JsonObject): Promise<boolean> {
    const message = { kind: "block.changed", data };
    return succeeds(this.#options.peers.call(member, message, WRITE_CALL_MS));
  }
}
