/** Lets eviction and lifecycle rules check that an object is replicated before they delete it. */

import type { ObjectInfo } from "../store/object_store.ts";

export interface CopyCheck extends AsyncDisposable {
  /** Whether a target of the bucket has a known outage. */
  readonly isDown: boolean;
  /**
   * Returns why a current version must be kept, or undefined if it may be deleted. The version must
   * have been read before the check was opened, and the deletion must be conditional on it. The
   * reason names no target, because any writer may see it. With `isDeleted`, the version lies below
   * a delete marker. A target need not have it then, and it is kept only until the queue has
   * passed.
   */
  findHold(info: ObjectInfo, isDeleted?: boolean): Promise<string | undefined>;
  /** Returns whether this server is sending the key of a recorder to a target. */
  isInFlight(key: string): boolean;
  /** Removes the queued writes that `findHold` has found for a key, after the key was dropped. */
  forget(key: string): Promise<void>;
}

export interface CopyChecks {
  open(bucket: string): Promise<CopyCheck>;
}

/** The objects per `CopyCheck`. Each may read the bucket's whole queue. */
export const COPY_CHECK_BATCH = 1000;
/** The reason for a hold that usually ends within a second. */
export const BEING_COPIED = "it is being copied";
