/** Defines bucket quotas, and the interface through which a store enforces them. */

import { memoizeLast } from "../base/memoize_last.ts";
import type { BucketSettings, ObjectInfo, UploadAddress } from "./object_store.ts";

export interface Quota {
  /** The limit on the total size of all versions and of the parts of incomplete uploads. */
  readonly bytes: number;
  /** Whether a full bucket rejects writes or evicts its least recently used objects. */
  readonly whenFull: "refuse" | "evict";
  /** The time after its last use at which an object expires. Only an evicting quota has one. */
  readonly unusedMs?: number;
  /**
   * Whether a write may evict objects that are not replicated yet, which makes the bucket a
   * recorder. Only an evicting quota without `unusedMs` has this, and a cluster does not apply it.
   */
  readonly dropsUnsent?: true;
}

/** A reservation of quota for a write in flight. Dispose of it after the change was reported. */
export type Reservation = Disposable;

/** The step of a multipart upload that needs a reservation. Only a recorder's completion does. */
export interface UploadStep {
  readonly kind: "part" | "completion";
  readonly uploadId: string;
}

/** The kind of a write that is not a plain upload. A recorder drops nothing for a restore. */
export type WriteStep = UploadStep | { readonly kind: "restore" };

/** The effect of a write or deletion on the size of a key. An interface would not be JSON. */
export type KeyChange = {
  readonly key: string;
  /** The size of the new object, if there is one. */
  readonly addedBytes?: number;
  readonly freedBytes: number;
  /** Whether the key may have other versions. */
  readonly isVersioned: boolean;
  readonly timeMs: number;
};

/** The quota accounting that a store consults before it accepts bytes. */
export interface QuotaTracker {
  /** Reserves space in a bucket that has a quota. Throws XMinioAdminBucketQuotaExceeded. */
  reserve(bucket: string, quota: Quota, bytes: number, step?: WriteStep): Promise<Reservation>;
  /** Records a change in a bucket that has a quota. */
  noteChange(bucket: string, change: KeyChange): void;
  /** Records that an object was read. */
  noteRead(object: ObjectInfo): void;
  /** Records a new part, or with undefined the end of the upload. */
  noteUpload(upload: UploadAddress, partBytes: number | undefined): void;
  noteBucketDeleted(bucket: string): void;
}

/**
 * Returns the bytes to reserve before a body arrives, or undefined to reserve them afterwards. An
 * evicting quota reserves afterwards, so that an upload that never finishes evicts nothing.
 */
export function bytesToReserveEarly(
  { bytes, whenFull }: Quota,
  declared: number | undefined,
): number | undefined {
  return whenFull === "refuse" || (declared ?? 0) > bytes ? declared : undefined;
}

/** Returns whether the bucket is a cache, which is a bucket whose quota evicts. */
export function isCache(settings: BucketSettings | undefined): boolean {
  return findQuota(settings)?.whenFull === "evict";
}

export function isRecorder(settings: BucketSettings | undefined): boolean {
  return findQuota(settings)?.dropsUnsent === true;
}

export function findQuota(settings: BucketSettings | undefined): Quota | undefined {
  return settings?.quota === undefined ? undefined : parseQuota(settings.quota);
}

/** Parses the quota in a bucket's settings. */
export const parseQuota: (text: string) => Quota = memoizeLast((text: string) => JSON.parse(text));
