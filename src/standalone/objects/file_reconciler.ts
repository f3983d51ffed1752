/**
 * Determines the current state of an object. The files are authoritative for data and the catalog
 * for metadata, but a pending journal entry takes precedence over the file. External changes to
 * files are recorded in the catalog.
 */

import { sleep, systemTimers, waitAtMost } from "../../base/async/timers.ts";
import { S3Error } from "../../base/errors.ts";
import { MiB } from "../../base/limits.ts";
import type { CatalogChange } from "../catalog/catalog.ts";
import type { ObjectRow } from "../../store/rows/catalog_rows.ts";
import type { FileStat } from "../../base/disk/files.ts";
import { hashFile, type HashOptions } from "../files/file_hash.ts";
import { parentOf } from "../../base/disk/paths.ts";
import { directoryToPrefix, keyToPath } from "../files/key_path.ts";
import type { FoundFile } from "../files/file_tree.ts";
import type { FileStoreContext } from "./file_store_context.ts";
import type { HotObject } from "../catalog/hot_objects.ts";
import { TRAILER_BYTES } from "../../store/encryption/chunk_format.ts";
import { endsWithTrailer } from "../../store/encryption/trailer.ts";
import { findContentHash } from "../../store/etag_hash.ts";
import { BUSY_FILE_BYTES_MIN } from "../../store/key_index.ts";
import { objectId } from "../../store/names.ts";
import type { KeyAddress } from "../../store/object_store.ts";
import {
  bucketInfo,
  decodeMeta,
  describesFile,
  type FileColumns,
  filePartSizes,
  findArrival,
  foundRow,
  markerRow,
  objectInfo,
  withArrival,
  withLinkTarget,
} from "../../store/rows/object_row.ts";
import { newVersionId, NULL_VERSION } from "../../store/version_id.ts";
import { externalChange } from "../../store/rules/changes.ts";
import { REUSED_BYTES_MIN } from "../../store/rules/replication_queue.ts";
import { WRONG_HASH } from "../../store/damaged_objects.ts";
import {
  ctimeToRecord,
  findChangedMs,
  hasNewCtime,
  isEdited,
  isJustChanged,
  isUnchangedOrGrown,
  msUntilNextMtime,
} from "../catalog/file_evidence.ts";
import {
  factsOfFile,
  type FileFacts,
  findBackedUpTarget,
  inheritedMeta,
  isHashed,
  plainRow,
  replacesLink,
} from "./file_facts.ts";
import { offsetOf, type PendingAppend } from "../journal/pending_append.ts";
import { look } from "../../base/disk/lookups.ts";

/**
 * A larger file that was added by hand gets a placeholder ETag, and is hashed in the background.
 */
export const ADOPTED_HASH_BYTES_MAX = 64 * MiB;

type Present = { readonly hot: HotObject; readonly linkTarget?: string | undefined };

export type Located =
  | { readonly kind: "absent" }
  /** The data is in memory, from the journal or from the cache. */
  | Present & { readonly kind: "bytes"; readonly bytes: Uint8Array<ArrayBuffer> }
  /** The data is in the file at the absolute `path`, except for the bytes of `append`. */
  | Present & {
    readonly kind: "file";
    readonly path: string;
    readonly stat?: FileStat;
    readonly append?: PendingAppend;
  }
  /** The file does not match its catalog row. */
  | { readonly kind: "stale" };

const STATE_COLUMNS = ["etag", "size", "modified", "mtime", "ctime", "version"] as const;

const ABSENT = { kind: "absent" } as const;
const STALE = { kind: "stale" } as const;

/** The maximum number of attempts to read a file that keeps changing. */
const REFRESHES_MAX = 5;
/** The time that the watcher gets to report a write before a mismatch is recorded as damage. */
const WATCHER_DELAY_MS = 250;
/** The longest time that a request waits for a hash, which continues for the client's retry. */
const REFRESH_WAIT_MS_MAX = 20_000;
const STILL_COMPARING = "The object's file is being compared with its recorded hash; try again.";

export class FileReconciler implements Disposable {
  /** Receives the keys whose files no request will hash. */
  onUnhashed: (target: KeyAddress) => void = () => {};
  /** Runs within the transaction that records a missing file. */
  onMissing: (change: CatalogChange, target: KeyAddress) => void = () => {};
  /** Runs within the transaction that gives a file the row of a missing or expected one. */
  onReturned: (change: CatalogChange, target: KeyAddress) => void = () => {};
  readonly #context: FileStoreContext;
  /** The refreshes in flight, at most one per key. */
  readonly #refreshing = new Map<string, Promise<boolean>>();
  /** The files that may have been written again after their hash, without getting a new mtime. */
  readonly #racy = new Map<string, Pick<ObjectRow, "etag">>();
  readonly #closing = new AbortController();

  constructor(context: FileStoreContext) {
    this.#context = context;
  }

  /** Stops the comparisons that have outlived their requests. */
  [Symbol.dispose](): void {
    this.#closing.abort(new S3Error("ServiceUnavailable"));
  }

  /** Runs a transaction that may look at the bucket's directory and at the files of `keys`. */
  async transact<T>(
    bucket: string,
    keys: readonly string[],
    apply: (change: CatalogChange) => T,
  ): Promise<T> {
    const { catalog, tree } = this.#context;
    return await look(() => {
      tree.expectKeys(bucket, keys, { mayConfirm: true });
      return catalog.transact((change) => tree.inBatch(() => apply(change)));
    });
  }

  /** Returns whether the row can be trusted without reading the file. */
  isUnchanged(bucket: string, row: FileColumns, stat: FileStat): boolean {
    return describesFile(row, stat) &&
      !(hasNewCtime(row, stat) && this.#context.tree.places.folders.has(bucket));
  }

  /**
   * Locates the committed object. The method is synchronous, so a file that is opened immediately
   * afterwards belongs to that version.
   *
   * In a worker, the main thread may change the object concurrently. The row is therefore read
   * before the journal. Otherwise the previous version's file could be paired with a newly
   * committed row.
   */
  locate(bucket: string, key: string, mayHaveGrown = false): Located {
    const { journal, catalog, tree } = this.#context;
    tree.expectKeys(bucket, [key]);
    const hot = catalog.read.findHotObject(bucket, key);
    const pending = journal.findPending(bucket, key);
    if (pending?.action === "remove") return ABSENT;
    if (pending?.action === "write" && hot !== undefined) {
      const bytes = journal.bodyOf(pending);
      return catalog.read.isCurrent(hot) ? { kind: "bytes", hot, bytes } : STALE;
    }
    const temp = pending?.temp === undefined ? undefined : tree.temps.path(pending.temp);
    let found: FoundFile | undefined;
    try {
      // A move that failed halfway may already have renamed the temp file.
      const isMoving = pending?.action === "move" && temp !== undefined;
      if (isMoving && hot && this.#context.files.stat(temp)) {
        return { kind: "file", hot, path: temp };
      }
      found = hot === undefined
        ? tree.findUnrecorded(bucket, key)
        : tree.findRecorded(bucket, key, hot.path);
    } catch (error) {
      throw tree.explainReadError({ bucket, key }, error);
    }
    if (found === undefined) return hot === undefined ? ABSENT : STALE;
    if (hot === undefined) return STALE;
    if (pending?.action === "append") {
      const append = { offset: offsetOf(pending), tail: temp ?? journal.bodyOf(pending) };
      return catalog.read.isCurrent(hot) ? { kind: "file", hot, path: found.path, append } : STALE;
    }
    const { row, bytes } = hot;
    if (bytes === undefined && !this.#context.folders.holds(bucket, found.stat)) return STALE;
    if (row.etag === null || hot.isSuspect || replacesLink(row, found)) return STALE;
    if (
      !this.isUnchanged(bucket, row, found.stat) && !(mayHaveGrown && found.stat.size > row.size)
    ) {
      // A new change time alone rarely means new bytes, so no request waits for a large file.
      if (row.size <= ADOPTED_HASH_BYTES_MAX || !describesFile(row, found.stat)) return STALE;
      this.#defer(row);
    }
    hot.path = found.plainPath;
    const { path, stat, linkTarget } = found;
    return bytes === undefined
      ? { kind: "file", hot, path, stat, linkTarget }
      : { kind: "bytes", hot, bytes, linkTarget };
  }

  /**
   * Returns the object's row as the open transaction sees it, or "stale" if `refresh` must run
   * first.
   */
  locateIn(change: CatalogChange, bucket: string, key: string): ObjectRow | "stale" | undefined {
    const { journal, tree } = this.#context;
    const action = journal.findPendingAction(change, bucket, key);
    if (action === "remove") return undefined;
    const row = change.findObject(bucket, key);
    if (action !== undefined) return row;
    const found = row === undefined
      ? tree.findUnrecorded(bucket, key)
      : tree.findRecorded(bucket, key, undefined);
    if (found === undefined) return row === undefined ? undefined : "stale";
    if (row === undefined || row.etag === null || replacesLink(row, found)) return "stale";
    return describesFile(row, found.stat) ? row : "stale";
  }

  /**
   * Locates the object, refreshing its row if the file was changed externally. Throws SlowDown if
   * another process keeps changing the file. With `isRead`, a file that has only grown since that
   * refresh is served with the length that the refresh recorded.
   */
  async find(
    bucket: string,
    key: string,
    isRead = false,
  ): Promise<Exclude<Located, { kind: "stale" }>> {
    let isRecorded = false;
    for (let round = 1; round <= REFRESHES_MAX; round++) {
      const located = await look(() => this.locate(bucket, key, isRead && isRecorded));
      if (located.kind !== "stale") return located;
      // A missing directory says nothing about its files. The caller reports the bucket's state.
      if (!await look(() => this.#context.folders.exists(bucket))) return ABSENT;
      // A refresh that has begun before this call may have missed earlier appends.
      const isEarlier = round === 1 && this.#refreshing.has(objectId(bucket, key));
      const refreshing = waitAtMost(systemTimers, REFRESH_WAIT_MS_MAX, this.refresh(bucket, key));
      const outcome = await refreshing.catch(async (error) => {
        throw await look(() => this.#context.tree.explainReadError({ bucket, key }, error));
      });
      if (outcome === undefined) throw new S3Error("SlowDown", { message: STILL_COMPARING });
      isRecorded = outcome && !isEarlier;
    }
    throw new S3Error("SlowDown", {
      message: "The object's file is being changed by another program; try again.",
    });
  }

  /**
   * Updates the catalog to match the key's file. If `mayRead` is false, hashing is left to the
   * background. Returns whether it handled a file, which may have grown in the meantime.
   */
  async refresh(bucket: string, key: string, mayRead = true): Promise<boolean> {
    this.#context.catalog.requireWriter();
    const comparable = mayRead ? undefined : await look(() => this.#findComparable(bucket, key));
    if (comparable !== undefined) {
      this.#defer(comparable.row);
      return true;
    }
    const id = objectId(bucket, key);
    const start = () =>
      this.#refresh(bucket, key, mayRead).finally(() => this.#refreshing.delete(id));
    return await this.#refreshing.getOrInsertComputed(id, start);
  }

  async #refresh(bucket: string, key: string, mayRead: boolean): Promise<boolean> {
    const { catalog, tree } = this.#context;
    if (await this.compare(bucket, key)) return false;
    const readMs = Date.now();
    const found = await look(() => tree.findRecorded(bucket, key, undefined));
    const row = catalog.read.findHotObject(bucket, key)?.row;
    // The listings of two targets often ask for the hash of the same file.
    if (found && row && row.etag !== null && describesFile(row, found.stat)) return false;
    const isNew = found !== undefined && !catalog.read.isReturned(bucket, key, found.stat);
    const facts = isNew ? await this.#describe(bucket, key, found, mayRead) : undefined;
    return await this.transact(bucket, [key], (change) => {
      if (this.locateIn(change, bucket, key) !== "stale") return false;
      this.#context.folders.require(bucket);
      const now = tree.findFile(bucket, key);
      if (now === undefined) this.noteMissing(change, bucket, key);
      else if (!isNew) this.noteFound(change, bucket, key, now.stat);
      else if (facts !== undefined && isSameOrLonger(found, now)) {
        if (isComparable(change.findObject(bucket, key), found.stat)) return false;
        const ctime = ctimeToRecord(found.stat, readMs);
        this.noteFound(change, bucket, key, found.stat, { ...facts, ctime });
        change.onCommit(() => this.#recheckIfRacy(bucket, key, facts.etag, found.stat, readMs));
        return true;
      }
      return false;
    });
  }

  /**
   * Hashes a file that has the recorded size but may have changed, and records the outcome. Equal
   * bytes keep their record. Different bytes are an edit if there is evidence of a write, and
   * damage otherwise. Returns false if the key has no such file.
   */
  async compare(bucket: string, key: string, pace?: HashOptions["pace"]): Promise<boolean> {
    const { damaged, tree } = this.#context;
    const readMs = Date.now();
    const comparable = await look(() => this.#findComparable(bucket, key));
    if (comparable === undefined) return false;
    const { row, found } = comparable;
    const isWritten = isEdited(row, found.stat) ||
      this.#racy.get(objectId(bucket, key))?.etag === row.etag;
    if (replacesLink(row, found)) {
      // Even equal bytes are a new object, so that the copies learn who may read them.
      await this.#recordEdit(row, false);
      return true;
    }
    const info = objectInfo(row, this.#context.catalog.read.findBucket(bucket)?.versioning ?? null);
    const expected = findContentHash(info);
    const foundHash = expected && await this.#hashAsRecorded(row, found, pace);
    const isEqual = expected !== undefined && foundHash === expected;
    const damage = damaged.find(info);
    // Known damage needs other bytes too. Otherwise `touch` would send it to the replicas.
    const isSameDamage = damage !== undefined && (damage.foundHash ?? foundHash) === foundHash;
    if (!isEqual && isWritten && !isSameDamage) {
      if (await this.#recordEdit(row, expected === undefined) && damage) damaged.remove(info);
      return true;
    }
    const isDamage = !isEqual && expected !== undefined;
    if (isDamage && !damage && isJustChanged(found.stat)) {
      await sleep(systemTimers, WATCHER_DELAY_MS);
    }
    await this.#changeRow(row, (change, current) => {
      const now = tree.findFile(bucket, key);
      if (now?.stat.size !== row.size || !isSameOrLonger(found, now)) return;
      if (isDamage) damaged.add({ ...info, foundHash }, WRONG_HASH);
      else if (isEqual && damaged.has(info)) damaged.remove(info);
      const ctime = ctimeToRecord(found.stat, readMs);
      change.updateObject({ ...current, mtime: found.stat.mtimeMs, ctime });
    });
    return true;
  }

  /** Returns whether a stale file differs from its row only in its times. Records nothing. */
  async hasEqualBytes(bucket: string, key: string): Promise<boolean> {
    const comparable = await look(() => this.#findComparable(bucket, key));
    if (comparable === undefined) return false;
    const { row, found } = comparable;
    const expected = findContentHash(objectInfo(row, null));
    return expected !== undefined && await this.#hashAsRecorded(row, found) === expected;
  }

  /** Records durably that another program wrote to the key's file, which makes its row stale. */
  async noteWrite(bucket: string, key: string): Promise<void> {
    const { catalog, journal } = this.#context;
    const known = catalog.read.findObject(bucket, key);
    // A row without a hash cannot become stale, so the appends to a large log need no commits.
    if (known?.etag === null && known.size > BUSY_FILE_BYTES_MIN) return;
    await catalog.transact((change) => {
      const row = change.findObject(bucket, key);
      if (row === undefined || journal.findPendingAction(change, bucket, key) !== undefined) return;
      change.updateObject({ ...row, ctime: Math.min(row.ctime ?? 0, 0) - 1 });
      change.onCommit(() => this.#defer(row));
    });
  }

  /**
   * Makes the bytes of a damaged object's file its content. Returns false if the object changed.
   */
  async acceptFile({ bucket, key }: KeyAddress): Promise<boolean> {
    const row = this.#context.catalog.read.findObject(bucket, key);
    if (row === undefined || !this.#context.damaged.has(objectInfo(row, null))) return false;
    return await this.#recordEdit(row, true);
  }

  /** Hashes a file again once its coarse mtime has passed. Other bytes until then are an edit. */
  #recheckIfRacy(
    bucket: string,
    key: string,
    etag: string | null,
    stat: FileStat,
    readMs: number,
  ): void {
    if (msUntilNextMtime(stat, readMs) <= 0 || stat.size > ADOPTED_HASH_BYTES_MAX) return;
    const { catalog: { read } } = this.#context;
    const id = objectId(bucket, key);
    const racy = { etag };
    this.#racy.set(id, racy);
    const recheck = async (): Promise<void> => {
      const waitMs = Math.max(0, msUntilNextMtime(stat, Date.now()));
      await sleep(systemTimers, waitMs, this.#closing.signal);
      this.#closing.signal.throwIfAborted();
      const hot = this.#racy.get(id) === racy ? read.findHotObject(bucket, key) : undefined;
      if (hot?.row.etag !== racy.etag) return;
      hot.isSuspect = true;
      await this.find(bucket, key);
    };
    // The next request for the key meets and reports any error.
    recheck().catch(() => {}).finally(() => this.#racy.get(id) === racy && this.#racy.delete(id));
  }

  #defer({ bucket, key }: KeyAddress): void {
    this.#context.catalog.requireWriter();
    this.onUnhashed({ bucket, key });
  }

  /** Returns the key's row and file if only a hash can tell whether they still agree. */
  #findComparable(bucket: string, key: string): { row: ObjectRow; found: FoundFile } | undefined {
    const { catalog: { read }, journal, tree } = this.#context;
    const hot = read.findHotObject(bucket, key);
    if (hot === undefined || journal.findPending(bucket, key) !== undefined) return undefined;
    const { row, isSuspect } = hot;
    const found = row.etag === null ? undefined : tree.findFile(bucket, key);
    if (found === undefined || !isComparable(row, found.stat)) return undefined;
    const isDoubtful = isSuspect || replacesLink(row, found);
    if (!isDoubtful && this.isUnchanged(bucket, row, found.stat)) return undefined;
    if (!this.#context.folders.holds(bucket, found.stat)) return undefined;
    return read.isReturned(bucket, key, found.stat) ? undefined : { row, found };
  }

  /** Hashes the file with the size and the parts of its row. */
  async #hashAsRecorded(
    row: ObjectRow,
    { path }: FoundFile,
    pace?: HashOptions["pace"],
  ): Promise<string | undefined> {
    const { catalog, files, sums } = this.#context;
    const parts = catalog.read.findObjectParts(row.bucket, row.key);
    const partSizes = filePartSizes(parts, row.meta);
    const { signal } = this.#closing;
    return await hashFile(files, path, row.size, { partSizes, pace, signal, sums });
  }

  /** Replaces the row with one for its edited file. Returns false if either changes meanwhile. */
  async #recordEdit(row: ObjectRow, keepsMetadata: boolean): Promise<boolean> {
    const { tree, objectClock } = this.#context;
    const { bucket, key } = row;
    const readMs = Date.now();
    const found = await look(() => tree.findFile(bucket, key));
    if (found === undefined) return false;
    // Clients and placeholder ETags need a new time, even if the editor has restored the old one.
    const { stat } = found;
    const modified = stat.mtimeMs === row.mtime
      ? Math.max(objectClock.now(), row.modified + 1)
      : stat.mtimeMs;
    const dated = { ...found, stat: { ...stat, mtimeMs: modified } };
    const facts = await this.#describe(bucket, key, dated, true);
    return await this.#changeRow(row, (change, current) => {
      const now = tree.findFile(bucket, key);
      if (facts === undefined || now === undefined || !isSameOrLonger(found, now)) return false;
      const meta = keepsMetadata ? inheritedMeta(current, facts.meta) : facts.meta;
      const ctime = ctimeToRecord(stat, readMs);
      this.noteFound(change, bucket, key, stat, { ...facts, meta, modified, ctime });
      change.onCommit(() => this.#recheckIfRacy(bucket, key, facts.etag, stat, readMs));
      return true;
    }) ?? false;
  }

  /** Runs `apply` in a transaction, unless more than the metadata of the row has changed. */
  #changeRow<T>(
    row: ObjectRow,
    apply: (change: CatalogChange, current: ObjectRow) => T,
  ): Promise<T | undefined> {
    const { folders, journal } = this.#context;
    this.#closing.signal.throwIfAborted();
    return this.transact(row.bucket, [row.key], (change) => {
      if (!folders.exists(row.bucket)) return undefined;
      const current = change.findObject(row.bucket, row.key);
      const isSame = current !== undefined &&
        STATE_COLUMNS.every((name) => current[name] === row[name]) &&
        journal.findPendingAction(change, row.bucket, row.key) === undefined;
      return isSame ? apply(change, current) : undefined;
    });
  }

  /**
   * Records within a transaction that a file was added or modified externally. Without `facts`, the
   * file is hashed when the object is first requested.
   */
  noteFound(
    change: CatalogChange,
    bucket: string,
    key: string,
    stat: FileStat,
    facts?: FileFacts & Partial<FileColumns>,
  ): void {
    const isReturned = change.isReturned(bucket, key, stat);
    const old = change.findObject(bucket, key);
    // This lookup must precede the first write.
    const isDisguised = !isReturned && this.#isDisguised(old, stat.size);
    // A file that is only being hashed has arrived when it was discovered.
    const arrivedMs = old?.etag === null && describesFile(old, stat)
      ? findArrival(old.meta)
      : this.#context.objectClock.now();
    // The queue entry must not be older than the arrival, or the object would never count as sent.
    const version = this.#applyRule(change, { bucket, key }, old, stat, facts?.modified);
    if (isReturned) {
      change.restoreObject(bucket, key, version);
      const row = change.findObject(bucket, key);
      if (row) change.setObjectMeta(bucket, key, row.modified, withArrival(row.meta, arrivedMs));
      this.onReturned(change, { bucket, key });
    } else {
      const row = { ...foundRow(bucket, key, stat), ...facts, version };
      const stored = isDisguised ? plainRow(row, stat) : row;
      const meta = withLinkTarget(stored.meta, findBackedUpTarget(old, stat));
      change.putObject({ ...stored, meta: withArrival(meta, arrivedMs) }, null);
      const isLeft = stored.etag === null ? stat.size > ADOPTED_HASH_BYTES_MAX : !isHashed(stored);
      if (isLeft) this.onUnhashed({ bucket, key });
    }
  }

  /**
   * Returns whether the file has the trailer of an encrypted file although its row describes
   * unencrypted data of the same size. Earlier releases stored such uploads verbatim, and a new
   * modification time must not make the server decrypt them.
   */
  #isDisguised(old: ObjectRow | undefined, size: number): boolean {
    if (old?.size !== size || old.etag === null) return false;
    if (decodeMeta(old.meta).encryption !== undefined) return false;
    return this.#context.tree.hasTrailer(old.bucket, old.key);
  }

  /**
   * Records within a transaction that the object's file is missing. Throws ServiceUnavailable if
   * the bucket's directory is missing.
   */
  noteMissing(change: CatalogChange, bucket: string, key: string): void {
    this.#context.folders.requireAfterLookups(bucket);
    const now = this.#context.clock.now();
    const id = this.#applyRule(change, { bucket, key }, change.findObject(bucket, key));
    if (id !== null) change.putVersion(markerRow({ bucket, key }, id, false, now), null);
    change.setObjectMissing(bucket, key, now);
    // The file's directory may have been moved away, and would return with the recorded mtime.
    const prefix = directoryToPrefix(parentOf(keyToPath(key)));
    if (prefix) change.setDirectoryMtime(bucket, prefix, null);
    this.onMissing(change, { bucket, key });
  }

  /** Queues the events that `externalChange` decides on, and returns the id of its new version. */
  #applyRule(
    change: CatalogChange,
    { bucket, key }: KeyAddress,
    old: ObjectRow | undefined,
    stat?: FileStat,
    writtenMs = stat?.mtimeMs,
  ): string | null {
    const row = change.findBucket(bucket);
    if (row === undefined) return null;
    const { clock, random } = this.#context;
    const timeMs = clock.now();
    // A row without an ETag is from the discovery of this same file.
    const replacedMs = old?.etag ? old.modified : undefined;
    const isDiscovered = stat !== undefined && old?.etag === null && describesFile(old, stat);
    // Without a copy, the id is the only date of a file that no request has met. The ctime does not
    // show the move of a folder, so it must not date a file that replaces or returns to a known one.
    const isUnmet = stat !== undefined && (old === undefined || isDiscovered) &&
      !bucketInfo(row).settings?.replication && !change.isReturned(bucket, key, stat);
    const stamp = {
      timeMs,
      get versionId(): string {
        if (isDiscovered && old.version !== null) return old.version;
        const changedMs = isUnmet ? findChangedMs(stat) : undefined;
        const idMs = changedMs ? Math.min(changedMs, timeMs) : timeMs;
        return newVersionId(idMs, old?.version ?? change.findLastVersion(bucket, key)?.id, random);
      },
    };
    const unseenMs = this.#context.watches.times.findUnseenMs(bucket, stat?.ctimeMs);
    // An unversioned bucket needs this too, because it may be versioned before the copy catches up.
    const displacedId = old?.version === null ? NULL_VERSION : undefined;
    const details = { replacedMs, unseenMs, writtenMs, versionId: displacedId };
    const { versionId, events } = externalChange(bucketInfo(row), key, stamp, stat?.size, details);
    // The discovery has queued the file, and a copy waits for its hash.
    if (isDiscovered) return versionId ?? null;
    for (const event of events) change.events.add({ bucket, key, ...event }, stamp.timeMs);
    // The move of a small file matters only to a copy that dates its changes.
    const mayBeMoved = stat && bucketInfo(row).settings?.replication !== undefined &&
      (stat.size > REUSED_BYTES_MIN || change.findSearchedMs(bucket) !== undefined);
    if (mayBeMoved) change.moves.noteArrival(bucket, key, change.events.lastSeq());
    return versionId ?? null;
  }

  /**
   * Derives a file's ETag and metadata. The ETag is the MD5 of the content. A file that is too
   * large to hash gets a multipart-style ETag derived from its size and mtime.
   */
  async #describe(
    bucket: string,
    key: string,
    { path, stat }: FoundFile,
    mayRead: boolean,
  ): Promise<FileFacts | undefined> {
    const { files, tree, sums } = this.#context;
    const isRead = mayRead && stat.size <= ADOPTED_HASH_BYTES_MAX;
    let mayHaveTrailer = true;
    const onEnd = (tail: Uint8Array): void => {
      mayHaveTrailer = tail.length < TRAILER_BYTES
        ? stat.size >= TRAILER_BYTES
        : endsWithTrailer(tail);
    };
    const md5 = isRead ? await hashFile(files, path, stat.size, { onEnd, sums }) : undefined;
    if (isRead && md5 === undefined) return undefined;
    return await tree.run(bucket, factsOfFile, { bucket, key }, path, stat, md5, mayHaveTrailer);
  }
}

function isComparable(row: ObjectRow | undefined, stat: FileStat): boolean {
  return row?.size === stat.size && row.etag !== null;
}

function isSameOrLonger(before: FoundFile, { path, stat }: FoundFile): boolean {
  return path === before.path && isUnchangedOrGrown(before.stat, stat);
}
