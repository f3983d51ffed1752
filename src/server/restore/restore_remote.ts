/** Restores from an S3 target, which holds either one bucket or a whole server. */

import { ConfiguredSecrets } from "../../api/access/identities/configured_secrets.ts";
import { SecretCipher } from "../../api/access/identities/secret_cipher.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { StartError } from "../../base/start_error.ts";
import { Account } from "../../jobs/account.ts";
import type { OpenDestination } from "../../jobs/import/import_contract.ts";
import type { ImportRun, ImportTotals } from "../../jobs/import/import_store.ts";
import { RemoteBucket } from "../../jobs/remote/remote_bucket.ts";
import { readRetainedVersions } from "../../jobs/remote/retained_versions.ts";
import { SiteClients } from "../../jobs/replication/bucket/site_clients.ts";
import { withManifests } from "../../jobs/replication/server/manifest_record.ts";
import { listGenerations } from "../../jobs/replication/server/server_state.ts";
import { bucketUrlOf } from "../../jobs/replication/server/server_target.ts";
import { normalizeUrl } from "../../jobs/replication/target_store.ts";
import { readBucketCopy, readServerCopy } from "../../jobs/restore/remote_copies.ts";
import { restoreBucket } from "../../jobs/restore/restore_bucket.ts";
import type { Selection, UseCopy } from "../../jobs/restore/restore_contract.ts";
import { findState, restoreServer, type ServerRestore } from "../../jobs/restore/restore_server.ts";
import { createKeyCheck } from "../../store/encryption/key_file.ts";
import { continueMirrors } from "./continue_mirrors.ts";
import { modeOf, type NamedCopy, type OwnCopy, requireServedAgain } from "./destination.ts";
import { readStorageSettings } from "./remote_settings.ts";

export function restoreRemote(
  { config, target }: NamedCopy,
  bucket: string | undefined,
  open: OpenDestination,
  run: ImportRun,
): Promise<ImportTotals> {
  if (bucket !== undefined) {
    const readSettings = (remote: RemoteBucket) => readStorageSettings(remote, run.account);
    return restoreBucket({ target, bucket, readSettings }, open, run);
  }
  const { keyPairs, cluster, dataDir, encryptionKeys } = config;
  const request: ServerRestore = {
    ...config.wholeServer,
    target: { ...target, url: normalizeUrl(target.url) },
    ...modeOf(config),
    checkBucket: ({ info, folder }) => requireServedAgain(config, info.name, folder),
    continueMirrors: (store, paths) => continueMirrors(config, store, paths, run),
    secrets: new ConfiguredSecrets(keyPairs, cluster?.clusterSecret),
    cipher: new SecretCipher(keyPairs, cluster?.clusterSecret),
    checkKey: createKeyCheck(dataDir, encryptionKeys, diskFiles),
  };
  return restoreServer(request, open, run);
}

export async function readRemote(
  { config: { keyPairs }, target }: NamedCopy,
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

export async function readOwnRemote(
  { server: { cipher, store, replication }, info, target }: OwnCopy,
  selection: Selection,
  use: UseCopy,
): Promise<void> {
  const { url, serverTargetId } = target;
  const server = (await replication.serverTargets.list()).find(({ id }) => id === serverTargetId);
  // These clients share nothing with replication, which must not see retained versions.
  const clients = new SiteClients(server?.url ?? url, cipher);
  using remote = await clients.open({ ...target, bytesPerSecond: undefined });
  if (server === undefined) return await readBucketCopy(remote, selection, use);
  using root = await clients.open({ ...target, url: server.url, bytesPerSecond: undefined });
  for (const bucket of await withManifests(store, server.id, [{ info, hasObjects: true }])) {
    await readServerCopy({ root, remote, bucket, options: server }, selection, use);
  }
}
