/** The commands that read a whole store: `zs3 check`, `zs3 backup` and `zs3 index`. */

import { isDeepStrictEqual } from "node:util";
import { systemClock } from "../base/async/clock.ts";
import { lockDataDir } from "../base/disk/data_dir.ts";
import { findSpace, findSpaceProblem } from "../base/disk/disk_usage.ts";
import { makePrivate } from "../base/disk/file_access.ts";
import { diskFiles } from "../base/disk/files.ts";
import type { Log } from "../base/log.ts";
import { describeProblem } from "../base/problem.ts";
import { StartError } from "../base/start_error.ts";
import type { Config } from "../server/config/config.ts";
import { findDataDir } from "../server/deployments/data_dir.ts";
import type { Listing } from "../server/deployments/deployment.ts";
import { findDeploymentKind, findKindOfDataDir } from "../server/deployments/deployment_kinds.ts";
import { STANDALONE } from "../server/deployments/standalone.ts";
import { unfinishedImportsOf } from "../server/deployments/unfinished_imports.ts";
import { SkippedFiles } from "../standalone/files/skipped_files.ts";
import { BackupFiles } from "../jobs/maintenance/backup.ts";
import { CheckStateFile, checkStatePath } from "../jobs/maintenance/check_state.ts";
import { DamagedObjects } from "../store/damaged_objects.ts";
import { createKeyCheck, keyFilePath, readKeyFile } from "../store/encryption/key_file.ts";
import { makeBackup } from "./commands/backup_command.ts";
import { BackupDirectory } from "./commands/backup_directory.ts";
import { checkStore } from "./commands/check_command.ts";
import { printIndex } from "./commands/index_command.ts";
import { ProgressBar } from "../base/progress_bar.ts";
import { ReadRateLimiter } from "../base/async/read_rate_limiter.ts";
import { messageOf } from "../base/errors.ts";
import { exportStore } from "./import/transfer.ts";
import { openStopSignal } from "./stop_signal.ts";
import type { Print } from "./print.ts";
import { BucketPlaces, protectFolders } from "../standalone/files/bucket_places.ts";
import { systemTimers } from "../base/async/timers.ts";

/** Each command returns its exit code, and throws StartError if it cannot begin. */
export const MAINTENANCE = { check, backup, index };

async function check(config: Config, log: Log, print: Print): Promise<number> {
  const dataDir = await findDataDir(config.dataDir);
  const { isRepair, isRestart, isJson, reportFile, stateFile, bytesPerSecondMax } = config.check;
  using stop = openStopSignal(() => Deno.exit(1));
  using bar = new ProgressBar(Deno.stdout);
  if (isRepair) requireStopped(dataDir);
  await using store = await (await findKindOfDataDir(dataDir))
    .openCheck({ ...config, dataDir }, log);
  return await checkStore(store, {
    bar,
    print,
    dataDir,
    stop: stop.signal,
    clock: systemClock,
    pace: new ReadRateLimiter(bytesPerSecondMax, systemTimers),
    state: new CheckStateFile(stateFile ?? checkStatePath(dataDir)),
    damaged: new DamagedObjects(dataDir),
    checkKey: createKeyCheck(dataDir, config.encryptionKeys, diskFiles),
    isRepair,
    isRestart,
    isJson,
    writeReport: reportFile === undefined
      ? undefined
      : (text) => Deno.writeTextFile(reportFile, text),
  });
}

async function backup(config: Config, log: Log, print: Print): Promise<number> {
  const kind = await findDeploymentKind(config);
  if (!kind.isOfflineLocal) return await exportStore(kind, { config, log, print });
  const source = await findDataDir(config.dataDir);
  const { backup: copy, openCheck } = await findKindOfDataDir(source);
  if (copy === undefined) {
    throw new StartError(
      `${source} has only blocks: back up the database that --index names, or pass --distributed and --index to copy all objects`,
    );
  }
  using stop = openStopSignal(() => Deno.exit(1));
  using bar = new ProgressBar(Deno.stdout);
  const folder = await BackupDirectory.open(config.backupTo ?? "", source);
  const paths = {
    source,
    target: folder.partial,
    previous: folder.hasPrevious ? folder.path : undefined,
  };
  try {
    if (paths.previous !== undefined) requireKeysOf(paths.previous, source, config);
    for (const command of await unfinishedImportsOf(source).list()) {
      await unfinishedImportsOf(paths.target).add(command);
      log.notice(`the backup is incomplete, because \`${command}\` has not finished`);
    }
    const checkKey = createKeyCheck(paths.target, config.encryptionKeys, diskFiles);
    const damaged = {
      source: new DamagedObjects(source),
      target: new DamagedObjects(paths.target),
    };
    // A hard link would change the link count of a file in a read-only folder.
    const files = protectFolders(diskFiles, new BucketPlaces(diskFiles, source).folders);
    const exitCode = await makeBackup({
      copy: (watch) => copy({ ...paths, files, placing: new BackupFiles(files, watch), watch }),
      // A repair moves damaged blocks aside, so that the next backup does not reuse them.
      openCopy: ({ kind }) =>
        openCheck({
          ...config,
          dataDir: paths.target,
          check: { ...config.check, isRepair: kind === "content" },
        }, log),
      finish: ({ kind }) => folder.finish(source, kind === "files" ? "catalog.db" : "cluster.db"),
    }, {
      bar,
      print,
      stop: stop.signal,
      to: folder.path,
      isJson: config.check.isJson,
      damaged,
      checkKey,
    });
    const space = findSpace(folder.path);
    const full = findSpaceProblem("the disk of the backup", space, config.diskAlertPercent);
    if (full !== undefined) log.notice(describeProblem(full));
    if (!makePrivate(diskFiles, folder.path)) {
      log.notice(
        `other users can read the backup ${folder.path}, because zs3 cannot change its ` +
          "permissions: mount its disk for this user with umask=077",
      );
    }
    return exitCode;
  } catch (error) {
    await folder.discard();
    if (error === stop.signal.reason) throw new StartError("stopped: no backup was made");
    throw error;
  }
}

async function index(config: Config, log: Log, print: Print): Promise<number> {
  const kind =
    await (config.cluster === undefined
      ? findKindOfDataDir(config.dataDir)
      : findDeploymentKind(config));
  await using listing: Listing = await (kind.openListing ?? kind.openOffline)(config, log);
  await printIndex(listing.store, print, listing.hashes);
  if (kind === STANDALONE) {
    // A server does not list these entries either, so they do not change the exit code.
    const skipped = await new SkippedFiles(diskFiles, config.dataDir).list(Infinity);
    for (const problem of skipped) log.notice(describeProblem(problem));
  }
  return 0;
}

/** Throws StartError if replacing the earlier backup could delete the last copy of a master key. */
function requireKeysOf(previous: string, source: string, { encryptionKeys }: Config): void {
  const remaining = [...encryptionKeys, ...readKeyFile(source, diskFiles)];
  const lost = readKeyFile(previous, diskFiles)
    .find((key) => !remaining.some((other) => isDeepStrictEqual(key, other)));
  if (lost === undefined) return;
  throw new StartError(
    `the master key ${lost.name} is missing from ${source}, and the earlier backup may hold its only copy: ` +
      `copy the key back from ${
        keyFilePath(previous)
      }, or delete that file if you keep the key elsewhere`,
  );
}

function requireStopped(dataDir: string): void {
  try {
    lockDataDir(dataDir, diskFiles)[Symbol.dispose]();
  } catch (cause) {
    const advice = "stop it first, because --repair modifies the data directory";
    throw new StartError(`${messageOf(cause)}: ${advice}`, { cause });
  }
}
