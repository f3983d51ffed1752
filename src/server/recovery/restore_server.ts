/** Restores a whole server from its server-wide target. */

import { isDeepStrictEqual } from "node:util";
import { count } from "../../base/quantities.ts";
import { shell } from "../../base/shell.ts";
import { StartError } from "../../base/start_error.ts";
import type { ImportDestination, OpenDestination } from "../../jobs/import_contract.ts";
import type { ImportRun, ImportTotals } from "../../copies/import/import_report.ts";
import { RemoteBucket } from "../../copies/remote/remote_bucket.ts";
import { RemoteError } from "../../copies/remote/remote_error.ts";
import {
  allowOwner,
  findOwner,
  isSealedOwner,
} from "../../copies/replication/targets/ownership.ts";
import {
  KEY_NEEDED,
  listGenerations,
  readState,
  type SavedBucket,
  type ServerState,
  type StateSecrets,
} from "../../copies/replication/format/server_state.ts";
import { resumeChanges } from "../../copies/replication/targets/saved_changes.ts";
import { bucketUrlOf, targetIdOf } from "../../copies/replication/targets/server_target.ts";
import { ServerTargetStore } from "../../copies/replication/targets/server_target_store.ts";
import { findSystemRecord, writeSystemRecord } from "../../jobs/system_record.ts";
import {
  type CredentialCipher,
  normalizeUrl,
  TargetStore,
} from "../../copies/replication/targets/target_store.ts";
import { IDENTITIES_KEY, SYSTEM_BUCKET } from "../../store/names.ts";
import type { BucketInfo } from "../../store/object_store.ts";
import { targetsOf } from "../../store/rules/replication_targets.ts";
import { readRetainedVersions } from "../../copies/remote/retained_versions.ts";
import {
  endFilling,
  inheritBucket,
  isEmpty,
  reviveSystemBucket,
} from "../../copies/restore/served_folders.ts";
import { timeOf } from "../../copies/restore/plan/restore_contract.ts";
import {
  type CopiedBucket,
  restoreBuckets,
  withLaterBuckets,
} from "../../copies/restore/restore_buckets.ts";
import { checkCompleteness } from "../../copies/restore/sources/completeness.ts";
import { openServerCopy } from "../../copies/restore/sources/remote_copies.ts";
import type { Copy } from "../../copies/restore/sources/source.ts";
import { matchBucket } from "../../copies/restore/writers/open_bucket.ts";
import { isSuccession, type NamedCopy } from "./destination.ts";
import { ConfiguredSecrets } from "../../api/access/identities/configured_secrets.ts";
import { SecretCipher } from "../../api/access/identities/secret_cipher.ts";
import { requireServerSpace } from "./server_space.ts";
import { continueMirrors } from "./continue_copies.ts";
import { createKeyCheck } from "../../store/encryption/key_file.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { isRebuilt } from "../../store/rules/rebuilt_buckets.ts";
import { refuseWrongKey, restoreMasterKeys } from "./copied_keys.ts";
import { readSavedKeys } from "../../copies/replication/format/saved_keys.ts";

interface Context extends ImportDestination {
  readonly state: ServerState;
  readonly run: ImportRun;
  /** Whether existing users and settings are replaced, which only `--at` asks for. */
  readonly isRollback: boolean;
}

export async function restoreServer(
  { config, target: named, adoptSetup }: NamedCopy,
  open: OpenDestination,
  run: ImportRun,
): Promise<ImportTotals> {
  const { keyPairs, cluster, dataDir, encryptionKeys } = config;
  const target = { ...named, url: normalizeUrl(named.url) };
  const request = { ...config.wholeServer, isSuccession: isSuccession(config), omitsRemoved: true };
  const { atMs, isDetached } = request;
  const secrets = new ConfiguredSecrets(keyPairs, cluster?.clusterSecret);
  const cipher = new SecretCipher(keyPairs, cluster?.clusterSecret);
  using root = new RemoteBucket(target);
  await root.features();
  const owner = await findOwner(root);
  const retained = await readRetainedVersions(root, atMs ?? Infinity);
  await refuseWrongKey(root);
  if (!isDetached && !root.isSealed && isSealedOwner(owner)) throw new StartError(KEY_NEEDED);
  const saved = await findState(root, target.url, atMs ?? Infinity, secrets, run);
  const state = atMs === undefined
    ? saved
    : await withLaterState(saved, root, target.url, secrets, run);
  const folders = new Map(
    state.buckets.flatMap(({ info, folder }) => folder ? [[info.name, folder]] : []),
  );
  config = adoptSetup?.({ ...state.setup, folders }) ?? config;
  const openBucket = (name: string): RemoteBucket =>
    new RemoteBucket({ ...target, url: bucketUrlOf(target, name) }, { sharesWith: root });
  const checked = { root, state: { ...saved, openBucket }, atMs };
  await checkCompleteness({ ...checked, scope: "server" }, run.account);
  const withCopy = (bucket: SavedBucket): CopiedBucket => {
    const url = bucketUrlOf(target, bucket.info.name);
    const selection = { bucket: bucket.info.name, path: "", atMs };
    const open: Copy["open"] = (cleanup) => {
      const remote = cleanup.use(openBucket(bucket.info.name));
      return openServerCopy({ root, remote, bucket, options: state.options }, selection, retained);
    };
    return {
      info: withReplication(bucket.info),
      copy: bucket.hasObjects ? { url, open } : undefined,
      wasServed: bucket.folder !== undefined,
    };
  };
  const plan = { ...request, buckets: state.buckets.map(withCopy), destination: undefined };
  await requireServerSpace(config, plan);
  const changes = state.massChanges ?? [];
  if (request.isDryRun) {
    await resumeChanges(changes, undefined, run.print);
    return await restoreBuckets(plan, run);
  }
  const destination = await open();
  await restoreMasterKeys(config, await readSavedKeys(root));
  await reviveSystemBucket(destination);
  const { store } = destination;
  const context = { ...destination, state, run, isRollback: atMs !== undefined };
  for (const { info } of state.buckets) {
    await inheritBucket(destination, withReplication(info), request.isSuccession);
  }
  const buckets = await chooseBuckets(context);
  const createBucket = replaceBucket.bind(null, context.isRollback);
  const checkKey = createKeyCheck(dataDir, encryptionKeys, diskFiles);
  const work = { ...request, buckets: buckets.map(withCopy), destination, createBucket };
  const totals = await restoreBuckets(work, { ...run, checkKey });
  await restoreIdentities(context, secrets);
  await resumeChanges(changes, isDetached ? undefined : store, run.print);
  if (isDetached) return totals;
  if (run.account.exitCode !== 0) {
    run.print(
      "replication stays off, so that an incomplete server does not change the copy: " +
        "run the restore again, or start the server and run " +
        shell`zs3 replication add --all --take-over --to=${target.url}`,
    );
    return totals;
  }
  await endFilling(destination, state.buckets);
  // The targets come last, because a bucket that has one would queue every restored object.
  await restoreOwnTargets(context, buckets, cipher);
  const { copiesDeletions, ...options } = state.options;
  const servers = new ServerTargetStore(store, cipher);
  // The token comes first, because the nodes of a PostgreSQL cluster are already running.
  if (owner !== undefined) await allowOwner(store, targetIdOf(target.url), owner);
  if (!await servers.resume(target.url, options.keepMs)) {
    const rules = [{ prefix: "", copiesDeletions }];
    await servers.add({ ...target, ...options, restored: options, rules });
  }
  run.print(
    `the restored server continues the copy at ${target.url}, and any other server then ` +
      "stops writing there. For a trial, restore with --detached instead",
  );
  if (request.isSuccession) await continueMirrors(config, store, state.mirrors ?? [], run);
  return totals;
}

/** Reads the newest generation from before the time. A damaged one is reported and skipped. */
export async function findState(
  root: RemoteBucket,
  url: string,
  beforeMs: number,
  secrets: StateSecrets,
  { account, print }: Pick<ImportRun, "account" | "print">,
): Promise<ServerState & { readonly savedMs: number }> {
  const all = await listGenerations(root);
  const [oldest] = all;
  if (oldest === undefined) {
    throw new StartError(
      `${url} has no copy of a whole server: use the URL of zs3 replication add --all, ` +
        "or restore a single bucket. If the copy was deleted from a target with versioning, " +
        "run zs3 restore --all --at=TIME",
    );
  }
  for (const generation of all.filter(({ savedMs }) => savedMs < beforeMs).reverse()) {
    try {
      const state = await readState(root, generation, secrets);
      const files = beforeMs === Infinity ? "the latest files of " : "";
      print(
        `restoring ${files}${count(state.buckets.length, "bucket")}, with the settings and the ` +
          `users that were saved at ${timeOf(generation.savedMs)}`,
      );
      return { ...state, savedMs: generation.savedMs };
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

/** Adds the later buckets, which the restored server would otherwise drop from the copy. */
async function withLaterState(
  state: ServerState,
  root: RemoteBucket,
  url: string,
  secrets: StateSecrets,
  { account }: ImportRun,
): Promise<ServerState> {
  try {
    const latest = await findState(root, url, Infinity, secrets, { account, print() {} });
    const buckets = withLaterBuckets(state.buckets, latest.buckets, account);
    const credentials = { ...latest.credentials, ...state.credentials };
    return { ...state, buckets, credentials, setup: latest.setup };
  } catch (error) {
    if (!(error instanceof StartError)) throw error;
    account.add("leftOut", "any later buckets", error.message);
    return state;
  }
}

/**
 * Returns the buckets to restore. An unrelated bucket with the same name gives way if it is empty.
 */
async function chooseBuckets({ store, state, run }: Context): Promise<SavedBucket[]> {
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
async function replaceBucket(
  isRollback: boolean,
  { store, files }: ImportDestination,
  info: BucketInfo,
): Promise<void> {
  const old = await store.findBucket(info.name);
  // Listing a served folder would record its files before their own records have arrived.
  const isUsed = old &&
    (isRebuilt(old) || files?.findServed(info.name) || !await isEmpty(store, info.name));
  if (isUsed && !isRollback) return;
  // Object Lock cannot be turned off, and it needs versioning.
  const kept = old?.settings?.lock === undefined ? info : { ...info, versioning: old.versioning };
  await matchBucket({ store }, withReplication(kept, old?.settings?.replication));
}

async function restoreIdentities(
  { store, preserve, state: { identities }, run: { account, print }, isRollback }: Context,
  secrets: StateSecrets,
): Promise<void> {
  if (identities === undefined) return;
  const subject = "the users and policies";
  const wanted = JSON.parse(await secrets.importIdentities(identities));
  const isWanted = (users?: object): boolean =>
    isDeepStrictEqual({ ...users, dataKey: 0 }, { ...wanted, dataKey: 0 });
  const old = await findSystemRecord<object>(store, IDENTITIES_KEY);
  if (old === undefined || isRollback) {
    const path = old && !isWanted(old.value) &&
      await preserve?.({ bucket: SYSTEM_BUCKET, key: IDENTITIES_KEY });
    if (path) print(`the previous users and policies are saved in ${path}`);
    await writeSystemRecord(store, IDENTITIES_KEY, wanted, old?.etag);
  }
  const stored = await findSystemRecord<object>(store, IDENTITIES_KEY);
  if (!isWanted(stored?.value)) {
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
  { store, state }: Context,
  buckets: readonly SavedBucket[],
  cipher: CredentialCipher,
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

export function withReplication(info: BucketInfo, replication?: string): BucketInfo {
  const { replication: _, ...others } = info.settings ?? {};
  const settings = { ...others, ...(replication !== undefined && { replication }) };
  return { ...info, settings: Object.keys(settings).length === 0 ? undefined : settings };
}
