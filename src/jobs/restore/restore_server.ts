/** Restores a whole server from its server-wide target. */

import { isDeepStrictEqual } from "node:util";
import { count } from "../../base/quantities.ts";
import { StartError } from "../../base/start_error.ts";
import type { ImportDestination, ImportSink, OpenDestination } from "../import/import_contract.ts";
import { type ImportRun, type ImportTotals, previewImport } from "../import/import_store.ts";
import { RemoteBucket, type RemoteTarget } from "../remote/remote_bucket.ts";
import { RemoteError } from "../remote/remote_error.ts";
import { HistorySource } from "../replication/server/history_source.ts";
import { allowOwner, findOwner } from "../replication/server/ownership.ts";
import {
  IDENTITIES_KEY,
  listGenerations,
  readState,
  type SavedBucket,
  type ServerState,
  type StateSecrets,
} from "../replication/server/server_state.ts";
import { bucketUrlOf, targetIdOf } from "../replication/server/server_target.ts";
import { ServerTargetStore } from "../replication/server/server_target_store.ts";
import { findSystemRecord, writeSystemRecord } from "../replication/server/system_record.ts";
import { type CredentialCipher, TargetStore } from "../replication/target_store.ts";
import type { KeyCheck } from "../../store/encryption/key_file.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import type { BucketInfo } from "../../store/object_store.ts";
import { targetsOf } from "../../store/rules/replication_targets.ts";
import type { Store } from "../../store/store.ts";
import { readRetainedVersions } from "../remote/retained_versions.ts";
import { openRemotePast } from "../replication/server/remote_past.ts";
import type { PastSource } from "../replication/past/past_source.ts";
import { checkCompleteness } from "./completeness.ts";
import { importCopy } from "./import_copy.ts";
import type { ServerSelection } from "./restore_contract.ts";
import { restoreSink } from "./restore_sink.ts";
import { endFilling, inheritBucket, isEmpty } from "./served_folders.ts";

export interface ServerRestore extends ServerSelection {
  /** The target, with a normalized URL. */
  readonly target: RemoteTarget;
  /** Throws if the bucket must not be restored with the present settings. */
  readonly checkBucket?: (bucket: SavedBucket) => void;
  /** Lets the successor of a lost server write to those of the mirrors that have survived. */
  readonly continueMirrors?: (store: Store<unknown>, paths: readonly string[]) => Promise<void>;
  readonly secrets: StateSecrets;
  readonly cipher: CredentialCipher;
  readonly checkKey: KeyCheck;
}

interface Restore extends ImportDestination {
  readonly state: ServerState;
  readonly run: ImportRun;
  /** Whether existing users and settings are replaced, which only `--before` asks for. */
  readonly isRollback: boolean;
}

export async function restoreServer(
  request: ServerRestore,
  open: OpenDestination,
  run: ImportRun,
): Promise<ImportTotals> {
  const { target, atMs, beforeMs, isDetached, secrets, cipher, checkKey } = request;
  using root = new RemoteBucket(target);
  await root.features();
  const owner = await findOwner(root);
  const retained = await readRetainedVersions(root, beforeMs ?? Infinity);
  const state = await findState(root, target.url, beforeMs ?? Infinity, secrets, run);
  if (retained) retained.keepsPast = Boolean(state.options.keepMs);
  for (const bucket of state.buckets) request.checkBucket?.(bucket);
  const openBucket = (name: string, cleanup: DisposableStack): RemoteBucket =>
    cleanup.use(
      new RemoteBucket({ ...target, url: bucketUrlOf(target, name) }, { sharesWith: root }),
    );
  const openSource = (buckets: readonly SavedBucket[]): HistorySource =>
    new HistorySource({
      root,
      openBucket,
      buckets: buckets.map((it) => ({ ...it, info: withReplication(it.info) })),
      sinceMs: beforeMs ?? Infinity,
      // The rollback saves the latest content, which the restored server overwrites in the copy.
      keepsOverwrites: atMs !== undefined,
      account: run.account,
      hasKey: async (meta) => await checkKey(meta) === undefined,
    });
  const { copiesDeletions, ...options } = state.options;
  const expected = { root, openBucket, atMs: beforeMs, savedMs: state.savedMs, copiesDeletions };
  const check = (buckets: readonly SavedBucket[]): Promise<string | undefined> =>
    checkCompleteness({ ...expected, buckets }, run.account);
  if (request.isDryRun) {
    using source = openSource(state.buckets);
    return { ...await previewImport(source, run), completeAsOf: await check(state.buckets) };
  }
  const destination = await open();
  const { store } = destination;
  const context = { ...destination, state, run, isRollback: beforeMs !== undefined };
  for (const { info } of state.buckets) {
    await inheritBucket(destination, withReplication(info), request.isSuccession);
  }
  const buckets = await chooseBuckets(context);
  using clients = new DisposableStack();
  const pasts = new Map<string, PastSource>();
  for (const { info, manifest } of buckets.filter(({ hasObjects }) => hasObjects)) {
    const past = await openRemotePast(root, openBucket(info.name, clients), info, manifest);
    pasts.set(info.name, retained?.keepsPast === false ? { ...past, reachMs: atMs } : past);
  }
  using source = openSource(buckets);
  const copy = { ...request, url: target.url, source, sink: serverSink(context), pasts };
  const totals = await importCopy(copy, destination, {
    ...run,
    deletes: false,
    checkKey: (meta) => meta.encryption?.bytes ? checkKey(meta) : Promise.resolve(undefined),
  });
  await restoreIdentities(context, secrets);
  totals.completeAsOf = await check(buckets);
  if (isDetached) return totals;
  if (run.account.exitCode !== 0) {
    run.print(
      "replication stays off, so that an incomplete server does not change the copy: " +
        "run the restore again, or start the server and run zs3 replication add --all --take-over",
    );
    return totals;
  }
  await endFilling(destination);
  // The targets come last, because a bucket that has one would queue every restored object.
  await restoreOwnTargets(context, buckets, cipher);
  const servers = new ServerTargetStore(store, cipher);
  // The token comes first, because the nodes of a PostgreSQL cluster are already running.
  if (owner !== undefined) await allowOwner(store, targetIdOf(target.url), owner);
  if (!(await servers.list()).some(({ url }) => url === target.url)) {
    await servers.add({ ...target, ...options, rules: [{ prefix: "", copiesDeletions }] });
  }
  run.print(
    `the restored server continues the copy at ${target.url}, and any other server then ` +
      "stops writing there. For a trial, restore with --detached instead",
  );
  if (request.isSuccession) await request.continueMirrors?.(store, state.mirrors ?? []);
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
  const timeOf = (ms: number): string => new Date(ms).toISOString();
  for (const generation of all.filter(({ savedMs }) => savedMs < beforeMs).reverse()) {
    try {
      const state = await readState(root, generation, secrets);
      const what = `${count(state.buckets.length, "bucket")}, the settings and the users`;
      print(`restoring ${what} as of ${timeOf(generation.savedMs)}`);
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
function serverSink({ store, sink, files, isRollback }: Restore): ImportSink {
  return {
    ...restoreSink({ store, sink, files }),
    async createBucket(info) {
      const old = await store.findBucket(info.name);
      // Listing a served folder would record its files before their own records have arrived.
      const isUsed = old && (files?.findServed(info.name) || !await isEmpty(store, info.name));
      if (isUsed && !isRollback) return old;
      const { lock } = old?.settings ?? {};
      // Object Lock cannot be turned off, and it needs versioning.
      const kept = lock === undefined ? info : { ...info, versioning: old?.versioning };
      return await sink.createBucket(withReplication(kept, old?.settings?.replication));
    },
  };
}

async function restoreIdentities(
  { store, sink, state: { identities }, run: { account, print }, isRollback }: Restore,
  secrets: StateSecrets,
): Promise<void> {
  if (identities === undefined) return;
  const subject = "the users and policies";
  const wanted = JSON.parse(await secrets.importIdentities(identities));
  const old = await findSystemRecord<object>(store, IDENTITIES_KEY);
  if (old === undefined || isRollback) {
    const path = old && await sink.preserve?.({ bucket: SYSTEM_BUCKET, key: IDENTITIES_KEY });
    if (path !== undefined) print(`the previous users and policies are saved in ${path}`);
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
