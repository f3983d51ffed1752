/** Deletes everything in a store, regardless of Object Lock and without notifying anyone. */

import { eachLimited } from "../../base/async/concurrency.ts";
import { S3Error } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { allUploads, allVersions, infoOf } from "../../store/all_versions.ts";
import type { KeyIndex } from "../../store/key_index.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import type { VersionAddress } from "../../store/object_store.ts";
import { NULL_VERSION } from "../../store/version_id.ts";

const TESTING_RESET_CONCURRENCY = 64; // concurrent deletions, which share their commits
/** Attempts to delete a bucket that clients are still writing to. */
const TESTING_RESET_ATTEMPTS_MAX = 10;

/** Works on the index, because the rules of the store refuse to delete locked versions. */
export async function emptyStore(index: KeyIndex<unknown>): Promise<void> {
  const names = new Set((await index.listBuckets()).map(({ name }) => name)).add(SYSTEM_BUCKET);
  await eachLimited([...names], TESTING_RESET_CONCURRENCY, (name) => removeBucket(index, name));
  for (const queue of await index.listEventQueues()) {
    let events;
    while ((events = await index.listEvents(queue, LIMITS.listKeysMax)).length > 0) {
      await index.removeEvents(events);
    }
  }
}

/** Tries again if a request that was still running adds an object in the meantime. */
async function removeBucket(index: KeyIndex<unknown>, bucket: string): Promise<void> {
  for (let attempt = 1;; attempt++) {
    try {
      await removeContents(index, bucket);
      return await index.deleteBucket(bucket);
    } catch (error) {
      const code = error instanceof S3Error ? error.code : undefined;
      if (code === "NoSuchBucket") return;
      if (code !== "BucketNotEmpty" || attempt === TESTING_RESET_ATTEMPTS_MAX) throw error;
    }
  }
}

async function removeContents(index: KeyIndex<unknown>, bucket: string): Promise<void> {
  for await (const upload of allUploads(index, bucket)) await index.removeUpload(upload);
  // Each key's versions are removed oldest first, so that none has to become current again.
  const keys: VersionAddress[][] = [];
  for await (const versions of allVersions(index, bucket)) {
    keys.push(versions.map(infoOf).reverse());
  }
  await eachLimited(keys, TESTING_RESET_CONCURRENCY, async (versions) => {
    for (const { key, versionId = NULL_VERSION } of versions) {
      const removal = { change: { remove: versionId }, answer: undefined };
      await index.change({ bucket, key, versionId }, () => removal);
    }
  });
}
