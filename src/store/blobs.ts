/**
 * Defines the storage of object bytes. A blob returned by `write`, `copy` or `join` belongs to the
 * caller until an index change references it. It then belongs to that version, and is deleted with
 * it.
 */

import { retryOn } from "../base/async/backoff.ts";
import type { FileAccess } from "../base/disk/files.ts";
import { S3Error } from "../base/errors.ts";
import type { BodyMd5 } from "../base/hashes/body_md5.ts";
import type { StoredObject } from "./model.ts";
import type {
  AppendRequest,
  Body,
  BodyDigest,
  Checksum,
  ChecksumValue,
  KeyAddress,
  ObjectInfo,
  OpenObject,
  UploadAddress,
} from "./object_store.ts";

const BLOB_ATTEMPTS_MAX = 20; // attempts to use a blob that keeps being replaced
const CHANGED_ATTEMPTS_MAX = 3; // few, because each attempt may hash the whole file

export interface BlobTarget extends KeyAddress {
  /** The expected length of the body, if known. It is only a hint. */
  readonly sizeHint?: number | undefined;
  /** The sizes of the parts, which make the digest a multipart ETag. See `Blobs.hashesParts`. */
  readonly partSizes?: readonly number[] | undefined;
  /** Returns the hash of the stored bytes after the body has ended, if it is not their digest. */
  readonly contentHash?: (() => string) | undefined;
  /** See `PutRequest.ignoresMd5`. */
  readonly ignoresMd5?: boolean | undefined;
  /** Whether the caller needs no hash of a large body, so that the digest's MD5 may be empty. */
  readonly isUnhashed?: boolean | undefined;
  /** The upload and part number, if the blob is a part of a multipart upload. */
  readonly part?: Pick<UploadAddress, "uploadId"> & { readonly number: number };
}

/**
 * The reason for a read, which decides how an engine with files checks it.
 *
 * - "download": The bytes are checked, unless the operator has turned that off. A range fails with
 *   SlowDown if its check takes too long.
 * - "partCopy": The bytes are always checked.
 * - "verification": The bytes are always checked, and the stream is read within `retryOnBlobGone`.
 * - "comparison": The caller compares the hash itself, as replication and restores do.
 */
export type ReadPurpose = "download" | "partCopy" | "verification" | "comparison";

/** Waits for the memory to copy `size` bytes. */
export type TakeTurn = (size: number) => Promise<Disposable | undefined>;

/** The bytes of an object after an append, and their hashes. */
export interface Grown<Blob> {
  readonly blob: Blob;
  /** Whether `blob` is a new copy of the whole object. Otherwise it refers to the tail's blob. */
  readonly isCopy: boolean;
  /** The MD5 of all bytes. */
  readonly md5: string;
  readonly checksum: Checksum;
}

/** One attempt to append to an object. It continues the hashes of that object. */
export interface Growth<Blob> extends Disposable {
  /** Hashes the next chunk of the new bytes. */
  take(chunk: Uint8Array): Promise<void>;
  /**
   * Returns the longer object, once `take` has seen all bytes of `tail`. `checksum` is the one that
   * the request has announced. Throws BlobGone.
   */
  extend(tail: Blob, checksum: ChecksumValue | undefined): Promise<Grown<Blob>>;
}

/** The facts about an append's bytes that are known before they arrive. */
export type AnnouncedTail = Pick<AppendRequest, "sizeHint" | "checksumAlgorithm">;

export interface Appender<Blob> {
  /** Throws NotImplemented if no object of the bucket can be appended to. */
  requireBucket(bucket: string): void;
  /** Reads the object once if its hashes cannot be resumed. Throws BlobGone or ObjectDamaged. */
  open(base: StoredObject<Blob>, request: AnnouncedTail): Promise<Growth<Blob>>;
}

export interface Blobs<Blob> {
  /** Present if the engine can append to an object without rewriting it. */
  readonly appender?: Appender<Blob>;
  /**
   * Stores a body. On return the bytes are durable, or become durable with the index change that
   * references them. Throws StorageFull and the body's errors. If a change of the key would
   * currently fail, throws that error before reading the body.
   */
  write(
    target: BlobTarget,
    body: Body,
  ): Promise<{ readonly blob: Blob; readonly digest: BodyDigest }>;
  /** Opens an MD5 for a body that is not written as it is, in the engine's worker if possible. */
  openMd5?(sizeHint: number | undefined): BodyMd5;
  /** Returns whether `write` supports `BlobTarget.partSizes` for a body of this size. */
  hashesParts?(size: number): boolean;
  /**
   * Copies a blob for another version, by hard link or in the kernel if possible. Throws BlobGone
   * or ObjectDamaged.
   */
  copy(source: Blob, to: KeyAddress): Promise<Blob>;
  /**
   * Returns the access that keeps a copy as private as its source, if it needs one. Only an engine
   * that stores objects as files implements this method and `restrict`.
   */
  findAccessOfCopy?(
    source: Blob,
    from: KeyAddress,
    to: KeyAddress,
  ): Promise<FileAccess | undefined>;
  /** Converts a new blob to one whose file will have at most this access, whatever it replaces. */
  restrict?(blob: Blob, to: KeyAddress, access: FileAccess): Promise<Blob>;
  /** Gives the file of a new blob this time. Returns undefined outside a served folder. */
  backdate?(blob: Blob, to: KeyAddress, mtimeMs: number): Promise<Blob | undefined>;
  /**
   * Concatenates the parts of an upload, without copying if they are contiguous. Throws BlobGone.
   * An engine that copies them holds the result of `takeTurn` meanwhile.
   */
  join(parts: readonly Blob[], to: UploadAddress, takeTurn?: TakeTurn): Promise<Blob>;
  /** Throws InvalidPart unless a result of `join` still has the hashes of its parts. */
  requireIntact?(blob: Blob): Promise<void>;
  /**
   * Opens a blob for reading. Throws BlobGone or ObjectDamaged. A stream of damaged bytes fails
   * before its end.
   */
  open(info: ObjectInfo, blob: Blob, purpose?: ReadPurpose): Promise<OpenObject>;
  /** Drops any cached bytes of the key, so that the next read comes from the disk. */
  evictCached?(address: KeyAddress): void;
  /** Throws ObjectDamaged if the version is known to be damaged. It does not read from the disk. */
  requireSound?(info: ObjectInfo, blob: Blob): void;
  /** Records that the ciphertext of a blob failed its authentication, which starts a repair. */
  noteDamage?(blob: Blob): void;
  /** Forgets the damage of a version whose bytes were replaced. */
  forgetDamage?(info: ObjectInfo): void;
  /**
   * Returns the blob in a form that is verified without the object's ETag. Only a cluster
   * implements this method, because nodes of earlier releases compare inline bytes with the ETag.
   */
  withOwnHash?(blob: Blob): Promise<Blob>;
  /** Deletes a blob unless a version references it. */
  discard(blob: Blob): Promise<void>;
  /**
   * Returns whether new bytes would pass for an encrypted file if their metadata were lost. Only
   * an engine that describes files from their content implements this method.
   */
  looksEncrypted?(blob: Blob): boolean | Promise<boolean>;
}

/** The blob's version was replaced or deleted after the index lookup. Repeat the lookup. */
export class BlobGone extends Error {
  constructor() {
    super("the object was replaced or deleted concurrently");
    this.name = "BlobGone";
  }
}

/** Another program has changed the file of an open object. A new read gets the new content. */
export class ChangedWhileRead extends S3Error {
  constructor() {
    super("SlowDown", {
      message: "The object's file was changed while it was being read; try again.",
    });
  }
}

/** Repeats a download that fails with ChangedWhileRead before its response has begun. */
export function retryOnChange<T>(download: () => Promise<T>): Promise<T> {
  return retryOn(ChangedWhileRead, CHANGED_ATTEMPTS_MAX, download);
}

/** Retries the work after BlobGone. Throws SlowDown if the blob keeps being replaced. */
export function retryOnBlobGone<T>(work: () => Promise<T>): Promise<T> {
  return retryOn(BlobGone, BLOB_ATTEMPTS_MAX, work);
}
