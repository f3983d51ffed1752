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
import { diskFiles, type DiskSpace, errorCodeOf, isDiskFull } from "../../base/disk/files.ts";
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
  BackupFiles,
  type BackupSummary,
  type BackupWatch,
  KEPT_FOLDER,
  type KeptTotals,
} from "../../jobs/maintenance/backup.ts";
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
import { KeptSpace } from "../../standalone/maintenance/kept_space.ts";
import { withoutDropped } from "../../standalone/maintenance/kept_folder.ts";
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

/** The inputs that all attempts of one backup share. */
interface Attempt extends Required<Transfer> {
  readonly source: string;
  readonly copy: NonNullable<DeploymentKind["backup"]>;
  readonly openCheck: DeploymentKind["openCheck"];
  readonly folder: BackupDirectory;
  readonly keeping: KeptSpace;
  readonly bar: ProgressBar;
  readonly stop: AbortSignal;
}

/** The files and folders whose copies cannot have the same group, mode or ACL. */
interface LostAccess {
  count: number;
  example?: string;
}

const NOTHING_KEPT = "a cluster's backup keeps no deleted or replaced objects: to keep them, " +
  "add an off-site copy with zs3 replication add --all --to=URL";
const DELETED = "its file was deleted outside zs3, so the object is not in the backup";
const SHARED = "the disk has no room for a copy, so the backup has only a hard link, which " +
  "changes when a program edits the file: free some space, or set --to to another disk";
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
  const { backup: copy, openCheck } = await findKindOfDataDir(source);
  if (copy === undefined) {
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
  const keeping = new KeptSpace({
    files: diskFiles,
    source,
    backup: folder.path,
    keepMs: config.backupKeepMs,
    stop: stop.signal,
  });
  const attempt = { config, log, print, style, source, copy, openCheck, folder, keeping, bar };
  try {
    return await backUpWithinSpace({ ...attempt, stop: stop.signal });
  } catch (error) {
    await removeUnfinished(folder.target);
    const kept = `${folder.path}/${KEPT_FOLDER}`;
    if (keeping.evicted.length > 0) {
      const deleted = count(keeping.evicted.length, "file");
      log.notice(`zs3 deleted ${deleted} from ${kept} to make room`);
    }
    if (error === stop.signal.reason) throw new StartError("stopped: no backup was made");
    if (error instanceof StartError) {
      throw new StartError(`no bucket was saved: ${error.message}`, { cause: error });
    }
    const damage = isDamage(error) && findDatabaseDamage(folder.path, hasDamagedPage);
    if (damage) throw new StartError(`${damage.message}: set --to to a new directory`);
    if (!isDiskFull(error)) throw error;
    if (keeping.keepMs !== 0 && diskFiles.stat(kept) !== undefined) {
      log.notice(`deleting ${kept} would probably not help: --keep=off deletes it anyway`);
    }
    throw new StartError(
      `no backup was made, because the disk of ${folder.path} is full or a file is too large for it: ` +
        "free some space, or set --to to another disk",
      { cause: error },
    );
  }
}

function refuseKeep({ backupKeepMs }: Config): void {
  if (backupKeepMs) throw new StartError(`--keep needs a single server, because ${NOTHING_KEPT}`);
}

/** Repeats a backup that runs out of space, as long as kept files can make room for it. */
async function backUpWithinSpace(attempt: Attempt): Promise<number> {
  const { folder: { target }, keeping, log, bar } = attempt;
  while (true) {
    try {
      await createStaging(target);
      return await backUpOnce(attempt);
    } catch (error) {
      // Free space does not help a file that exceeds the file system's size limit.
      if (!isDiskFull(error) || errorCodeOf(error) === "EFBIG") throw error;
      const hasKeptFolders = diskFiles.stat(`${target}/${KEPT_FOLDER}`) !== undefined;
      await removeUnfinished(target);
      if (keeping.abandonCopies() || await keeping.makeRoom(true)) continue;
      if (!hasKeptFolders) throw error;
      bar.erase();
      log.notice("the disk is full, so this backup keeps no deleted or replaced files");
      keeping.isOutOfRoom = true;
    }
  }
}

async function backUpOnce(attempt: Attempt): Promise<number> {
  const { config, log, print, source, copy, openCheck, keeping, bar, stop } = attempt;
  const { style, folder, folder: { path: to, target, previous } } = attempt;
  const { isJson } = config.check;
  const { watch, lostAccess, ...run } = openReport(isJson ? undefined : bar, print, stop);
  const { account } = run;
  if (previous !== undefined) requireKeysOf(previous, source, config);
  if (previous !== undefined && await isUnusedBackup(source)) {
    watch.lacks = (subject) => refuseUnfinishedCopy(source, subject);
  }
  for (const command of await unfinishedImportsOf(source).list()) {
    await unfinishedImportsOf(target).add(command);
    log.notice(`the backup is incomplete, because \`${command}\` has not finished`);
  }
  // A server that is restored from the backup has these keys, and refuses these objects.
  const checkKey = createKeyCheck(target, config.encryptionKeys, diskFiles);
  const knownDamage = new DamagedObjects(source);
  const damaged = new DamagedObjects(target);
  // A hard link would change the link count of a file in a read-only folder.
  const files = protectFolders(diskFiles, new BucketPlaces(diskFiles, source).folders);
  const placing = new BackupFiles(files, watch);
  const job = { source, target, previous, files, placing, keeping, watch };
  const isFromMirror = statMark(source) !== undefined;
  const summary = await copy({ ...job, isFromMirror, acceptedRemovals: config.acceptedRemovals });
  const hasBlocks = summary.kind === "content";
  {
    // A repair moves damaged blocks aside, so that the next backup does not reuse them.
    const check = { ...config.check, isRepair: hasBlocks };
    await using store = await openCheck({ ...config, dataDir: target, check }, log);
    await runCheck(store, { ...watch, ...run, purpose: "backup", checkKey, damaged });
  }
  if (hasBlocks) carryDamage(knownDamage, damaged, account);
  stop.throwIfAborted();
  const dropped = await finishBackup(folder, source, hasBlocks ? "cluster.db" : "catalog.db");
  const kept = hasBlocks ? undefined : summary.kept && withoutDropped(summary.kept, dropped);
  if (isJson) {
    const result = { to, summary: { ...summary, kept }, account };
    print(JSON.stringify({ ...result, ...(lostAccess.count > 0 && { lostAccess }) }));
  } else {
    bar.erase();
    if (hasBlocks) describeDiskTotals(style, summary.disks).forEach((line) => print(line));
    if (hasBlocks && previous !== undefined && config.backupKeepMs !== 0) print(NOTHING_KEPT);
    if (kept !== undefined) print(describeKept(to, kept, style));
    if (!hasBlocks && summary.symlinks) print(describeSymlinks(summary.symlinks));
    if (lostAccess.count > 0) print(describeLostAccess(lostAccess));
    print(account.summarize(`${to} has ${summaryText(summary, style)}`, style));
  }
  const space = findSpace(to);
  const available = space && kept ? spaceWithout(space, kept) : space;
  const full = findSpaceProblem("the disk of the backup", available, config.diskAlertPercent);
  if (full !== undefined) log.notice(describeProblem(full));
  if (!makePrivate(diskFiles, to)) {
    log.notice(
      `other users can read the backup ${to}, because zs3 cannot change its ` +
        "permissions: mount its disk for this user with umask=077",
    );
  }
  return account.exitCode;
}

/** Counts the space of kept files as free, because they give way to the next backup. */
function spaceWithout(space: DiskSpace, kept: KeptTotals): DiskSpace {
  // exfat-fuse reports its clusters as inodes.
  const inodes = Math.max(kept.files, Math.ceil(space.totalFiles * kept.bytes / space.totalBytes));
  return { ...space, freeBytes: space.freeBytes + kept.bytes, freeFiles: space.freeFiles + inodes };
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
  const { files, bytes, added, evicted } = kept;
  const contents = `${to}/${KEPT_FOLDER} has ${count(files, "file")} of ${formatBytes(bytes)}` +
    `${style.details([added, "new"])} that the source has deleted or replaced`;
  const first = evicted[0];
  const { length } = evicted;
  if (first === undefined) return contents;
  const names = oneLine(first) + (length > 1 ? ` and ${length - 1} more` : "");
  return `${contents}. To save space, zs3 deleted ${count(length, "file")} early: ${names}`;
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
