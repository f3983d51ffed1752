/**
 * Implements ObjectStore on top of any KeyIndex and Blobs. Every write stores the bytes durably,
 * and then changes the index with a rule from rules/changes.ts. The engine deletes the replaced
 * bytes afterward. A crash can leave unreferenced bytes, but never an entry without its bytes.
 *
 * A single server's Blobs keeps a small body in memory, and its KeyIndex commits that body with the
 * entry. See ../standalone/journal/journal.ts.
 */

import { discardChunks } from "../base/http/chunk_stream.ts";
import { append } from "./append.ts";
import type { Blobs } from "./blobs.ts";
import { copy } from "./copy.ts";
import { ObjectDamaged } from "./damaged_objects.ts";
import { encryptionOfNew } from "./encryption/bucket_encryption.ts";
import type { CustomerKey, EncryptionRequest } from "./encryption/encryption.ts";
import { MasterKeys } from "./encryption/master_keys.ts";
import type { EventName } from "./events.ts";
import type { KeyIndex } from "./key_index.ts";
import type { Listeners } from "./listeners.ts";
import { hashStateOf, withHashState } from "./etag_hash.ts";
import { withStoredVersionId } from "./minio_origin.ts";
import type { StoredObject } from "./model.ts";
import type * as api from "./object_store.ts";
import type { QuotaTracker } from "./quota.ts";
import { rekey } from "./rekey.ts";
import { rename } from "./rename.ts";
import { type FinishBlob, replaceBytes, restore, rewrite } from "./restore.ts";
import * as rules from "./rules/changes.ts";
import { objectOf, StoreCore } from "./store_core.ts";
import * as uploads from "./uploads.ts";

export class Store<Blob, Index extends KeyIndex<Blob> = KeyIndex<Blob>> implements api.ObjectStore {
  readonly index: Index;
  /** The live listeners for changes completed through this store. */
  readonly listeners: Listeners;
  readonly masterKeys: MasterKeys;
  readonly #core: StoreCore<Blob>;

  constructor(index: Index, blobs: Blobs<Blob>, masterKeys = new MasterKeys([])) {
    this.index = index;
    this.masterKeys = masterKeys;
    this.#core = new StoreCore(index, blobs, masterKeys);
    this.listeners = this.#core.listeners;
  }

  /** Installs the quota accounting, which is consulted before writes to a bucket with a quota. */
  set quotas(tracker: QuotaTracker | undefined) {
    this.#core.quotas = tracker;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.index[Symbol.asyncDispose]();
  }

  findOutage(of: "reads" | "writes" | "buckets"): Promise<string | undefined> {
    return this.index.findOutage(of);
  }

  listBuckets(options?: { readonly skipsStorage: boolean }): Promise<readonly api.BucketInfo[]> {
    return this.index.listBuckets(options);
  }

  findBucket(bucket: string): Promise<api.BucketInfo | undefined> {
    return this.index.findBucket(bucket);
  }

  knownBucketCount(): number {
    return this.index.knownBucketCount();
  }

  knownPolicy(bucket: string): string | undefined {
    return this.index.knownPolicy(bucket);
  }

  findRecordedBucket(bucket: string): api.BucketInfo | undefined {
    return this.index.findRecordedBucket?.(bucket);
  }

  async doubtWatcher(bucket: string): Promise<void> {
    await this.index.fileChanges?.doubtWatcher(bucket);
  }

  knownSettings(bucket: string): api.BucketSettings | undefined {
    return this.index.knownSettings(bucket);
  }

  async createBucket(bucket: string, init: api.BucketInit): Promise<void> {
    await this.index.changeBucket(bucket, rules.createBucket(bucket, init));
    this.#notifyBucketEvent("BucketCreated:*", bucket, init.owner);
  }

  async updateBucket(bucket: string, patch: api.BucketPatch): Promise<void> {
    await this.index.changeBucket(bucket, rules.updateBucket(patch));
  }

  async deleteBucket(bucket: string): Promise<void> {
    await this.index.deleteBucket(bucket);
    this.#core.quotas?.noteBucketDeleted(bucket);
    this.#notifyBucketEvent("BucketRemoved:*", bucket, undefined);
  }

  async head(target: api.VersionAddress): Promise<api.ObjectInfo> {
    const stored = await withStoredVersionId(this.index, target);
    const info = rules.requireObject(await this.index.find(stored), target);
    if (!target.isBackground) this.#core.quotas?.noteRead(info);
    return info;
  }

  isDamaged(target: api.VersionAddress): Promise<boolean> {
    return this.#core.withObject(target, () => Promise.resolve(false)).catch((error) => {
      if (error instanceof ObjectDamaged) return true;
      throw error;
    });
  }

  /**
   * Opens the bytes of a version. A single server reads the journal's pending entry, or else the
   * file, after comparing its size and modification time with the catalog. A caller that sets
   * `isBackground` must compare the hash itself.
   */
  open(target: api.OpenTarget, customerKey?: CustomerKey): Promise<api.OpenObject> {
    const { blobs, encryptedBlobs, quotas } = this.#core;
    return this.#core.withObject(target, ({ info, blob }) => {
      if (!target.isBackground) quotas?.noteRead(info);
      const usual = target.isBackground ? "comparison" : "download";
      const purpose = target.copiedTo ? "partCopy" : usual;
      const open = () => encryptedBlobs.open(info, blob, customerKey, purpose);
      // The access is found first, because opening confirms that the file is still this version's.
      const finding = target.copiedTo && blobs.findAccessOfCopy?.(blob, target, target.copiedTo);
      return finding?.then(async (accessOfCopy) => Object.assign(await open(), { accessOfCopy })) ??
        open();
    });
  }

  /**
   * Opens an object without decrypting it, so that it can be copied verbatim. Its metadata states
   * what is known about its hash, which the caller must compare, as `restore` does.
   */
  async openStored(target: api.VersionAddress): Promise<api.OpenObject> {
    return await this.#core.withObject(target, ({ info, blob }) => {
      const meta = withHashState(info, hashStateOf(info));
      return this.#core.encryptedBlobs.openStored(rules.withMeta(info, meta), blob, "comparison");
    });
  }

  /** Reads a whole object, and throws ObjectDamaged unless it has the recorded hash. */
  verify(target: api.VersionAddress): Promise<api.ObjectInfo> {
    this.#core.blobs.evictCached?.(target);
    return this.#core.withObject(target, async (object) => {
      await this.verifyStored(object);
      return object.info;
    });
  }

  /** Works like `verify`, but also reads an object that is known to be damaged. */
  async verifyStored(
    { info, blob }: StoredObject<Blob>,
    pace?: (bytes: number) => Promise<void>,
  ): Promise<void> {
    using object = await this.#core.encryptedBlobs.openStored(info, blob, "verification");
    const body = object.body();
    await (body instanceof Uint8Array ? pace?.(body.length) : discardChunks(body, pace));
  }

  /**
   * Replaces the bytes of a current version with `copy`, which must have the recorded hash. The
   * version keeps its id, time and metadata, and no event is sent. Throws BlobGone if the version
   * is no longer current. `copy` is the plaintext, or with `isStored` what `openStored` returns.
   */
  replaceBytes(
    damaged: api.ObjectInfo,
    copy: api.Body,
    beforeCommit: () => Promise<void>,
    isStored = false,
    finish?: FinishBlob<Blob>,
  ): Promise<void> {
    return replaceBytes(this.#core, damaged, copy, beforeCommit, isStored, finish);
  }

  /** Moves a version to the newest master key if it uses the named one. No event is sent. */
  rekey(target: api.VersionAddress, oldName: string): Promise<void> {
    return rekey(this.#core, target, oldName);
  }

  async findParts(target: api.VersionAddress): Promise<readonly api.ObjectPart[] | undefined> {
    target = await withStoredVersionId(this.index, target);
    const { partCount } = await this.head(target);
    return partCount === undefined ? undefined : await this.index.findParts(target);
  }

  /** Fails fast before the body is read. The condition is checked again at commit. */
  checkEarly(target: api.KeyAddress, condition: api.WriteCondition | undefined): Promise<void> {
    return this.#core.checkEarly(target, condition);
  }

  async put(request: api.PutRequest): Promise<api.ObjectInfo> {
    const { bucket, key, body, sizeHint, finalize, condition, cause } = request;
    await this.#core.checkEarly(request, condition);
    const settings = this.index.knownSettings(bucket);
    const quota = this.#core.quotaOf(settings);
    using reservation = quota && await this.#core.reserveForBody(bucket, quota, sizeHint);
    const encryption = encryptionOfNew(settings, request.encryption);
    const written = await this.#core.encryptedBlobs.write(
      { bucket, key, sizeHint, ignoresMd5: request.ignoresMd5 },
      body,
      encryption,
    );
    const { blob } = written;
    return await this.#core.orDiscard(blob, async () => {
      const info = objectOf(request, written, finalize(written.digest));
      if (reservation !== undefined) await reservation.fill(written.digest.size);
      const event = cause?.by === "form" ? "ObjectCreated:Post" : "ObjectCreated:Put";
      return await this.#core.put({ info, parts: undefined, blob }, condition, event, cause);
    });
  }

  append(request: api.AppendRequest): Promise<api.ObjectInfo> {
    return append(this.#core, request);
  }

  /**
   * Stores an object from another store, preserving its ETag, times and version id, and records the
   * hash of the stored bytes. Any ETag is accepted, so the caller must verify the body or pass
   * the `expectedHash` of the stored bytes. Throws WrongHash if that differs.
   *
   * The body of an encrypted object must be its ciphertext, as `openStored` returns it. If the
   * encryption has no `bytes`, the body is plaintext instead, and is encrypted with a new key.
   */
  restore(
    info: api.ObjectInfo,
    parts: readonly api.ObjectPart[] | undefined,
    body: api.Body,
    expectedHash?: string,
    finish?: FinishBlob<Blob>,
  ): Promise<void> {
    return restore(this.#core, info, parts, body, expectedHash, finish);
  }

  /** Works like `restore`, but gives the object a new time and version id, as `put` does. */
  rewrite(
    info: api.ObjectInfo,
    parts: readonly api.ObjectPart[] | undefined,
    body: api.Body,
    condition: api.WriteCondition,
    finish?: FinishBlob<Blob>,
  ): Promise<void> {
    return rewrite(this.#core, info, parts, body, condition, finish);
  }

  /** Stores a delete marker from another store, preserving its time and version id. */
  async restoreMarker(info: api.DeleteMarker): Promise<void> {
    const add = { kind: "marker", info } as const;
    await this.index.change(info, () => ({ change: { add }, answer: undefined }));
  }

  async delete(
    target: api.VersionAddress,
    condition?: api.WriteCondition,
    cause?: api.Cause,
  ): Promise<api.Deletion> {
    target = await withStoredVersionId(this.index, target);
    const { versionId } = target;
    const rule = versionId === undefined
      ? rules.deleteObject<Blob>(target, condition, cause?.movedTo)
      : rules.deleteVersion<Blob>(versionId, condition);
    const deletion = await this.#core.change(target, rule, undefined, cause);
    // Lifecycle rules and restores delete only the object that marks a folder.
    if (target.key.endsWith("/") && cause?.by === undefined) {
      await this.index.tree?.removeFolder(target.bucket, target.key);
    }
    return deletion;
  }

  copy(request: api.CopyRequest): Promise<api.ObjectInfo> {
    return copy(this.#core, request);
  }

  rename(request: api.RenameRequest): Promise<void> {
    return rename(this.#core, request);
  }

  async update(
    target: api.VersionAddress,
    patch: api.ObjectPatch,
    cause?: api.Cause,
  ): Promise<api.ObjectInfo> {
    target = await withStoredVersionId(this.index, target);
    const rule = rules.updateObject<Blob>(target, patch);
    return await this.#core.change(target, rule, eventOfPatch(patch), cause);
  }

  list(bucket: string, query: api.ListQuery): Promise<api.ListPage> {
    return this.index.list(bucket, query);
  }

  async listVersions(bucket: string, query: api.VersionQuery): Promise<api.VersionPage> {
    const after = query.after && await withStoredVersionId(this.index, { ...query.after, bucket });
    return await this.index.listVersions(bucket, { ...query, after });
  }

  createUpload(init: api.UploadInit, encryption?: EncryptionRequest): Promise<api.UploadInfo> {
    return uploads.createUpload(this.#core, init, encryption);
  }

  findUpload(target: api.UploadAddress): Promise<api.UploadInfo> {
    return uploads.findUpload(this.#core, target);
  }

  putPart(request: api.PutPartRequest): Promise<api.PartInfo> {
    return uploads.putPart(this.#core, request);
  }

  listParts(target: api.UploadAddress, after: number, limit: number): Promise<api.PartPage> {
    return uploads.listParts(this.#core, target, after, limit);
  }

  completeUpload(request: api.CompleteRequest): Promise<api.ObjectInfo> {
    return uploads.completeUpload(this.#core, request);
  }

  abortUpload(target: api.UploadAddress): Promise<void> {
    return uploads.abortUpload(this.#core, target);
  }

  listUploads(bucket: string, query: api.UploadQuery): Promise<api.UploadPage> {
    return this.index.listUploads(bucket, query);
  }

  #notifyBucketEvent(name: EventName, bucket: string, bucketOwner: string | undefined): void {
    if (this.listeners.isEmpty) return;
    const common = { key: "", versionId: undefined, cause: {} };
    this.listeners.notify({ ...common, name, bucket, bucketOwner, timeMs: Date.now() });
  }
}

function eventOfPatch({ tags, acl }: api.ObjectPatch): EventName | undefined {
  if (tags !== undefined) {
    return Object.keys(tags).length === 0 ? "ObjectTagging:Delete" : "ObjectTagging:Put";
  }
  return acl === undefined ? undefined : "ObjectAcl:Put";
}
