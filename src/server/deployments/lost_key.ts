/** Reports that a single server has started without its generated master key. */

import { diskFiles } from "../../base/disk/files.ts";
import { resolveAbsolute } from "../../base/disk/system_paths.ts";
import { messageOf } from "../../base/errors.ts";
import type { Problem } from "../../base/problem.ts";
import { quoteForShell } from "../../base/shell.ts";
import { allUploads, allVersions } from "../../store/all_versions.ts";
import {
  confirmKeyFile,
  fingerprintsPath,
  keyFilePath,
  recordFingerprints,
} from "../../store/encryption/key_file.ts";
import { openObjectKey, usesMasterKey } from "../../store/encryption/object_key.ts";
import type { ObjectMeta } from "../../store/object_store.ts";
import { isDirectory, targetsOf } from "../../store/rules/replication_targets.ts";
import type { Store } from "../../store/store.ts";
import type { Config } from "../config/config.ts";

const UNREADABLE = "so the objects that it encrypted cannot be read";

/** Returns the problem for status, if there is one. */
export type LostKeyCheck = () => Promise<Problem | undefined>;

/**
 * Compares the key file with its recorded fingerprints. An operator who has supplied keys removes
 * the generated one after `zs3 rekey`, so its absence is then a problem only if an object needs it.
 */
export async function openLostKeyCheck(
  store: Store<unknown>,
  { dataDir, encryptionKeys }: Config,
): Promise<LostKeyCheck> {
  if (await confirmKeyFile(dataDir, encryptionKeys, diskFiles)) {
    return () => Promise.resolve(undefined);
  }
  if (encryptionKeys.length === 0) return () => describeLostKey(store, dataDir, UNREADABLE);
  const search = async (): Promise<boolean> => {
    if (await hasUnreadableKey(store)) return true;
    await recordFingerprints(dataDir, diskFiles);
    return false;
  };
  let isNeeded: Promise<boolean> | undefined;
  return async () => {
    try {
      if (!await (isNeeded ??= search())) return undefined;
      return await describeLostKey(store, dataDir, UNREADABLE);
    } catch (error) {
      isNeeded = undefined;
      const effect = `and it is unknown whether objects need it: ${messageOf(error)}`;
      return await describeLostKey(store, dataDir, effect);
    }
  };
}

/**
 * Returns whether no master key unwraps the data key of some version or upload. Throws if a bucket
 * cannot be listed.
 */
async function hasUnreadableKey(store: Store<unknown>): Promise<boolean> {
  const isUnreadable = async ({ encryption }: ObjectMeta): Promise<boolean> =>
    encryption !== undefined && usesMasterKey(encryption) &&
    await openObjectKey(encryption, undefined, store.masterKeys).then(() => false, () => true);
  const buckets = await store.listBuckets();
  const missing = buckets.find(({ isMissing }) => isMissing);
  if (missing !== undefined) throw new Error(`the bucket ${missing.name} is missing`);
  for (const { name } of buckets) {
    for await (const { meta } of allUploads(store, name)) if (await isUnreadable(meta)) return true;
    for await (const versions of allVersions(store, name, { skipsHashing: true })) {
      for (const it of versions) {
        if (it.kind === "object" && await isUnreadable(it.object.meta)) return true;
      }
    }
  }
  return false;
}

async function describeLostKey(
  store: Store<unknown>,
  given: string,
  effect: string,
): Promise<Problem> {
  const dataDir = resolveAbsolute(given);
  const path = keyFilePath(dataDir);
  const buckets = await store.listBuckets().catch(() => []);
  const mirror = buckets.flatMap(({ settings }) => targetsOf(settings)).find(isDirectory);
  // The server may have generated another key since, which a copy of the file would overwrite.
  const returning = mirror !== undefined && diskFiles.stat(path) === undefined
    ? `Run \`cp -p ${quoteForShell(keyFilePath(mirror.url))} ${quoteForShell(path)}\``
    : "Add the key to that file from a backup or a mirror";
  return {
    kind: "master-key-lost",
    subject: "",
    message: `the master key in ${path} was lost, ${effect}`,
    remedy: `${returning}, and restart the server. If the key is gone for good, delete ` +
      `${fingerprintsPath(dataDir)} before the restart`,
  };
}
