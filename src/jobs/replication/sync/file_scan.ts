/**
 * Discovers files that were changed by hand. Listing a bucket makes the store compare its catalog
 * with the files, and the store queues every file that is new or changed.
 */

import { yieldToEventLoop } from "../../../base/async/concurrency.ts";
import { count } from "../../../base/quantities.ts";
import type { FolderTree, ListedFolder } from "../../../store/folder_tree.ts";
import type { QueuedEvent } from "../../../store/model.ts";
import type { ListPosition } from "../../../store/object_store.ts";
import { commonPrefix, findRule, holdsVersions } from "../../../store/rules/replication_targets.ts";
import type { TargetContext } from "./key_copier.ts";
import type { FileChanges, FileSearch, WatchGap } from "../../../store/key_index.ts";
import type { BucketTarget } from "../targets/destination.ts";
import { hashFolders } from "../past/bucket_past.ts";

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
  /** The sequence number of the last queue entry that preceded the last search. */
  #searched = 0;
  /** The last entry that waits for a search, and whether the last search served such an entry. */
  #awaited = 0;
  #wasAwaited = false;
  #gap: WatchGap | undefined;
  /** The time and the watcher's counters at the start of the last complete search. */
  #last: { timeMs: number; revision: number | undefined; reports: number | undefined } | undefined;
  /** The hash of the folders, and the time of the search that read them. */
  #folders: { hash: string; timeMs: number } | undefined;

  /** Whether a search has completed, and so found the files that changed before the start. */
  get hasScanned(): boolean {
    return this.#last !== undefined;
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

  /** Returns whether the watcher has reported a change that a search has yet to queue. */
  isOutdated(changes: FileChanges | undefined, { bucket, target }: BucketTarget): boolean {
    const searched = this.#last?.reports ?? Infinity;
    return target.rules.some(({ isEnabled, prefix }) =>
      isEnabled && (changes?.countReports(bucket, prefix) ?? 0) > searched
    );
  }

  /** Returns the time of the last search, unless a watch has covered all the time since then. */
  findUnwatchedMs(changes: FileChanges | undefined, bucket: string): number | undefined {
    const isWatched = changes?.revisionOf(bucket) === this.#last?.revision &&
      changes?.findWatchGap(bucket) === undefined;
    return isWatched ? undefined : this.#last?.timeMs;
  }

  /** Returns whether a whole search has followed the queue entry, and requests one otherwise. */
  ensureSearched({ sequencer }: QueuedEvent): boolean {
    const isSearched = parseInt(sequencer, 16) <= this.#searched;
    if (!isSearched) this.#awaited = Math.max(this.#awaited, parseInt(sequencer, 16));
    return isSearched;
  }

  /** Searches the bucket if it may have changed. It is cheap enough to be called every second. */
  async runIfDue(context: ScanContext): Promise<void> {
    const { store: { index: { fileChanges, moves } }, bucket, target, progress, timers } = context;
    const gap = this.#gap = fileChanges ? fileChanges.findWatchGap(bucket) : { kind: "paused" };
    this.#reportFolders(context);
    const startedMs = timers.elapsed();
    const isAwaited = this.#awaited > this.#searched;
    const kind = this.isOutdated(fileChanges, context) || gap === undefined ? "watched" : gap.kind;
    const restMs = this.#restMs(isAwaited || progress.hasFoundFiles ? "found" : kind);
    // The first copy lists every file itself, so further searches only have to keep up with edits.
    const firstRestMs = Math.min(PROMISED_DELAY_MS, RESTS.watched.share * this.#durationsMs[1]);
    if (progress.comparedMs === 0 && !isAwaited && startedMs < this.#endedMs + firstRestMs) return;
    // A second search confirms the findings of the first one immediately, but a third one waits.
    if (startedMs < this.#endedMs + restMs && (!isAwaited || this.#wasAwaited)) return;
    this.#search ??= fileChanges?.openSearch(bucket, holdsVersions(target)) ??
      ((search) => search());
    await this.#search(async () => {
      const searched = moves?.lastSequence() ?? Infinity;
      const start = {
        timeMs: timers.now(),
        revision: fileChanges?.revisionOf(bucket),
        reports: fileChanges?.countReports(bucket),
      };
      this.#wasAwaited = isAwaited;
      try {
        await this.#readFolders(context);
        await listAll(context);
        await moves?.pair(bucket, commonPrefix(target), searched);
      } finally {
        // A search that keeps failing must not hold up the queue.
        if (!context.signal.aborted) this.#searched = searched;
      }
      this.#last = start;
      this.#endedMs = timers.elapsed();
      this.#durationsMs = [this.#durationsMs[1], this.#endedMs - startedMs];
    }, isAwaited || gap?.kind === "failed");
    progress.hasFoundFiles = false;
  }

  async #readFolders(context: ScanContext): Promise<void> {
    const { store: { index: { tree } }, progress, timers } = context;
    if (tree === undefined || progress.past === undefined) return;
    const timeMs = timers.now();
    this.#folders = { hash: await hashFolders(listCovered(tree, context, true)), timeMs };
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

/** Yields the folders and files that the target's rules cover. */
export async function* listCovered(
  tree: FolderTree,
  { bucket, target, signal }: Pick<TargetContext, "bucket" | "target" | "signal">,
  hasTimes: boolean,
): AsyncGenerator<ListedFolder> {
  for await (const folder of tree.listFolders(bucket)) {
    signal.throwIfAborted();
    const files = folder.files.filter(({ key }) => findRule(target, key))
      .map(({ times, ...file }) => hasTimes && times ? { ...file, times } : file);
    const extras = folder.extras?.filter(({ key }) => findRule(target, key));
    const isCovered = files.length > 0 || extras?.length || findRule(target, folder.prefix);
    if (isCovered) yield { ...folder, files, extras };
  }
}
