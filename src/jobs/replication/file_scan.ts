/**
 * Discovers files that were changed by hand. Listing a bucket makes the store compare its catalog
 * with the files, and the store queues every file that is new or changed.
 */

import { yieldToEventLoop } from "../../base/async/concurrency.ts";
import { count } from "../../base/quantities.ts";
import type { ListPosition } from "../../store/object_store.ts";
import { commonPrefix, holdsVersions } from "../../store/rules/replication_targets.ts";
import type { TargetContext } from "./key_copier.ts";
import type { FileSearch, WatchGap } from "../../store/key_index.ts";
import { hashFolders } from "./past/bucket_past.ts";

const SCAN_BATCH = 1000;
/** The delay that the manual promises. A longer one is shown in the status. */
const PROMISED_DELAY_MS = 60_000;

/** The pause between searches: at least `msMin`, and `share` times the duration of a search. */
const RESTS = {
  found: { msMin: 0, share: 10 },
  watched: { msMin: 6_000, share: 10 },
  paused: { msMin: 30_000, share: 30 },
  failed: { msMin: 30_000, share: 100 },
} as const;

type ScanContext = Omit<TargetContext, "destination" | "log">;

/** The searches of one bucket. An instance outlives the replicators of its target. */
export class FileScan {
  #endedMs = -Infinity;
  /** The last two durations. The shorter one counts, because a search also hashes new files. */
  #durationsMs: readonly [number, number] = [0, 0];
  #search: FileSearch | undefined;
  #gap: WatchGap | undefined;
  /** The hash of the folders, and the time of the search that read them. */
  #folders: { hash: string; timeMs: number } | undefined;

  /** Whether a search has completed, and so found the files that changed before the start. */
  get hasScanned(): boolean {
    return this.#endedMs > -Infinity;
  }

  /** The real delay and its reason, if the bucket is not watched or is slow to search. */
  get note(): string | undefined {
    const gap = this.#gap;
    const tookMs = Math.min(...this.#durationsMs);
    const intervalMs = this.#restMs(gap?.kind ?? "watched") + tookMs;
    const delay = `changes by other programs are searched for every ${formatSeconds(intervalMs)}`;
    if (gap?.kind === "failed") return `${delay}, because the bucket is not watched: ${gap.reason}`;
    if (intervalMs <= PROMISED_DELAY_MS) return undefined;
    return `${delay} at most, because a search takes ${formatSeconds(tookMs)}`;
  }

  /** Searches the bucket if it may have changed. It is cheap enough to be called every second. */
  async runIfDue(context: ScanContext): Promise<void> {
    const { store: { index: { fileChanges } }, bucket, target, progress, timers } = context;
    const gap = this.#gap = fileChanges ? fileChanges.findWatchGap(bucket) : { kind: "paused" };
    this.#reportFolders(context);
    const startedMs = timers.elapsed();
    const restMs = this.#restMs(progress.hasFoundFiles ? "found" : gap?.kind ?? "watched");
    if (startedMs < this.#endedMs + restMs) return;
    this.#search ??= fileChanges?.openSearch(bucket, holdsVersions(target)) ??
      ((search) => search());
    await this.#search(async () => {
      await this.#readFolders(context);
      await listAll(context);
      this.#endedMs = timers.elapsed();
      this.#durationsMs = [this.#durationsMs[1], this.#endedMs - startedMs];
    }, gap?.kind === "failed");
    progress.hasFoundFiles = false;
  }

  async #readFolders(context: ScanContext): Promise<void> {
    const { store: { index: { tree } }, bucket, progress, timers } = context;
    if (tree === undefined || progress.past === undefined) return;
    const timeMs = timers.now();
    this.#folders = { hash: await hashFolders(tree.listFolders(bucket)), timeMs };
    this.#reportFolders(context);
  }

  #reportFolders({ progress: { past } }: ScanContext): void {
    if (!past || !this.#folders || past.foldersHash === this.#folders.hash) return;
    past.foldersHash = this.#folders.hash;
    past.foldersChangedMs = this.#folders.timeMs;
  }

  #restMs(kind: keyof typeof RESTS): number {
    const { msMin, share } = RESTS[kind];
    return Math.max(msMin, share * Math.min(...this.#durationsMs));
  }
}

async function listAll({ store, bucket, target, signal }: ScanContext): Promise<void> {
  const query = { prefix: commonPrefix(target), delimiter: "", limit: SCAN_BATCH };
  for (let after: ListPosition | undefined = { kind: "start" }; after !== undefined;) {
    signal.throwIfAborted();
    after = (await store.list(bucket, { ...query, after })).next;
    await yieldToEventLoop();
  }
}

function formatSeconds(ms: number): string {
  return count(Math.round(ms / 1000), "second");
}
