/** `zs3 replication restore --all`: restores a whole server from its server-wide target. */

import { isDeepStrictEqual } from "node:util";
import { ConfiguredSecrets } from "../../../api/access/identities/configured_secrets.ts";
import { SecretCipher } from "../../../api/access/identities/secret_cipher.ts";
import { diskFiles } from "../../../base/disk/files.ts";
import { count } from "../../../base/quantities.ts";
import { StartError } from "../../../base/start_error.ts";
import type { ImportSink } from "../../../jobs/import/import_contract.ts";
import {
  describeImport,
  type ImportRun,
  importStore,
  type ImportTotals,
} from "../../../jobs/import/import_store.ts";
import { storeSink } from "../../../jobs/import/store_sink.ts";
import { RemoteBucket, type RemoteTarget } from "../../../jobs/remote/remote_bucket.ts";
import { RemoteError } from "../../../jobs/remote/remote_error.ts";
import { HistorySource } from "../../../jobs/replication/server/history_source.ts";
import { allowOwner, findOwner } from "../../../jobs/replication/server/ownership.ts";
import {
  IDENTITIES_KEY,
  listGenerations,
  readState,
  type SavedBucket,
  type ServerState,
  type StateSecrets,
} from "../../../jobs/replication/server/server_state.ts";
import { bucketUrlOf, targetIdOf } from "../../../jobs/replication/server/server_target.ts";
import { ServerTargetStore } from "../../../jobs/replication/server/server_target_store.ts";
import {
  findSystemRecord,
  writeSystemRecord,
} from "../../../jobs/replication/server/system_record.ts";
import { normalizeUrl, TargetStore } from "../../../jobs/replication/target_store.ts";
import type { WholeServerConfig } from "../../../server/config/remote.ts";
import { findDeploymentKind } from "../../../server/deployments/deployment_kinds.ts";
import { allVersions } from "../../../store/all_versions.ts";
import { createKeyCheck } from "../../../store/encryption/key_file.ts";
import type { BucketInfo } from "../../../store/object_store.ts";
import { targetsOf } from "../../../store/rules/replication_targets.ts";
import type { Store } from "../../../store/store.ts";
import type { Transfer } from "../../print.ts";
import { runImport } from "../import_run.ts";
import { restoreSink } from "./import_remote.ts";

interface Restore {
  readonly store: Store<unknown>;
  readonly state: ServerState;
  readonly run: ImportRun;
  /** Whether existing users and settings are replaced, which only `--before` asks for. */
  readonly isRollback: boolean;
}

/** Returns the exit code. */
export function restoreServer(
  transfer: Transfer,
  target: RemoteTarget,
  options: WholeServerConfig,
): Promise<number> {
  const normalized = { ...target, url: normalizeUrl(target.url) };
  return runImport(transfer, describeImport, (run) => restore(transfer, normalized, options, run));
}

async function restore(
  { config, log }: Transfer,
  target: RemoteTarget,
  { beforeMs, isDetached }: WholeServerConfig,
  run: ImportRun,
): Promise<ImportTotals> {
  const secrets = new ConfiguredSecrets(config.keyPairs, config.cluster?.clusterSecret);
  using root = new RemoteBucket(target);
  await root.features();
  const owner = await findOwner(root);
  const state = await findState(root, target.url, beforeMs ?? Infinity, secrets, run);
  await using opened = await (await findDeploymentKind(config)).openOffline(config, log);
  const { store } = opened;
  const context = { store, state, run, isRollback: beforeMs !== undefined };
  const buckets = await chooseBuckets(context);
  const checkKey = createKeyCheck(config.dataDir, config.encryptionKeys, diskFiles);
  using source = new HistorySource({
    root,
    openBucket: (name, cleanup) =>
      cleanup.use(
        new RemoteBucket({ ...target, url: bucketUrlOf(target, name) }, { sharesWith: root }),
      ),
    buckets: buckets.map((bucket) => ({
      ...bucket,
      info: withReplication(bucket.info, undefined),
    })),
    sinceMs: beforeMs ?? Infinity,
    account: run.account,
    hasKey: async (meta) => await checkKey(meta) === undefined,
  });
  const totals = await importStore(source, serverSink(context), {
    ...run,
    deletes: false,
    checkKey: (meta) => meta.encryption?.bytes ? checkKey(meta) : Promise.resolve(undefined),
  });
  await restoreIdentities(context, secrets);
  if (isDetached) return totals;
  if (run.account.exitCode !== 0) {
    run.print(
      "replication stays off, so that an incomplete server does not change the copy: " +
        "run the restore again, or start the server and run zs3 replication add --all --take-over",
    );
    return totals;
  }
  // The targets come last, because a bucket that has one would queue every restored object.
  const cipher = new SecretCipher(config.keyPairs, config.cluster?.clusterSecret);
  await restoreOwnTargets(context, buckets, cipher);
  const servers = new ServerTargetStore(store, cipher);
  const { copiesDeletions, ...options } = state.options;
  // The token comes first, because the nodes of a PostgreSQL cluster are already running.
  if (owner !== undefined) await allowOwner(store, targetIdOf(target.url), owner);
  if (!(await servers.list()).some(({ url }) => url === target.url)) {
    await servers.add({ ...target, ...options, rules: [{ prefix: "", copiesDeletions }] });
  }
  run.print(
    `the restored server continues the copy at ${target.url}, and any other server then ` +
      "stops writing there. For a trial, restore with --detached instead",
  );
  return totals;
}

/** Reads the newest generation from before the time. A damaged one is reported and skipped. */
async function findState(
  root: RemoteBucket,
  url: string,
  beforeMs: number,
  secrets: StateSecrets,
  { account, print }: ImportRun,
): Promise<ServerState> {
  const all = await listGenerations(root);
  const [oldest] = all;
  if (oldest === undefined) {
    throw new StartError(
      `${url} has no copy of a whole server: use the URL of zs3 replication add --all, ` +
        "or restore a single bucket",
    );
  }
  const timeOf = (ms: number): string => new Date(ms).toISOString();
  for (const generation of all.filter(({ savedMs }) => savedMs < beforeMs).reverse()) {
    try {
      const state = await readState(root, generation, secrets);
      const what = `${count(state.buckets.length, "bucket")}, the settings and the users`;
      print(`restoring ${what} as of ${timeOf(generation.savedMs)}`);
      return state;
    } catch (error) {
      if (!(error instanceof RemoteError) || error.isRetryable) throw error;
      if (error.code !== "Damaged") throw new StartError(error.message);
      account.add("failed", generation.name, "it is damaged, so an earlier state is restored");
    }
  }
  throw new StartError(
    `${url} has no intact state from that time: its oldest is from ${timeOf(oldest.savedMs)}`,
  );
}

/**
 * Returns the buckets to restore. An unrelated bucket with the same name gives way if it is empty.
 */
async function chooseBuckets({ store, state, run }: Restore): Promise<SavedBucket[]> {
  const chosen: SavedBucket[] = [];
  for (const bucket of state.buckets) {
    const { name, createdMs } = bucket.info;
    const old = await store.findBucket(name);
    if (old !== undefined && old.createdMs !== createdMs) {
      if (!await isEmpty(store, name)) {
        const reason = "another bucket has this name here: restore into a new data directory";
        run.account.add("leftOut", name, reason);
        continue;
      }
      await store.deleteBucket(name);
    }
    if (!bucket.hasObjects) {
      run.print(`${name}: only its settings are restored, because it was excluded`);
    }
    chosen.push(bucket);
  }
  return chosen;
}

/** Keeps the settings of a bucket that is in use, and the replication targets of every bucket. */
function serverSink({ store, isRollback }: Restore): ImportSink {
  const sink = storeSink(store);
  return {
    ...restoreSink(sink, store),
    async createBucket(info) {
      const old = await store.findBucket(info.name);
      if (old !== undefined && !isRollback && !await isEmpty(store, info.name)) return old;
      const { lock } = old?.settings ?? {};
      // Object Lock cannot be turned off, and it needs versioning.
      const kept = lock === undefined ? info : { ...info, versioning: old?.versioning };
      return await sink.createBucket(withReplication(kept, old?.settings?.replication));
    },
  };
}

async function restoreIdentities(
  { store, state: { identities }, run: { account }, isRollback }: Restore,
  secrets: StateSecrets,
): Promise<void> {
  if (identities === undefined) return;
  const subject = "the users and policies";
  const wanted = JSON.parse(await secrets.importIdentities(identities));
  const old = await findSystemRecord<object>(store, IDENTITIES_KEY);
  if (old === undefined || isRollback) {
    await writeSystemRecord(store, IDENTITIES_KEY, wanted, old?.etag);
  }
  const stored = await findSystemRecord<object>(store, IDENTITIES_KEY);
  if (!isDeepStrictEqual({ ...stored?.value, dataKey: 0 }, { ...wanted, dataKey: 0 })) {
    account.add("leftOut", subject, "this server already has others, which were kept");
  } else if (identities.dataKey === undefined && wanted.dataKey !== undefined) {
    const reason =
      "their secret keys are encrypted with an earlier secret key of the administrator";
    account.add("notVerified", subject, reason);
  } else {
    const lists = Object.values(wanted).filter(Array.isArray);
    account.addVerified(lists.reduce((sum, { length }) => sum + length, 0));
  }
}

async function restoreOwnTargets(
  { store, state }: Restore,
  buckets: readonly SavedBucket[],
  cipher: SecretCipher,
): Promise<void> {
  const targets = new TargetStore(store, cipher);
  for (const { info } of buckets) {
    const saved = await Promise.all(
      targetsOf(info.settings).map(async (target) => {
        const text = state.credentials[target.sealed];
        return text === undefined ? target : { ...target, sealed: await cipher.encrypt(text) };
      }),
    );
    if (saved.length > 0) await targets.change(info.name, (old) => old.length > 0 ? old : saved);
  }
}

function withReplication(info: BucketInfo, replication: string | undefined): BucketInfo {
  const { replication: _, ...others } = info.settings ?? {};
  const settings = { ...others, ...(replication !== undefined && { replication }) };
  return { ...info, settings: Object.keys(settings).length === 0 ? undefined : settings };
}

async function isEmpty(store: Store<unknown>, bucket: string): Promise<boolean> {
  return (await allVersions(store, bucket).next()).done === true;
}
