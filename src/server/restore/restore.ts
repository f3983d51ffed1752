/** Runs a restore from any kind of target, for a command or for a running server. */

import { ConfiguredSecrets } from "../../api/access/identities/configured_secrets.ts";
import { SecretCipher } from "../../api/access/identities/secret_cipher.ts";
import { diskFiles } from "../../base/disk/files.ts";
import type { SavedBucket } from "../../jobs/replication/server/server_state.ts";
import { isSuccession, requireServedAgain } from "./destination.ts";
import type { OpenDestination } from "../../jobs/import/import_contract.ts";
import type { ImportRun, ImportTotals } from "../../jobs/import/import_store.ts";
import type { RemoteBucket, RemoteTarget } from "../../jobs/remote/remote_bucket.ts";
import { normalizeUrl } from "../../jobs/replication/target_store.ts";
import { restoreBucket } from "../../jobs/restore/restore_bucket.ts";
import { restoreServer } from "../../jobs/restore/restore_server.ts";
import { createKeyCheck } from "../../store/encryption/key_file.ts";
import { isDirectory } from "../../store/rules/replication_targets.ts";
import type { Config } from "../config/config.ts";
import { readStorageSettings } from "./remote_settings.ts";
import { restoreMirror } from "./restore_mirror.ts";

export interface RestoreRequest {
  readonly target: RemoteTarget;
  /** The bucket to restore. The default is the whole server. */
  readonly bucket?: string | undefined;
  readonly beforeMs?: number | undefined;
  readonly isDetached?: boolean;
}

/** Enters the results in `run.account`. Throws StartError if the target cannot be restored. */
export function restore(
  { target, bucket, beforeMs, isDetached = false }: RestoreRequest,
  config: Config,
  open: OpenDestination,
  run: ImportRun,
): Promise<ImportTotals> {
  if (isDirectory(target)) return restoreMirror({ from: target.url, bucket, config }, open, run);
  if (bucket !== undefined) {
    const readSettings = (remote: RemoteBucket) => readStorageSettings(remote, run.account);
    return restoreBucket({ target, bucket, readSettings }, open, run);
  }
  const { keyPairs, cluster, dataDir, encryptionKeys } = config;
  const request = {
    target: { ...target, url: normalizeUrl(target.url) },
    beforeMs,
    atMs: config.wholeServer?.atMs,
    isDetached,
    isDryRun: config.wholeServer?.isDryRun,
    isSuccession: isSuccession(config),
    checkBucket: ({ info, folder }: SavedBucket) => requireServedAgain(config, info.name, folder),
    secrets: new ConfiguredSecrets(keyPairs, cluster?.clusterSecret),
    cipher: new SecretCipher(keyPairs, cluster?.clusterSecret),
    checkKey: createKeyCheck(dataDir, encryptionKeys, diskFiles),
  };
  return restoreServer(request, open, run);
}
