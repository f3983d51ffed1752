/**
 * Implements ObjectStore on top of any KeyIndex and Blobs. Every write stores the bytes durably,
 * then changes the index with a rule from rules/changes.ts, and then deletes the replaced bytes. A
 * crash in between can leave unreferenced bytes, but never an entry without its bytes.
 */

import { S3Error } from "../base/errors.ts";
import { BlobGone, type Blobs } from "./blobs.ts";
import { checkCondition } from "./rules/condition.ts";
import { type ChangeEffects, type EventName, withEvents } from "./events.ts";
import { copyDigest, digested, findReusableMeta } from "./rules/copy_plan.ts";
import { encryptionOfNew } from "./encryption/bucket_encryption.ts";
import type { BytesInfo, CustomerKey, EncryptionRequest } from "./encryption/encryption.ts";
import { MasterKeys } from "./encryption/master_keys.ts";
import { requireCustomerKey, usesMasterKey } from "./encryption/object_key.ts";
import {
  EncryptedBlobs,
  joinedBytes,
  type SourcePart,
  type Written,
} from "./encryption/encrypted_blobs.ts";
import type { KeyIndex } from "./key_index.ts";
import type { NewObject, Rule, StoredObject } from "./model.ts";
import { Listeners } from "./listeners.ts";
import { identify } from "./maintenance/damaged_objects.ts";
import { verifiedCopy } from "./maintenance/verified_copy.ts";
import { planCompletion } from "./rules/multipart.ts";
import type * as api from "./object_store.ts";
import {
  bytesToReserveEarly,
  parseQuota,
  type Quota,
  type QuotaTracker,
  type Reservation,
} from "./quota.ts";
import * as rules from "./rules/changes.ts";
import { withStoredVersionId } from "./minio_origin.ts";
import { LIMITS } from "../base/limits.ts";
import { withReplication } from "./replication/queue_entries.ts";

export class Store<Blob, Index extends KeyIndex<Blob> = KeyIndex<Blob>> implements api.ObjectStore {
  readonly index: Index;
  /** The live listeners for changes completed through this store. */
  readonly listeners = new Listeners();
  /** The quota accounting, which is consulted before writes to a bucket that has a quota. */
  quotas: QuotaTracker | undefined;
  readonly #blobs: Blobs<Blob>;
  readonly #sealed: EncryptedBlobs<Blob>;

  constructor(index: Index, blobs: Blobs<Blob>, masterKeys = new MasterKeys([])) {
    this.index = index;
    this.#blobs = blobs;
    this.#sealed = new EncryptedBlobs(blobs, masterKeys);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.index[Symbol.asyncDispose]();
  }

  findOutage(of: "reads" | "writes" | "buckets"): Promise<string | undefined> {
    return this.index.findOutage(of);
  }

  listBuckets(): Promise<readonly api.BucketInfo[]> {
    return this.index.listBuckets();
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
    this.#notifyBucketEvent("BucketRemoved:*", bucket, undefined);
  }

  async head(target: api.VersionTarget): Promise<api.ObjectInfo> {
    if (!target.isBackground) this.quotas?.noteRead(target);
    const stored = await withStoredVersionId(this.index, target);
    return rules.requireObject(await this.index.find(stored), target);
  }

  open(target: api.VersionTarget, customerKey?: CustomerKey): Promise<api.OpenObject> {
    if (!target.isBackground) this.quotas?.noteRead(target);
    return this.#withObject(
      target,
      ({ info, blob }) => this.#sealed.open(info, blob, customerKey),
    );
  }

  /** Opens an object without decrypting it, so that it can be copied verbatim. */
  async openStored(target: api.VersionTarget): Promise<api.OpenObject> {
    return await this.#withObject(target, ({ info, blob }) => this.#sealed.openStored(info, blob));
  }

  /** Reads a whole object, and throws ObjectDamaged unless it has the recorded hash. */
  async verify(target: api.VersionTarget): Promise<void> {
    await this.#withObject(target, (object) => this.verifyStored(object));
  }

  /** Works like `verify`, but also reads an object that is known to be damaged. */
  async verifyStored(
    { info, blob }: StoredObject<Blob>,
    pace?: (bytes: number) => Promise<void>,
  ): Promise<void> {
    using object = await this.#sealed.openStored(info, blob, true);
    for await (const chunk of digested(object.body(), undefined)) await pace?.(chunk.length);
  }

  /**
   * Replaces the bytes of a current version with `copy`, which must have the recorded ETag. The
   * version keeps its id, time and metadata, and no event is sent. Throws BlobGone if the version
   * is no longer current.
   */
  async replaceBytes(
    damaged: api.ObjectInfo,
    copy: api.Body,
    beforeCommit: () => Promise<void>,
  ): Promise<void> {
    const { bucket, key, size, etag, modifiedMs, partCount } = damaged;
    const parts = await this.index.findParts({ bucket, key });
    const body = verifiedCopy(copy, damaged, parts);
    const old = damaged.meta.encryption;
    const { blob, encryption } = old === undefined
      ? { ...await this.#blobs.write({ bucket, key, sizeHint: size }, body), encryption: undefined }
      : await this.#sealed.writeRestored(damaged, old, parts, body);
    await this.#orDiscard(blob, async () => {
      await beforeCommit();
      await this.index.change({ bucket, key }, ({ newest }) => {
        const isCurrent = newest?.kind === "object" && identify(newest.info) === identify(damaged);
        if (!isCurrent) throw new BlobGone();
        const { versionId } = newest.info;
        const meta = { ...newest.info.meta, ...(encryption && { encryption }) };
        const info = { bucket, key, size, etag, modifiedMs, partCount, versionId, meta };
        return { change: { add: { kind: "object", info, parts, blob } }, answer: undefined };
      });
    });
  }

  async findParts(target: api.VersionTarget): Promise<readonly api.ObjectPart[] | undefined> {
    target = await withStoredVersionId(this.index, target);
    const { partCount } = await this.head(target);
    return partCount === undefined ? undefined : await this.index.findParts(target);
  }

  async put(request: api.PutRequest): Promise<api.ObjectInfo> {
    const { bucket, key, body, sizeHint, seal, condition, cause } = request;
    await this.checkEarly(request, condition);
    const settings = this.index.knownSettings(bucket);
    const quota = this.#quotaOf(settings);
    using reservation = quota && await this.#reserveForBody(bucket, quota, sizeHint);
    const encryption = encryptionOfNew(settings, request.encryption);
    const written = await this.#sealed.write({ bucket, key, sizeHint }, body, encryption);
    const { blob } = written;
    return await this.#orDiscard(blob, async () => {
      const info = objectOf(request, written, seal(written.digest));
      if (reservation !== undefined) await reservation.fill(written.digest.size);
      const event = cause?.by === "form" ? "ObjectCreated:Post" : "ObjectCreated:Put";
      return await this.#commit(
        { info, parts: undefined, blob },
        (draft) => this.#change({ bucket, key }, rules.putObject(draft, condition), event, cause),
      );
    });
  }

  /**
   * Stores an object from another store, preserving its ETag, time and version id. The body of an
   * encrypted object must be its ciphertext, as `openStored` returns it. If the encryption has no
   * `bytes`, the body is plaintext instead, and is encrypted with a new key while it is written.
   */
  async restore(
    info: api.ObjectInfo,
    parts: readonly api.ObjectPart[] | undefined,
    body: api.Body,
  ): Promise<void> {
    const { bucket, key, size: sizeHint, meta } = info;
    const { blob, encryption } = meta.encryption !== undefined && !meta.encryption.bytes
      ? await this.#sealed.writeRestored(info, meta.encryption, parts, body)
      : { ...await this.#blobs.write({ bucket, key, sizeHint }, body), encryption: undefined };
    if (encryption !== undefined) info = { ...info, meta: { ...meta, encryption } };
    const commit = (add: NewObject<Blob>) =>
      this.index.change(info, withReplication(() => ({ change: { add }, answer: undefined }), key));
    const object: NewObject<Blob> = { kind: "object", info, parts, blob };
    await this.#orDiscard(blob, () => this.#commit(object, commit));
  }

  /** Stores a delete marker from another store, preserving its time and version id. */
  async restoreMarker(info: api.DeleteMarker): Promise<void> {
    const add = { kind: "marker", info } as const;
    await this.index.change(info, () => ({ change: { add }, answer: undefined }));
  }

  async delete(
    target: api.VersionTarget,
    condition?: api.WriteCondition,
    cause?: api.Cause,
  ): Promise<api.Deletion> {
    target = await withStoredVersionId(this.index, target);
    const { versionId } = target;
    const rule = versionId === undefined
      ? rules.deleteObject<Blob>(target, condition)
      : rules.deleteVersion<Blob>(versionId, condition);
    return await this.#change(target, rule, undefined, cause);
  }

  async copy(request: api.CopyRequest): Promise<api.ObjectInfo> {
    this.quotas?.noteRead(request.from);
    return await this.#withObject(request.from, async (source) => {
      const old = source.info.meta.encryption;
      requireCustomerKey(old, request.sourceKey);
      const plan = request.plan(source.info);
      await this.checkEarly(request.to, request.condition);
      const quota = this.#quotaOf(this.index.knownSettings(request.to.bucket));
      const reserve = () => quota && this.#reserve(request.to.bucket, quota, source.info.size);
      const reusedMeta = findReusableMeta(source.info, plan);
      const encryption = this.#encryptionOfCopy(source.info, request);
      if (reusedMeta === undefined || !await this.#sealed.isAsRequested(source.info, encryption)) {
        using reservation = await reserve();
        reservation?.fill();
        return await this.#copyHashed(source, plan, request, encryption);
      }
      const meta = old === undefined ? reusedMeta : { ...reusedMeta, encryption: old };
      const { from, to, condition, cause } = request;
      if (from.bucket === to.bucket && from.key === to.key) {
        const rule = rules.replaceMetadata<Blob>(source.info, meta, condition);
        const info = await this.#change(to, rule, "ObjectCreated:Copy", cause);
        if (info !== "moved") return info;
      }
      using reservation = await reserve();
      reservation?.fill();
      const blob = await this.#blobs.copy(source.blob, to);
      const { etag: md5, size } = source.info;
      return await this.#commitCopy(request, { blob, digest: { md5, size } }, meta);
    });
  }

  async update(
    target: api.VersionTarget,
    patch: api.ObjectPatch,
    cause?: api.Cause,
  ): Promise<api.ObjectInfo> {
    target = await withStoredVersionId(this.index, target);
    const rule = rules.updateObject<Blob>(target, patch);
    return await this.#change(target, rule, eventOfPatch(patch), cause);
  }

  list(bucket: string, query: api.ListQuery): Promise<api.ListPage> {
    return this.index.list(bucket, query);
  }

  async listVersions(bucket: string, query: api.VersionQuery): Promise<api.VersionPage> {
    const after = query.after && await withStoredVersionId(this.index, { ...query.after, bucket });
    return await this.index.listVersions(bucket, { ...query, after });
  }

  async createUpload(
    init: api.UploadInit,
    requested?: EncryptionRequest,
  ): Promise<api.UploadInfo> {
    const request = encryptionOfNew(this.index.knownSettings(init.bucket), requested);
    if (request === undefined) return await this.index.createUpload(init);
    const encryption = await this.#sealed.makeKey(request);
    return await this.index.createUpload({ ...init, meta: { ...init.meta, encryption } });
  }

  async findUpload(target: api.UploadTarget): Promise<api.UploadInfo> {
    const state = await this.index.findUpload(target);
    if (state?.kind !== "open") throw new S3Error("NoSuchUpload");
    return state.upload;
  }

  async putPart(request: api.PutPartRequest): Promise<api.PartInfo> {
    const { bucket, key, uploadId, number, sizeHint, body, seal } = request;
    const { meta: { encryption } } = await this.findUpload(request);
    const quota = this.#quotaOf(this.index.knownSettings(bucket));
    using reservation = quota && await this.#reserveForBody(bucket, quota, sizeHint);
    const target = { bucket, key, sizeHint, part: { uploadId, number } };
    const written = await this.#sealed.writePart(target, body, encryption, request);
    const { blob, digest } = written;
    return await this.#orDiscard(blob, async () => {
      const checksum = seal(digest);
      if (reservation !== undefined) await reservation.fill(digest.size);
      const stored = written.encryption?.bytes.stored;
      const facts = { ...(checksum && { checksum }), ...(stored && { stored }) };
      const { size, etag } = plainBytes(written);
      const mark = stored !== undefined && encryption === undefined ? OWN_KEY_MARK : "";
      const part = { number, size, etag: etag + mark, ...facts };
      return unmarked(await this.index.putPart(request, part, blob));
    });
  }

  async listParts(
    target: api.UploadTarget,
    after: number,
    limit: number,
  ): Promise<{ parts: readonly api.PartInfo[]; isTruncated: boolean }> {
    await this.findUpload(target);
    const found = await this.index.listParts(target, after, limit + 1);
    return {
      parts: found.slice(0, limit).map(({ info }) => unmarked(info)),
      isTruncated: limit > 0 && found.length > limit,
    };
  }

  async completeUpload(request: api.CompleteRequest): Promise<api.ObjectInfo> {
    return await retryOnBlobGone(async () => {
      const state = await this.index.findUpload(request);
      const completed = rules.findRepeated(state, request);
      if (completed !== undefined) return completed;
      if (state?.kind !== "open") throw new S3Error("NoSuchUpload");
      await this.checkEarly(request, request.condition);
      const stored = await this.index.listParts(request, 0, LIMITS.partNumberMax);
      const isGone = stored.length === 0 && (await this.index.findUpload(request))?.kind !== "open";
      if (isGone) throw new BlobGone(); // a concurrent request has just completed the upload
      const parts = new Map(stored.map((part) => [part.info.number, part]));
      const plan = planCompletion(state.upload, (number) => {
        const part = parts.get(number);
        return part && unmarked(part.info);
      }, request);
      const used = plan.parts.flatMap(({ number }) => parts.get(number)?.blob ?? []);
      const blob = await this.#blobs.join(used, request);
      const { etag, size, checksum } = plan;
      const { encryption, ...meta } = state.upload.meta;
      const bytes = encryption && joinedBytes({ etag, size }, plan.parts);
      const info = {
        ...objectOf(
          request,
          {
            digest: { md5: etag, size },
            ...(bytes && { encryption: { ...encryption, bytes } }),
          },
          { ...meta, ...(checksum && { checksum }) },
        ),
        partCount: plan.parts.length,
      };
      const commit = async (draft: rules.Draft<Blob>) => {
        const rule = rules.completeUpload(draft, request);
        const event = "ObjectCreated:CompleteMultipartUpload";
        const info = await this.#change(request, rule, event, request.cause);
        await this.#blobs.discard(draft.blob); // no effect unless a concurrent completion won
        return info;
      };
      const draft = { info, parts: plan.objectParts, blob };
      return await this.#orDiscard(blob, () => this.#commit(draft, commit, plan.parts));
    });
  }

  async abortUpload(target: api.UploadTarget): Promise<void> {
    if (!await this.index.removeUpload(target)) throw new S3Error("NoSuchUpload");
  }

  listUploads(bucket: string, query: api.UploadQuery): Promise<api.UploadPage> {
    return this.index.listUploads(bucket, query);
  }

  #notifyBucketEvent(name: EventName, bucket: string, bucketOwner: string | undefined): void {
    if (this.listeners.isEmpty) return;
    const common = { key: "", versionId: undefined, cause: {} };
    this.listeners.notify({ ...common, name, bucket, bucketOwner, timeMs: Date.now() });
  }

  /** Applies a rule to a key, and then notifies the listeners and the quota accounting. */
  async #change<Answer>(
    target: api.VersionTarget & { readonly uploadId?: string },
    rule: Rule<Blob, Answer>,
    name: EventName | undefined,
    cause: api.Cause = {},
  ): Promise<Answer> {
    const effects: ChangeEffects = { isListening: !this.listeners.isEmpty };
    const queuing = withReplication(withEvents(rule, name, cause, effects), target.key);
    const answer = await this.index.change(target, queuing);
    if (effects.event !== undefined) this.listeners.notify(effects.event);
    if (effects.freed !== undefined) this.quotas?.free(target.bucket, effects.freed);
    return answer;
  }

  /** Fails fast before the body is read. The condition is checked again at commit. */
  async checkEarly(target: api.Target, condition: api.WriteCondition | undefined) {
    if (condition === undefined) return;
    const { bucket, key } = target;
    const newest = await this.index.find({ bucket, key });
    checkCondition(newest?.kind === "object" ? newest.info : undefined, condition);
  }

  /** Runs `work` on the object, and retries with the new version if it is replaced concurrently. */
  #withObject<T>(
    target: api.VersionTarget,
    work: (object: StoredObject<Blob>) => Promise<T>,
  ): Promise<T> {
    return retryOnBlobGone(async () => {
      const version = await this.index.find(await withStoredVersionId(this.index, target));
      if (version?.kind !== "object") throw rules.notFoundError(version, target.versionId);
      this.#blobs.requireSound?.(version.info, version.blob);
      return await work(version);
    });
  }

  #quotaOf(settings: api.BucketSettings | undefined): Quota | undefined {
    const text = settings?.quota;
    return text === undefined || this.quotas === undefined ? undefined : parseQuota(text);
  }

  async #reserve(bucket: string, quota: Quota, bytes: number): Promise<Reservation | undefined> {
    return await this.quotas?.reserve(bucket, quota, bytes);
  }

  /** Reserves quota before a body is read. Call `fill` with the actual size once it has arrived. */
  async #reserveForBody(bucket: string, quota: Quota, declared: number | undefined) {
    const ahead = bytesToReserveEarly(quota, declared);
    const reservations = new DisposableStack();
    const reservation = reservations.use(await this.#reserve(bucket, quota, ahead ?? 0));
    return {
      fill: async (size: number) => {
        const rest = ahead === undefined
          ? reservations.use(await this.#reserve(bucket, quota, size))
          : undefined;
        reservation?.fill();
        rest?.fill();
      },
      [Symbol.dispose]: () => reservations.dispose(),
    };
  }

  #encryptionOfCopy(
    { meta: { encryption } }: api.ObjectInfo,
    request: api.CopyRequest,
  ): EncryptionRequest | undefined {
    const settings = this.index.knownSettings(request.to.bucket);
    return encryptionOfNew(settings, request.encryption) ??
      (usesMasterKey(encryption) ? { kind: "AES256" } : undefined);
  }

  /** Copies by reading the source, in order to re-encrypt it or to compute a missing hash. */
  async #copyHashed(
    source: StoredObject<Blob>,
    plan: api.CopyPlan,
    request: api.CopyRequest,
    encryption: EncryptionRequest | undefined,
  ): Promise<api.ObjectInfo> {
    // The copy gets a new hash, which would hide any damage of the source.
    using object = await this.#sealed.open(source.info, source.blob, request.sourceKey, true);
    const computed = copyDigest(source.info, plan);
    const bytes = object.body();
    const sizeHint = source.info.size;
    const body = digested(bytes, computed.digest);
    const writing = this.#sealed.write({ ...request.to, sizeHint }, body, encryption);
    // A write that fails before it reads anything leaves the source stream open.
    const written = await writing.finally(() => cancelUnread(bytes));
    const meta = { ...plan.meta, checksum: computed.checksum() };
    return await this.#commitCopy(request, written, meta);
  }

  #commitCopy(
    { to, condition, confirm, cause }: api.CopyRequest,
    written: Written<Blob>,
    meta: api.ObjectMeta,
  ): Promise<api.ObjectInfo> {
    const { blob } = written;
    return this.#orDiscard(blob, async () => {
      await confirm?.();
      const info = objectOf(to, written, meta);
      return await this.#commit(
        { info, parts: undefined, blob },
        (draft) => this.#change(to, rules.putObject(draft, condition), "ObjectCreated:Copy", cause),
      );
    });
  }

  /**
   * Passes a new object to `commit`. An unencrypted object is encrypted first in two cases:
   * - One of its parts is encrypted, because it was copied from an encrypted object.
   * - Its bytes look like an encrypted file. If they were stored unchanged, they would be decrypted
   *   for the uploader after a loss of the index.
   */
  #commit<Draft extends rules.Draft<Blob>, T>(
    draft: Draft,
    commit: (draft: Draft) => Promise<T>,
    parts: readonly SourcePart[] | undefined = draft.parts,
  ): Promise<T> {
    const mustEncrypt = draft.info.meta.encryption === undefined &&
      (parts?.some((part) => part.stored) || this.#blobs.looksEncrypted?.(draft.blob));
    if (!mustEncrypt) return commit(draft);
    return this.#sealed.encrypt(draft.info, draft.blob, parts).then(({ blob, encryption }) =>
      this.#orDiscard(blob, async () => {
        await this.#blobs.discard(draft.blob);
        const info = { ...draft.info, meta: { ...draft.info.meta, encryption } };
        return await commit({ ...draft, info, blob });
      })
    );
  }

  async #orDiscard<T>(blob: Blob, work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      await this.#blobs.discard(blob);
      throw error;
    }
  }
}

/**
 * The suffix of the stored ETag of a part that is encrypted although its upload is not. A node of
 * an earlier release would join such a part as plain bytes. The suffix makes that node refuse the
 * completion with InvalidPart instead. It ends in a lone surrogate, which no XML body can contain,
 * so not even the ETag from that node's own ListParts matches.
 */
const OWN_KEY_MARK = "-encrypted\ud800";

/**
 * Removes `OWN_KEY_MARK` from a part's ETag. It cuts at the hyphen instead of matching the whole
 * mark, because SQLite does not preserve a lone surrogate in a text column.
 */
function unmarked(part: api.PartInfo): api.PartInfo {
  const at = part.etag.indexOf("-");
  return at < 0 ? part : { ...part, etag: part.etag.slice(0, at) };
}

function eventOfPatch({ tags, acl }: api.ObjectPatch): EventName | undefined {
  if (tags !== undefined) {
    return Object.keys(tags).length === 0 ? "ObjectTagging:Delete" : "ObjectTagging:Put";
  }
  return acl === undefined ? undefined : "ObjectAcl:Put";
}

type Described = Omit<Written<never>, "blob">;

function objectOf(
  { bucket, key }: api.Target,
  written: Described,
  meta: api.ObjectMeta,
): rules.Draft<never>["info"] {
  const { encryption } = written;
  return {
    bucket,
    key,
    ...plainBytes(written),
    meta: encryption === undefined ? meta : { ...meta, encryption },
    partCount: undefined,
  };
}

function plainBytes({ digest: { md5: etag, size }, encryption }: Described): BytesInfo {
  return encryption?.bytes.plain ?? { size, etag };
}

async function cancelUnread(bytes: ReadableStream | Uint8Array): Promise<void> {
  if (bytes instanceof ReadableStream && !bytes.locked) await bytes.cancel().catch(() => {});
}

/** The number of attempts on a blob that keeps being replaced before the client gets SlowDown. */
const ATTEMPTS_MAX = 20;

async function retryOnBlobGone<T>(work: () => Promise<T>): Promise<T> {
  for (let attempt = 1;; attempt++) {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof BlobGone)) throw error;
      if (attempt === ATTEMPTS_MAX) throw new S3Error("SlowDown", { cause: error });
    }
  }
}
