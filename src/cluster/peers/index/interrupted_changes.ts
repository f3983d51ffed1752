/**
 * Completes the changes whose proposer failed after the commit, if no request for the key does.
 * Until then, listings lack the change, and a removed version keeps its blocks.
 */

import type { Timers } from "../../../base/async/timers.ts";
import { succeeds } from "../../members/unavailable.ts";
import type { RecordStore } from "../records/content_store.ts";
import { versionMs } from "../records/hybrid_clock.ts";
import { type ClusterRecord, nameKey, nameOf, type RecordName } from "../records/record.ts";
import { completeWrites, type KeyReadOptions } from "./key_read.ts";
import { isOutstanding, pendingWrites } from "./pending_writes.ts";

/** The number of keys that are watched in one round, and of changes examined after a start. */
const WATCHED_MAX = 10_000;

export interface InterruptedChangesOptions extends KeyReadOptions {
  readonly records: Pick<RecordStore, "find" | "changesAfter" | "lastSeq">;
  readonly timers: Timers;
  readonly tombstoneAgeMs: number;
}

export class InterruptedChanges {
  readonly #options: InterruptedChangesOptions;
  /** The keys that have changed since the last round. Their proposers get one more round. */
  #recent = new Map<string, RecordName>();
  #due: Map<string, RecordName> | undefined;

  constructor(options: InterruptedChangesOptions) {
    this.#options = options;
  }

  /** Watches the keys among newly applied records that have pending writes. */
  track(records: readonly ClusterRecord[]): void {
    for (const record of records) {
      if (record.kind !== "object" || pendingWrites(record).length === 0) continue;
      if (this.#recent.size < WATCHED_MAX) this.#recent.set(nameKey(record), nameOf(record));
    }
  }

  async round(): Promise<void> {
    const due = this.#due?.values() ?? this.#lastChanged();
    this.#due = this.#recent;
    this.#recent = new Map();
    let hasFailed = false;
    for (const name of due) {
      const key = this.#options.records.find(name);
      if (key === undefined || !this.#isInterrupted(key)) continue;
      // Without a quorum, the other keys would only wait for the same timeout.
      hasFailed ||= !await succeeds(completeWrites(this.#options, name));
      if (hasFailed) this.track([key]);
    }
  }

  /** Returns the keys that changed last, because all nodes may have stopped simultaneously. */
  #lastChanged(): RecordName[] {
    const { records } = this.#options;
    return records.changesAfter(Math.max(0, records.lastSeq - WATCHED_MAX), WATCHED_MAX)
      .flatMap(({ name }) => name.kind === "object" ? [name] : []);
  }

  #isInterrupted(key: ClusterRecord): boolean {
    const { records, timers, tombstoneAgeMs } = this.#options;
    // An old marker may come from a returning node that missed its deletion and the purge.
    const isOld = versionMs(key.version) < timers.now() - tombstoneAgeMs;
    return pendingWrites(key).some((write) =>
      !(isOld && write.kind === "marker") && isOutstanding(write, records.find(write.name))
    );
  }
}
