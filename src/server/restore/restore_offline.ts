/** Restores plain files from a mirror or an S3 target, without a server. */

import { ConfiguredSecrets } from "../../api/access/identities/configured_secrets.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { StartError } from "../../base/start_error.ts";
import { findCatalogTime } from "./restore_mirror.ts";
import { Account } from "../../jobs/account.ts";
import { RemoteBucket, type RemoteTarget } from "../../jobs/remote/remote_bucket.ts";
import { overlaps } from "../../jobs/replication/mirror/mirror_identity.ts";
import { openMirrorPast } from "../../jobs/replication/mirror/mirror_past.ts";
import { listGenerations } from "../../jobs/replication/server/server_state.ts";
import { bucketUrlOf } from "../../jobs/replication/server/server_target.ts";
import { normalizeUrl } from "../../jobs/replication/target_store.ts";
import { FolderRestore } from "../../jobs/restore/folder_restore.ts";
import { plainOutput } from "../../jobs/restore/plain_output.ts";
import { readBucketCopy, readServerCopy } from "../../jobs/restore/remote_copies.ts";
import { readRetainedVersions } from "../../jobs/remote/retained_versions.ts";
import type {
  Emit,
  FolderRequest,
  RestoreReport,
  Selection,
  UseCopy,
} from "../../jobs/restore/restore_contract.ts";
import { findState } from "../../jobs/restore/restore_server.ts";
import { openMasterKeys } from "../../store/encryption/key_file.ts";
import { isDirectory } from "../../store/rules/replication_targets.ts";
import type { Config } from "../config/config.ts";
import { findDataDir } from "../deployments/data_dir.ts";
import { openSnapshot } from "../deployments/standalone.ts";
import { makePlainFolders, planPlainFile } from "./plain_files.ts";

export interface OfflineRestore {
  readonly config: Config;
  readonly target: RemoteTarget;
  readonly to: string;
}

export async function restoreOffline(
  options: OfflineRestore,
  request: FolderRequest,
  emit: Emit,
): Promise<RestoreReport> {
  const { config: { dataDir, encryptionKeys }, target: { url }, to } = options;
  const isMirror = isDirectory({ url });
  if (isMirror && overlaps(url, to)) {
    throw new StartError("--from and --to must be separate directories");
  }
  const output = plainOutput({
    planFile: (file) => planPlainFile(to, file),
    makeFolders: (folders) => makePlainFolders(to, folders),
  }, openMasterKeys(isMirror ? url : dataDir, encryptionKeys, diskFiles));
  using restore = new FolderRestore({ request, output, emit });
  const read = (use: UseCopy) => (isMirror ? readMirror : readRemote)(options, request, use);
  await restore.readCopies([{ url, read }]);
  return restore.finish();
}

async function readMirror(
  { config, target }: OfflineRestore,
  { bucket, atMs = Infinity }: Selection,
  use: UseCopy,
): Promise<void> {
  const dataDir = await findDataDir(target.url);
  await using mirror = await openSnapshot({ ...config, dataDir });
  const { store } = mirror;
  const source = await openMirrorPast(store, dataDir, bucket, atMs);
  if (source === undefined) throw new StartError(`it has no bucket named ${bucket}`);
  await use(
    source,
    () => Promise.resolve(source.isComplete ? findCatalogTime(dataDir) : undefined),
  );
}

async function readRemote(
  { config: { keyPairs }, target }: OfflineRestore,
  selection: Selection,
  use: UseCopy,
): Promise<void> {
  const { bucket: name, atMs = Infinity } = selection;
  const url = normalizeUrl(target.url);
  const quiet = { account: new Account(), print() {} };
  using root = new RemoteBucket({ ...target, url });
  await root.features();
  await readRetainedVersions(root, atMs);
  const [oldest] = await listGenerations(root);
  if (oldest === undefined) return await readBucketCopy(root, selection, use);
  using remote = new RemoteBucket({ ...target, url: bucketUrlOf({ url }, name) }, {
    sharesWith: root,
  });
  const secrets = new ConfiguredSecrets(keyPairs, undefined);
  // The latest state has the latest manifest, but only an earlier one knows a deleted bucket.
  for (const ms of new Set([Infinity, Math.max(atMs, oldest.savedMs + 1)])) {
    const { buckets, options, savedMs } = await findState(root, url, ms, secrets, quiet);
    const bucket = buckets.find(({ info }) => info.name === name && info.createdMs <= atMs);
    if (bucket) {
      return await readServerCopy({ root, remote, bucket, options, savedMs }, selection, use);
    }
  }
  throw new StartError(`it has no bucket named ${name} for that time`);
}
