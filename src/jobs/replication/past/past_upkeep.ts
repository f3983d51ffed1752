/** Maintains the past of one target in the background: the bucket's record, and the expiry. */

import { isDeepStrictEqual } from "node:util";
import { backoffMs } from "../../../base/async/backoff.ts";
import { DAY_MS } from "../../../base/quantities.ts";
import type { FolderTree, ListedFolder } from "../../../store/folder_tree.ts";
import { findRule } from "../../../store/rules/replication_targets.ts";
import { admits, type DailyWindow, windowFor } from "../../daily_window.ts";
import {
  type KeyCopier,
  reasonOf,
  REPLICATION_PROBE_MS_MAX,
  type TargetContext,
} from "../key_copier.ts";
import type { PastProgress, Progress } from "../progress.ts";
import { encodeDocument } from "../server/reserved_objects.ts";
import { BUCKET_PAST, type BucketPast, reachOf, updateFolders } from "./bucket_past.ts";
import { retain } from "./key_past.ts";
import { addUsage, expirePast, type Keeping, scheduleExpiry } from "./past_keeper.ts";
import { eachPast, findBucketPast, type PastStorage } from "./past_storage.ts";

const RETRY_MS = 1_000;
const RETRY_MS_MAX = 900_000;

export interface PastUpkeepOptions extends TargetContext {
  readonly copier: KeyCopier;
  readonly past: PastProgress;
  readonly window?: DailyWindow | undefined;
}

/** Returns whether the bucket's record must be written, or states must be dropped. */
export function isUpkeepDue(
  progress: Progress,
  window: DailyWindow | undefined,
  nowMs: number,
): boolean {
  return isRecordDue(progress) || isExpiryDue(progress, window, nowMs);
}

export function isRecordDue({ past }: Readonly<Progress>): boolean {
  return past !== undefined &&
    (past.sinceMs === undefined || past.hasNewCoverage || past.foldersChangedMs !== undefined);
}

/** A crash can lose `dueMs`, so each comparison is followed by an expiry too. */
function isExpiryDue(
  { past, comparedMs }: Progress,
  window: DailyWindow | undefined,
  nowMs: number,
): boolean {
  if (past === undefined) return false;
  const { dueMs, expiredMs = 0, keepMs } = past;
  if (expiredMs < comparedMs && comparedMs <= nowMs) return true;
  if (dueMs === undefined) return false;
  const nextMs = Math.max(dueMs, expiredMs + Math.min(keepMs, DAY_MS));
  return admits(window && windowFor(window, keepMs), nextMs, nowMs);
}

export class PastUpkeep {
  readonly #options: PastUpkeepOptions;
  /** The record that the target has, once it has been read. */
  #record: BucketPast | undefined;
  #retry = { failures: 0, atMs: -Infinity };

  constructor(options: PastUpkeepOptions) {
    this.#options = options;
  }

  /** Does the work that is due, and sends no request otherwise. */
  async run(): Promise<void> {
    const { timers, progress, past, window, copier, destination, signal } = this.#options;
    if (timers.elapsed() < this.#retry.atMs) return;
    try {
      // The expiry comes first and ignores outages, because only it makes room on a full target.
      if (isExpiryDue(progress, window, timers.now())) await this.#expire();
      if (isRecordDue(progress) && progress.outage === undefined) {
        await destination.usePast?.((storage) => this.#writeRecord(storage));
      }
      past.error = undefined;
      this.#retry.failures = 0;
    } catch (error) {
      if (signal.aborted) return;
      const isDown = await copier.pauseIfDown();
      if (!isDown) past.error = reasonOf(error);
      const msMax = isDown ? REPLICATION_PROBE_MS_MAX : RETRY_MS_MAX;
      this.#retry.atMs = timers.elapsed() + backoffMs(this.#retry.failures++, RETRY_MS, msMax);
    }
  }

  async #writeRecord(storage: PastStorage): Promise<void> {
    const { store: { index: { tree } }, bucket, past, timers, copier } = this.#options;
    await copier.loadCoverage();
    const { keepMs, foldersChangedMs, coverage } = past;
    const nowMs = foldersChangedMs ?? timers.now();
    const found = this.#record ?? await findBucketPast(storage);
    const old = found === "damaged" ? undefined : found;
    const update = (hasTimes: boolean) =>
      tree && updateFolders(old?.folders, this.#covered(tree, hasTimes), keepMs, nowMs);
    // After an import, every file's time can differ from its object's. The latter then suffices.
    const folders = await update(true) ?? await update(false);
    const servedFolder = storage.holdsPaths ? tree?.findServedFolder(bucket) : undefined;
    const kept = folders ?? old?.folders;
    const record: BucketPast = {
      origin: storage.origin,
      sinceMs: old?.keepMs === keepMs ? old.sinceMs : old ? reachOf(old, nowMs) : nowMs,
      keepMs,
      ...(coverage && { coverage }),
      ...(servedFolder && { servedFolder }),
      ...(kept && { folders: kept }),
    };
    if (!isDeepStrictEqual(old, record)) await storage.write(BUCKET_PAST, encodeDocument(record));
    this.#record = record;
    past.sinceMs = record.sinceMs;
    if (past.coverage === coverage) past.hasNewCoverage = undefined;
    past.hasTooManyFolders = (tree && !folders) || undefined;
    if (past.foldersChangedMs === foldersChangedMs) past.foldersChangedMs = undefined;
  }

  /** Yields the folders and files that the target's rules cover. */
  async *#covered(tree: FolderTree, hasTimes: boolean): AsyncGenerator<ListedFolder> {
    const { bucket, target, signal } = this.#options;
    for await (const folder of tree.listFolders(bucket)) {
      signal.throwIfAborted();
      const files = folder.files.filter(({ key }) => findRule(target, key))
        .map((file) => hasTimes ? file : { key: file.key, mode: file.mode });
      if (files.length > 0 || findRule(target, folder.prefix)) yield { ...folder, files };
    }
  }

  /** Thins out and expires all keys, and counts what remains. */
  async #expire(): Promise<void> {
    const { past, timers, copier, destination, signal } = this.#options;
    const [{ keepMs }, nowMs] = [past, timers.now()];
    const before = { ...past };
    const keeping: Keeping = { keepMs, nowMs, usage: { objects: 0, bytes: 0 } };
    // Concurrent changes set `dueMs` again. Without `expiredMs`, an interrupted run is repeated.
    past.dueMs = past.expiredMs = undefined;
    await destination.usePast?.((storage) =>
      eachPast(storage, signal, async (found) => {
        const { key, states } = found;
        if (keepMs === 0 || retain(states, keepMs, nowMs).length < states.length) {
          return await copier.exclusively(key, () => expirePast(storage, key, keeping));
        }
        // The states that were replaced during this run have already adjusted the usage.
        addUsage(keeping, states.filter(({ untilMs = 0 }) => untilMs <= nowMs), 1);
        scheduleExpiry(keeping, found);
      })
    );
    const { objects, bytes, dueMs } = keeping.usage;
    past.objects = Math.max(0, past.objects - before.objects + objects);
    past.bytes = Math.max(0, past.bytes - before.bytes + bytes);
    if (dueMs !== undefined) past.dueMs = Math.min(dueMs, past.dueMs ?? Infinity);
    past.expiredMs = nowMs;
  }
}
