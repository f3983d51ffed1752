/**
 * Tracks the buckets that the passes over a running server have created. Only these may be deleted
 * by the last pass, because the destination can have buckets of its own.
 */

import { blake3Hex } from "../../base/hashes/blake3.ts";
import { StartError } from "../../base/start_error.ts";
import type { ImportDestination } from "../../jobs/import/import_contract.ts";
import type { ImportRun } from "../../jobs/import/import_report.ts";
import {
  changeSystemRecord,
  findSystemRecord,
} from "../../jobs/replication/targets/system_record.ts";
import { allVersions, infoOf } from "../../store/all_versions.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import type { BucketInfo, ObjectStore } from "../../store/object_store.ts";
import { NULL_VERSION } from "../../store/version_id.ts";

/** Returns the key of the record in the destination's system bucket. */
export function earlyBucketsKey(sourceDir: string): string {
  return `import/${blake3Hex(sourceDir)}.json`;
}

/** Records those of the source's buckets that the destination does not have yet. */
export async function recordEarlyBuckets(
  store: ObjectStore,
  key: string,
  buckets: readonly BucketInfo[],
): Promise<void> {
  const existing = new Set([SYSTEM_BUCKET, ...(await store.listBuckets()).map(({ name }) => name)]);
  const added = buckets.map(({ name }) => name).filter((name) => !existing.has(name));
  await changeSystemRecord<string[]>(store, key, (known = []) => [...known, ...added]);
}

/** Deletes the recorded buckets that the source has deleted or created again. Throws StartError. */
export async function removeEarlyBuckets(
  { store, preserve }: ImportDestination,
  key: string,
  source: ObjectStore,
  { deletes, print }: ImportRun,
): Promise<void> {
  const record = await findSystemRecord<string[]>(store, key);
  if (record !== undefined && !deletes) {
    throw new StartError(
      "the last pass needs --delete, or objects that were deleted meanwhile would return",
    );
  }
  for (const name of record?.value ?? []) {
    const [copy, original] = [await store.findBucket(name), await source.findBucket(name)];
    if (copy === undefined || copy.createdMs === original?.createdMs) continue;
    for await (const versions of allVersions(store, name)) {
      for (const { key, versionId = NULL_VERSION } of versions.map(infoOf)) {
        await preserve?.({ bucket: name, key, versionId });
        await store.delete({ bucket: name, key, versionId });
      }
    }
    await store.deleteBucket(name);
    print(`${name}: deleted, because the server has deleted this bucket since an earlier pass`);
  }
}
