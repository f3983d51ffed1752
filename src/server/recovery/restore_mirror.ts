/** Restores from a mirror, which is the data directory of a single server. */

import { diskFiles } from "../../base/disk/files.ts";
import { folderPrefixOf, parentsOf } from "../../base/disk/paths.ts";
import { resolveAbsolute } from "../../base/disk/system_paths.ts";
import { shell } from "../../base/shell.ts";
import { StartError } from "../../base/start_error.ts";
import type { Account } from "../../jobs/account.ts";
import type { OpenDestination } from "../../jobs/import_contract.ts";
import type { ImportRun, ImportTotals } from "../../copies/import/import_report.ts";
import { newBucket } from "../../copies/import/remote_source.ts";
import { KEPT_FOLDER } from "../../jobs/maintenance/backup.ts";
import { findCompleteMs } from "../../copies/replication/mirror/complete_times.ts";
import {
  inheritMirror,
  MIRROR_TARGETS_KEY,
  overlaps,
  statMark,
} from "../../copies/replication/mirror/mirror_identity.ts";
import { type Selection, timeOf } from "../../copies/restore/plan/restore_contract.ts";
import { findDataDir } from "../deployments/data_dir.ts";
import type { FileStore } from "../../standalone/file_store.ts";
import { addToKeyFile, createKeyCheck, readKeyFile } from "../../store/encryption/key_file.ts";
import { findObject } from "../../store/find_object.ts";
import type { ListedFolder } from "../../store/folder_tree.ts";
import { IDENTITIES_KEY, SYSTEM_BUCKET } from "../../store/names.ts";
import type { BucketInfo } from "../../store/object_store.ts";
import type { Store } from "../../store/store.ts";
import {
  findDeletion,
  listDeletedBuckets,
  openMirrorPast,
} from "../../copies/replication/mirror/mirror_past.ts";
import {
  listServerTargets,
  SERVER_TARGETS_KEY,
} from "../../copies/replication/targets/server_target.ts";
import {
  endFilling,
  inheritBucket,
  reviveSystemBucket,
} from "../../copies/restore/served_folders.ts";
import { hasModes, withPrivateOwners } from "./backup_access.ts";
import { continueCopies } from "./continue_copies.ts";
import { isSuccession, type NamedCopy, type OwnCopy } from "./destination.ts";
import { openMirror } from "./open_mirror.ts";
import { openStandaloneSource } from "./standalone_source.ts";
import { updateFolders } from "../../copies/replication/past/bucket_past.ts";
import type { CopyReader } from "../../copies/replication/past/copy_reader.ts";
import {
  type CopiedBucket,
  restoreBuckets,
  withLaterBuckets,
} from "../../copies/restore/restore_buckets.ts";
import type { CheckedReader } from "../../copies/restore/sources/source.ts";
import { requireServerSpace } from "./server_space.ts";
import { withReplication } from "./restore_server.ts";
import { isRebuilt } from "../../store/rules/rebuilt_buckets.ts";
import { type ServerSetup, SETUP_KEY } from "../../copies/replication/format/server_setup.ts";
import {
  changesAt,
  MASS_CHANGES_KEY,
  readMirroredChanges,
  resumeChanges,
} from "../../copies/replication/targets/saved_changes.ts";
import { findSystemRecord } from "../../jobs/system_record.ts";
import type { ServedFolder } from "../../standalone/files/bucket_places.ts";
import { restoreMasterKeys } from "./copied_keys.ts";
import { chooseOwner } from "./restored_owner.ts";

const UNDATED = "the mirror has not recorded that it caught up, so completeness is not verified";
const UNCATALOGED = "the mirror's catalog is older than this bucket, so its settings, versions " +
  "and metadata are missing";

/** Restores the mirror, or one of its buckets, without changing it. */
export async function restoreMirror(
  { config, target: { url: from }, adoptSetup }: NamedCopy,
  bucket: string | undefined,
  open: OpenDestination,
  run: ImportRun,
): Promise<ImportTotals> {
  const path = await findMirror(from);
  if (overlaps(path, config.dataDir)) {
    throw new StartError("--from and --data-dir must be separate directories");
  }
  await using mirror = await openMirror(config, path);
  if (bucket !== undefined && await mirror.store.findBucket(bucket) === undefined) {
    throw new StartError(`${from} has no bucket named ${bucket}`);
  }
  const { atMs, isDetached = false, isDryRun } = config.wholeServer ?? {};
  const buckets: CopiedBucket[] = [];
  const omitted = new Set([MIRROR_TARGETS_KEY, SETUP_KEY, MASS_CHANGES_KEY]);
  if (isDetached) omitted.add(SERVER_TARGETS_KEY);
  const folders = new Map<string, ServedFolder>();
  // The restore of the system bucket reports a mirror whose records cannot be read.
  const setup = bucket === undefined
    ? await findSystemRecord<ServerSetup>(mirror.store, SETUP_KEY).catch(() => {})
    : undefined;
  const recipient = chooseOwner(config, setup?.value.user)?.uid ?? Deno.uid() ?? 0;
  for (const info of await listBuckets(mirror.store, path, run.account, bucket, atMs)) {
    const reader = await openBucket(mirror.store, path, info.name, info.createdMs);
    const open = async (): Promise<CheckedReader> =>
      info.name === SYSTEM_BUCKET
        ? withoutKeys(reader, omitted)
        : await withFolders(reader, path, info.name, "", recipient);
    const folder = reader.record?.servedFolder;
    if (folder !== undefined) folders.set(info.name, folder);
    buckets.push({
      info: isDetached ? withReplication(info) : info,
      copy: { url: from, open },
      wasServed: folder !== undefined,
    });
  }
  if (bucket === undefined) config = adoptSetup?.({ ...setup?.value, folders }) ?? config;
  // This names the entries of the directory that are not objects.
  await openStandaloneSource(mirror.store, path, run.account, bucket);
  const request = { buckets, atMs, isSuccession: isSuccession(config), omitsRemoved: true };
  await requireServerSpace(config, request);
  const onUnreadable = (reason: string): void => run.account.add("notVerified", from, reason);
  const saved = bucket === undefined ? await readMirroredChanges(mirror.store, onUnreadable) : [];
  const changes = changesAt(saved, atMs);
  if (isDryRun) {
    await resumeChanges(changes, undefined, run.print);
    return await restoreBuckets({ ...request, destination: undefined }, run);
  }
  const destination = await open();
  if (bucket === undefined) {
    await reviveSystemBucket(destination);
    await refuseOtherUsers(mirror.store, destination.store);
    // `continueCopies` adds the mirror's targets to those that the server already has.
    if ((await listServerTargets(destination.store)).length > 0) omitted.add(SERVER_TARGETS_KEY);
  }
  const isStandalone = config.cluster === undefined;
  const keys = readKeyFile(path, diskFiles);
  if (isStandalone) await addToKeyFile(config.dataDir, keys, diskFiles);
  else await restoreMasterKeys(config, keys);
  for (const { info } of bucket === undefined ? buckets : []) {
    await inheritBucket(destination, info, isSuccession(config));
  }
  const checkKey = createKeyCheck(path, config.encryptionKeys, diskFiles);
  if (atMs !== undefined) run.print("a mirror has only the latest settings and users");
  const totals = await restoreBuckets({ ...request, destination }, { ...run, checkKey });
  await resumeChanges(changes, isDetached ? undefined : destination.store, run.print);
  if (run.account.exitCode !== 0 && isSuccession(config)) {
    run.print(
      "the copies are not continued, so that an incomplete server does not change them: " +
        "restore the rest with --from set to another copy, or start the server and add new targets",
    );
  }
  if (run.account.exitCode !== 0 || bucket !== undefined || isDetached) return totals;
  await endFilling(destination, buckets);
  if (isStandalone) await inheritMirror(config.dataDir, from);
  if (isSuccession(config)) {
    await continueCopies({ config, from, mirror: mirror.store, store: destination.store }, run);
  }
  return totals;
}

export async function readMirror(
  { config, target }: NamedCopy,
  { bucket, path: selected, atMs = Infinity }: Selection,
  cleanup: AsyncDisposableStack,
): Promise<CheckedReader> {
  const path = await findMirror(target.url);
  const { store } = cleanup.use(await openMirror(config, path));
  const reader = await openBucket(store, path, bucket, atMs);
  const to = config.restore?.to;
  // Root fills a directory for its owner, and is no recipient itself.
  const owner = Deno.uid() || (to && diskFiles.findAccess(`${resolveAbsolute(to)}/.`)?.uid);
  return await withFolders(reader, path, bucket, selected, owner || undefined);
}

/** A mirror's catalog is its manifest, and has all changes until `sentMs`. */
export async function readOwnMirror(
  { server: { replication }, target, sentMs, signal }: OwnCopy,
  { bucket, atMs = Infinity }: Selection,
  cleanup: AsyncDisposableStack,
): Promise<CheckedReader> {
  const mirror = cleanup.use(await replication.sites.open({ bucket, target }, signal));
  if (mirror.kind !== "mirror") throw new TypeError(`${target.url} is not a mirror`);
  const opened = Promise.withResolvers<CopyReader>();
  const closed = Promise.withResolvers<void>();
  // The mirror stays open until the callback's promise resolves.
  const reading = mirror.readPast(atMs, (reader) => {
    opened.resolve(reader);
    return closed.promise;
  }).catch(opened.reject);
  cleanup.defer(() => reading);
  cleanup.defer(closed.resolve);
  return { ...await opened.promise, check: () => Promise.resolve(timeOf(sentMs)) };
}

/** Returns the absolute path of a mirror or a backup, or throws StartError. */
function findMirror(from: string): Promise<string> {
  return findDataDir(from, "--from").catch((error) => {
    if (diskFiles.stat(`${from}/.zs3/state`, true) === undefined) throw error;
    const serve = "zs3 serve --data-dir=copy-server --host=127.0.0.1 --port=9100 " +
      shell`--console-port=off --buckets=${`copy:dir=${from}:readonly`}`;
    throw new StartError(
      `${from} is a downloaded off-site copy, which zs3 reads through S3: run ${serve} and ` +
        "repeat this command with --from=http://127.0.0.1:9100/copy and that server's credentials " +
        "in ZS3_REMOTE_ACCESS_KEY and ZS3_REMOTE_SECRET_KEY. With --all, add --detached",
    );
  });
}

/** Opens the bucket that had this name at `atMs`. */
async function openBucket(
  store: FileStore,
  path: string,
  name: string,
  atMs: number,
): Promise<CheckedReader> {
  const reader = await openMirrorPast(store, path, name, atMs);
  if (reader === undefined) throw new StartError(`it has no bucket named ${name}`);
  // A backup or a former mirror trails no server.
  if (statMark(path) === undefined || name === SYSTEM_BUCKET) {
    const keptFolder = `${path}/${KEPT_FOLDER}`;
    return { ...reader, tree: store.index.tree, ...(diskFiles.stat(keptFolder) && { keptFolder }) };
  }
  const check: CheckedReader["check"] = async (account) => {
    // A deleted bucket leaves the mirror only after all of its changes have arrived.
    if (!reader.isComplete || await store.findBucket(name) === undefined) return undefined;
    // A directory that the catalog lacks becomes a new bucket, which orphans its past.
    const pasts = reader.record ? [] : await listDeletedBuckets(store, diskFiles, path);
    if (pasts.some((it) => it.name === name && !findDeletion(path, it))) {
      account.add("failed", name, UNCATALOGED);
      return;
    }
    const timeMs = findCompleteMs(path, name);
    return timeMs === undefined ? void account.add("notVerified", name, UNDATED) : timeOf(timeMs);
  };
  return { ...reader, check };
}

/** Reads the access and the empty folders of a backup from its files, because it has no record. */
async function withFolders(
  reader: CheckedReader,
  backup: string,
  bucket: string,
  selected: string,
  recipient: number | undefined,
): Promise<CheckedReader> {
  if (reader.record !== undefined || reader.tree === undefined || !hasModes(backup)) return reader;
  const tree = selected.replace(/[^/]$/, "$&/");
  const parents = parentsOf(tree).map((folder) => folderPrefixOf(folder));
  // Entries in the former server's group get the new server's. If root made the backup, only the
  // system bucket shows which group that was.
  const { gid = null } = diskFiles.findAccess(`${backup}/${SYSTEM_BUCKET}`) ??
    diskFiles.findAccess(`${backup}/.index`) ?? {};
  const found = reader.tree.listFolders(bucket, { trees: [tree], parents }, { uid: null, gid });
  // The hard links and compression on the backup's disk need not be those of the source.
  async function* listWithoutExtras(): AsyncGenerator<ListedFolder> {
    for await (const folder of withPrivateOwners(found, backup, recipient)) {
      yield { ...folder, extras: [] };
    }
  }
  // The backup has one state, which holds for any selected time.
  const folders = await updateFolders(undefined, listWithoutExtras(), 0, 1);
  return folders ? { ...reader, record: { origin: "", sinceMs: 0, keepMs: 0, folders } } : reader;
}

/** Returns the buckets that can be read, with the deleted ones that existed at `atMs`. */
async function listBuckets(
  store: FileStore,
  path: string,
  account: Account,
  only: string | undefined,
  atMs: number | undefined,
): Promise<BucketInfo[]> {
  const buckets = (await store.listBuckets()).filter(({ name }) => name === (only ?? name));
  if (buckets.some(isRebuilt)) {
    throw new StartError(
      `${path} has lost its catalog, with the bucket settings and the metadata: restore from ` +
        "another copy, or start a server on this directory to use its files",
    );
  }
  for (const { name, isMissing } of buckets) {
    if (isMissing) account.add("failed", name, "its directory is missing from the mirror");
  }
  const deleted: { info: BucketInfo }[] = [];
  for (const { name, createdMs } of await listDeletedBuckets(store, diskFiles, path)) {
    if (atMs === undefined || createdMs > atMs) continue;
    const record = findDeletion(path, { name, createdMs });
    if (record && record.deletedMs > atMs) deleted.push(record);
    // Release 0.5.0 recorded only the objects.
    if (record || !await hadObjects(await openBucket(store, path, name, createdMs), atMs)) continue;
    account.add("notVerified", name, "it was deleted since, so it returns without its settings");
    deleted.push({ info: { ...newBucket(name), createdMs } });
  }
  const latest = buckets.filter(({ isMissing }) => !isMissing).map((info) => ({ info }));
  return withLaterBuckets(deleted, latest, account).map(({ info }) => info);
}

async function hadObjects(reader: CopyReader, atMs: number): Promise<boolean> {
  for await (const found of reader.listKeys("", () => {})) {
    if ((await found.at(atMs).catch(() => undefined))?.kind !== "absent") return true;
  }
  return false;
}

/** Omits the records of the targets that the restored server must not continue by itself. */
function withoutKeys(reader: CopyReader, omitted: ReadonlySet<string>): CopyReader {
  return {
    ...reader,
    async *listKeys(...query) {
      for await (const it of reader.listKeys(...query)) if (!omitted.has(it.key)) yield it;
    },
  };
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
