import { ignoreCodes, S3Error } from "../base/errors.ts";
import type { BucketInfo, ObjectInfo, ObjectStore, VersionAddress } from "./object_store.ts";

const ignoreAbsent = ignoreCodes("NoSuchKey", "NoSuchVersion", "MethodNotAllowed");

/** Returns the object, or undefined if it is missing or is a delete marker. Throws NoSuchBucket. */
export async function findObject(
  store: Pick<ObjectStore, "head">,
  target: VersionAddress,
): Promise<ObjectInfo | undefined> {
  return await store.head(target).catch(ignoreAbsent);
}

/** Returns the bucket, even if its directory is missing. Throws NoSuchBucket. */
export async function requireBucket(
  store: Pick<ObjectStore, "findBucket">,
  name: string,
): Promise<BucketInfo> {
  return await store.findBucket(name) ?? Promise.reject(new S3Error("NoSuchBucket"));
}

/** Returns the error that clients get while a bucket's directory is missing. */
export function missingBucket(): S3Error {
  return new S3Error("ServiceUnavailable", {
    message: "The bucket's directory is missing on the server. Try again after it is restored.",
  });
}
