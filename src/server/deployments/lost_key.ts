/** Reports that a single server has started without its generated master key. */

import { diskFiles } from "../../base/disk/files.ts";
import { resolveAbsolute } from "../../base/disk/system_paths.ts";
import type { Problem } from "../../base/problem.ts";
import { quoteForShell } from "../../base/shell.ts";
import { allVersions } from "../../store/all_versions.ts";
import {
  confirmKeyFile,
  fingerprintsPath,
  keyFilePath,
  recordFingerprints,
} from "../../store/encryption/key_file.ts";
import { isDirectory, targetsOf } from "../../store/rules/replication_targets.ts";
import type { Store } from "../../store/store.ts";
import type { Config } from "../config/config.ts";

/**
 * Returns whether the generated key has disappeared while it may be needed. An operator who has
 * supplied keys removes it after `zs3 rekey`, so that case is decided by listing all versions.
 */
export async function isKeyLost(store: Store<unknown>, config: Config): Promise<boolean> {
  const { dataDir, encryptionKeys } = config;
  if (await confirmKeyFile(dataDir, encryptionKeys, diskFiles)) return false;
  if (encryptionKeys.length === 0) return true;
  if (!await requireKeysOfVersions(store).then(() => true, () => false)) return true;
  await recordFingerprints(dataDir, diskFiles);
  return false;
}

/** Throws if a version names a master key that the store lacks, or a bucket cannot be listed. */
async function requireKeysOfVersions(store: Store<unknown>): Promise<void> {
  for (const { name, isMissing } of await store.listBuckets()) {
    if (isMissing) throw new Error(`the bucket ${name} is missing`);
    for await (const versions of allVersions(store, name, { skipsHashing: true })) {
      for (const version of versions) {
        const encryption = version.kind === "object" ? version.object.meta.encryption : undefined;
        if (encryption && encryption.kind !== "customer") store.masterKeys.get(encryption.keyId);
      }
    }
  }
}

export async function describeLostKey(store: Store<unknown>, given: string): Promise<Problem> {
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
    message: `the master key in ${path} was lost, so the objects that it encrypted cannot be read`,
    remedy: `${returning}, and restart the server. If the key is gone for good, delete ` +
      `${fingerprintsPath(dataDir)} before the restart`,
  };
}
