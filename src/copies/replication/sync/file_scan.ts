/**
 * Discovers files that were changed by hand. Looking up a key or listing a prefix makes the store
 * compare its catalog with those files, and the store queues every file that is new or changed. A
 * search reads only what the watcher has named, unless the watcher may have missed something. It
 * leaves the hash of a large file that is new or has another size to the file's copy.
 */

import { eachLimited, yieldToEventLoop } from "../../../base/async/concurrency.ts";
import { sleep } from "../../../base/async/timers.ts";
import { count } from "../../../base/quantities.ts";
import type { Omission } from "../../../store/folder_tree.ts";
import type { QueuedEvent } from "../../../store/model.ts";
import type { KeyAddress, ListPosition } from "../../../store/object_store.ts";
import { commonPrefix, findRule, holdsVersions } from "../../../store/rules/replication_targets.ts";
import type { TargetContext } from "./key_copier.ts";
import type { FileChanges, SearchCursor, SearchScope, WatchGap } from "../../../store/key_index.ts";
import type { BucketTarget } from "../targets/destination.ts";
import { FolderHashes, listCovered } from "./folder_hashes.ts";
import { folderPrefixOf } from "../../../base/disk/paths.ts";
import type { SearchRecord } from "../targets/progress_records.ts";

const SCAN_BATCH = 1000;
const LOOKUP_CONCURRENCY = 16;
/** The pause after two searches of the same file, which bounds the copies of a busy file. */
const REPORTED_REST_MS = 3_000;
/** The time within which the watcher usually reports a change. */
const REPORT_DELAY_MS = 200;

/**
 * The pause between two searches of all files. It depends on the number of keys, because the
 * duration of a search also reflects any other load. A known change cuts it to a tenth.
 */
const REST_MS_PER_KEY = 3;
const REST_MS_MIN = 30_000;

const UNWATCHED: SearchCursor = {
  findLapse: () => "unwatched",
  hasReports: () => false,
  searchAll: (search) => search(),
  searchReported: () => Promise.resolve(),
};

/** The files and folders that a search cannot turn into objects, so that no copy gets them. */
export interface LeftOut {
  readonly total: number;
  readonly first: Omission;
}

type ScanContext = Omit<TargetContext, "destination" | "log">;

/** Records that files were changed by hand, which makes the next search of all files due sooner. */
export function noteFoundFiles(record: SearchRecord): void {
  record.hasFoundFiles = true;
}

/** The searches of one bucket. An instance outlives the replicators of its target. */
export class FileScan {
  #cursor: SearchCursor | undefined;
  /** The ends of the last search, and of the last search of all files. */
  #endedMs = -Infinity;
  #wholeEndedMs = -Infinity;
  /** The number of keys that the last search of all files listed. */
  #keyCount = 0;
  /** The sequence number of the last queue entry that preceded the last complete search. */
  #searched = 0;
  /** The last entry that waits for a search, and whether the last search served such an entry. */
  #awaited = 0;
  #wasAwaited = false;
  #isSearching = false;
  /** The files that the last search was given, and whether one of them keeps changing. */
  #lastKeys: ReadonlySet<string> = new Set();
  #isRepeated = false;
  #gap: WatchGap | undefined;
  /** The start of the last complete search, which left no change undiscovered. */
  #completeMs: number | undefined;
  /** The watcher's count of reports at the start of the last search. */
  #reports = Infinity;
  readonly #folders = new FolderHashes();
  /** The start of the latest wait, and that of the latest wait that a search has followed. */
  #requestedMs = -Infinity;
  #servedMs = -Infinity;
  /** The last queue entry that a wait depends on. */
  #urgentSequence = 0;
  /** The error of the last search for a wait, if that failed. */
  error: unknown;
  /** The entries that the last search for a wait had to skip, if there were any. */
  leftOut: LeftOut | undefined;

  /** Whether a search has completed, and so found the files that changed before the start. */
  get hasScanned(): boolean {
    return this.#completeMs !== undefined;
  }

  /** Whether a search is running or costs little, so that even a small file may wait for it. */
  get pairsSoon(): boolean {
    return this.#isSearching || this.#cursor?.findLapse() === undefined;
  }

  /** The real delay and its reason, if the bucket is not watched. */
  get note(): string | undefined {
    const gap = this.#gap;
    const restMs = this.#restMs(false);
    const seconds = count(Math.round(restMs / 1000), "second");
    const delay = `changes by other programs are searched for every ${seconds}`;
    if (gap?.kind === "failed") return `${delay}, because the bucket is not watched: ${gap.reason}`;
    return gap && restMs > 2 * REST_MS_MIN ? `${delay} while the bucket is busy` : undefined;
  }

  /** Returns whether the watcher has reported a change that a search has yet to queue. */
  isOutdated(changes: FileChanges | undefined, { bucket, target }: BucketTarget): boolean {
    return this.#folders.hasUnread || this.#folders.hardLinks.unresolvedMs < Infinity ||
      target.rules.some(({ isEnabled, prefix }) =>
        isEnabled && (changes?.countReports(bucket, prefix) ?? 0) > this.#reports
      );
  }

  /** Returns the time of the last search, unless a watch has covered all the time since then. */
  findUnwatchedMs(): number | undefined {
    const lapse = this.#cursor?.findLapse();
    return lapse === undefined || lapse === "routine" ? undefined : this.#completeMs;
  }

  /** Returns whether a complete search has followed the queue entry, and requests one otherwise. */
  ensureSearched({ sequencer }: QueuedEvent): boolean {
    const isSearched = parseInt(sequencer, 16) <= this.#searched;
    if (!isSearched) this.#awaited = Math.max(this.#awaited, parseInt(sequencer, 16));
    return isSearched;
  }

  /**
   * Returns the last queue entry after a search of all files that followed the start of a wait.
   * Otherwise, it makes that search due. A watcher cannot replace it, as some changes cause no
   * event.
   */
  requireSearch(sinceMs: number): number | undefined {
    this.#requestedMs = Math.max(this.#requestedMs, sinceMs);
    return sinceMs <= this.#servedMs ? this.#urgentSequence : undefined;
  }

  /** Returns whether a wait depends on the queue entry. */
  isUrgent({ sequencer }: QueuedEvent): boolean {
    return parseInt(sequencer, 16) <= this.#urgentSequence;
  }

  /** Has the copy's past record the date of a file that was written through S3. */
  noteDated(key: string): void {
    this.#folders.noteDated(key);
  }

  /** Searches what may have changed. It is cheap enough to be called every second. */
  async runIfDue(context: ScanContext): Promise<void> {
    const { store: { index: { fileChanges, moves } }, bucket, target, progress, timers } = context;
    const cursor = this.#cursor ??= fileChanges?.openCursor(bucket, holdsVersions(target)) ??
      UNWATCHED;
    this.#gap = fileChanges ? fileChanges.findWatchGap(bucket) : { kind: "paused" };
    const lapse = cursor.findLapse();
    const startedMs = timers.elapsed();
    const isAwaited = this.#awaited > this.#searched;
    const isWatched = lapse === undefined || lapse === "routine";
    const isLinkDue = startedMs >= this.#folders.hardLinks.unresolvedMs + REPORTED_REST_MS;
    // The start of a watch counts as a known change, because one more search closes its gap.
    const isKnown = isAwaited || isLinkDue || progress.hasFoundFiles || lapse === "overflow" ||
      this.#gap === undefined;
    // Only a search of all files closes a gap in the watch, or finds the other names of a hard
    // link. Until that is due, the reported files are still searched.
    if (this.#requestedMs > this.#servedMs) await this.#searchForWait(context, cursor);
    else if ((lapse || isLinkDue) && startedMs >= this.#wholeEndedMs + this.#restMs(isKnown)) {
      await this.#searchAll(context, cursor);
    } else if (cursor.hasReports() || (isAwaited && isWatched)) {
      // A second search confirms the findings of the first one immediately, but a third one waits.
      const isUrgent = isAwaited && !this.#wasAwaited;
      if (isUrgent || !this.#isRepeated || startedMs >= this.#endedMs + REPORTED_REST_MS) {
        const searched = isWatched ? moves?.lastSequence() ?? Infinity : undefined;
        // A request may have queued one half of a move before the watcher has reported the other.
        if (isAwaited) await sleep(timers, REPORT_DELAY_MS, context.signal);
        await cursor.searchReported((scope) => this.#search(context, scope, searched));
      }
    }
    // The watcher names any further files that were changed by hand.
    if (isWatched && this.#awaited <= this.#searched) noteSearched(progress);
    await this.#folders.update(context);
  }

  async #searchForWait(context: ScanContext, cursor: SearchCursor): Promise<void> {
    const { store: { index }, bucket } = context;
    const requestedMs = this.#requestedMs;
    try {
      await index.expireScans?.(bucket);
      await this.#searchAll(context, cursor);
      this.leftOut = await findLeftOut(context);
    } catch (error) {
      this.error = error;
      throw error;
    }
    this.error = undefined;
    this.#servedMs = requestedMs;
    this.#urgentSequence = index.moves?.lastSequence() ?? Infinity;
  }

  async #searchAll(context: ScanContext, cursor: SearchCursor): Promise<void> {
    const searched = context.store.index.moves?.lastSequence() ?? Infinity;
    await cursor.searchAll(() => this.#search(context, undefined, searched));
    this.#wholeEndedMs = this.#endedMs;
    noteSearched(context.progress);
  }

  /**
   * Searches the scope, or all files. `searched` is the last queue entry that precedes the search,
   * or undefined if something outside the scope may have changed too.
   */
  async #search(
    context: ScanContext,
    scope: SearchScope | undefined,
    searched: number | undefined,
  ): Promise<void> {
    const { store: { index: { fileChanges, moves } }, bucket, target, timers, signal } = context;
    const isComplete = searched !== undefined;
    const timeMs = timers.now();
    const reports = fileChanges?.countReports(bucket) ?? 0;
    if (isComplete) this.#wasAwaited = this.#awaited > this.#searched;
    const keys = new Set(scope?.keys).difference(
      new Set(scope?.trees.map((it) => it.slice(0, -1))),
    );
    this.#isRepeated = !keys.isDisjointFrom(this.#lastKeys);
    this.#lastKeys = keys;
    const own = commonPrefix(target);
    try {
      this.#isSearching = true;
      if (scope === undefined) this.#keyCount = await listAll(context, own);
      for (const tree of scope?.trees ?? []) {
        if (tree.startsWith(own)) await listAll(context, tree);
        else if (own.startsWith(tree)) await listAll(context, own);
      }
      const linked = scope ? this.#folders.hardLinks.listNames(scope.keys, scope.trees) : [];
      const named = [...scope?.keys ?? [], ...linked];
      if (named.length > 0) await this.#lookUp(context, named);
      await moves?.pair(bucket, own, searched ?? 0);
    } finally {
      this.#isSearching = false;
      // A search that keeps failing must not hold up the queue.
      if (isComplete && !signal.aborted) this.#searched = searched;
    }
    this.#folders.noteChanged(scope);
    await this.#folders.update(context);
    if (isComplete) this.#completeMs = timeMs;
    this.#reports = reports;
    this.#endedMs = timers.elapsed();
  }

  /** Also looks up all symbolic links, whose objects change without an event for their names. */
  async #lookUp({ store, bucket, target, signal }: ScanContext, named: readonly string[]) {
    const links = new Map(this.#folders.listLinks().map((link) => [link.key, link]));
    const keys = [...new Set([...named, ...links.keys()])].filter((key) => findRule(target, key));
    await eachLimited(keys, LOOKUP_CONCURRENCY, async (key) => {
      signal.throwIfAborted();
      const modifiedMs = await findModifiedMs(store.index, { bucket, key }).catch(async () => {
        // A listing tolerates a file that is unreadable or keeps changing, but no outage.
        await store.list(bucket, {
          prefix: key,
          delimiter: "",
          limit: 1,
          after: { kind: "start" },
        });
      });
      if (!links.has(key) || links.get(key)?.modifiedMs === modifiedMs) return;
      this.#folders.noteChanged({ trees: [], parents: [folderPrefixOf(key)] });
    });
  }

  #restMs(isKnown: boolean): number {
    const restMs = REST_MS_PER_KEY * this.#keyCount;
    return isKnown ? restMs / 10 : Math.max(REST_MS_MIN, restMs);
  }
}

function noteSearched(record: SearchRecord): void {
  record.hasFoundFiles = false;
}

/** Records the key's file, and returns the time of its object. */
async function findModifiedMs(
  index: ScanContext["store"]["index"],
  address: KeyAddress,
): Promise<number | undefined> {
  const unhashedMs = await index.recordUnhashed?.(address);
  if (unhashedMs !== undefined) return unhashedMs;
  const found = await index.find(address);
  return found?.kind === "object" ? found.info.modifiedMs : undefined;
}

/** Walks the folders, because a listing silently skips an unreadable folder or an invalid name. */
async function findLeftOut(context: ScanContext): Promise<LeftOut | undefined> {
  const { tree } = context.store.index;
  if (tree === undefined) return undefined;
  let leftOut: LeftOut | undefined;
  for await (const { extras = [] } of listCovered(tree, context, false)) {
    for (const extra of extras) {
      if ("target" in extra || extra.outcome !== "leftOut") continue;
      leftOut = { total: (leftOut?.total ?? 0) + 1, first: leftOut?.first ?? extra };
    }
  }
  return leftOut;
}

/** Returns the number of keys. */
async function listAll({ store, bucket, signal }: ScanContext, prefix: string): Promise<number> {
  let keyCount = 0;
  const query = { prefix, delimiter: "", limit: SCAN_BATCH, skipsLargeFiles: true };
  for (let after: ListPosition | undefined = { kind: "start" }; after !== undefined;) {
    signal.throwIfAborted();
    const page = await store.list(bucket, { ...query, after });
    keyCount += page.entries.length;
    after = page.next;
    await yieldToEventLoop();
  }
  return keyCount;
}
