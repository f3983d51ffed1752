/** Defines what one caller may learn about the past of a folder, and may restore there. */

import type { BucketInfo, ObjectMeta } from "../../store/object_store.ts";
import { originOf } from "../remote/marker.ts";
import type { CopyReader } from "../replication/past/copy_reader.ts";

export interface PastAccess {
  /**
   * Whether the caller is the administrator, who alone may see URLs, paths and errors. A bucket
   * policy can still deny the administrator's reads.
   */
  readonly isAdmin: boolean;
  /** Returns whether S3 would list the key's versions on the server. A folder ends in a slash. */
  mayList(key: string): Promise<boolean>;
  /** Returns whether the key's states in the copies may be named, counted and read. */
  mayRead(key: string): Promise<boolean>;
  /** Returns whether content may be read that has this `linkTarget`, or that moved to this key. */
  mayFollow(key: string | undefined, bucket?: string): Promise<boolean>;
  /** Returns whether a restore may write the key with these attributes. It implies `mayRead`. */
  mayWrite(
    key: string,
    written?: Partial<Pick<ObjectMeta, "acl" | "tags" | "lock">>,
  ): Promise<boolean>;
  /** Returns whether a restore may remove the key. It implies `mayRead`. */
  mayRemove(key: string): Promise<boolean>;
  /**
   * Returns the time at which a member got the key's folder. The states that had ended by then are
   * withheld. The method is absent for other callers.
   */
  readonly findGrantedMs?: (key: string) => Promise<number | undefined>;
}

/** Refuses users the copy of a deleted bucket with the same name, which had other policies. */
export function mayUseCopy(access: PastAccess, bucket: BucketInfo, reader: CopyReader): boolean {
  const { name, createdMs } = bucket;
  const origins = [originOf(bucket), originOf({ name, createdMs })];
  return access.isAdmin || origins.includes(reader.record?.origin ?? "");
}
