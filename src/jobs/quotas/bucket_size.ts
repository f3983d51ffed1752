/** Measures what counts towards a quota, and describes the refusal of a write. */

import { ignoreCodes, S3Error } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { allUploads, allVersions } from "../../store/all_versions.ts";
import type { ListedVersionEntry, ObjectStore } from "../../store/object_store.ts";
import type { Quota } from "../../store/quota.ts";

export function sizeOf(versions: readonly ListedVersionEntry[]): number {
  return versions.reduce((sum, one) => sum + (one.kind === "object" ? one.object.size : 0), 0);
}

/** Yields the id of each incomplete upload, and the size of its parts. */
export async function* measureUploads(
  store: ObjectStore,
  bucket: string,
): AsyncGenerator<readonly [uploadId: string, bytes: number]> {
  for await (const upload of allUploads(store, bucket)) {
    const listed = store.listParts(upload, 0, LIMITS.partNumberMax);
    const { parts = [] } = await listed.catch(ignoreCodes("NoSuchUpload")) ?? {};
    yield [upload.uploadId, parts.reduce((sum, { size }) => sum + size, 0)];
  }
}

/** Counts the size of all versions and incomplete uploads. */
export async function measureBucket(store: ObjectStore, bucket: string): Promise<number> {
  let bytes = 0;
  for await (const [, partBytes] of measureUploads(store, bucket)) bytes += partBytes;
  for await (const versions of allVersions(store, bucket, { skipsHashing: true })) {
    bytes += sizeOf(versions);
  }
  return bytes;
}

export function quotaExceeded({ bytes }: Quota, reason?: string): S3Error {
  const limit = `Bucket quota exceeded: the bucket may hold ${bytes} bytes`;
  const message = reason === undefined ? `${limit}.` : `${limit}; ${reason}.`;
  return new S3Error("XMinioAdminBucketQuotaExceeded", { message });
}
