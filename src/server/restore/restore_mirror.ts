/** Restores from a mirror, which is the data directory of a single server. */

import { diskFiles } from "../../base/disk/files.ts";
import { StartError } from "../../base/start_error.ts";
import type { Account } from "../../jobs/account.ts";
import type { ImportSource, OpenDestination } from "../../jobs/import/import_contract.ts";
import {
  type ImportRun,
  type ImportTotals,
  previewImport,
} from "../../jobs/import/import_store.ts";
import { findCompleteMs } from "../../jobs/replication/mirror/complete_times.ts";
import { INCOMPLETE, listIncomplete } from "../../jobs/replication/mirror/incomplete_buckets.ts";
import {
  inheritMirror,
  overlaps,
  statMark,
} from "../../jobs/replication/mirror/mirror_identity.ts";
import { restoreSink } from "../../jobs/restore/restore_sink.ts";
import { importCopy } from "../../jobs/restore/import_copy.ts";
import type { Selection, UseCopy } from "../../jobs/restore/restore_contract.ts";
import { withReplication } from "../../jobs/restore/restore_server.ts";
import { findDataDir } from "../deployments/data_dir.ts";
import type { FileStore } from "../../standalone/file_store.ts";
import {
  addToKeyFile,
  createKeyCheck,
  keyFilePath,
  readKeyFile,
} from "../../store/encryption/key_file.ts";
import { findObject } from "../../store/find_object.ts";
import { IDENTITIES_KEY, SYSTEM_BUCKET } from "../../store/names.ts";
import type { BucketInfo } from "../../store/object_store.ts";
import type { Store } from "../../store/store.ts";
import { openMirrorPast } from "../../jobs/replication/mirror/mirror_past.ts";
import { MIRROR_TARGETS_KEY } from "../../jobs/replication/mirror/server_files.ts";
import type { PastSource } from "../../jobs/replication/past/past_source.ts";
import { SERVER_TARGETS_KEY } from "../../jobs/replication/server/server_target.ts";
import { endFilling, inheritBucket } from "../../jobs/restore/served_folders.ts";
import { infoOf } from "../../store/all_versions.ts";
import { continueCopies } from "./continue_copies.ts";
import {
  isSuccession,
  modeOf,
  type NamedCopy,
  type OwnCopy,
  requireServedAgain,
} from "./destination.ts";
import { openMirror } from "./open_mirror.ts";
import { openStandaloneSource } from "./standalone_source.ts";

const UNDATED = "the mirror has not recorded that it caught up, so completeness is not verified";

/** Imports the mirror, or one of its buckets, without changing it. */
export async function restoreMirror(
  { config, target: { url: from } }: NamedCopy,
  bucket: string | undefined,
  open: OpenDestination,
  run: ImportRun,
): Promise<ImportTotals> {
  const path = await findDataDir(from);
  if (overlaps(path, config.dataDir)) {
    throw new StartError("--from and --data-dir must be separate directories");
  }
  await using mirror = await openMirror(config, path);
  if (bucket !== undefined && await mirror.store.findBucket(bucket) === undefined) {
    throw new StartError(`${from} has no bucket named ${bucket}`);
  }
  const pasts = new Map<string, PastSource | undefined>();
  for (const { name, isMissing } of await mirror.store.listBuckets()) {
    if (name === SYSTEM_BUCKET || isMissing || name !== (bucket ?? name)) continue;
    pasts.set(name, await openMirrorPast(mirror.store, path, name, Infinity));
    requireServedAgain(config, name, pasts.get(name)?.servedFolder);
  }
  const buckets = await reportLosses(mirror.store, path, run.account, bucket);
  const completeAsOf = checkCompleteTime(path, [...pasts.keys()], run.account);
  const stored = await openStandaloneSource(mirror.store, path, run.account, bucket);
  if (config.wholeServer?.isDryRun) {
    return await previewImport({ ...stored, listBuckets: () => Promise.resolve(buckets) }, run);
  }
  const destination = await open();
  if (bucket === undefined) await refuseOtherUsers(mirror.store, destination.store);
  const isStandalone = config.cluster === undefined;
  const keys = readKeyFile(path, diskFiles);
  if (isStandalone) await addToKeyFile(config.dataDir, keys, diskFiles);
  else if (keys.length > 0) {
    run.print(`start all nodes with a copy of ${keyFilePath(path)} as ZS3_ENCRYPTION_KEYS_FILE`);
  }
  const isDetached = config.wholeServer?.isDetached === true;
  const source: ImportSource = {
    ...stored,
    async open(target) {
      const object = await stored.open(target);
      return { ...object, file: pasts.get(target.bucket)?.attributesOf(object.info) };
    },
    listBuckets: () =>
      Promise.resolve(isDetached ? buckets.map((it) => withReplication(it)) : buckets),
    async *listKeys(name) {
      for await (const versions of stored.listKeys(name)) {
        const isOmitted = name === SYSTEM_BUCKET &&
          versions.map(infoOf).some(({ key }) =>
            key === MIRROR_TARGETS_KEY || (isDetached && key === SERVER_TARGETS_KEY)
          );
        if (!isOmitted) yield versions;
      }
    },
  };
  for (const info of bucket === undefined ? await source.listBuckets() : []) {
    await inheritBucket(destination, info, isSuccession(config));
  }
  const checkKey = createKeyCheck(path, config.encryptionKeys, diskFiles);
  const atMs = config.wholeServer?.atMs;
  if (atMs !== undefined) {
    run.print("a mirror has only the latest buckets, settings and users, so those are restored");
  }
  const sink = restoreSink(destination);
  const copy = { url: from, source, sink, pasts, atMs, ...modeOf(config) };
  const totals = await importCopy(copy, destination, { ...run, rereads: true, checkKey });
  if (run.account.exitCode === 0) {
    totals.completeAsOf = completeAsOf;
  } else if (isSuccession(config)) {
    run.print(
      "the copies are not continued, so that an incomplete server does not change them: " +
        "restore the rest with --from set to another copy, or start the server and add new targets",
    );
  }
  if (run.account.exitCode !== 0 || bucket !== undefined || isDetached) return totals;
  await endFilling(destination);
  if (isStandalone) await inheritMirror(config.dataDir, from);
  if (isSuccession(config)) {
    await continueCopies({ config, from, mirror: mirror.store, store: destination.store }, run);
  }
  return totals;
}

export async function readMirror(
  { config, target }: NamedCopy,
  { bucket, atMs = Infinity }: Selection,
  use: UseCopy,
): Promise<void> {
  const dataDir = await findDataDir(target.url);
  await using mirror = await openMirror(config, dataDir);
  const { store } = mirror;
  const source = await openMirrorPast(store, dataDir, bucket, atMs);
  if (source === undefined) throw new StartError(`it has no bucket named ${bucket}`);
  // A deleted bucket leaves the mirror only after all of its changes have arrived.
  const buckets = await store.findBucket(bucket) === undefined ? [] : [bucket];
  await use(source, (account) => Promise.resolve(checkCompleteTime(dataDir, buckets, account)));
}

/** A mirror's catalog is its manifest, and has all changes until `sentMs`. */
export async function readOwnMirror(
  { server: { replication }, target, sentMs }: OwnCopy,
  { bucket, atMs = Infinity }: Selection,
  use: UseCopy,
): Promise<void> {
  const check = (): Promise<string> => Promise.resolve(new Date(sentMs).toISOString());
  using mirror = await replication.sites.open({ bucket, target });
  await mirror.readPast?.(atMs, (source) => use(source, check));
}

/**
 * Returns the time up to which all of the buckets had received every change. Enters those that have
 * recorded no time in the account. A backup or a former mirror trails no server, and has no time.
 */
function checkCompleteTime(
  path: string,
  buckets: readonly string[],
  account: Account,
): string | undefined {
  if (statMark(path) === undefined) return undefined;
  const incomplete = listIncomplete(path);
  let oldestMs = Infinity;
  for (const name of buckets) {
    const timeMs = findCompleteMs(path, name);
    oldestMs = Math.min(oldestMs, timeMs ?? -Infinity);
    // The caller reports an unfinished first copy.
    if (timeMs === undefined && !incomplete.includes(name)) {
      account.add("notVerified", name, UNDATED);
    }
  }
  return Number.isFinite(oldestMs) ? new Date(oldestMs).toISOString() : undefined;
}

/**
 * Enters what the mirror lacks in the account, and returns the buckets that can be read. An import
 * alone would take a missing or modified file for a deliberate change.
 */
async function reportLosses(
  mirror: FileStore,
  path: string,
  account: Account,
  only: string | undefined,
): Promise<BucketInfo[]> {
  const incomplete = statMark(path) === undefined ? [] : listIncomplete(path);
  const buckets = (await mirror.listBuckets()).filter(({ name }) => name === (only ?? name));
  for (const { name, isMissing } of buckets) {
    if (incomplete.includes(name)) account.add("leftOut", name, INCOMPLETE);
    if (isMissing) account.add("failed", name, "its directory is missing from the mirror");
    for await (const key of isMissing ? [] : mirror.index.listStaleKeys(name)) {
      account.add("failed", `${name}/${key}`, "its file in the mirror is missing or was modified");
    }
  }
  return buckets.filter(({ isMissing }) => !isMissing);
}

/** Throws StartError if the restore would have to choose between two sets of users. */
async function refuseOtherUsers(...stores: readonly Store<unknown>[]): Promise<void> {
  const users = { bucket: SYSTEM_BUCKET, key: IDENTITIES_KEY };
  const etags = await Promise.all(
    stores.map(async (store) =>
      await store.findBucket(SYSTEM_BUCKET) && (await findObject(store, users))?.etag
    ),
  );
  if (new Set(etags.filter(Boolean)).size < 2) return;
  throw new StartError(
    "this server has other users than the mirror: restore into a new data directory, or " +
      "restore single buckets",
  );
}
