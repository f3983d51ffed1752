/**
 * Determines the current state of an object. The files are authoritative for data and the catalog
 * for metadata, but a pending journal entry takes precedence over the file. External changes to
 * files are recorded in the catalog.
 */

import { S3Error } from "../../base/errors.ts";
import { MiB } from "../../base/limits.ts";
import type { CatalogChange } from "./catalog.ts";
import type { ObjectRow } from "../../store/rows/catalog_rows.ts";
import type { Files, FileStat } from "../../base/disk/files.ts";
import { hashFile } from "../files/file_hash.ts";
import type { FoundFile } from "../files/file_tree.ts";
import type { FileStoreContext } from "../files/file_store_context.ts";
import type { HotObject } from "./hot_objects.ts";
import { findContentHash, NOT_HASHED, placeholderEtag } from "../../store/etag_hash.ts";
import { objectId } from "../../store/names.ts";
import type { Target } from "../../store/object_store.ts";
import { findEncryption, hasTrailer } from "../../store/encryption/found_file.ts";
import {
  bucketInfo,
  decodeMeta,
  describesFile,
  encodeMeta,
  foundRow,
  guessedMeta,
  markerRow,
  objectInfo,
} from "../../store/rows/object_row.ts";
import { newStamp } from "../../store/version_id.ts";
import { externalChange } from "../../store/rules/changes.ts";
import { RESCAN_BATCH } from "./catalog_session.ts";

/**
 * A larger file that was added by hand gets a placeholder ETag, and is hashed in the background.
 */
export const ADOPTED_HASH_BYTES_MAX = 64 * MiB;

export type Located =
  | { readonly kind: "absent" }
  /** The data is in memory, from the journal or from the cache. */
  | { readonly kind: "bytes"; readonly hot: HotObject; readonly bytes: Uint8Array<ArrayBuffer> }
  /** The data is in the file at the absolute `path`. */
  | { readonly kind: "file"; readonly hot: HotObject; readonly path: string }
  /** The file does not match its catalog row. */
  | { readonly kind: "stale" };

const ABSENT = { kind: "absent" } as const;
const STALE = { kind: "stale" } as const;

/** The maximum number of attempts to read a file that keeps changing. */
const REFRESHES_MAX = 5;

export class FileReconciler {
  /** Receives the keys whose files no request will hash. */
  onUnhashed: (target: Target) => void = () => {};
  readonly #context: FileStoreContext;
  /** The refreshes in flight, at most one per key. */
  readonly #refreshing = new Map<string, Promise<boolean>>();

  constructor(context: FileStoreContext) {
    this.#context = context;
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
    const hot = catalog.read.findHotObject(bucket, key);
    const pending = journal.findPending(bucket, key);
    if (pending?.action === "remove") return ABSENT;
    if (pending?.action === "write" && hot !== undefined) {
      const bytes = journal.bodyOf(pending);
      return catalog.read.isCurrent(hot) ? { kind: "bytes", hot, bytes } : STALE;
    }
    const temp = pending?.temp === undefined ? undefined : tree.temps.path(pending.temp);
    // A move that failed halfway may already have renamed the temp file.
    if (temp !== undefined && hot !== undefined && this.#context.files.stat(temp) !== undefined) {
      return { kind: "file", hot, path: temp };
    }
    let found: FoundFile | undefined;
    try {
      found = hot === undefined
        ? tree.findFile(bucket, key)
        : tree.findRecorded(bucket, key, hot.path);
    } catch (error) {
      throw tree.explainReadError({ bucket, key }, error);
    }
    if (found === undefined) return hot === undefined ? ABSENT : STALE;
    if (hot === undefined) return STALE;
    const { row, bytes } = hot;
    const isMatch = describesFile(row, found.stat) || (mayHaveGrown && found.stat.size > row.size);
    if (row.etag === null || !isMatch) return STALE;
    hot.path = found.plainPath;
    return bytes === undefined
      ? { kind: "file", hot, path: found.path }
      : { kind: "bytes", hot, bytes };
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
      ? tree.findFile(bucket, key)
      : tree.findRecorded(bucket, key, undefined);
    if (found === undefined) return row === undefined ? undefined : "stale";
    return row !== undefined && row.etag !== null && describesFile(row, found.stat) ? row : "stale";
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
      // The first refresh may have begun before this call, and so have missed earlier appends.
      const located = this.locate(bucket, key, isRead && isRecorded && round > 2);
      if (located.kind !== "stale") return located;
      // A missing directory says nothing about its files. The caller reports the bucket's state.
      if (!this.#context.folders.exists(bucket)) return ABSENT;
      isRecorded = await this.refresh(bucket, key).catch((error) => {
        throw this.#context.tree.explainReadError({ bucket, key }, error);
      });
    }
    throw new S3Error("SlowDown", {
      message: "The object's file is being changed by another program; try again.",
    });
  }

  /**
   * Updates the catalog to match the key's file. If `mayRead` is false, the ETag is derived without
   * hashing the file. Returns whether it recorded a file, which may have grown in the meantime.
   */
  async refresh(bucket: string, key: string, mayRead = true): Promise<boolean> {
    this.#context.catalog.requireWriter();
    const id = objectId(bucket, key);
    let refreshing = this.#refreshing.get(id);
    if (refreshing === undefined) {
      refreshing = this.#refresh(bucket, key, mayRead).finally(() => this.#refreshing.delete(id));
      this.#refreshing.set(id, refreshing);
    }
    return await refreshing;
  }

  async #refresh(bucket: string, key: string, mayRead: boolean): Promise<boolean> {
    const { catalog, tree } = this.#context;
    const found = tree.findFile(bucket, key);
    const isNew = found !== undefined && !catalog.read.isReturned(bucket, key, found.stat);
    const facts = isNew ? await this.#describe(bucket, key, found, mayRead) : undefined;
    return await catalog.transact((change) => {
      if (this.locateIn(change, bucket, key) !== "stale") return false;
      const now = tree.findFile(bucket, key);
      if (now === undefined) this.noteMissing(change, bucket, key);
      else if (!isNew) this.noteFound(change, bucket, key, now.stat);
      else if (facts !== undefined && isSameOrLonger(found, now)) {
        this.noteFound(change, bucket, key, found.stat, facts);
        return true;
      }
      return false;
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
    facts?: FileFacts,
  ): void {
    if (this.#keepDamaged(change, bucket, key, stat)) return;
    const version = this.#applyRule(change, { bucket, key }, stat.size);
    if (change.isReturned(bucket, key, stat)) change.restoreObject(bucket, key, version);
    else {
      const row = { ...foundRow(bucket, key, stat), ...facts, version };
      const stored = this.#isDisguised(change, row) ? plainRow(row, stat) : row;
      change.putObject(stored, null);
      const isLeft = stored.etag === null ? stat.size > ADOPTED_HASH_BYTES_MAX : !isHashed(stored);
      if (isLeft) this.onUnhashed({ bucket, key });
    }
  }

  /**
   * Records only the new modification time if the object is known to be damaged and its size is
   * unchanged. Otherwise `touch` or `cp` would give the damaged bytes a new hash, and they would
   * replace the replicas. Returns whether it did.
   */
  #keepDamaged(change: CatalogChange, bucket: string, key: string, stat: FileStat): boolean {
    const { damaged } = this.#context;
    const old = damaged.size === 0 ? undefined : change.findObject(bucket, key);
    if (old?.size !== stat.size || !damaged.has(objectInfo(old, null))) return false;
    change.putObject({ ...old, mtime: stat.mtimeMs }, change.findObjectParts(bucket, key) ?? null);
    return true;
  }

  /**
   * Returns whether the file has the trailer of an encrypted file although its row describes
   * unencrypted data of the same size. Earlier releases stored such uploads verbatim, and a new
   * modification time must not make the server decrypt them.
   */
  #isDisguised(change: CatalogChange, { bucket, key, size }: ObjectRow): boolean {
    const old = change.findObject(bucket, key);
    if (old?.size !== size || old.etag === null) return false;
    if (decodeMeta(old.meta).encryption !== undefined) return false;
    const found = this.#context.tree.findFile(bucket, key);
    return found !== undefined && hasTrailer(this.#context.files, found.path);
  }

  /**
   * Records within a transaction that the object's file is missing. Throws ServiceUnavailable if
   * the bucket's directory is missing.
   */
  noteMissing(change: CatalogChange, bucket: string, key: string): void {
    this.#context.folders.require(bucket);
    const now = this.#context.clock.now();
    const id = this.#applyRule(change, { bucket, key });
    if (id !== null) change.putVersion(markerRow({ bucket, key }, id, false, now), null);
    change.setObjectMissing(bucket, key, now);
  }

  /** Queues the events that `externalChange` decides on, and returns the id of its new version. */
  #applyRule(change: CatalogChange, { bucket, key }: Target, size?: number): string | null {
    const row = change.findBucket(bucket);
    if (row === undefined) return null;
    const stamp = newStamp(
      this.#context.clock.now(),
      this.#context.random,
      () => change.findObject(bucket, key)?.version ?? change.findLastVersion(bucket, key)?.id,
    );
    const { versionId, events } = externalChange(bucketInfo(row), key, stamp, size);
    for (const event of events) change.events.add({ bucket, key, ...event }, stamp.timeMs);
    return versionId ?? null;
  }

  /** Deletes the metadata of objects whose files went missing before `timeMs`. */
  async forgetMissing(timeMs: number): Promise<void> {
    const forget = (change: CatalogChange) => change.forgetMissing(timeMs, RESCAN_BATCH);
    while (await this.#context.catalog.transact(forget));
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
    const { files } = this.#context;
    const isRead = mayRead && stat.size <= ADOPTED_HASH_BYTES_MAX;
    const md5 = isRead ? await hashFile(files, path, stat.size) : undefined;
    if (isRead && md5 === undefined) return undefined;
    return factsOfFile(files, { bucket, key }, path, stat, md5);
  }
}

/**
 * Marks a discovered file as unencrypted. The row gets an ETag so that the file's content is not
 * examined again.
 */
function plainRow(row: ObjectRow, stat: FileStat): ObjectRow {
  const etag = row.etag ?? placeholderEtag(row.bucket, row.key, stat);
  const meta = { ...guessedMeta(row.key), ...(!isHashed(row) && { contentHash: NOT_HASHED }) };
  return { ...row, etag, meta: encodeMeta(meta) };
}

function isHashed(row: ObjectRow): boolean {
  return findContentHash(objectInfo(row, null)) !== undefined;
}

/** The columns of a row that are derived from the file's content. */
export type FileFacts = Pick<ObjectRow, "etag" | "meta">;

/** Describes a file. Without `md5`, it gets a placeholder ETag and waits for its hash. */
export function factsOfFile(
  files: Pick<Files, "open">,
  { bucket, key }: Target,
  path: string,
  stat: FileStat,
  md5: string | undefined,
): FileFacts {
  const placeholder = placeholderEtag(bucket, key, stat);
  const etag = md5 ?? placeholder;
  const encryption = findEncryption(files, path, { size: stat.size, etag }, placeholder);
  const found = {
    ...(encryption && { encryption }),
    ...(md5 === undefined && { contentHash: NOT_HASHED }),
  };
  return { etag, meta: encodeMeta({ ...guessedMeta(key), ...found }) };
}

/** Returns whether `now` is the file `before`, either unchanged or with more bytes. */
function isSameOrLonger(before: FoundFile, { path, stat }: FoundFile): boolean {
  if (path !== before.path || stat.ino !== before.stat.ino) return false;
  return stat.size > before.stat.size ||
    (stat.size === before.stat.size && stat.mtimeMs === before.stat.mtimeMs);
}
