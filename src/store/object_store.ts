/**
 * Defines the interface between the S3 API and storage. It is independent of HTTP, XML and disks.
 *
 * tests/contract/object_store_suite.ts checks this contract. Every implementation:
 * - MUST throw `S3Error` with the codes documented on each method. Any other error is an internal
 *   fault.
 * - MUST keep an object whole: a reader gets the bytes and metadata of a single version, regardless
 *   of concurrent writes.
 * - MUST apply a write condition and the write it guards as one step: exactly one of several
 *   concurrent writers with `If-None-Match: *` succeeds.
 * - MUST fail a condition only on state that readers can see: a client that learns that the key
 *   exists can open it.
 * - MUST NOT store any part of a body that throws or that `finalize` rejects. The existing object
 *   stays unchanged.
 * - MUST make a change durable, as configured, before its promise resolves.
 * - MUST list keys in the order of their UTF-8 bytes.
 * - MAY assume that bucket names and keys were validated by `names.ts`, and that the caller is
 *   authorized.
 */

import type { FileAccess } from "../base/disk/files.ts";
import type { ChecksumAlgorithm } from "../base/hashes/checksum.ts";
import type {
  BytesInfo,
  CustomerKey,
  Encryption,
  EncryptionRequest,
} from "./encryption/encryption.ts";

export interface BucketInfo {
  readonly name: string;
  readonly createdMs: number;
  /** The creator's access key, or undefined for a directory that was created by hand. */
  readonly owner: string | undefined;
  /**
   * The ACL as serialized by api/protocol/headers/grants.ts. "private" grants nothing to other
   * users.
   */
  readonly acl: string;
  /** The region requested at creation, or undefined for the server's region. */
  readonly region: string | undefined;
  /** The bucket policy as a JSON document, if there is one. */
  readonly policy: string | undefined;
  /** The CORS rules as serialized by the S3 layer, if there are any. */
  readonly cors: string | undefined;
  readonly tags: Tags | undefined;
  /**
   * The versioning state. It is undefined until versioning is first configured, and never returns
   * to undefined, because versions may still exist.
   */
  readonly versioning: Versioning | undefined;
  /** The other settings, if there are any. */
  readonly settings?: BucketSettings | undefined;
  /**
   * Whether the bucket's storage is currently missing. Everything except its settings then fails
   * with ServiceUnavailable. The owner may recreate the bucket, empty but with its old settings.
   */
  readonly isMissing?: boolean;
}

/** Whether a write adds a version ("Enabled") or replaces the "null" version ("Suspended"). */
export type Versioning = "Enabled" | "Suspended";

/** The settings that the S3 layer serializes, by name. They are opaque to the index. */
export type BucketSettings = Readonly<Partial<Record<BucketSetting, string>>>;
export type BucketSetting =
  | "accelerate"
  | "emulated"
  | "encryption"
  | "fromMinio"
  | "lifecycle"
  | "lifecycleDocument"
  | "lifecycleUpdated"
  | "lock"
  | "logging"
  | "mfaDelete"
  | "minioAccess"
  | "notification"
  | "ownership"
  | "policyPrincipals"
  | "publicAccess"
  | "quota"
  | "rebuilt"
  | "replication"
  | "requestPayment"
  | "transitionMinimum"
  | "versioningExclusions"
  | "website";

/** The initial properties of a new bucket. */
export type BucketInit =
  & Pick<BucketInfo, "owner" | "acl">
  & Partial<Pick<BucketInfo, "region" | "tags" | "versioning" | "settings">>;

export type BucketPatch = Partial<Pick<BucketInfo, "acl">> & {
  readonly versioning?: Versioning;
  /** The settings to change. A null value removes a setting, and omitted settings are unchanged. */
  readonly settings?: Readonly<Partial<Record<BucketSetting, string | null>>>;
  /**
   * The new policy. In this field and the next two, null removes the value and undefined keeps it.
   */
  readonly policy?: string | null;
  readonly cors?: string | null;
  readonly tags?: Tags | null;
};

export type Tags = Readonly<Record<string, string>>;

export type { ChecksumAlgorithm };

export interface Checksum {
  readonly algorithm: ChecksumAlgorithm;
  /** The checksum in base64, with a "-N" suffix if the type is COMPOSITE. */
  readonly value: string;
  readonly type: "FULL_OBJECT" | "COMPOSITE";
}

/** A checksum as a client sends it, or as a part has it. */
export type ChecksumValue = Omit<Checksum, "type">;

/** The metadata that is stored with an object version. */
export interface ObjectMeta {
  /** The stored standard headers by lowercase name, such as content-type and cache-control. */
  readonly headers: Readonly<Record<string, string>>;
  /** The user metadata, by lowercase name without the `x-amz-meta-` prefix. */
  readonly user: Readonly<Record<string, string>>;
  readonly tags: Tags;
  /** The ACL, in the format of `BucketInfo.acl`. */
  readonly acl: string;
  /** The owner's access key, if that is not the bucket owner. See rules/object_owner.ts. */
  readonly owner?: string;
  readonly lock?: ObjectLock;
  /**
   * Whether the object was written with a legal hold of OFF, which is only read back. Unlike a
   * released hold in `lock`, it does not make replication release the hold of a copy.
   */
  readonly isHoldOff?: true;
  readonly checksum?: Checksum;
  /** The encryption metadata, or undefined if the object is not encrypted. */
  readonly encryption?: Encryption;
  /** The hash of the stored bytes, if the ETag is not that hash. Read it with `findContentHash`. */
  readonly contentHash?: string;
  /**
   * The key whose file supplies the bytes through a symbolic link, or "" if that file has no key.
   * A reader needs permission for that key too.
   */
  readonly linkTarget?: string;
}

/** The Object Lock state that protects a version from deletion. */
export interface ObjectLock {
  readonly retention?: Retention;
  /**
   * Whether a legal hold is on. It is false after a hold was released, and absent if none was set.
   */
  readonly isHeld?: boolean;
}

export interface Retention {
  /** The retention mode. No user can bypass "COMPLIANCE". */
  readonly mode: "GOVERNANCE" | "COMPLIANCE";
  readonly untilMs: number;
}

export interface LockPatch {
  /** The new retention, or null to remove it. */
  readonly retention?: Retention | null;
  readonly isHeld?: boolean;
  readonly mayBypassGovernance?: boolean;
}

export interface ObjectPart {
  readonly number: number;
  readonly size: number;
  /** The part's checksum in base64, in the object's algorithm. */
  readonly checksum?: string;
}

export interface ObjectInfo extends KeyAddress {
  readonly size: number;
  /** The unquoted ETag: 32 hex digits, followed by `-N` for a multipart object with N parts. */
  readonly etag: string;
  /** The time of the write. S3 responses show whole seconds. */
  readonly modifiedMs: number;
  /** The time at which an object with an earlier date was moved, restored or imported here. */
  readonly arrivedMs?: number | undefined;
  readonly meta: ObjectMeta;
  /** The number of parts, or undefined if the object is not multipart. See `findParts`. */
  readonly partCount: number | undefined;
  /**
   * The version id. It is "null" for an object written while versioning was not enabled, and
   * undefined in a bucket that was never versioned.
   */
  readonly versionId: string | undefined;
}

/** A version that marks its key as deleted. */
export interface DeleteMarker extends KeyAddress {
  readonly versionId: string;
  readonly modifiedMs: number;
  /** The file's new `BUCKET/KEY`, if the deletion was part of a move. */
  readonly movedTo?: string;
}

/** The result of a deletion. In an unversioned bucket it has no version id. */
export interface Deletion {
  /** The id of the deleted version, or of the new delete marker. */
  readonly versionId: string | undefined;
  readonly isMarker: boolean;
}

/** An inclusive byte range, with 0 ≤ start ≤ end < size. */
export interface ByteRange {
  readonly start: number;
  readonly end: number;
}

export interface OpenTarget extends VersionAddress {
  /** The key to which the caller copies the bytes. See `OpenObject.accessOfCopy`. */
  readonly copiedTo?: KeyAddress;
}

/** An open object version. `info` and `body` stay consistent even if the key is changed. */
export interface OpenObject extends Disposable {
  readonly info: ObjectInfo;
  /** Whether opening has already read and verified all of the bytes. */
  readonly isVerified?: boolean;
  /** The access that a copy at `copiedTo` needs, if the usual access would add readers. */
  readonly accessOfCopy?: FileAccess | undefined;
  /**
   * Returns the bytes of `range`, or of the whole object. It may be called only once. A returned
   * stream takes ownership of the open resources, so disposing of the object afterwards is
   * harmless, and cancelling the stream releases them.
   */
  body(range?: ByteRange): ReadableStream<Uint8Array<ArrayBuffer>> | Uint8Array<ArrayBuffer>;
}

/** Conditions on the current object, which are checked atomically with the write. */
export interface WriteCondition {
  /** Whether the key must not exist (`If-None-Match: *`). A violation throws PreconditionFailed. */
  readonly ifAbsent?: boolean;
  /** The unquoted ETags that an existing object must not have (`If-None-Match`). */
  readonly ifNoneMatch?: readonly string[];
  /** The latest modification time that an existing object may have (`If-Unmodified-Since`). */
  readonly ifUnmodifiedSinceMs?: number;
  /**
   * The required unquoted ETag, or "*" for any (`If-Match`). A different ETag throws
   * PreconditionFailed, and a missing object throws NoSuchKey.
   */
  readonly ifMatch?: string;
  /**
   * The required size (`x-amz-if-match-size`). This condition and the next apply only to deletions,
   * and a mismatch throws PreconditionFailed.
   */
  readonly ifMatchSize?: number;
  readonly ifMatchModifiedMs?: number;
  /** Whether the named version must be noncurrent. A violation throws PreconditionFailed. */
  readonly ifNoncurrent?: boolean;
  /** Whether the named version must be a delete marker. A violation throws PreconditionFailed. */
  readonly ifMarker?: boolean;
  /** The version that must still be current. A violation throws PreconditionFailed. */
  readonly ifCurrent?: Pick<ObjectInfo, "versionId" | "modifiedMs">;
  /** Whether a deletion may bypass GOVERNANCE retention. */
  readonly mayBypassGovernance?: boolean;
}

export interface KeyAddress {
  readonly bucket: string;
  readonly key: string;
}

/** An object, or one version of it. */
export interface VersionAddress extends KeyAddress {
  /** The version, which defaults to the current one. */
  readonly versionId?: string | undefined;
  /**
   * Whether a background job reads the object. An evicting quota does not count that as a use. The
   * job must compare the hash itself, because a single server does not check the bytes for it.
   */
  readonly isBackground?: boolean;
  /** The version that a background job gets instead of a later one, if its file has only grown. */
  readonly pinned?: PinnedObject | undefined;
}

/**
 * A result of `KeyIndex.find`. A longer file may have been rewritten in place, so a job that reads
 * the pinned version must compare its hash.
 */
export interface PinnedObject {
  readonly info: ObjectInfo;
  readonly blob: unknown;
}

/** A stream of chunks of any size. It throws instead of ending if it fails verification. */
export type Body = AsyncIterable<Uint8Array>;

/** The hash and size of a fully received body. */
export interface BodyDigest {
  /** The MD5, as 32 hex digits. */
  readonly md5: string;
  readonly size: number;
}

/** The origin of a change, as reported in events. */
export interface Cause {
  /** The source, if it is a browser POST form, a lifecycle rule or `zs3 restore`. */
  readonly by?: "form" | "lifecycle" | "restore";
  /** Whether a recorder drops the object unsent. Such a deletion is never replicated. */
  readonly isUnsent?: true;
  readonly accessKeyId?: string | undefined;
  /** The client's IP address. */
  readonly address?: string;
  readonly requestId?: string;
  /** The `BUCKET/KEY` of the object's copy, if a deletion completes a move. */
  readonly movedTo?: string;
  /** The modification time of the client's file, if an upload should keep it. */
  readonly fileTimeMs?: number;
  /** Whether a copy should keep the modification time of its source's file. */
  readonly keepsFileTime?: true;
}

export interface PutRequest extends KeyAddress {
  readonly body: Body;
  /**
   * The expected length of the body, if known. It is only a hint for choosing a buffer or a file.
   */
  readonly sizeHint?: number;
  /**
   * Returns the metadata to store, or throws to reject the body. It is called once, after the last
   * byte.
   */
  readonly finalize: (digest: BodyDigest) => ObjectMeta;
  /**
   * Whether `finalize` does not need the body's MD5. It then gets the ETag in its place, which
   * saves a pass over the bytes with SSE-C and SSE-KMS.
   */
  readonly ignoresMd5?: boolean;
  readonly condition?: WriteCondition;
  /** The requested encryption. The bucket's default applies if it is omitted. */
  readonly encryption?: EncryptionRequest;
  readonly cause?: Cause;
}

export interface AppendRequest extends PutRequest {
  /** The size that the object must have. With 0, a missing object is created. */
  readonly offset: number;
  /** The algorithm of the body's checksum in the result of `finalize`, if it is known. */
  readonly checksumAlgorithm?: ChecksumAlgorithm | undefined;
}

export interface CopyRequest {
  readonly from: VersionAddress;
  readonly to: KeyAddress;
  /**
   * Returns the copy's metadata, or throws if a copy condition fails. It is called with the
   * resolved source. If the plan's `checksum` is an algorithm, the store computes that checksum.
   * "keep" uses the source's algorithm, recomputes a composite checksum as FULL_OBJECT, and uses
   * CRC64NVME if the source has no checksum.
   */
  readonly plan: (source: ObjectInfo) => CopyPlan;
  /** A callback that receives the encryption of the copy before the bytes are copied. */
  readonly onStart?: (encryption: Omit<Encryption, "wrappedKey"> | undefined) => void;
  /**
   * A callback that runs after the bytes are copied, which can be slow. It throws to cancel the
   * copy.
   */
  readonly confirm?: () => Promise<void>;
  readonly condition?: WriteCondition;
  /**
   * The requested encryption. The bucket's default applies if it is omitted. A copy of a source
   * that is encrypted with a master key is always encrypted.
   */
  readonly encryption?: EncryptionRequest;
  readonly sourceKey?: CustomerKey;
  readonly cause?: Cause;
}

export interface RenameRequest {
  readonly bucket: string;
  /** The old and the new key, or two prefixes that end with a slash. */
  readonly from: string;
  readonly to: string;
  /** Throws to refuse the whole rename. It is called for each object before any of them moves. */
  readonly admit: (object: ObjectInfo, newKey: string) => Promise<void>;
  /** The condition for the object at `to`, which is replaced only if `ifMatch` is given. */
  readonly condition?: WriteCondition | undefined;
  readonly cause?: Cause;
  /** Whether the caller repairs the symbolic links that the rename breaks. See `MovingLinks`. */
  readonly repairsLinks?: boolean | undefined;
}

export interface CopyPlan {
  readonly meta: Omit<ObjectMeta, "checksum">;
  readonly checksum: ChecksumAlgorithm | "keep";
}

/** The metadata that can change without a new version. The ETag and time stay the same. */
export interface ObjectPatch {
  /** The stored headers to add or replace. */
  readonly headers?: ObjectMeta["headers"];
  readonly tags?: Tags;
  readonly acl?: string;
  readonly lock?: LockPatch;
}

export interface ListQuery {
  /** The prefix that keys must have, or "" for all keys. */
  readonly prefix: string;
  /**
   * The delimiter, or "" for none. Keys that contain it after the prefix are grouped into common
   * prefixes.
   */
  readonly delimiter: string;
  /** The exclusive lower bound. If it is a common prefix, all keys below it are skipped too. */
  readonly after: ListPosition;
  /** The maximum number of objects plus common prefixes. Zero yields an empty, untruncated page. */
  readonly limit: number;
  /**
   * Whether an object may be listed with the ETag "" if its file was added or changed externally
   * and has not been read yet. Its size is then that of the file, even if the file is encrypted.
   */
  readonly skipsHashing?: boolean;
  /** The same permission as `skipsHashing`, but only for files above BUSY_FILE_BYTES_MIN. */
  readonly skipsLargeFiles?: boolean;
}

export type ListPosition =
  | { readonly kind: "start" }
  | { readonly kind: "key"; readonly key: string }
  | { readonly kind: "prefix"; readonly prefix: string };

export type ListEntry =
  | { readonly kind: "object"; readonly object: ObjectInfo }
  | { readonly kind: "prefix"; readonly prefix: string };

export interface ListPage {
  /** The entries, in UTF-8 byte order of their key or prefix. */
  readonly entries: readonly ListEntry[];
  /** The start of the next page, or undefined if this is the last page. */
  readonly next: ListPosition | undefined;
}

export interface VersionQuery extends Omit<ListQuery, "after"> {
  /**
   * The exclusive lower bound. The page starts after `key`, or, if `versionId` is given, at the
   * next older version of `key`.
   */
  readonly after: VersionPosition | undefined;
}

export interface VersionPosition {
  /** A key, or a common prefix from an earlier page. */
  readonly key: string;
  readonly versionId: string | undefined;
}

/** An object version or delete marker in a listing. */
export type ListedVersionEntry =
  | { readonly kind: "object"; readonly object: ObjectInfo; readonly isLatest: boolean }
  | { readonly kind: "marker"; readonly marker: DeleteMarker; readonly isLatest: boolean };

export type VersionEntry =
  | ListedVersionEntry
  | { readonly kind: "prefix"; readonly prefix: string };

export interface VersionPage {
  /** The versions and common prefixes, sorted by key and then newest first. */
  readonly entries: readonly VersionEntry[];
  /** The start of the next page, or undefined if this is the last page. */
  readonly next: VersionPosition | undefined;
}

export interface UploadInit extends KeyAddress {
  /** The initiator's access key. */
  readonly initiator: string | undefined;
  /**
   * The object's metadata, without a checksum. The `checksum` field below selects the algorithm.
   */
  readonly meta: ObjectMeta;
  readonly checksum: Omit<Checksum, "value"> | undefined;
}

export interface UploadInfo extends UploadInit {
  readonly uploadId: string;
  readonly initiatedMs: number;
}

export interface UploadAddress extends KeyAddress {
  readonly uploadId: string;
}

export interface PartInfo {
  readonly number: number;
  readonly size: number;
  /** The part's ETag, as 32 hex digits. */
  readonly etag: string;
  readonly modifiedMs: number;
  /**
   * The part's checksum, with its value in base64. `sent` is a checksum in another algorithm that
   * the client sent with the part, and may repeat when it completes the upload.
   */
  readonly checksum?: ChecksumValue & { readonly sent?: ChecksumValue };
  /** The size and ETag of the ciphertext, if the part is encrypted. */
  readonly stored?: BytesInfo;
  /** The access that the object's file needs, if the part was copied from a private file. */
  readonly access?: FileAccess;
}

export interface PartPage {
  readonly upload: UploadInfo;
  readonly parts: readonly PartInfo[];
  readonly isTruncated: boolean;
}

export interface PutPartRequest extends UploadAddress {
  readonly number: number;
  readonly body: Body;
  readonly sizeHint?: number;
  /**
   * Returns the part's checksum, if any, or throws to reject the part. It is called once, after the
   * last byte.
   */
  readonly finalize: (digest: BodyDigest) => PartInfo["checksum"];
  /** See `PutRequest.ignoresMd5`. */
  readonly ignoresMd5?: boolean;
  /** Whether the body is read from another object, so that no request has reserved its buffers. */
  readonly isCopy?: boolean;
  /** The SSE-C key, which must be the one that the upload was created with. */
  readonly customerKey?: CustomerKey;
  /**
   * Whether the part is encrypted even if the upload is not. An object that includes such a part
   * is encrypted as a whole.
   */
  readonly mustEncrypt?: boolean;
  /** The `accessOfCopy` of the object from which the body is copied. */
  readonly access?: FileAccess | undefined;
}

export interface CompletedPart {
  readonly number: number;
  readonly etag: string;
  /** The part's checksum as the client lists it, which must match the stored one. */
  readonly checksum?: ChecksumValue;
}

export interface CompleteRequest extends UploadAddress {
  /**
   * The parts, of which there is at least one. The S3 layer has checked that their numbers ascend.
   */
  readonly parts: readonly CompletedPart[];
  /** The client's checksum of the whole object. A mismatch throws BadDigest. */
  readonly checksum?: ChecksumValue;
  /** The checksum type. It must be the upload's, or the completion throws InvalidRequest. */
  readonly checksumType?: Checksum["type"];
  /** The expected size (`x-amz-mp-object-size`). A mismatch throws InvalidRequest. */
  readonly size?: number;
  readonly condition?: WriteCondition;
  readonly cause?: Cause;
}

export interface UploadQuery extends Pick<ListQuery, "prefix" | "delimiter" | "limit"> {
  /**
   * The exclusive lower bound. The page starts after `key`, or, if `uploadId` is given, at the next
   * upload of `key`.
   */
  readonly after: { readonly key: string; readonly uploadId?: string } | undefined;
}

export type UploadEntry =
  | { readonly kind: "upload"; readonly upload: UploadInfo }
  | { readonly kind: "prefix"; readonly prefix: string };

export interface UploadPage {
  /** The uploads and common prefixes, sorted by key bytes and then by upload id. */
  readonly entries: readonly UploadEntry[];
  readonly isTruncated: boolean;
}

/** The queries that a store passes unchanged to its index. */
export interface IndexQueries {
  /**
   * Returns a one-line reason why reads or writes would currently fail, or undefined if they would
   * succeed. "buckets" checks for outages that affect only some buckets.
   *
   * The result is public (/_zs3/health), so it must not name a bucket, key, path or address.
   * api/admin/health.ts calls this at most once a second.
   */
  findOutage(of: "reads" | "writes" | "buckets"): Promise<string | undefined>;

  /**
   * Lists all buckets, sorted by name. With `skipsStorage`, the same buckets are listed, but their
   * storage need not be checked, so `isMissing` may be absent.
   */
  listBuckets(options?: { readonly skipsStorage: boolean }): Promise<readonly BucketInfo[]>;
  findBucket(bucket: string): Promise<BucketInfo | undefined>;
  /** Counts the buckets in local state, with the same staleness as `knownPolicy`. */
  knownBucketCount(): number;
  /**
   * Returns the bucket's policy from local state. It may be stale on a node that was unreachable.
   */
  knownPolicy(bucket: string): string | undefined;
  /** Returns the bucket's settings from local state, with the same staleness as `knownPolicy`. */
  knownSettings(bucket: string): BucketSettings | undefined;
  /**
   * Returns the bucket's current record if that needs no I/O, as on a single server. Unlike
   * `findBucket`, it does not check that the bucket's storage is present.
   */
  findRecordedBucket?(bucket: string): BucketInfo | undefined;
  /** Throws NoSuchBucket. */
  list(bucket: string, query: ListQuery): Promise<ListPage>;
  listUploads(bucket: string, query: UploadQuery): Promise<UploadPage>;
}

export interface ObjectStore extends IndexQueries, AsyncDisposable {
  /** See `FileChanges.doubtWatcher`. It does nothing where no other program changes objects. */
  doubtWatcher?(bucket: string): Promise<void>;
  /** Throws BucketAlreadyExists, even if the caller owns the existing bucket. */
  createBucket(bucket: string, init: BucketInit): Promise<void>;
  /** Throws NoSuchBucket. */
  updateBucket(bucket: string, patch: BucketPatch): Promise<void>;
  /**
   * Deletes a bucket and aborts its incomplete uploads. Throws NoSuchBucket, or BucketNotEmpty if
   * any version or delete marker remains. A bucket that `isMissing` is deleted with all its
   * metadata, once nothing of it is left on the disk.
   */
  deleteBucket(bucket: string): Promise<void>;

  /**
   * Returns an object's metadata. Throws NoSuchBucket or NoSuchKey. For a named version it throws
   * NoSuchVersion, or MethodNotAllowed if that is a delete marker. The other methods that look up a
   * version throw the same errors.
   */
  head(target: VersionAddress): Promise<ObjectInfo>;
  /** Returns whether the version is known to be damaged, without reading it. */
  isDamaged?(target: VersionAddress): Promise<boolean>;
  /**
   * Reads the whole version, and throws ObjectDamaged unless it has the recorded hash. Returns the
   * version that was read, which may have replaced an earlier one during the call.
   */
  verify?(target: VersionAddress): Promise<ObjectInfo>;
  /**
   * Opens an object, which the caller must dispose of. `customerKey` is required for SSE-C objects
   * and forbidden for others. Throws InvalidRequest, AccessDenied or KMS.NotFoundException.
   */
  open(target: OpenTarget, customerKey?: CustomerKey): Promise<OpenObject>;
  /** Returns the parts of a multipart object in order, or undefined for any other object. */
  findParts(target: VersionAddress): Promise<readonly ObjectPart[] | undefined>;
  /**
   * Stores an object. Throws NoSuchBucket, StorageFull, the errors of the body and of `finalize`,
   * and PreconditionFailed or NoSuchKey if the condition fails.
   */
  put(request: PutRequest): Promise<ObjectInfo>;
  /**
   * Adds the body to the end of an object, which keeps its metadata. Throws the errors of `put`,
   * InvalidWriteOffset, and NotImplemented where the store cannot append.
   */
  append(request: AppendRequest): Promise<ObjectInfo>;
  /**
   * Deletes an object or version. In a versioned bucket, adds a delete marker unless a version is
   * named. Deleting a missing object succeeds. Throws NoSuchBucket, and PreconditionFailed or
   * NoSuchKey if the condition fails.
   */
  delete(target: VersionAddress, condition?: WriteCondition, cause?: Cause): Promise<Deletion>;
  /**
   * Copies an object, possibly onto itself. The copy has a single part, even if the source is
   * multipart. Throws NoSuchBucket, NoSuchKey, PreconditionFailed, StorageFull and the errors of
   * `plan`.
   */
  copy(request: CopyRequest): Promise<ObjectInfo>;
  /**
   * Renames an object or folder with its times and metadata. Noncurrent versions stay. Without a
   * condition, an object whose new key exists stays, and PreconditionFailed is thrown after the
   * others have moved. Throws NoSuchKey, or NotImplemented if the caller must copy and delete.
   */
  rename(request: RenameRequest): Promise<void>;
  update(target: VersionAddress, patch: ObjectPatch, cause?: Cause): Promise<ObjectInfo>;
  /** Throws NoSuchBucket. */
  listVersions(bucket: string, query: VersionQuery): Promise<VersionPage>;

  /** Starts a multipart upload. `encryption` works as in `put`. Throws NoSuchBucket. */
  createUpload(init: UploadInit, encryption?: EncryptionRequest): Promise<UploadInfo>;
  /**
   * Throws NoSuchBucket, or NoSuchUpload if the upload does not exist or belongs to another key.
   */
  findUpload(target: UploadAddress): Promise<UploadInfo>;
  /**
   * Stores a part, replacing any part with the same number. Throws NoSuchUpload, StorageFull and
   * the errors of the body and of `finalize`.
   */
  putPart(request: PutPartRequest): Promise<PartInfo>;
  /** Lists the parts with numbers greater than `after`, in ascending order. Throws NoSuchUpload. */
  listParts(target: UploadAddress, after: number, limit: number): Promise<PartPage>;
  /**
   * Assembles the object from the listed parts. A retry returns the same object for as long as the
   * completion is remembered. Throws NoSuchUpload, InvalidPart, EntityTooSmall, BadDigest,
   * InvalidRequest, PreconditionFailed or StorageFull, and then leaves the upload unchanged.
   */
  completeUpload(request: CompleteRequest): Promise<ObjectInfo>;
  /** Throws NoSuchUpload. */
  abortUpload(target: UploadAddress): Promise<void>;
}
