/** Opens an encrypted copy for a restore, and recovers the master keys that it holds. */

import { diskFiles } from "../../base/disk/files.ts";
import { StartError } from "../../base/start_error.ts";
import type { RemoteBucket } from "../../copies/remote/remote_bucket.ts";
import { RemoteError } from "../../copies/remote/remote_error.ts";
import { requireRightKey } from "../../copies/replication/targets/recovery_keys.ts";
import { readKeyFile, writeKeyFile } from "../../store/encryption/key_file.ts";
import type { MasterKey } from "../../store/encryption/master_keys.ts";
import type { Config } from "../config/config.ts";
import { mergeKeys } from "../../store/encryption/merge_keys.ts";
import { makeTopDirectory } from "../../base/disk/top_directory.ts";

/** Throws StartError if a recovery key was given that does not belong to the copy. */
export async function refuseWrongKey(root: RemoteBucket): Promise<void> {
  await requireRightKey(root).catch((error) => {
    const isWrong = error instanceof RemoteError && error.code === "WrongRecoveryKey";
    throw isWrong ? new StartError(error.message) : error;
  });
}

/**
 * Appends the keys that the server lacks to its key file. A cluster reads that file only in place
 * of its configured keys, so the file gets those too.
 */
export async function restoreMasterKeys(
  { dataDir, encryptionKeys, cluster }: Config,
  keys: readonly MasterKey[],
): Promise<void> {
  const stored = readKeyFile(dataDir, diskFiles);
  const known = mergeKeys(encryptionKeys, stored);
  const missing = mergeKeys(known, keys).slice(known.length);
  if (missing.length === 0) return;
  // A restore into PostgreSQL has not created the directory.
  await makeTopDirectory(dataDir);
  await writeKeyFile(dataDir, [...cluster ? known : stored, ...missing], diskFiles);
}
