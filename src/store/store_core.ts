/** The state and the steps that the operations in store.ts, copy.ts and uploads.ts share. */

import type { FileAccess } from "../base/disk/files.ts";
import { type Blobs, retryOnBlobGone } from "./blobs.ts";
import { EncryptedBlobs, type SourcePart, type Written } from "./encryption/encrypted_blobs.ts";
import { encryptionOfNew, EncryptionRequired } from "./encryption/bucket_encryption.ts";
import type { BytesInfo, EncryptionRequest } from "./encryption/encryption.ts";
import type { MasterKeys } from "./encryption/master_keys.ts";
import { UNPROVEN } from "./etag_hash.ts";
import { type ChangeEffects, type EventName, withEvents } from "./events.ts";
import type { KeyIndex } from "./key_index.ts";
import { Listeners } from "./listeners.ts";
import { withStoredVersionId } from "./minio_origin.ts";
import type { Rule, StoredObject } from "./model.ts";
import type * as api from "./object_store.ts";
import {
  bytesToReserveEarly,
  findQuota,
  type Quota,
  type QuotaTracker,
  type Reservation,
  type WriteStep,
} from "./quota.ts";
import { withReplication } from "./rules/replication_queue.ts";
import * as rules from "./rules/changes.ts";
import { Semaphore } from "../base/async/semaphore.ts";
import { systemTimers } from "../base/async/timers.ts";
import { S3Error } from "../base/errors.ts";
import { MiB } from "../base/limits.ts";
import { memoryFor, SHARE_WAIT_MS_MAX } from "../base/memory.ts";
import { INLINE_BODY_BYTES_MAX } from "./hashed_body.ts";
import { checkCondition } from "./rules/condition.ts";

/** The approximate buffers of one copy: a chunk, and a write buffer or a block. */
export const COPY_BYTES = 1 * MiB;

export class StoreCore<Blob> {
  readonly index: KeyIndex<Blob>;
  readonly blobs: Blobs<Blob>;
  /** A view of `blobs` that encrypts and decrypts. */
  readonly encryptedBlobs: EncryptedBlobs<Blob>;
  readonly masterKeys: MasterKeys;
  readonly listeners = new Listeners();
  quotas: QuotaTracker | undefined;
  readonly #copying = new Semaphore(memoryFor("copies"));

  constructor(index: KeyIndex<Blob>, blobs: Blobs<Blob>, masterKeys: MasterKeys) {
    this.index = index;
    this.blobs = blobs;
    this.masterKeys = masterKeys;
    this.encryptedBlobs = new EncryptedBlobs(blobs, masterKeys);
  }

  /**
   * Waits for the memory to copy `size` bytes through buffers. A small copy never waits. Throws
   * SlowDown if the wait is too long.
   */
  async takeCopyTurn(size: number): Promise<Disposable | undefined> {
    if (size <= INLINE_BODY_BYTES_MAX) return undefined;
    const late = () => new S3Error("SlowDown");
    return await this.#copying.acquireWithin(COPY_BYTES, systemTimers, SHARE_WAIT_MS_MAX, late);
  }

  /** Applies a rule to a key, and then notifies the listeners and the quota accounting. */
  async change<Answer>(
    target: api.VersionAddress & { readonly uploadId?: string },
    rule: Rule<Blob, Answer>,
    name: EventName | undefined,
    cause: api.Cause = {},
  ): Promise<Answer> {
    const effects: ChangeEffects = { isListening: !this.listeners.isEmpty };
    const queuing = withReplication(withEvents(rule, name, cause, effects), target.key, cause);
    const answer = await this.index.change(target, queuing, cause);
    if (effects.event !== undefined) this.listeners.notify(effects.event);
    if (effects.resized !== undefined) this.quotas?.noteChange(target.bucket, effects.resized);
    return answer;
  }

  /** Fails fast before the body is read. The condition is checked again at commit. */
  async checkEarly(target: api.KeyAddress, condition: api.WriteCondition | undefined) {
    if (condition === undefined) return;
    const { bucket, key } = target;
    const newest = await this.index.find({ bucket, key });
    checkCondition(newest?.kind === "object" ? newest.info : undefined, condition);
  }

  /** Runs `work` on the object, and retries with the new version if it is replaced concurrently. */
  withObject<T>(
    target: api.VersionAddress,
    work: (object: StoredObject<Blob>) => Promise<T>,
  ): Promise<T> {
    return retryOnBlobGone(async () => {
      const version = await this.index.find(await withStoredVersionId(this.index, target));
      if (version?.kind !== "object") throw rules.notFoundError(version, target);
      this.blobs.requireSound?.(version.info, version.blob);
      return await work(version);
    });
  }

  quotaOf(settings: api.BucketSettings | undefined): Quota | undefined {
    return this.quotas && findQuota(settings);
  }

  async reserve(
    bucket: string,
    quota: Quota,
    bytes: number,
    step?: WriteStep,
  ): Promise<Reservation | undefined> {
    return await this.quotas?.reserve(bucket, quota, bytes, step);
  }

  /** Reserves quota before a body is read. Call `fill` with the actual size once it has arrived. */
  async reserveForBody(
    bucket: string,
    quota: Quota,
    declared: number | undefined,
    step?: WriteStep,
  ) {
    const ahead = bytesToReserveEarly(quota, declared);
    const reservations = new DisposableStack();
    reservations.use(await this.reserve(bucket, quota, ahead ?? 0, step));
    return {
      fill: async (size: number) => {
        if (ahead === undefined) reservations.use(await this.reserve(bucket, quota, size, step));
      },
      [Symbol.dispose]: () => reservations.dispose(),
    };
  }

  /**
   * Commits the object of a PUT or a copy. The bucket's default encryption is checked again at
   * commit, because the cached settings that chose the encryption may have been stale.
   */
  async put(
    draft: rules.Draft<Blob>,
    condition: api.WriteCondition | undefined,
    event: EventName,
    cause: api.Cause | undefined,
  ): Promise<api.ObjectInfo> {
    const { bucket, key } = draft.info;
    const commit = async (final: rules.Draft<Blob>) => {
      const put = rules.putObject(await this.backdate(final, cause), condition);
      const rule: typeof put = (state, stamp) => {
        const required = final.info.meta.encryption === undefined &&
          encryptionOfNew(state.bucket.settings, undefined);
        if (required) throw new EncryptionRequired(required);
        return put(state, stamp);
      };
      return await this.change({ bucket, key }, rule, event, cause);
    };
    try {
      return await this.commit(draft, commit);
    } catch (error) {
      if (!(error instanceof EncryptionRequired)) throw error;
      return await this.#commitEncrypted(draft, commit, draft.parts, error.request);
    }
  }

  /**
   * Passes a new object to `commit`. An unencrypted object is encrypted first in two cases:
   * - One of its parts is encrypted, because it was copied from an encrypted object.
   * - Its bytes look like an encrypted file. If they were stored unchanged, they would be decrypted
   *   for the uploader after a loss of the index.
   */
  async commit<Draft extends rules.Draft<Blob>, T>(
    draft: Draft,
    commit: (draft: Draft) => Promise<T>,
    parts: readonly SourcePart[] | undefined = draft.parts,
  ): Promise<T> {
    const mustEncrypt = draft.info.meta.encryption === undefined &&
      (parts?.some((part) => part.stored) || await this.blobs.looksEncrypted?.(draft.blob));
    return mustEncrypt ? this.#commitEncrypted(draft, commit, parts) : commit(draft);
  }

  async #commitEncrypted<Draft extends rules.Draft<Blob>, T>(
    draft: Draft,
    commit: (draft: Draft) => Promise<T>,
    parts: readonly SourcePart[] | undefined,
    request?: EncryptionRequest,
  ): Promise<T> {
    using _turn = await this.takeCopyTurn(draft.info.size);
    // The ciphertext gets a new hash, which would hide a part that was damaged after its upload.
    await this.blobs.requireIntact?.(draft.blob);
    const { blob, encryption } = await this.encryptedBlobs.encrypt(
      draft.info,
      draft.blob,
      parts,
      request,
    );
    return await this.orDiscard(blob, async () => {
      await this.blobs.discard(draft.blob);
      const { contentHash: plainHash, ...meta } = draft.info.meta;
      const contentHash = plainHash === UNPROVEN
        ? UNPROVEN
        : plainHash && encryption.bytes?.stored.etag;
      const info = {
        ...draft.info,
        meta: { ...meta, encryption, ...(contentHash && { contentHash }) },
      };
      return await commit({ ...draft, info, blob });
    });
  }

  /** Applies the result of `Blobs.findAccessOfCopy` to a new blob, or discards it and throws. */
  async restrict(blob: Blob, to: api.KeyAddress, access: FileAccess | undefined): Promise<Blob> {
    if (access === undefined) return blob;
    return await this.orDiscard(
      blob,
      async () => await this.blobs.restrict?.(blob, to, access) ?? blob,
    );
  }

  /** Gives a new object's file the time of the client's. S3 still shows the time of the upload. */
  async backdate(
    draft: rules.Draft<Blob>,
    { fileTimeMs }: api.Cause = {},
  ): Promise<rules.Draft<Blob>> {
    if (fileTimeMs === undefined) return draft;
    const blob = await this.blobs.backdate?.(draft.blob, draft.info, fileTimeMs);
    return blob === undefined ? draft : { ...draft, blob };
  }

  /** Runs `work`, and discards the blob if it fails. */
  async orDiscard<T>(blob: Blob, work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      await this.blobs.discard(blob);
      throw error;
    }
  }
}

type Described = Omit<Written<never>, "blob">;

/** Describes a new object from its written bytes and its metadata. */
export function objectOf(
  { bucket, key }: api.KeyAddress,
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

/** Returns the size and ETag of the plaintext. */
export function plainBytes({ digest: { md5: etag, size }, encryption }: Described): BytesInfo {
  return encryption?.bytes.plain ?? { size, etag };
}
