/** The commands that read a whole store: `zs3 check`, `zs3 backup` and `zs3 index`. */

import { systemClock } from "../base/async/clock.ts";
import { requireIntactDatabase } from "../base/disk/database_damage.ts";
import { EXACT_STYLE } from "../base/report_style.ts";
import { DataDirInUse, lockDataDir, removeStaleLogs } from "../base/disk/data_dir.ts";
import { diskFiles } from "../base/disk/files.ts";
import type { Log } from "../base/log.ts";
import { describeProblem } from "../base/problem.ts";
import { StartError } from "../base/start_error.ts";
import type { Config } from "../server/config/config.ts";
import { findDataDir } from "../server/deployments/data_dir.ts";
import type { Listing } from "../server/deployments/deployment.ts";
import { findDeploymentKind, findKindOfDataDir } from "../server/deployments/deployment_kinds.ts";
import { STANDALONE } from "../server/deployments/standalone.ts";
import { SkippedFiles } from "../standalone/files/skipped_files.ts";
import { CheckStateFile, checkStatePath } from "../jobs/maintenance/check_state.ts";
import { DamagedObjects } from "../store/damaged_objects.ts";
import { createKeyCheck } from "../store/encryption/key_file.ts";
import { backup } from "./commands/backup_command.ts";
import { checkStore } from "./commands/check_command.ts";
import { printIndex } from "./commands/index_command.ts";
import { ProgressBar } from "../base/progress_bar.ts";
import { ReadRateLimiter } from "../base/async/read_rate_limiter.ts";
import { messageOf } from "../base/errors.ts";
import { openStopSignal } from "./stop_signal.ts";
import type { Print } from "./print.ts";
import { systemTimers } from "../base/async/timers.ts";

/** Each command returns its exit code, and throws StartError if it cannot begin. */
export const MAINTENANCE = { check, backup, index };

async function check(config: Config, log: Log, print: Print, style = EXACT_STYLE): Promise<number> {
  const dataDir = await findDataDir(config.dataDir);
  const { isRepair, isRestart, isJson, reportFile, stateFile, bytesPerSecondMax } = config.check;
  using stop = openStopSignal(() => Deno.exit(1));
  using bar = new ProgressBar(Deno.stdout);
  if (isRepair) requireStopped(dataDir);
  removeStaleLogs(dataDir, diskFiles);
  requireIntactDatabase(dataDir);
  await using store = await (await findKindOfDataDir(dataDir))
    .openCheck({ ...config, dataDir }, log);
  return await checkStore(store, {
    bar,
    print,
    style,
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

function requireStopped(dataDir: string): void {
  try {
    lockDataDir(dataDir, diskFiles)[Symbol.dispose]();
  } catch (cause) {
    const advice = "Stop the server first, because --repair modifies the data directory";
    const reason = cause instanceof DataDirInUse ? cause.fact : messageOf(cause);
    throw new StartError(`${reason}. ${advice}`, { cause });
  }
}
