/**
 * `zs3 backup`: copies the data directory, checks the copy and prints the account. The copy reports
 * what it leaves out, and the check decides the outcome of everything else.
 */

import { isDeepStrictEqual } from "node:util";
import { catalogPath, removeStaleLogs } from "../../base/disk/data_dir.ts";
import {
  findDatabaseDamage,
  hasDamagedPage,
  requireIntactDatabase,
} from "../../base/disk/database_damage.ts";
import { isDamage } from "../../base/disk/database_failure.ts";
import { findSpace, findSpaceProblem } from "../../base/disk/disk_usage.ts";
import { makePrivate } from "../../base/disk/file_access.ts";
import { diskFiles, errorCodeOf, isDiskFull } from "../../base/disk/files.ts";
import type { Log } from "../../base/log.ts";
import { oneLine } from "../../base/one_line.ts";
import { describeProblem } from "../../base/problem.ts";
import { ProgressBar } from "../../base/progress_bar.ts";
import { count, formatBytes } from "../../base/quantities.ts";
import { EXACT_STYLE, type ReportStyle } from "../../base/report_style.ts";
import { StartError } from "../../base/start_error.ts";
import { statMark } from "../../copies/replication/mirror/mirror_identity.ts";
import { Account } from "../../jobs/account.ts";
import {
  type BackupRequest,
  type BackupSummary,
  type BackupWatch,
  KEPT_FOLDER,
  type KeptTotals,
} from "../../jobs/maintenance/backup.ts";
import { BackupDisk } from "../../jobs/maintenance/backup_disk.ts";
import { BackupFiles } from "../../jobs/maintenance/backup_files.ts";
import { findMissingBytes } from "../../jobs/maintenance/backup_room.ts";
import { describeDiskTotals } from "../../jobs/maintenance/check.ts";
import { runCheck } from "../../jobs/maintenance/run_check.ts";
import type { Config } from "../../server/config/config.ts";
import { findDataDir } from "../../server/deployments/data_dir.ts";
import type { DeploymentKind } from "../../server/deployments/deployment.ts";
import {
  findDeploymentKind,
  findKindOfDataDir,
} from "../../server/deployments/deployment_kinds.ts";
import { unfinishedImportsOf } from "../../server/deployments/unfinished_imports.ts";
import { BucketPlaces, protectFolders } from "../../standalone/files/bucket_places.ts";
import { DamagedObjects, describeObject } from "../../store/damaged_objects.ts";
import { createKeyCheck, keyFilePath, readKeyFile } from "../../store/encryption/key_file.ts";
import { exportStore } from "../import/transfer.ts";
import type { Print, Transfer } from "../print.ts";
import { openStopSignal } from "../stop_signal.ts";
import {
  type BackupDirectory,
  beginBackup,
  createStaging,
  finishBackup,
  isUnusedBackup,
  removeUnfinished,
} from "./backup_directory.ts";
import { describeNoRoom, type Sizing } from "./backup_no_room.ts";

interface Run extends Required<Transfer>, Sizing {
  readonly copy: NonNullable<DeploymentKind["backup"]>["copy"];
  readonly openCheck: DeploymentKind["openCheck"];
  readonly folder: BackupDirectory;
  readonly report: ReturnType<typeof openReport>;
}

/** The files and folders whose copies cannot have the same group, mode or ACL. */
interface LostAccess {
  count: number;
  example?: string;
}

const NOTHING_KEPT = "a cluster's backup keeps no deleted or replaced objects: to keep them, " +
  "add an off-site copy with zs3 replication add --all --to=URL";
const DELETED = "its file was deleted outside zs3, so the object is not in the backup";
const SHARED = "the backup has only a hard link, which changes when a program edits the file";
const DAMAGED = "it is damaged, so its copy in the backup may be damaged too";

/** Returns the exit code, which is 1 if anything was left out or is damaged. */
export async function backup(
  config: Config,
  log: Log,
  print: Print,
  style = EXACT_STYLE,
): Promise<number> {
  const kind = await findDeploymentKind(config);
  if (!kind.isOfflineLocal) {
    refuseKeep(config);
    return await exportStore(kind, { config, log, print, style });
  }
  const source = await findDataDir(config.dataDir);
  const { backup: steps, openCheck } = await findKindOfDataDir(source);
  if (steps === undefined) {
    throw new StartError(
      `${source} has only blocks: back up the database that --index names, or pass --distributed and --index to copy all objects`,
    );
  }
  if (diskFiles.stat(catalogPath(source)) === undefined) refuseKeep(config);
  using stop = openStopSignal(() => Deno.exit(1));
  using bar = new ProgressBar(Deno.stdout);
  removeStaleLogs(source, diskFiles);
  requireIntactDatabase(source); // The previous backup is then the remedy, and must stay.
  using folder = await beginBackup(config.backupTo ?? "", source);
  const report = openReport(config.check.isJson ? undefined : bar, print, stop.signal);
  const request = await createRequest(config, source, folder.previous, report.watch);
  const disk = await BackupDisk.probe(request.files, folder.path);
  const run = { ...steps, config, log, print, style, openCheck, folder, request, disk, report };
  const { freeBytes } = disk.findSpace();
  const summary = await fillStaging(run).catch(async (error) => {
    await removeUnfinished(folder.target);
    if (error === stop.signal.reason) throw new StartError("stopped: no backup was made");
    throw await explainFailure(run, error, freeBytes);
  });
  await finishBackup(folder, source, summary.kind === "content" ? "cluster.db" : "catalog.db");
  bar.erase();
  printResult(run, summary);
  return report.account.exitCode;
}

function refuseKeep({ backupKeepMs }: Config): void {
  if (backupKeepMs) throw new StartError(`--keep needs a single server, because ${NOTHING_KEPT}`);
}

async function createRequest(
  config: Config,
  source: string,
  previous: string | undefined,
  watch: BackupWatch,
): Promise<BackupRequest> {
  if (previous !== undefined && await isUnusedBackup(source)) {
    watch.lacks = (subject) => refuseUnfinishedCopy(source, subject);
  }
  // A hard link would change the link count of a file in a read-only folder.
  const files = protectFolders(diskFiles, new BucketPlaces(diskFiles, source).folders);
  const { acceptedRemovals, backupKeepMs: keepMs, backupMayLink: mayLink } = config;
  return { source, previous, acceptedRemovals, keepMs, mayLink, files, watch };
}

/** Copies the source into the staging directory, and checks the copy. */
async function fillStaging(run: Run): Promise<BackupSummary> {
  const { config, log, copy, openCheck, request, disk, folder: { target } } = run;
  const { source, previous, files, watch } = request;
  const { account, leftOut, doubts } = run.report;
  if (previous !== undefined) requireKeysOf(previous, source, config);
  await requireRoom(run);
  await createStaging(target);
  for (const command of await unfinishedImportsOf(source).list()) {
    await unfinishedImportsOf(target).add(command);
    log.notice(`the backup is incomplete, because \`${command}\` has not finished`);
  }
  // A server that is restored from the backup has these keys, and refuses these objects.
  const checkKey = createKeyCheck(target, config.encryptionKeys, diskFiles);
  const knownDamage = new DamagedObjects(source);
  const damaged = new DamagedObjects(target);
  const placing = new BackupFiles(files, watch, (path, stat) => disk.canClone(path, stat));
  const isFromMirror = statMark(source) !== undefined;
  const summary = await copy({ ...request, target, placing, isFromMirror });
  const hasBlocks = summary.kind === "content";
  {
    // A repair moves damaged blocks aside, so that the next backup does not reuse them.
    const check = { ...config.check, isRepair: hasBlocks };
    await using store = await openCheck({ ...config, dataDir: target, check }, log, true);
    const findings = { account, leftOut, doubts, damaged };
    await runCheck(store, { ...watch, ...findings, purpose: "backup", checkKey });
  }
  if (hasBlocks) carryDamage(knownDamage, damaged, account);
  await watch.pace(0);
  return summary;
}

/** Deletes the kept files that are due, or throws StartError if the run would still not fit. */
async function requireRoom(run: Run): Promise<void> {
  const { measure, request, disk } = run;
  const need = await measure(request, disk);
  const space = disk.findSpace();
  const missingBytes = findMissingBytes(need, space, request.keepMs);
  if (missingBytes > 0) {
    // Only an attempt shows whether compressed files fit. It may fail, so it deletes nothing first.
    if (disk.mayCompress && !need.isServerDisk) return;
    throw new StartError(await describeNoRoom(run, need, space, missingBytes));
  }
  if (need.unlinkedBytes > 0 && !request.mayLink) {
    run.log.notice(
      `this run replaces the backup's hard links with ${
        formatBytes(need.unlinkedBytes)
      } of copies, ` +
        "because a hard link changes when a program edits the file: add --link to save that space",
    );
  }
  for (const time of need.listDue(request.keepMs)) {
    await request.watch.pace(0);
    await Deno.remove(time.path, { recursive: true });
  }
}

async function explainFailure(run: Run, error: unknown, freeAtStart: number): Promise<unknown> {
  const { measure, request, disk, folder: { path } } = run;
  const refusal = (message: string) =>
    new StartError(`no bucket was saved: ${message}`, { cause: error });
  if (error instanceof StartError) return refusal(error.message);
  const damage = isDamage(error) && findDatabaseDamage(path, hasDamagedPage);
  if (damage) return new StartError(`${damage.message}: set --to to a new directory`);
  if (!isDiskFull(error)) return error;
  if (errorCodeOf(error instanceof Error ? error.cause ?? error : error) === "EFBIG") {
    return refusal(`a file is too large for the disk of ${path}: set --to to another disk`);
  }
  // A quota or another program has left less room than the run needs, whatever the disk reports.
  const need = await measure(request, disk);
  const space = disk.findSpace();
  // Btrfs and ZFS report the space of the removed attempt only after their next commit.
  const available = disk.mayCompress ? Math.max(space.freeBytes, freeAtStart) : space.freeBytes;
  const freeBytes = Math.min(available, need.writtenBytes - 1);
  return refusal(await describeNoRoom(run, need, { ...space, freeBytes }));
}

function printResult(run: Run, summary: BackupSummary): void {
  const { config, log, print, style, folder: { path: to, previous } } = run;
  const { account, lostAccess } = run.report;
  const hasBlocks = summary.kind === "content";
  if (config.check.isJson) {
    print(JSON.stringify({ to, summary, account, ...(lostAccess.count > 0 && { lostAccess }) }));
  } else {
    if (hasBlocks) describeDiskTotals(style, summary.disks).forEach((line) => print(line));
    if (hasBlocks && previous !== undefined && config.backupKeepMs !== 0) print(NOTHING_KEPT);
    if (!hasBlocks && summary.kept) print(describeKept(to, summary.kept, style));
    if (!hasBlocks && summary.symlinks) print(describeSymlinks(summary.symlinks));
    if (lostAccess.count > 0) print(describeLostAccess(lostAccess));
    print(account.summarize(`${to} has ${summaryText(summary, style)}`, style));
  }
  const full = findSpaceProblem("the disk of the backup", findSpace(to), config.diskAlertPercent);
  if (full !== undefined) log.notice(describeProblem(full));
  if (!makePrivate(diskFiles, to)) {
    log.notice(
      `other users can read the backup ${to}, because zs3 cannot change its ` +
        "permissions: mount its disk for this user with umask=077",
    );
  }
}

/** Returns the account, and the watch that fills it. Without a `bar`, nothing is printed. */
function openReport(bar: ProgressBar | undefined, print: Print, stop: AbortSignal) {
  const account = new Account((line) => {
    if (bar === undefined) return;
    bar.erase();
    print(line);
  });
  const leftOut = new Set<string>();
  const doubts = new Map<string, string>();
  const lostAccess: LostAccess = { count: 0 };
  const watch: BackupWatch = {
    progress(done, total, subject) {
      stop.throwIfAborted();
      bar?.show({ done, total }, oneLine(subject));
    },
    pace: () => stop.aborted ? Promise.reject(stop.reason) : Promise.resolve(),
    problem(subject, what) {
      if (!leftOut.has(subject)) account.add("leftOut", subject, what);
      leftOut.add(subject);
    },
    deleted: (subject) => account.add("notVerified", subject, DELETED),
    shared: (subject) => doubts.set(subject, SHARED),
    accessDiffers(subject, difference) {
      lostAccess.count++;
      // The last is the better example, because zs3's own files come first.
      lostAccess.example = `${subject}: ${difference}`;
    },
  };
  return { account, leftOut, doubts, lostAccess, watch };
}

/** Throws StartError if replacing the earlier backup could delete the last copy of a master key. */
function requireKeysOf(previous: string, source: string, { encryptionKeys }: Config): void {
  const remaining = [...encryptionKeys, ...readKeyFile(source, diskFiles)];
  const lost = readKeyFile(previous, diskFiles)
    .find((key) => !remaining.some((other) => isDeepStrictEqual(key, other)));
  if (lost === undefined) return;
  throw new StartError(
    `the master key ${lost.name} is missing from ${source}, and the earlier backup may hold its only copy: ` +
      `copy the key back from ${keyFilePath(previous)}, ` +
      "or delete that file if you keep the key elsewhere",
  );
}

function refuseUnfinishedCopy(source: string, subject: string): never {
  throw new StartError(
    `${source} is an unfinished copy of a backup, which lacks ${
      oneLine(subject)
    }, so the earlier ` +
      "backup was not replaced: finish the copy, or start the server if you have removed or edited the file",
  );
}

function describeKept(to: string, kept: KeptTotals, style: ReportStyle): string {
  const { files, bytes, added } = kept;
  return `${to}/${KEPT_FOLDER} has ${count(files, "file")} of ${formatBytes(bytes)}` +
    `${style.details([added, "new"])} that the source has deleted or replaced`;
}

function describeSymlinks(links: number): string {
  return `the backup has ${count(links, "file")} in place of ${count(links, "symbolic link")}`;
}

function describeLostAccess({ count: entries, example }: LostAccess): string {
  const subject = count(entries, "file or folder", "files and folders");
  return oneLine(`the backup cannot keep the access of ${subject}, such as ${example}`);
}

/** Adds the objects that a node knows to have lost a block, which its backup cannot reveal. */
function carryDamage(source: DamagedObjects, target: DamagedObjects, account: Account): void {
  for (const object of source.list().filter((object) => !target.has(object))) {
    target.add(object, object.reason);
    account.add("failed", describeObject(object), DAMAGED);
  }
}

function summaryText(summary: BackupSummary, style: ReportStyle): string {
  const { linked, copied, bytes } = summary;
  const noun = (files: number): string => files === 1 ? "file" : "files";
  const shared = style.isBrief ? `${noun(linked)} hard-linked` : "shared";
  const files = style.details([copied, `${noun(copied)} copied`], [linked, shared]);
  if (summary.kind === "content") return style.amount(summary.blocks, "block", bytes) + files;
  const buckets = count(summary.buckets, "bucket");
  return `${style.amount(summary.objects, "object", bytes)} in ${buckets}${files}`;
}
