/** Searches all uploads and versions for the master keys that they need. */

import { S3Error } from "../base/errors.ts";
import { allUploads, allVersions } from "./all_versions.ts";
import { type MasterKey, MasterKeys } from "./encryption/master_keys.ts";
import { lacksMasterKey } from "./encryption/object_key.ts";
import type { ObjectMeta } from "./object_store.ts";
import type { Store } from "./store.ts";

/**
 * Returns the names of the needed keys that are not among the `present` ones. The search ends early
 * when it has found all `suspects`.
 */
export async function findNeededKeys(
  store: Store<unknown>,
  present: readonly MasterKey[],
  suspects: readonly string[],
  signal: AbortSignal,
): Promise<Set<string>> {
  const keys = new MasterKeys(present);
  const names = new Set<string>();
  for await (const { encryption } of allMeta(store)) {
    if (signal.aborted) throw new S3Error("ServiceUnavailable", { message: "zs3 is stopping." });
    if (encryption === undefined || names.has(encryption.keyId)) continue;
    if (!await lacksMasterKey(encryption, keys)) continue;
    names.add(encryption.keyId);
    if (suspects.every((name) => names.has(name))) break;
  }
  return names;
}

/** Yields the metadata of all uploads and versions. Throws if a bucket cannot be listed. */
async function* allMeta(store: Store<unknown>): AsyncGenerator<ObjectMeta> {
  const buckets = await store.listBuckets();
  for (const { name } of buckets.filter(({ isMissing }) => !isMissing)) {
    for await (const { meta } of allUploads(store, name)) yield meta;
    for await (const versions of allVersions(store, name, { skipsHashing: true })) {
      for (const it of versions) if (it.kind === "object") yield it.object.meta;
    }
  }
  const missing = buckets.find(({ isMissing }) => isMissing);
  if (missing !== undefined) throw new Error(`the bucket ${missing.name} is missing`);
}
