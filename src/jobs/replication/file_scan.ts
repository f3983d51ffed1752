/**
 * Discovers files that were changed by hand. Listing a bucket makes the store compare its catalog
 * with the files, and the store queues every file that is new or changed.
 */

import { yieldToEventLoop } from "../../base/async/concurrency.ts";
import type { ListPosition } from "../../store/object_store.ts";
import { commonPrefix } from "../../store/rules/replication_targets.ts";
import type { TargetContext } from "./key_copier.ts";
import type { FileSearch } from "../../store/key_index.ts";

const SCAN_BATCH = 1000;
export const REPLICATION_SCAN_MS_MIN = 60_000; // the shortest interval between searches
const REPLICATION_SCAN_SHARE = 100; // the interval as a multiple of a search's duration
const REPLICATION_RESCAN_SHARE = 10; // the corresponding multiple after a changed file was found

type ScanContext = Omit<TargetContext, "destination" | "log">;

/** The searches of one bucket. An instance outlives the replicators of its target. */
export class FileScan {
  #last = { endedMs: -Infinity, tookMs: 0 };
  #search: FileSearch | undefined;

  /** Whether a search has completed, and so found the files that changed before the start. */
  get hasScanned(): boolean {
    return this.#last.endedMs > -Infinity;
  }

  async runIfDue({ store, bucket, target, progress, timers, signal }: ScanContext): Promise<void> {
    const { endedMs, tookMs } = this.#last;
    const restMs = progress.hasFoundFiles
      ? tookMs * REPLICATION_RESCAN_SHARE
      : Math.max(REPLICATION_SCAN_MS_MIN, tookMs * REPLICATION_SCAN_SHARE);
    const startedMs = timers.elapsed();
    if (startedMs < endedMs + restMs) return;
    const query = { prefix: commonPrefix(target), delimiter: "", limit: SCAN_BATCH };
    this.#search ??= store.index.fileChanges?.openSearch(bucket) ?? ((search) => search());
    await this.#search(async () => {
      for (let after: ListPosition | undefined = { kind: "start" }; after !== undefined;) {
        signal.throwIfAborted();
        after = (await store.list(bucket, { ...query, after })).next;
        await yieldToEventLoop();
      }
    });
    progress.hasFoundFiles = false;
    this.#last = { endedMs: timers.elapsed(), tookMs: timers.elapsed() - startedMs };
  }
}
