/**
 * Refills the place of a missing bucket with the files that the catalog expects, and with those
 * that were removed by hand in its last hour of service.
 */

import { compose, markCommand } from "../../base/marks.ts";
import { shell } from "../../base/shell.ts";
import { StartError, systemReason } from "../../base/start_error.ts";
import { ObjectProblem } from "../../copies/import/source_content.ts";
import type { RestoreReport } from "../../copies/restore/plan/restore_contract.ts";
import type { DiskRecovery, LackingVersion } from "../../standalone/maintenance/disk_recovery.ts";
import { nameOfVersion } from "../../copies/import/import_report.ts";
import { Restore, visitKeys } from "../../copies/restore/restore.ts";
import {
  extrasAt,
  type Folders,
  foldersAt,
  LATEST_MS,
} from "../../copies/replication/past/bucket_past.ts";
import type { Policy } from "../../copies/restore/plan/plan_step.ts";
import { EMPTY_DESTINATION, type Offer, type Writer } from "../../copies/restore/plan/task.ts";
import {
  explainRemoved,
  type PathRestore,
  restorePath,
} from "../../copies/restore/restore_path.ts";
import type { Sources } from "../../copies/restore/sources/sources.ts";
import type { ObjectInfo } from "../../store/object_store.ts";
import { withRemovedFolders } from "../../copies/restore/removed_folders.ts";
import { RemovedFiles } from "../../copies/restore/removed_files.ts";
import { UNSEEN_ATTRIBUTES } from "../../store/folder_tree.ts";
import type { LastRemovals } from "../../standalone/objects/service_times.ts";
import { judgeOffer, offerLast } from "./last_offers.ts";
import { returnRemoved } from "./return_removed.ts";

const LOST: Offer = { kind: "missing", outcome: "failed", reason: "no copy has its content" };
const policy: Policy = { existing: "keep" };

/** `writer` receives the objects that can be written only when the bucket is back. */
export async function refill(
  recovery: DiskRecovery,
  options: PathRestore,
): Promise<RestoreReport> {
  const { request, sources, writer, emit } = options;
  const { bucket, path, atMs, isDryRun } = request;
  if (path !== "" || atMs !== undefined) {
    throw new StartError(
      shell`the disk of ${bucket} is missing: mount it, or refill a new one with zs3 restore ${bucket}`,
    );
  }
  await recovery.requireNewDisk(bucket);
  const removals = recovery.findLastRemovals(bucket);
  const message =
    `${bucket} is missing its files, so the restore fills the empty directory in its place`;
  await emit?.({ kind: "remark", message });
  if (!isDryRun) await recovery.beginRefill(bucket);
  const restore = new Restore({ bucket, isDryRun, emit });
  await emit?.({ kind: "remark", message: UNSEEN_ATTRIBUTES });
  const folders = await findFolders(sources);
  /** The current versions from whose copies no file can be made that matches the catalog. */
  const postponed: LackingVersion[] = [];
  async function* offersOf(version: LackingVersion): AsyncGenerator<Offer> {
    let isOffered = false;
    for await (const offer of offerFitting(recovery, sources, version)) {
      isOffered ||= offer.kind === "object";
      if (offer.kind === "object" || !version.isCurrent) yield offer;
    }
    if (version.isCurrent && !isOffered) postponed.push(version);
    else yield LOST;
  }
  const disk = diskWriter(recovery, bucket, writer);
  await restore.makeEntries(disk, foldersAt(folders, "", LATEST_MS));
  await restore.run(
    withRemovedFolders(disk, restore, () => folders),
    recovery.listLacking(bucket),
    (it) => [{ ...it, subject: nameOfVersion(it), policy, offers: offersOf(it) }],
  );
  const isComplete = postponed.length + restore.account.counts.failed === 0;
  if (!isComplete && (restore.hasWriteFailed || sources.all.some(({ outage }) => outage))) {
    const reason = "it stays unavailable: run the command again, with --from if a copy is gone";
    restore.account.add("failed", bucket, reason);
    return restore.report(sources.finish(restore.account, true));
  }
  await restore.makeEntries(disk, extrasAt(folders, "", LATEST_MS));
  const { removed, unexplained } = await listRemoved(recovery, bucket, sources, restore, removals);
  if (!isDryRun) await recovery.endRefill(bucket);
  const served = withRemovedFolders(isDryRun ? EMPTY_DESTINATION : writer, restore, () => folders);
  await restore.run(
    served,
    postponed,
    (it) => [{ key: it.key, policy, offers: offerLatest(sources, it) }],
  );
  const root = recovery.pathOf(bucket);
  await returnRemoved({ ...options, writer: served, restore, removals, folders, root });
  // These come last, because only the first items are printed, and lost changes matter more.
  for (const name of unexplained) restore.account.add("notVerified", name, explainRemoved(name));
  const { message: advice, marks } = compose(
    "run ",
    markCommand(shell`zs3 restore ${bucket}/KEY`),
    ", or for all of them ",
    markCommand(shell`zs3 restore ${bucket}`),
  );
  for (const message of removed.describe(bucket, advice)) {
    await emit?.({ kind: "remark", message, marks });
  }
  return restore.report(sources.finish(restore.account, true));
}

/** Restores a whole bucket that is in service, beginning with its lost noncurrent versions. */
export async function restoreWithVersions(
  recovery: DiskRecovery,
  options: PathRestore,
): Promise<RestoreReport> {
  const { request: { bucket, isDryRun }, sources, writer, emit } = options;
  const restore = new Restore({ bucket, isDryRun, emit });
  async function* offersOf(version: LackingVersion): AsyncGenerator<Offer> {
    yield* offerFitting(recovery, sources, version);
    // A client may have deleted the version in the meantime.
    if (recovery.hasNoncurrent(version)) yield LOST;
  }
  await restore.run(
    diskWriter(recovery, bucket, writer),
    recovery.listLostVersions(bucket),
    (it) => [{ ...it, subject: nameOfVersion(it), policy, offers: offersOf(it) }],
  );
  return await restorePath(options, restore);
}

/** Returns a writer that makes the files of existing rows, and changes no row. */
function diskWriter(recovery: DiskRecovery, bucket: string, { makeEntries }: Writer): Writer {
  return {
    makeEntries,
    inspect(wanted, { key, versionId }) {
      if (wanted.kind !== "object") return {};
      const write = recovery.findWriter({ bucket, key, versionId }, wanted.info, wanted.file);
      if (write === undefined) throw new ObjectProblem("it changed during the restore");
      return { apply: (_change, body) => write(body) };
    },
  };
}

/** Offers the copies from which the file that the catalog expects can be made. */
function offerFitting(
  recovery: DiskRecovery,
  sources: Sources,
  version: LackingVersion,
): AsyncGenerator<Offer> {
  const fits = (copy: ObjectInfo): boolean => recovery.findWriter(version, copy) !== undefined;
  return sources.offerVersion(version, fits);
}

/**
 * Returns the files that the nearest copy still offers, but that stay out. A file is unexplained
 * unless the copy has recorded that the server saw its removal.
 */
async function listRemoved(
  recovery: DiskRecovery,
  bucket: string,
  { all }: Sources,
  { account }: Restore,
  removals: LastRemovals,
): Promise<{ removed: RemovedFiles; unexplained: string[] }> {
  const removed = new RemovedFiles();
  const unexplained: string[] = [];
  const reader = all.find((it) => it.reader && it.outage === undefined)?.reader;
  const onError = (error: unknown): void =>
    account.add("notVerified", bucket, `removed files may be unreported: ${systemReason(error)}`);
  const keys = reader?.listKeys("", (name) => onError(new Error(`${name} is damaged`)));
  await visitKeys(keys ?? [], async ({ key, at, listVersions }) => {
    if (recovery.isInCatalog(bucket, key) || removals.has(key)) return;
    if ((await at(Infinity)).kind !== "object") return;
    const { isRemoved, isUnexplained } = await listVersions(Infinity);
    if (isRemoved && !isUnexplained) removed.add(key);
    else unexplained.push(`${bucket}/${key}`);
  }).catch(onError);
  return { removed, unexplained };
}

async function findFolders({ all }: Sources): Promise<Folders> {
  for (const source of all) {
    const folders = (await source.open())?.record?.folders;
    if (folders !== undefined) return folders;
  }
  return {};
}

/** Offers the plaintext of an encrypted object, or the content from before an unsent change. */
async function* offerLatest(
  sources: Sources,
  { key, modifiedMs, etag }: LackingVersion,
): AsyncGenerator<Offer> {
  for await (const offer of offerLast(sources, key)) {
    if (offer.kind !== "object") yield offer.kind === "missing" ? offer : LOST;
    else yield judgeOffer(offer, modifiedMs, etag);
  }
}
