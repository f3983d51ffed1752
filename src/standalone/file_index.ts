/**
 * The standalone server's KeyIndex. The files are authoritative for object data, so each read first
 * compares the key's file with its row and records external changes in the catalog.
 */

import { inTimeSlice } from "../base/async/batch_slices.ts";
import { pollIfDue } from "../base/async/concurrency.ts";
import { KeyedQueue } from "../base/async/keyed_queue.ts";
import { listConflictProblems } from "./journal/replaced_content.ts";
import type { Aged, StaleWhileRevalidate } from "../base/async/stale_while_revalidate.ts";
import { isUnreadable, unlessUnavailable } from "../base/disk/files.ts";
import { S3Error } from "../base/errors.ts";
import { LIMITS } from "../base/limits.ts";
import type { PartRow, TextRange, VersionRow } from "../store/rows/catalog_rows.ts";
import type { CheckPoint, CheckSummary, CheckWatch } from "../jobs/maintenance/check.ts";
import type { FileBlob } from "./objects/file_blob.ts";
import type { CatalogChange } from "./catalog/catalog.ts";
import { MISSING_MS_MAX } from "./catalog/catalog_removals.ts";
import { RESCAN_BATCH } from "./catalog/catalog_session.ts";
import { FileBuckets } from "./objects/file_buckets.ts";
import { DirectoryScan } from "./objects/directory_scan.ts";
import { Indexer } from "./objects/indexer.ts";
import { WriteEvents } from "./objects/write_events.ts";
import { pathToKey } from "./files/key_path.ts";
import { fileMovesOf } from "./catalog/file_moves.ts";
import { FileListing } from "./objects/file_listing.ts";
import type { VersionFiles } from "./files/version_files.ts";
import type { FileStoreContext } from "./objects/file_store_context.ts";
import type { CommitMetrics } from "../base/disk/group_commit.ts";
import {
  type ChangeContext,
  changeKey,
  type ChangeTarget,
  deleteUpload,
  findUploadState,
  versionFileMissing,
} from "./objects/key_changes.ts";
import type { FileChanges, FileMoves, KeyIndex, Rename } from "../store/key_index.ts";
import { listUploads, type ScanRange, type UploadPlace } from "../store/listing.ts";
import type {
  EventQueue,
  QueuedEvent,
  Rule,
  StoredPart,
  StoredVersion,
  UploadState,
} from "../store/model.ts";
import { prefixEnd } from "../store/names.ts";
import { versionIdOf } from "../store/version_id.ts";
import { withMeta } from "../store/rules/changes.ts";
import { newUploadId } from "../store/rules/multipart.ts";
import {
  bucketInfo,
  decodeParts,
  encodePartMeta,
  partInfo,
  settingsOf,
  uploadInfo,
  uploadRow,
  versionOf,
} from "../store/rows/object_row.ts";
import type * as api from "../store/object_store.ts";
import { FileReconciler } from "./objects/file_reconciler.ts";
import { findGrown, recordUnhashed } from "./objects/growing_files.ts";
import { FileRenames } from "./objects/file_renames.ts";
import type { DiskNames } from "../base/disk/disk_names.ts";
import { findDiskOutage } from "../base/disk/outages.ts";
import type { Problem } from "../base/problem.ts";
import type { DailyWindow } from "../jobs/daily_window.ts";
import type { Integrity } from "../jobs/maintenance/integrity.ts";
import { FileHasher } from "./maintenance/file_hasher.ts";
import { fileIntegrity } from "./maintenance/file_integrity.ts";
import { hasLostTimes } from "./maintenance/lost_times.ts";
import { LostVersions } from "./maintenance/lost_versions.ts";
import { StoreCheck } from "./maintenance/store_check.ts";
import type { SumsSweep } from "./maintenance/sums_sweep.ts";
import { createStoreRepair } from "./maintenance/store_repair.ts";
import { cachedSurvey, type Survey } from "./maintenance/store_survey.ts";
import type { BucketPlaces } from "./files/bucket_places.ts";
import { isOpenForWriting } from "./files/file_steps.ts";
import { SKIPPED_ENTRIES_NAMED_MAX } from "./files/skipped_files.ts";
import type { FolderTree } from "../store/folder_tree.ts";
import { folderTreeOf } from "./objects/folder_tree.ts";
import { glance, look } from "../base/disk/lookups.ts";
import { READ_WHOLE_BYTES_MAX } from "../store/hashed_body.ts";
import { DiskStalled } from "../base/disk/disk_channel.ts";

/** Files that one status request opens to find unreadable ones, at about 20 µs each. */
const STATUS_WALK_ENTRIES_MAX = 1_000;
/** The number of concurrent changes in served folders from which they take time slices. */
const BATCH_KEYS_MIN = 16;

export class FileIndex implements KeyIndex<FileBlob> {
  readonly indexer: Indexer;
  readonly tree: FolderTree;
  readonly moves: FileMoves;
  readonly fileChanges: FileChanges;
  readonly integrity: Integrity<FileBlob>;
  /** The lock on the data directory, which a worker does not hold. */
  readonly #lock: Disposable | undefined;
  readonly #context: FileStoreContext;
  readonly #buckets: FileBuckets;
  readonly #reconciler: FileReconciler;
  readonly #changing: ChangeContext;
  readonly #hasher: FileHasher;
  /** Serializes the changes of each key in served folders, so that none is superseded. */
  readonly #servedChanges = new KeyedQueue();
  readonly #scan: DirectoryScan;
  readonly #listing: FileListing;
  readonly #survey: StaleWhileRevalidate<Survey>;
  readonly #lostVersions: LostVersions;
  /** The last walk of `listProblems` through each bucket. */
  readonly #walks = new Map<string, { readonly ms: number; readonly revision: number }>();
  /** The links and special files in served folders that have been logged. */
  readonly #logged = new Set<string>();

  constructor(context: FileStoreContext, lock?: Disposable, window?: DailyWindow) {
    this.#lock = lock;
    this.#context = context;
    const buckets = this.#buckets = new FileBuckets(context);
    this.#reconciler = new FileReconciler(context);
    const renames = new FileRenames(context, this.#reconciler);
    this.#changing = { ...context, buckets, renames, reconciler: this.#reconciler };
    this.#hasher = new FileHasher(context, this.#reconciler);
    const scan = this.#scan = new DirectoryScan(context, this.#reconciler);
    this.#listing = new FileListing(context, this.#reconciler, scan);
    this.indexer = new Indexer(context.catalog, scan, window);
    this.tree = folderTreeOf(context);
    this.moves = fileMovesOf(context.catalog, context.clock);
    this.fileChanges = context.watches;
    this.integrity = fileIntegrity(context, this.#hasher, this.#reconciler);
    this.#survey = cachedSurvey(context);
    this.#lostVersions = new LostVersions(context);
    const writes = new WriteEvents();
    context.watches.onFileEvent = (bucket, path, kind) => {
      this.#listing.reportedMs = context.clock.now();
      const key = writes.note(bucket, path, kind) ? pathToKey(path)?.key : undefined;
      if (key === undefined || !context.tree.places.folders.has(bucket)) return;
      if (context.catalog.read.findObject(bucket, key) === undefined) return;
      this.#reconciler.noteWrite(bucket, key)
        .catch((error) => context.onFault(`recording an edit of ${bucket}/${key}`, error));
    };
  }

  /** Whether a full disk keeps other threads and processes from opening the catalog. */
  get isExclusive(): boolean {
    return this.#context.catalog.file.exclusive !== undefined;
  }

  /** Waits for background work, flushes the journal, and closes the catalog. */
  async [Symbol.asyncDispose](): Promise<void> {
    using disks = this.#context.tree.disks;
    disks.giveUp();
    this.#reconciler[Symbol.dispose]();
    this.#scan[Symbol.dispose]();
    await this.#context.watches[Symbol.asyncDispose]();
    await this.#survey.idle();
    await this.sums.bytesWithoutSums.idle();
    await this.#context.learner[Symbol.asyncDispose]();
    try {
      this.#context.folders.service.saveAll();
      await this.#context.watches.times.close();
      await this.#context.journal.close();
    } finally {
      this.#context.md5Thread[Symbol.dispose]();
      this.#context.sums[Symbol.dispose]();
      await this.#context.catalog.close();
      this.#lock?.[Symbol.dispose]();
    }
  }

  async findOutage(of: "reads" | "writes" | "buckets"): Promise<string | undefined> {
    const { catalog, folders, journal, probe, reserve } = this.#context;
    if (of === "buckets") return await glance(() => folders.findOutage()) ?? journal.findOutage();
    const outage = findDiskOutage(of, catalog.file, reserve);
    if (outage !== undefined || of === "reads") return outage;
    this.#context.temps.restoreFolder();
    return probe.findOutage() ??
      (journal.isFull ? journal.findOutage() : undefined);
  }

  /**
   * Returns a problem for each condition that needs the operator's attention, with the names of
   * the affected buckets and files. `findOutage` omits names because health checks are anonymous.
   * It does not wake a bucket's disk, and a routine call walks no bucket that is unchanged.
   */
  async listProblems(isRoutine = false): Promise<Problem[]> {
    const { folders, tree, watches } = this.#context;
    const isWalked = (bucket: string): boolean => {
      const last = this.#walks.get(bucket);
      const revision = watches.revisionOf(bucket);
      if (!tree.disks.mayLook(bucket, last?.ms) || (isRoutine && last?.revision === revision)) {
        return false;
      }
      this.#walks.set(bucket, { ms: performance.now(), revision });
      return true;
    };
    const logOnce = (sentence: string): void => {
      if (this.#logged.has(sentence) || this.#logged.size >= SKIPPED_ENTRIES_NAMED_MAX) return;
      this.#logged.add(sentence);
      this.#context.onFault(sentence, undefined);
    };
    return [
      ...await glance(() => folders.listProblems()),
      ...await this.#lostVersions.listProblems(isRoutine),
      ...listConflictProblems(this.#context.files, tree.dataDir),
      ...await tree.skipped.list(STATUS_WALK_ENTRIES_MAX, isWalked, logOnce),
    ];
  }

  listBuckets(options?: { readonly skipsStorage: boolean }): Promise<readonly api.BucketInfo[]> {
    return this.#buckets.list(options?.skipsStorage);
  }

  knownBucketCount(): number {
    return this.#context.catalog.read.countBuckets();
  }

  knownPolicy(name: string): string | undefined {
    return this.#context.catalog.read.findBucket(name)?.policy ?? undefined;
  }

  knownSettings(name: string): api.BucketSettings | undefined {
    const row = this.#context.catalog.read.findBucket(name);
    return row && settingsOf(row);
  }

  findRecordedBucket(name: string): api.BucketInfo | undefined {
    const row = this.#context.catalog.read.findBucket(name);
    return row && bucketInfo(row);
  }

  findBucket(name: string): Promise<api.BucketInfo | undefined> {
    return this.#buckets.find(name);
  }

  changeBucket(...[name, rule]: Parameters<FileBuckets["change"]>): Promise<void> {
    return this.#buckets.change(name, rule);
  }

  async deleteBucket(name: string): Promise<void> {
    const { catalog, folders, journal, partFiles, tree } = this.#context;
    const deleteUploads = (change: CatalogChange): string[] =>
      change.uploads.listOfBucket(name).flatMap(({ id }) => deleteUpload(change, id));
    folders.refuseServedFolder(name);
    if ((await this.#buckets.find(name))?.isMissing) {
      return await partFiles.discardAll(await this.#buckets.deleteMissing(name, deleteUploads));
    }
    await this.#buckets.get(name);
    await look(() => folders.requireRemovable(name));
    const after = { kind: "start" } as const;
    const page = await this.list(name, { prefix: "", delimiter: "", after, limit: 1 });
    if (page.entries.length > 0) throw new S3Error("BucketNotEmpty");
    await journal.flush();
    const { entry, temps } = await catalog.transact((change) => {
      const file = tree.findAnyFile(name);
      if (file !== undefined) {
        throw new S3Error("BucketNotEmpty", {
          message: `The bucket's directory still holds the file ${file}.`,
        });
      }
      return { entry: this.#buckets.planDeletion(change, name), temps: deleteUploads(change) };
    });
    journal.scheduleFileChange(entry);
    await partFiles.discardAll(temps);
  }

  async find(target: api.VersionAddress): Promise<StoredVersion<FileBlob> | undefined> {
    const { bucket, key, versionId } = target;
    const { catalog: { read }, tree } = this.#context;
    const grown = target.pinned && await findGrown(this.#context, target);
    if (grown !== undefined) return grown;
    const disk = tree.disks.of(bucket);
    // The kernel still has the inode of a cached object, which must not queue behind cold reads.
    if (!disk.isReady && read.hot.find(bucket, key)?.bytes === undefined) {
      // A restore looks up many keys that have no file yet.
      const isUseful = tree.disks.isServing || read.findObject(bucket, key) !== undefined;
      if (isUseful) await tree.disks.prefetchFile(bucket, key, READ_WHOLE_BYTES_MAX);
    }
    const revision = read.revisionOf(bucket, key);
    const locate = () => tree.inBatch(() => this.#reconciler.locate(bucket, key));
    let located = await look(() => disk.measure(0, locate));
    if (located.kind === "stale") located = await this.#reconciler.find(bucket, key, true);
    if (located.kind !== "absent") {
      const { hot: { info: recorded }, linkTarget } = located;
      // A link can get another target without a change of its row.
      const info = linkTarget === undefined
        ? recorded
        : withMeta(recorded, { ...recorded.meta, linkTarget });
      const isWanted = versionId === undefined || versionId === versionIdOf(info);
      if (isWanted) return { kind: "object", info, blob: located };
    }
    const { versioning } = await this.#buckets.get(bucket);
    if (versioning === undefined) return undefined;
    const currentId = located.kind === "absent" ? undefined : located.hot.row.version;
    return await look(() => {
      const row = versionId === undefined
        ? read.findLastVersion(bucket, key)
        : read.findVersion(bucket, key, versionId);
      const file = row && (row.meta === null ? undefined : this.#findVersionFile(row));
      // Both reads miss a version that became current between them. The revision shows that only
      // in a worker, so the current row is compared too.
      const isChanged = read.revisionOf(bucket, key) !== revision ||
        read.findObject(bucket, key)?.version !== currentId;
      return isChanged ? this.find(target) : row && noncurrentVersion(row, file);
    });
  }

  #findVersionFile(row: VersionRow): ReturnType<VersionFiles["findExpected"]> {
    const { catalog, tree, versions } = this.#context;
    try {
      return versions.findExpected(catalog.read, row);
    } catch (error) {
      throw tree.explainReadError(row, error);
    }
  }

  async findParts(target: api.VersionAddress): Promise<api.ObjectPart[] | undefined> {
    const { bucket, key } = target;
    const { read } = this.#context.catalog;
    const version = await this.find(target);
    if (version?.kind !== "object" || version.info.partCount === undefined) return undefined;
    const isCurrent = version.blob.kind === "bytes" || "hot" in version.blob;
    const older = isCurrent ? undefined : read.findVersion(bucket, key, target.versionId ?? "");
    const parts = older === undefined
      ? read.findObjectParts(bucket, key)
      : read.findVersionParts(bucket, key, older.id);
    return parts === undefined ? undefined : decodeParts(parts);
  }

  change<Answer>(
    target: ChangeTarget,
    rule: Rule<FileBlob, Answer>,
    cause?: api.Cause,
  ): Promise<Answer> {
    const { catalog, tree, watches } = this.#context;
    watches.noteWrite(target);
    const { bucket, key } = target;
    const run = () => changeKey(this.#changing, target, rule, cause);
    const commit = () =>
      this.#servedChanges.size >= BATCH_KEYS_MIN && tree.places.folders.has(bucket)
        ? inTimeSlice(run)
        : run();
    const isCold = () =>
      tree.disks.of(bucket).state === "slow" && catalog.read.findObject(bucket, key) !== undefined;
    const apply = () => isCold() ? tree.disks.prefetchFile(bucket, key, 0).then(commit) : commit();
    if (!tree.temps.mounts.has(bucket)) return apply();
    const change = async (): Promise<Answer> => {
      await look(() => this.#scan.invalidateMoved(bucket, key));
      return await apply();
    };
    return tree.places.folders.has(bucket)
      ? this.#servedChanges.run(`${bucket}/${key}`, change)
      : change();
  }

  async rename(rename: Rename): Promise<void> {
    await this.#buckets.get(rename.bucket);
    await this.#changing.renames.run(rename);
  }

  // deno-lint-ignore require-await -- the interface requires a promise
  async listEventQueues(countMax?: number): Promise<readonly EventQueue[]> {
    return this.#context.catalog.read.events.listQueues(countMax);
  }

  // deno-lint-ignore require-await -- as above
  async listEvents(
    queue: EventQueue,
    limit: number,
    after?: QueuedEvent,
  ): Promise<readonly QueuedEvent[]> {
    const seq = parseInt(after?.sequencer ?? "0", 16);
    return this.#context.catalog.read.events.list(queue, limit, seq)
      .map(({ seq, ...event }) => ({ ...event, sequencer: sequencerOf(seq) }));
  }

  async removeEvents(events: readonly QueuedEvent[]): Promise<void> {
    await this.#context.catalog.transact((change) => {
      for (const { sequencer } of events) change.events.delete(parseInt(sequencer, 16));
    });
  }

  async list(bucket: string, query: api.ListQuery): Promise<api.ListPage> {
    const { disks } = this.#context.tree;
    await disks.prefetchFolder(bucket, query.prefix);
    await this.#buckets.get(bucket);
    return await this.#listing.list(bucket, query);
  }

  recordUnhashed(target: api.KeyAddress): Promise<number | undefined> {
    return recordUnhashed(this.#context, this.#reconciler, target);
  }

  async isOpenForWriting({ bucket, key }: api.KeyAddress): Promise<boolean | undefined> {
    return await this.#context.tree.run(bucket, isOpenForWriting, bucket, key);
  }

  expireScans(bucket: string): Promise<void> {
    // The watcher may not have reported an edit that followed the last comparison of its page.
    this.#listing.reportedMs = this.#context.clock.now();
    return this.#scan.expire(bucket);
  }

  async listVersions(bucket: string, query: api.VersionQuery): Promise<api.VersionPage> {
    // Cached pages need no I/O, so a walk through a bucket would never let other requests in.
    if (query.after !== undefined) await pollIfDue();
    const { disks } = this.#context.tree;
    await disks.prefetchFolder(bucket, query.prefix);
    const { versioning } = await this.#buckets.get(bucket);
    return await this.#listing.listVersions(bucket, query, versioning ?? null);
  }

  async createUpload(init: api.UploadInit): Promise<api.UploadInfo> {
    const { catalog, objectClock, folders, random, reserve } = this.#context;
    await this.#buckets.get(init.bucket);
    await this.#context.room.admit(init.bucket);
    await folders.prepareWrite(init.bucket, init.key);
    reserve.require(0);
    const initiatedMs = objectClock.now();
    const upload = { ...init, uploadId: newUploadId(initiatedMs, random), initiatedMs };
    await catalog.transact((change) => {
      if (change.findBucket(init.bucket) === undefined) throw new S3Error("NoSuchBucket");
      change.uploads.put(uploadRow(upload));
    });
    return upload;
  }

  async findUpload(target: api.UploadAddress): Promise<UploadState | undefined> {
    const { versioning = null } = await this.#buckets.get(target.bucket);
    return findUploadState(this.#context.catalog.read, target, versioning);
  }

  async removeUpload(target: api.UploadAddress): Promise<boolean> {
    const state = await this.findUpload(target);
    if (state?.kind !== "open") return false;
    const temps = await this.#context.catalog.transact((change) =>
      change.uploads.find(target.uploadId) && deleteUpload(change, target.uploadId)
    );
    await this.#context.partFiles.discardAll(temps ?? []);
    return temps !== undefined;
  }

  async listUploads(bucket: string, query: api.UploadQuery): Promise<api.UploadPage> {
    await this.#buckets.get(bucket);
    const { read } = this.#context.catalog;
    return listUploads(
      (range, limit) => read.uploads.scan(bucket, ...uploadRange(range), limit).map(uploadInfo),
      query,
    );
  }

  async putPart(
    target: api.UploadAddress,
    part: Omit<api.PartInfo, "modifiedMs">,
    blob: FileBlob,
  ): Promise<api.PartInfo> {
    if (blob.kind !== "part") throw new TypeError("the blob is not a part of a multipart upload");
    const { catalog, objectClock, partFiles } = this.#context;
    const row: PartRow = {
      upload: target.uploadId,
      ...blob.row,
      etag: part.etag,
      modified: objectClock.now(),
      checksum: encodePartMeta(part),
    };
    const replaced = await catalog.transact((change) => {
      if (change.uploads.find(target.uploadId) === undefined) throw new S3Error("NoSuchUpload");
      const older = change.uploads.findPart(row.upload, row.number);
      change.uploads.putPart(row);
      return older;
    });
    if (blob.held !== undefined) {
      await partFiles.releaseReservation(blob.held.name, blob.held.place);
    }
    if (replaced !== undefined) await partFiles.discard(replaced);
    return partInfo(row);
  }

  // deno-lint-ignore require-await -- as above
  async listParts(
    { uploadId }: api.UploadAddress,
    after: number,
    limit: number,
  ): Promise<StoredPart<FileBlob>[]> {
    const rows = this.#context.catalog.read.uploads.listParts(uploadId, after, limit);
    return rows.map((row) => {
      const info = partInfo(row);
      return { info, blob: { kind: "part", row, md5: (info.stored ?? info).etag } };
    });
  }

  get sums(): SumsSweep {
    return this.#hasher.sweep;
  }

  get places(): BucketPlaces {
    return this.#context.tree.places;
  }

  get separateBuckets(): string[] {
    return this.#context.tree.disks.listSeparate();
  }

  get diskNames(): DiskNames {
    return this.#context.tree.diskNames;
  }

  /** The catalog's commit metrics. */
  get commits(): CommitMetrics {
    return this.#context.catalog.file.commits;
  }

  get journalLoad(): { readonly entries: number; readonly bytes: number } {
    return this.#context.journal.load;
  }

  async survey(): Promise<Aged<Survey> | undefined> {
    return await this.#survey.latest();
  }

  /**
   * Returns whether the files have lost their mtimes, so that `checkAndRepair` must run before any
   * request is served.
   */
  hasLostTimes(): Promise<boolean> {
    return hasLostTimes(this.#context);
  }

  /**
   * Yields the recorded keys whose files were removed or modified by another program. Any other
   * access to such a key adopts the change. Unreadable files are skipped.
   */
  async *listStaleKeys(bucket: string, prefix = ""): AsyncGenerator<string> {
    const { read } = this.#context.catalog;
    const exact = read.findObject(bucket, prefix) === undefined ? [] : [[prefix]];
    const later = read.scanKeys(bucket, prefix, RESCAN_BATCH, prefixEnd(prefix));
    for (const keys of [exact, later].values().flatMap((batches) => batches)) {
      for (const key of keys) {
        try {
          const isStale = (await look(() => this.#reconciler.locate(bucket, key))).kind === "stale";
          if (isStale && !await this.#reconciler.hasEqualBytes(bucket, key)) yield key;
        } catch (error) {
          if (error instanceof DiskStalled) throw error;
          if (!(error instanceof S3Error || isUnreadable(error))) throw error;
        }
      }
    }
  }

  /**
   * Runs StoreCheck and repairs the problems that it finds. Requires exclusive use of the store.
   */
  async checkAndRepair(
    watch: CheckWatch,
    options: { readonly acceptsDamaged: boolean },
    from?: CheckPoint,
  ): Promise<CheckSummary> {
    const { catalog, tree, files, journal, sums } = this.#context;
    await journal.flush();
    const repair = createStoreRepair(this.#context, this.#reconciler, this, options);
    const checked = { catalog, tree, files, sums, repair, hasher: this.#hasher };
    return await new StoreCheck(checked, watch).run(from);
  }

  /** Deletes the expired rows of completed uploads and missing files. */
  async sweep(): Promise<void> {
    const { catalog, clock, folders } = this.#context;
    folders.service.saveAll();
    await catalog.transact((change) =>
      change.uploads.forgetCompletedBefore(clock.now() - LIMITS.completedUploadsRememberedMs)
    );
    const expiredMs = clock.now() - MISSING_MS_MAX;
    for (const bucket of catalog.read.removals.listBucketsBefore(expiredMs)) {
      // The refill of a missing bucket needs its last removals, however long the outage lasts.
      const isThere = await glance(() => unlessUnavailable(() => folders.exists(bucket)));
      if (!isThere && catalog.read.findBucket(bucket) !== undefined) continue;
      while (await catalog.transact((it) => it.removals.forget(bucket, expiredMs, RESCAN_BATCH)));
    }
  }
}

function noncurrentVersion(
  row: VersionRow,
  file: ReturnType<VersionFiles["findExpected"]>,
): StoredVersion<FileBlob> {
  const version = versionOf(row);
  if (version.kind === "marker") return version;
  if (file?.stat.size !== row.size) throw versionFileMissing();
  return { ...version, blob: { kind: "file", path: file.path, noncurrent: row } };
}

function sequencerOf(seq: number): string {
  return seq.toString(16).toUpperCase().padStart(16, "0");
}

/** Converts the scan range of an upload listing to the catalog's format. */
function uploadRange({ from, to }: ScanRange<UploadPlace>): [range: TextRange, afterId: string] {
  const { key, uploadId } = from.kind === "from" ? { key: from.key, uploadId: "" } : from.place;
  return [{ from: key, isFromIncluded: true, before: to }, uploadId];
}
