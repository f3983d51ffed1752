/** The interfaces that the source and the destination of an import implement. */

import type {
  Body,
  BucketInfo,
  DeleteMarker,
  ListedVersionEntry,
  ObjectInfo,
  ObjectPart,
  ObjectStore,
  OpenObject,
  Target,
  VersionTarget,
} from "../../store/object_store.ts";

export const IMPORT_CONCURRENCY = 16;

/**
 * The destination of an import. Its errors abort the import, except for AccessDenied and errors
 * from reading a body, which affect only one version.
 */
export interface ImportSink extends Pick<ObjectStore, "listBuckets" | "listVersions"> {
  /** Creates the bucket, or updates an existing bucket to match `info`. */
  createBucket(info: BucketInfo): Promise<void>;
  /**
   * Compares a source version with the destination. An object is "missing" unless its ETag, size
   * and timestamp match, and "changed" if only its tags, ACL or lock differ.
   */
  compare(version: ListedVersionEntry): Promise<"missing" | "changed" | "same">;
  /**
   * Applies the tags, ACL and lock of `info` to an existing object. Throws S3Error if the existing
   * lock cannot be weakened.
   */
  updateObject(info: ObjectInfo): Promise<void>;
  /** Deletes a version. Throws S3Error if the version is locked. */
  delete(version: ListedVersionEntry): Promise<void>;
  /**
   * Stores an object with the ETag and timestamp of `info`. `parts` is set for a multipart object.
   * If reading the body fails, stores nothing and rethrows the error.
   */
  importObject(
    info: ObjectInfo,
    parts: readonly ObjectPart[] | undefined,
    body: Body,
  ): Promise<void>;
  importMarker(marker: DeleteMarker): Promise<void>;
}

/**
 * The source of an import. `open` returns the ciphertext of an encrypted object, so no encryption
 * key is needed.
 */
export interface ImportSource
  extends Pick<ObjectStore, "listBuckets" | "listVersions" | "open" | "findParts"> {
  /** The number of problems that the source itself has reported. */
  readonly problems?: number;
  /** Completes a listed object, if listings lack metadata. `open` then receives the result. */
  describe?(listed: ObjectInfo): Promise<ObjectInfo>;
  /** Returns whether the key may exist but is not listed because it cannot be read. */
  isUnreadable?(target: Target): boolean;
  /**
   * Opens an object whose ETag is not a hash of its bytes. The body throws if it does not match the
   * source's own hashes. Returns undefined if the source has no such hashes.
   */
  openProven?(target: VersionTarget): Promise<OpenObject | undefined>;
}

/** A failure of the whole source, which aborts the import. */
export class ImportStopped extends Error {}
