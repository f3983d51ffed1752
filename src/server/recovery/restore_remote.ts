/** Restores from an S3 target, which holds either one bucket or a whole server. */

import { ConfiguredSecrets } from "../../api/access/identities/configured_secrets.ts";
import { StartError } from "../../base/start_error.ts";
import { Account } from "../../jobs/account.ts";
import type { OpenDestination } from "../../jobs/import_contract.ts";
import type { ImportRun, ImportTotals } from "../../copies/import/import_report.ts";
import { RemoteBucket } from "../../copies/remote/remote_bucket.ts";
import { readRetainedVersions } from "../../copies/remote/retained_versions.ts";
import { SiteClients } from "../../copies/replication/bucket/site_clients.ts";
import { withManifests } from "../../copies/replication/targets/manifest_record.ts";
import { listGenerations } from "../../copies/replication/format/server_state.ts";
import { bucketUrlOf } from "../../copies/replication/targets/server_target.ts";
import { normalizeUrl } from "../../copies/replication/targets/target_store.ts";
import { describeBucketCopy } from "./restore_bucket.ts";
import { newBucket } from "../../copies/import/remote_source.ts";
import { listLaterBuckets } from "../../copies/restore/sources/lost_states.ts";
import type { FolderRequest, Selection } from "../../copies/restore/plan/restore_contract.ts";
import { findState, restoreServer, withReplication } from "./restore_server.ts";
import type { NamedCopy, OwnCopy } from "./destination.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { type CopiedBucket, restoreBuckets } from "../../copies/restore/restore_buckets.ts";
import { createKeyCheck } from "../../store/encryption/key_file.ts";
import { isOperatorBucketName } from "../../store/names.ts";
import { requireServerSpace } from "./server_space.ts";
import { openBucketCopy, openServerCopy } from "../../copies/restore/sources/remote_copies.ts";
import type { CheckedReader, Copy } from "../../copies/restore/sources/source.ts";
import { refuseWrongKey, restoreMasterKeys } from "./copied_keys.ts";
import type { MasterKey } from "../../store/encryption/master_keys.ts";
import { readSavedKeys } from "../../copies/replication/format/saved_keys.ts";

export async function restoreRemote(
  copy: NamedCopy,
  bucket: string | undefined,
  open: OpenDestination,
  run: ImportRun,
): Promise<ImportTotals> {
  if (bucket === undefined) return await restoreServer(copy, open, run);
  if (!isOperatorBucketName(bucket)) throw new StartError(`${bucket} is not a valid bucket name`);
  const { config, config: { dataDir, encryptionKeys }, target } = copy;
  using root = new RemoteBucket(target);
  await refuseWrongKey(root);
  const isServerCopy = (await listGenerations(root)).length > 0;
  const copied = isServerCopy
    ? await findInServerCopy(copy, root, bucket, run)
    : await describeBucketCopy(root, target.url, bucket, run);
  // The target of a single bucket records no removals.
  const request = { buckets: [copied], isSuccession: false, omitsRemoved: isServerCopy };
  await requireServerSpace(config, request);
  const checkKey = createKeyCheck(dataDir, encryptionKeys, diskFiles);
  const destination = await open();
  await restoreMasterKeys(config, await readSavedKeys(root));
  return await restoreBuckets({ ...request, destination }, { ...run, checkKey });
}

/** Returns the master keys of an encrypted copy, including those that it had at `atMs`. */
export async function readCopiedKeys(
  { target }: NamedCopy,
  atMs = Infinity,
): Promise<MasterKey[]> {
  if (target.recoveryKey === undefined) return [];
  using root = new RemoteBucket(target);
  await root.features();
  await readRetainedVersions(root, atMs);
  await refuseWrongKey(root);
  return await readSavedKeys(root);
}

async function findInServerCopy(
  copy: NamedCopy,
  root: RemoteBucket,
  bucket: string,
  run: ImportRun,
): Promise<CopiedBucket> {
  const { config: { keyPairs, cluster }, target: { url } } = copy;
  await root.features();
  const secrets = new ConfiguredSecrets(keyPairs, cluster?.clusterSecret);
  const state = await findState(root, url, Infinity, secrets, { ...run, print() {} });
  const saved = state.buckets.find(({ info, hasObjects }) => info.name === bucket && hasObjects);
  if (saved === undefined) throw new StartError(`${url} has no bucket named ${bucket}`);
  const read: Copy["open"] = (cleanup) => readRemote(copy, { bucket, path: "" }, cleanup);
  return { info: withReplication(saved.info), copy: { url, open: read } };
}

export async function readRemote(
  { config: { keyPairs, cluster }, target }: NamedCopy,
  selection: Selection & Pick<FolderRequest, "isDownload">,
  cleanup: AsyncDisposableStack,
): Promise<CheckedReader> {
  const { bucket: name, atMs = Infinity } = selection;
  const url = normalizeUrl(target.url);
  const quiet = { account: new Account(), print() {} };
  const root = cleanup.use(new RemoteBucket({ ...target, url }));
  await root.features();
  const retained = await readRetainedVersions(root, atMs);
  await refuseWrongKey(root);
  const generations = await listGenerations(root);
  const [oldest] = generations;
  if (oldest === undefined && (await root.list("").next()).done) {
    throw new StartError("it is empty: check the bucket and the prefix, or use an earlier --at");
  }
  if (oldest === undefined) return await openBucketCopy(root, selection);
  const bucketTarget = { ...target, url: bucketUrlOf({ url }, name) };
  const openBucket = (): RemoteBucket => new RemoteBucket(bucketTarget, { sharesWith: root });
  const remote = cleanup.use(openBucket());
  const secrets = new ConfiguredSecrets(keyPairs, cluster?.clusterSecret);
  let later: Parameters<typeof openServerCopy>[0] | undefined;
  // The latest state has the latest manifest, but only an earlier one knows a deleted bucket.
  for (const ms of new Set([Infinity, Math.max(atMs, oldest.savedMs + 1)])) {
    const { buckets, options, savedMs } = await findState(root, url, ms, secrets, quiet);
    const state = { buckets, savedMs, openBucket };
    const named = buckets.find(({ info }) => info.name === name);
    // Plain files need no settings, so they can come from a bucket whose states are lost.
    const isPlain = selection.isDownload && (atMs === Infinity || named === undefined);
    // After the clock was set back, a deleted bucket can seem later than the last state.
    const wasSetBack = generations.find((it) => it.savedMs >= savedMs)?.savedMs !== savedMs;
    const unnamed = isPlain && !wasSetBack &&
      (await listLaterBuckets(root, state, atMs, name)).at(-1);
    const bucket = unnamed ? { info: { ...newBucket(name), ...unnamed }, hasObjects: true } : named;
    if (bucket === undefined) continue;
    const copy = { root, remote, bucket, options, state };
    if (bucket.info.createdMs <= atMs) return await openServerCopy(copy, selection, retained);
    later ??= copy;
  }
  // A folder that became a bucket later may have files from that time.
  if (later !== undefined) return await openServerCopy(later, selection, retained);
  throw new StartError(`it has no bucket named ${name} for that time`);
}

export async function readOwnRemote(
  { server: { cipher, store, replication }, info, target, signal, outageRetries }: OwnCopy,
  selection: Selection,
  cleanup: AsyncDisposableStack,
): Promise<CheckedReader> {
  const { url, serverTargetId } = target;
  const server = (await replication.serverTargets.list()).find(({ id }) => id === serverTargetId);
  // These clients share nothing with replication, which must not see retained versions.
  const clients = new SiteClients(server?.url ?? url, cipher);
  const unthrottled = { ...target, bytesPerSecond: undefined, outageRetries };
  const remote = cleanup.use(await clients.open(unthrottled, signal));
  if (server === undefined) return await openBucketCopy(remote, selection);
  const root = cleanup.use(await clients.open({ ...unthrottled, url: server.url }, signal));
  const saved = { info, hasObjects: true };
  const [bucket = saved] = await withManifests(store, server.id, [saved]);
  const retained = await readRetainedVersions(root, selection.atMs ?? Infinity);
  const copy = { root, remote, bucket, options: server, isOwn: true } as const;
  return await openServerCopy(copy, selection, retained);
}
