/**
 * Hashes in the background the files that were added by hand and got a placeholder ETag, because a
 * request could not wait for their hash. The ETag stays the same. The first hash proves nothing
 * about the bytes, but later damage is detected with it. The job also compares the files whose
 * times have changed with their recorded hashes, if no request has done so, and after a start it
 * learns the sums of the files that have none.
 */

import { LRUCache } from "lru-cache";
import { sleep, systemTimers } from "../../base/async/timers.ts";
import { msUntilNextMtime } from "../catalog/file_evidence.ts";
import { isUnreadable } from "../../base/disk/files.ts";
import { S3Error } from "../../base/errors.ts";
import type { CheckWatch } from "../../jobs/maintenance/check.ts";
import { hashStateOf, NOT_HASHED, withHashState } from "../../store/etag_hash.ts";
import { BUSY_FILE_BYTES_MIN } from "../../store/key_index.ts";
import { objectId } from "../../store/names.ts";
import type { KeyAddress, ObjectInfo } from "../../store/object_store.ts";
import type { VersionRow } from "../../store/rows/catalog_rows.ts";
import { describesFile, objectInfo, updatedMeta } from "../../store/rows/object_row.ts";
import { ADOPTED_HASH_BYTES_MAX, type FileReconciler } from "../objects/file_reconciler.ts";
import { hashFile } from "../files/file_hash.ts";
import type { FileStoreContext } from "../objects/file_store_context.ts";
import { findHashedFile, noncurrentInfo, type ObjectFile } from "../objects/object_file.ts";
import { type FileAddress, SumsSweep } from "./sums_sweep.ts";
import { BlobGone } from "../../store/blobs.ts";
import { RESCAN_BATCH } from "../catalog/catalog_session.ts";
import { look } from "../../base/disk/lookups.ts";

type Pace = CheckWatch["pace"];

/** The length of the queue. Further files are found by another search of the catalog. */
const QUEUED_FILES_MAX = 10_000;
/** The time for which a growing file must rest, because its next append outdates the hash. */
const GROWN_REST_MS = 60_000;
const SIZES_MAX = 1000;

export class FileHasher {
  readonly sweep: SumsSweep;
  readonly #context: FileStoreContext;
  readonly #reconciler: FileReconciler;
  readonly #queue = new Map<string, KeyAddress>();
  /** The files that clients are reading, which precede the queue. */
  readonly #wanted = new Map<string, KeyAddress>();
  /** The remaining files without sums. Each step looks at one file or one batch of rows. */
  #withoutSums: Iterator<FileAddress | undefined> | undefined;
  /** The last seen sizes of large files, and the times from which they count as resting. */
  readonly #sizes = new LRUCache<string, { size: number; dueMs: number }>({ max: SIZES_MAX });
  /** Whether the catalog may have unhashed files that are not in the queue. */
  #mustSearch = true;
  #hasLearnedAll = false;

  constructor(context: FileStoreContext, reconciler: FileReconciler) {
    this.#context = context;
    this.#reconciler = reconciler;
    reconciler.onUnhashed = (target) => this.enqueue(target);
    context.learner.onWanted = (file) => {
      const id = objectId(file.bucket, file.key);
      if (this.#wanted.size < QUEUED_FILES_MAX) this.#wanted.set(id, file);
    };
    this.sweep = new SumsSweep(context);
  }

  get backlog(): number {
    return this.#queue.size + this.#wanted.size;
  }

  /** Hashes the waiting files. A file that cannot be read is left to the scrub. */
  async run(pace: Pace): Promise<void> {
    await this.#hashWanted(pace);
    if (this.#mustSearch) await this.#search(pace);
    let growing = 0;
    for (const [id, { bucket, key }] of this.#queue) {
      if (await this.#isGrowing(bucket, key).catch(leaveToScrub)) {
        growing++;
        continue;
      }
      this.#queue.delete(id);
      await this.hashCurrent(bucket, key, pace).catch(leaveToScrub);
      await this.#hashWanted(pace);
    }
    await this.sweep.runIfDue();
    await this.#learnMissing(pace, growing);
  }

  /** Records the key's file and its hash, unless the hash is known or the file changes. */
  async hashCurrent(bucket: string, key: string, pace: Pace): Promise<void> {
    const { files, sums } = this.#context;
    await this.#reconciler.compare(bucket, key, pace);
    const wasStale = (await look(() => this.#reconciler.locate(bucket, key))).kind === "stale";
    const located = await this.#reconciler.find(bucket, key);
    if (located.kind !== "file") return;
    const { path, stat: seen, hot: { row, info } } = located;
    // The reconciler has just read a small file.
    if (hashStateOf(info) !== NOT_HASHED) return await pace(wasStale ? row.size : 0);
    // A write within the same coarse mtime would later look like damage.
    const waitMs = seen === undefined ? 0 : msUntilNextMtime(seen, Date.now());
    if (waitMs > 0) await sleep(systemTimers, waitMs);
    const hash = await hashFile(files, path, row.size, { pace, sums });
    if (hash === undefined) return;
    await this.#reconciler.transact(bucket, [key], (change) => {
      const now = this.#reconciler.locateIn(change, bucket, key);
      const stat = files.stat(path);
      if (typeof now !== "object" || now.etag !== row.etag) return;
      if (stat === undefined || !describesFile(row, stat)) return;
      const meta = findHashedMeta(now.meta, objectInfo(now, null), hash);
      if (meta !== undefined) change.setObjectMeta(bucket, key, now.modified, meta);
    });
  }

  /** Records the hash of a noncurrent version, whose file never changes. */
  async hashVersion(
    { bucket, key, id, size }: VersionRow,
    path: string,
    pace: Pace,
  ): Promise<void> {
    const { files, sums } = this.#context;
    const hash = await hashFile(files, path, size, { pace, sums });
    if (hash === undefined) return;
    await this.#context.catalog.transact((change) => {
      const row = change.findVersionAt(bucket, key, id);
      const meta = row && findHashedMeta(row.meta, noncurrentInfo(row), hash);
      if (row !== undefined && meta !== undefined) change.putVersion({ ...row, meta }, null);
    });
  }

  enqueue(target: KeyAddress): void {
    if (this.#queue.size >= QUEUED_FILES_MAX) this.#mustSearch = true;
    else this.#queue.set(objectId(target.bucket, target.key), target);
  }

  /** Returns whether a large file has grown since its last turn, and has not rested yet. */
  async #isGrowing(bucket: string, key: string): Promise<boolean> {
    const id = objectId(bucket, key);
    const { size = 0 } = (await look(() => this.#context.tree.findFile(bucket, key)))?.stat ?? {};
    if (size <= BUSY_FILE_BYTES_MIN) return false;
    const last = this.#sizes.get(id);
    const nowMs = performance.now();
    if (last?.size === size) return nowMs < last.dueMs;
    const hasGrown = last !== undefined && size > last.size;
    this.#sizes.set(id, { size, dueMs: hasGrown ? nowMs + GROWN_REST_MS : 0 });
    return hasGrown;
  }

  async #hashWanted(pace: Pace): Promise<void> {
    for (const [id, { bucket, key }] of this.#wanted) {
      await this.hashCurrent(bucket, key, pace).catch(leaveToScrub)
        .finally(() => this.#wanted.delete(id));
    }
  }

  /** Goes through the catalog once. It pauses for files without a hash, and on a full disk. */
  async #learnMissing(pace: Pace, growing: number): Promise<void> {
    const { sums } = this.#context;
    while (!this.#hasLearnedAll && this.backlog <= growing && sums.canSave) {
      // An error ends the generator, so the next run needs a new one.
      const files = this.#withoutSums ??
        this.sweep.listMissing().flatMap((it) => [...it, undefined]);
      this.#withoutSums = undefined;
      const { done = false, value: file } = files.next();
      this.#withoutSums = files;
      this.#hasLearnedAll = done;
      if (file !== undefined) await this.#learn(file, pace).catch(leaveToScrub);
      await pace(0);
    }
  }

  async #learn(address: FileAddress, pace: Pace): Promise<void> {
    const { damaged, learner, sums } = this.#context;
    const blob = await this.#findFile(address);
    const file = blob && findHashedFile(blob);
    if (file === undefined || damaged.has(file.info)) return;
    // A range or an equal file may have added the sums since the catalog was read.
    if (!sums.find(file.content, file.content.size - 1)) await learner.learnAlone(file, { pace });
  }

  async #findFile({ bucket, key, id }: FileAddress): Promise<ObjectFile | undefined> {
    if (id === undefined) {
      const located = await this.#reconciler.find(bucket, key);
      return located.kind === "file" ? located : undefined;
    }
    const { catalog: { read }, versions } = this.#context;
    const noncurrent = read.findVersionAt(bucket, key, id);
    const found = noncurrent && await look(() => versions.findExpected(read, noncurrent));
    return noncurrent && found && { kind: "file", path: found.path, noncurrent };
  }

  async #search(pace: Pace): Promise<void> {
    const { read } = this.#context.catalog;
    this.#mustSearch = false;
    for (const { name: bucket } of read.listBuckets()) {
      let after = "";
      for (const { key: last } of read.sumObjects(bucket, RESCAN_BATCH)) {
        const rows = read.listWithoutMd5(bucket, after, last ?? "", ADOPTED_HASH_BYTES_MAX);
        for (const row of rows) {
          const isWaiting = hashStateOf(objectInfo(row, null)) === NOT_HASHED;
          if (isWaiting) this.enqueue({ bucket, key: row.key });
        }
        after = last ?? "";
        await pace(0);
      }
    }
  }
}

function leaveToScrub(error: unknown): void {
  if (!(error instanceof S3Error || error instanceof BlobGone || isUnreadable(error))) throw error;
}

/** Returns the encoded metadata with the hash, or undefined if the object does not wait for one. */
function findHashedMeta(
  stored: string | null,
  info: ObjectInfo | undefined,
  hash: string,
): string | undefined {
  if (info === undefined || hashStateOf(info) !== NOT_HASHED) return undefined;
  return updatedMeta(stored, withHashState(info, hash));
}
