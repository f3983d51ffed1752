/** Restores a file, a folder or a disk on the running server, from the server's own copies. */

import { dirname } from "node:path";
import { diskFiles } from "../../base/disk/files.ts";
import { markPublic } from "../../base/public_reasons.ts";
import { shell } from "../../base/shell.ts";
import { StartError } from "../../base/start_error.ts";
import type {
  Emit,
  FolderRequest,
  RestoreEvent,
  RestoreReport,
  Selection,
} from "../../copies/restore/plan/restore_contract.ts";
import { indexReplaced } from "../../copies/import/replaced_objects.ts";
import { keyToAliasPath, keyToPath } from "../../standalone/files/key_path.ts";
import { allVersions } from "../../store/all_versions.ts";
import { createKeyCheck, openMasterKeys } from "../../store/encryption/key_file.ts";
import type { BucketInfo, ObjectInfo } from "../../store/object_store.ts";
import {
  findRule,
  type ReplicationTarget,
  targetsOf,
} from "../../store/rules/replication_targets.ts";
import { destinationOf, findRecovery, type OwnCopy, type RunningServer } from "./destination.ts";
import { suggestOtherCopy } from "./suggest_other_copy.ts";
import { refill, restoreWithVersions } from "./refill.ts";
import { kindOf } from "./restore.ts";
import { Restore } from "../../copies/restore/restore.ts";
import { type PathRestore, restorePath } from "../../copies/restore/restore_path.ts";
import type { Copy } from "../../copies/restore/sources/source.ts";
import { Sources } from "../../copies/restore/sources/sources.ts";
import { findUnsentChanges } from "../../copies/restore/sources/unsent_changes.ts";
import { plainWriter, sendFiles } from "../../copies/restore/writers/plain_writer.ts";
import { requireSpace } from "../../copies/restore/writers/require_space.ts";
import { offerRepairs } from "../../copies/restore/repair_offers.ts";
import { StoreWriter, type StoreWriterOptions } from "../../copies/restore/writers/store_writer.ts";
import { isWithheldVersion } from "../../copies/restore/moved_states.ts";
import type { PastAccess } from "../../copies/restore/past_access.ts";
import { requireBucket } from "../../store/find_object.ts";
import { isEarlierFolder, limitCopy, limitDownload, limitWriter } from "./user_limits.ts";
import { formatBytes } from "../../base/quantities.ts";
import { queryStat } from "../../base/disk/disk_queries.ts";
import { OutageRetries } from "../../copies/remote/outage_retries.ts";

export interface OnlineOptions extends Pick<PathRestore, "trustsVersions"> {
  readonly access: PastAccess;
  /** Receives the number of files that will change, before the first one does. */
  readonly onPlan: ((files: number) => void) | undefined;
  /** Whether a preview compares the records alone, instead of reading the files. */
  readonly trustsRecords?: boolean;
}

/** Throws StartError, before any change, if the request cannot be served. */
export async function restoreOnline(
  server: RunningServer,
  request: FolderRequest,
  send: Emit,
  options: OnlineOptions,
): Promise<RestoreReport> {
  const { store, config: { dataDir, encryptionKeys } } = server;
  const { bucket: name, targetId, isDownload } = request;
  // The buckets of a server that was just restored get their targets only from this step.
  await server.replication.refresh();
  const recovery = findRecovery(store);
  const found = await requireBucket(store, name);
  // For a busy disk, `findBucket` returns the last known state, which must not choose a refill.
  const bucket: BucketInfo = isDownload || recovery === undefined
    ? found
    : { ...found, isMissing: await recovery.isMissing(name) };
  const { isAdmin, mayRead } = options.access;
  if (bucket.isMissing && !isAdmin) {
    throw refusal(`the disk of ${name} is missing: only the administrator can refill it`);
  }
  const served = recovery?.findServed(name);
  if (!isDownload && served?.isReadOnly) {
    const remedy = bucket.isMissing
      ? shell`to fill a new disk, run zs3 restore ${name} --to=${served.path} as the folder's owner`
      : "use --to to restore into another directory";
    // The remedy names a path only for a missing disk, which was refused above for other users.
    throw refusal(`${name} is served readonly: ${remedy}`);
  }
  const { emit, outageRetries } = reportWaits(send);
  let copies = await listCopies(server, bucket, request, outageRetries);
  const isWatched = copies[0]?.unsent?.isWatched;
  // A member gets a removed file only if the queue or a copy has the time of its removal.
  const needsTimes = options.access.findGrantedMs !== undefined ||
    (request.atMs !== undefined && !isWatched);
  if (recovery !== undefined && !bucket.isMissing && needsTimes) {
    // A listing queues the changes by hand that no search has found yet, which the copies lack.
    for await (const _ of allVersions(store, name, { prefix: request.path, skipsHashing: true }));
    copies = await listCopies(server, bucket, request, outageRetries);
  }
  const hasVersions = bucket.versioning !== undefined && !bucket.isMissing && !targetId;
  if (copies.length === 0 && !hasVersions) {
    throw refusal(`${name} has no mirror, replication target or versions to restore from`);
  }
  const trustsVersions = options.trustsVersions && copies.length === 0;
  // While versioning is suspended, a write can permanently replace the current version.
  if (trustsVersions && bucket.versioning !== "Enabled") {
    throw refusal("Enable versioning first, so that the current versions are kept.");
  }
  if (isAdmin && request.atMs === undefined && !bucket.isMissing && !targetId) {
    const remark = suggestOtherCopy(copies, await server.replication.report(name));
    if (remark !== undefined) await emit({ kind: "remark", ...remark });
  }
  const viewer = { store, bucket: name, access: options.access };
  // A restore in place reveals no content, so no policy limits that of the administrator.
  const permitted = isAdmin && !isDownload
    ? copies
    : copies.map((it) => limitCopy(it, bucket, viewer));
  const isWithheld = (info: ObjectInfo) => isWithheldVersion(info, viewer);
  await using sources = new Sources(
    permitted,
    request,
    hasVersions ? store : undefined,
    isWithheld,
  );
  const restore = {
    request,
    sources,
    emit,
    store: bucket.isMissing ? undefined : store,
    trustsVersions,
    admits: isAdmin ? undefined : mayRead,
  };
  if (isDownload) {
    const masterKeys = openMasterKeys(dataDir, encryptionKeys, diskFiles);
    const writer = plainWriter(sendFiles(request, emit), masterKeys);
    return await restorePath({ ...restore, writer: limitDownload(writer, options.access) });
  }
  return await restoreInPlace(server, bucket, restore, options);
}

/** Repeats the last progress during each wait, because only an event notices a cancellation. */
function reportWaits(send: Emit): { emit: Emit; outageRetries: OutageRetries } {
  let progress: RestoreEvent = { kind: "progress", bytes: 0 };
  return {
    emit: (event) => send(event.kind === "progress" ? progress = event : event),
    outageRetries: new OutageRetries((message) =>
      send(message ? { kind: "remark", message } : progress)
    ),
  };
}

async function restoreInPlace(
  server: RunningServer,
  bucket: BucketInfo,
  restore: Omit<PathRestore, "writer"> & { readonly emit: Emit },
  { access, onPlan, trustsRecords = false }: OnlineOptions,
): Promise<RestoreReport> {
  const { store, config: { dataDir, encryptionKeys } } = server;
  const { request, emit } = restore;
  const { name } = bucket;
  const recovery = findRecovery(store);
  const { preserve, ...destination } = destinationOf(store, dataDir);
  let savedPath: string | undefined;
  const options: StoreWriterOptions = {
    ...destination,
    bucket,
    trustsRecords,
    checkKey: createKeyCheck(dataDir, encryptionKeys, diskFiles),
    preserve: async (...change) => savedPath = await preserve?.(...change) ?? savedPath,
  };
  const folder = recovery && (recovery.findServed(name)?.path ?? `${dataDir}/${name}`);
  const isHidden = (prefix: string) => isEarlierFolder(restore.sources, access, prefix);
  const writer = limitWriter(new StoreWriter(options), access, folder, isHidden);
  const run = (job: PathRestore): Promise<RestoreReport> => {
    if (recovery === undefined) return restorePath(job);
    if (bucket.isMissing) return refill(recovery, job);
    const isWhole = access.isAdmin && request.path === "" && request.atMs === undefined;
    return isWhole ? restoreWithVersions(recovery, job) : restorePath(job);
  };
  const requireRoom = ({ space, added, replaced }: RestoreReport): Promise<void> => {
    const { addedBytes, savedBytes, largestBytes } = space;
    const saved = formatBytes(savedBytes);
    const saving = `wait until the copies have the ${saved} that it must otherwise save, `;
    // The catalog accepts no write while the system disk is full, even for a file on another disk.
    const catalogBytes = folder && added + replaced > 0 ? 1 : 0;
    return requireSpace(
      [[dataDir, savedBytes || catalogBytes], [
        folder ?? dataDir,
        folder ? addedBytes + largestBytes : 0,
      ]],
      `${savedBytes > 0 ? saving : ""}or use --to with another disk`,
    );
  };
  let totalBytes = 0;
  if (!request.isDryRun) {
    const writer = limitWriter(
      new StoreWriter({ ...options, trustsRecords: true }),
      access,
      folder,
    );
    const plan = { ...restore, request: { ...request, isDryRun: true }, store, writer };
    const emitProgress: Emit = (it) => it.kind === "progress" ? emit(it) : Promise.resolve();
    const planned = await run({ ...plan, emit: emitProgress });
    await requireRoom(planned);
    totalBytes = planned.bytes;
    onPlan?.(planned.added + planned.replaced + planned.removed);
  }
  const report = await run({
    ...restore,
    writer,
    emit: (event) => emit(event.kind === "progress" ? { ...event, totalBytes } : event),
    findAlias: folder ? (key) => findAlias(folder, key) : undefined,
  }).finally(() => request.isDryRun || recovery?.closeFolders(name));
  if (request.isDryRun) await requireRoom(report);
  if (!request.isDryRun && report.added + report.replaced > 0 && !bucket.isMissing) {
    await server.replication.recordFolders(name, await restore.sources.listVisitedFolders());
  }
  if (savedPath !== undefined) {
    const message = `the replaced content is saved in ${dirname(savedPath)} on the server`;
    await emit({ kind: "remark", message });
  }
  if (request.atMs === undefined || report.account.failed === 0) return report;
  const findSaved = indexReplaced(dataDir, request.atMs);
  const items = report.account.items.map((it) => {
    const path = it.outcome === "failed" && findSaved(it.subject);
    return path
      ? { ...it, reason: `${it.reason}; a later restore may have saved it as ${path}` }
      : it;
  });
  return { ...report, account: { ...report.account, items } };
}

/** Replaces the bytes of a damaged version. Returns the URL of their source, or throws. */
export async function repairFromCopies(
  server: RunningServer,
  damaged: ObjectInfo,
  keepAside: () => Promise<void>,
  signal?: AbortSignal,
): Promise<string> {
  const { store } = server;
  const { bucket, key } = damaged;
  const info = await store.findBucket(bucket);
  const targets = info ? chooseTargets(info, undefined).filter((it) => findRule(it, key)) : [];
  if (info === undefined || targets.length === 0) throw new Error("it has no replication target");
  const selection = { bucket, path: key };
  const copies = targets.map((target) =>
    copyOf({ server, info, target, sentMs: 0, signal }, selection)
  );
  await using sources = new Sources(copies, selection);
  const preserve = async (): Promise<undefined> => void await keepAside();
  const files = findRecovery(store);
  const writer = new StoreWriter({ store, files, bucket: info, preserve, trustsRecords: true });
  const offers = offerRepairs(sources, damaged, store.index.tree);
  const restore = new Restore({ bucket });
  await restore.run(writer, [key], () => [{ key, policy: { existing: "repair" }, offers }]);
  const [url] = Object.keys(restore.sources);
  if (url !== undefined) return url;
  sources.finish(restore.account, true);
  const reasons = restore.account.toJSON().items.map(({ reason }) => reason).join(", and ");
  const urls = targets.map((target) => target.url).join(" or ");
  throw new Error(
    `the copy at ${urls} cannot be used (${reasons || "it does not have the recorded hash"})`,
  );
}

/** Returns an error that every user may read. */
function refusal(message: string): StartError {
  return markPublic(new StartError(message));
}

function copyOf(own: OwnCopy, selection: Selection): Copy {
  const { server: { replication: { drills } }, target } = own;
  return {
    url: target.url,
    open: (it) => kindOf(target).readOwn(own, selection, it),
    // The restore has reported the losses itself, so a full system disk must not hide its result.
    onLosses: (it) => drills.suspect({ bucket: selection.bucket, target }, it).catch(() => {}),
  };
}

async function findAlias(folder: string, key: string): Promise<string | undefined> {
  // A hint suffices, because the write reports a failure of the disk.
  const isTaken = !key.endsWith("/") &&
    (await queryStat(`${folder}/${keyToPath(key)}`, true))?.kind === "directory";
  return isTaken ? keyToAliasPath(key) : undefined;
}

/**
 * Returns the copies in the order of their use, with those last that lack unknown changes. Only the
 * last working copy on S3 gets `outageRetries`, because the next copy takes over from any other.
 */
export async function listCopies(
  server: RunningServer,
  info: BucketInfo,
  request: Omit<FolderRequest, "isDryRun">,
  outageRetries?: OutageRetries,
): Promise<Copy[]> {
  const { bucket, path, targetId, atMs = Infinity } = request;
  const askedMs = Math.min(Date.now(), atMs);
  const reports = await server.replication.report(bucket);
  const current: Copy[] = [];
  const behind: Copy[] = [];
  const targets = chooseTargets(info, targetId);
  const reportOf = (target: ReplicationTarget) => reports.find(({ id }) => id === target.id);
  const awaited = targets.findLast((it) => !kindOf(it).isLocal && reportOf(it)?.state !== "down") ??
    targets.at(-1);
  for (const target of targets) {
    const report = reportOf(target);
    const unsent = await findUnsentChanges(server.store, { bucket, target, report }, path, atMs);
    const sentMs = unsent.keys.values().reduce((ms, it) => Math.min(ms, it.firstMs - 1), askedMs);
    const waiting = target === awaited && { outageRetries };
    const copy = copyOf({ server, info, target, sentMs, ...waiting }, request);
    (unsent.hasOthers ? behind : current).push({ ...copy, unsent });
  }
  return [...current, ...behind];
}

/** Returns the named target, or all targets with the nearest first. */
function chooseTargets(bucket: BucketInfo, targetId: string | undefined): ReplicationTarget[] {
  const targets = targetsOf(bucket.settings)
    .filter(({ id, serverTargetId }) => [id, serverTargetId].includes(targetId ?? id))
    .toSorted((a, b) => Number(kindOf(b).isLocal) - Number(kindOf(a).isLocal));
  if (targets.length > 0 || targetId === undefined) return targets;
  throw new StartError(
    `--from is not a target of ${bucket.name}: see zs3 replication list, or add --to to read any copy`,
  );
}
