/** Reports that a single server has lost its generated master key. */

import { systemTimers, waitAtMost } from "../../base/async/timers.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { resolveAbsolute } from "../../base/disk/system_paths.ts";
import { messageOf, unlessThrown } from "../../base/errors.ts";
import type { Problem } from "../../base/problem.ts";
import { quoteForShell } from "../../base/shell.ts";
import { allUploads, allVersions } from "../../store/all_versions.ts";
import {
  fingerprintsPath,
  hasLostKey,
  keyFilePath,
  openMasterKeys,
  recordFingerprints,
} from "../../store/encryption/key_file.ts";
import type { MasterKeys } from "../../store/encryption/master_keys.ts";
import { openObjectKey, usesMasterKey } from "../../store/encryption/object_key.ts";
import type { ObjectMeta } from "../../store/object_store.ts";
import { isDirectory, targetsOf } from "../../store/rules/replication_targets.ts";
import type { Store } from "../../store/store.ts";
import type { Config } from "../config/config.ts";

/** The time for which status waits for the search through all versions, which then continues. */
const SEARCH_WAIT_MS = 2_000;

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
  const isLost = (): boolean => hasLostKey(dataDir, encryptionKeys, diskFiles);
  const record = (): Promise<void> => recordFingerprints(dataDir, encryptionKeys, diskFiles);
  // A key that was present at startup stays in memory, even if its file is lost later.
  const isInMemory = !isLost();
  if (isInMemory) await record();
  const describe = (effect: string) => describeLostKey(store, dataDir, effect, isInMemory);
  const search = async (): Promise<boolean> => {
    if (encryptionKeys.length === 0) return true;
    const keys = isInMemory ? openMasterKeys(dataDir, encryptionKeys, diskFiles) : store.masterKeys;
    if (await hasUnreadableKey(store, keys)) return true;
    await record();
    return false;
  };
  let searching: Promise<boolean> | undefined;
  return async () => {
    // A data directory that cannot be read is reported as an outage.
    if (isInMemory && !unlessThrown(Error, isLost)) {
      searching = undefined;
      return undefined;
    }
    try {
      const isNeeded = await waitAtMost(systemTimers, SEARCH_WAIT_MS, searching ??= search());
      if (isNeeded === undefined) {
        const problem = await describe("and the server is checking whether objects need it");
        return { ...problem, remedy: "Wait for the result", isExpected: true };
      }
      if (!isNeeded) return undefined;
      const when = isInMemory ? " after the next restart" : "";
      return await describe(`so the objects that it encrypted cannot be read${when}`);
    } catch (error) {
      searching = undefined;
      return await describe(`and it is unknown whether objects need it: ${messageOf(error)}`);
    }
  };
}

/**
 * Returns whether no master key unwraps the data key of some version or upload. Throws if a bucket
 * cannot be listed.
 */
async function hasUnreadableKey(store: Store<unknown>, keys: MasterKeys): Promise<boolean> {
  const isUnreadable = async ({ encryption }: ObjectMeta): Promise<boolean> =>
    encryption !== undefined && usesMasterKey(encryption) &&
    await openObjectKey(encryption, undefined, keys).then(() => false, () => true);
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
  isInMemory: boolean,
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
    remedy: isInMemory
      ? `${returning}. If the key has no copy, download those objects before you stop the server`
      : `${returning}, and restart the server. If the key is gone for good, delete ` +
        `${fingerprintsPath(dataDir)} before the restart`,
  };
}
