/**
 * Checks the data directory: its kind and owner, whether it is writable, and whether a server is
 * using it. Makes no lasting changes.
 */

import { dirname } from "node:path";
import { findDatabaseDamage, hasDamagedPage } from "../../base/disk/database_damage.ts";
import { realPath, resolveAbsolute } from "../../base/disk/system_paths.ts";
import { shell } from "../../base/shell.ts";
import type { Config } from "../../server/config/config.ts";
import { findMinioFormat } from "../../server/deployments/data_dir.ts";
import { checkDataDir } from "../../server/deployments/required_data_dir.ts";
import { systemReason } from "../../base/start_error.ts";
import {
  catalogPath,
  clusterPath,
  databaseIdPath,
  isDataDirLocked,
  listWithStaleLog,
} from "../../base/disk/data_dir.ts";
import { findSpace, findSpaceProblem, measureMounts } from "../../base/disk/disk_usage.ts";
import { diskFiles, type DiskSpace } from "../../base/disk/files.ts";
import { describeProblem } from "../../base/problem.ts";
import { GiB } from "../../base/limits.ts";
import { examineBuckets, examineFiles, examineKnownDamage, examinePublicAcls } from "./buckets.ts";
import { findFileSystem, IN_MEMORY, judgeFileSystem } from "./file_system.ts";
import { about, type Finding } from "./finding.ts";
import { examineForeignAcls } from "./foreign_acls.ts";
import { examineMasterKeys } from "./master_keys.ts";
import { judgeSyncs, timeSyncs } from "./sync_speed.ts";

export interface DataDirReport {
  readonly findings: readonly Finding[];
  /** Whether a running zs3 holds the directory's lock. */
  readonly isInUse: boolean;
}

const CLOCK_SLACK_MS = 2_000;

const DATA_DIR = about("data directory");
const CLUSTER_NOT_EXAMINED =
  "the buckets, the other nodes and any database are not examined: run zs3 status";

export async function examineDataDir(config: Config): Promise<DataDirReport> {
  const path = resolveAbsolute(config.dataDir);
  const stat = await statOf(path);
  if (stat instanceof Error) {
    return failedReport(`${path} is not accessible: ${systemReason(stat)}`);
  }
  if (stat !== undefined && !stat.isDirectory) return failedReport(`${path} is not a directory`);
  const refusal = await checkDataDir(config).then(() => undefined, systemReason);
  if (refusal !== undefined) return failedReport(refusal);
  const isInUse = stat !== undefined && isDataDirLocked(path);
  const folder = stat === undefined ? await nearestFolder(path) : await realPath(path);
  const findings = [
    stat === undefined
      ? DATA_DIR.ok(`${path} will be created at startup`)
      : await describe(path, stat, isInUse, config),
    judgeSpace(findSpace(folder), config.diskAlertPercent),
    ...Array.from(measureMounts(path), ([name, space]) => {
      const finding = judgeSpace(space, config.diskAlertPercent);
      return { ...finding, text: `${name}: ${finding.text}` };
    }),
    ...await probeDisk(folder, config),
  ];
  if (config.cluster !== undefined) {
    findings.push(about("cluster").note(CLUSTER_NOT_EXAMINED));
    if (stat !== undefined) findings.push(await judgeClockByFiles(path));
  } else if (stat !== undefined) {
    findings.push(examineBuckets(path), await judgeClockByFiles(path), ...await examineFiles(path));
    findings.push(...await examineForeignAcls(path));
  }
  // A stale log makes a restored database look damaged, until the next start removes the log.
  const damage = findDatabaseDamage(
    path,
    (file) => hasDamagedPage(file) && !listWithStaleLog(path, diskFiles).includes(file),
  );
  if (damage !== undefined) findings.push(about("damage").bad([damage]));
  findings.push(...examineKnownDamage(path), ...examinePublicAcls(path));
  findings.push(...examineMasterKeys(path, config.encryptionKeys));
  return { findings, isInUse };
}

function failedReport(text: string): DataDirReport {
  return { findings: [DATA_DIR.bad(text)], isInUse: false };
}

/** Returns the file's status, undefined if it does not exist, or the error if `stat` fails. */
function statOf(path: string): Promise<Deno.FileInfo | Error | undefined> {
  const { NotFound } = Deno.errors;
  return Deno.stat(path).catch((error) => error instanceof NotFound ? undefined : error);
}

/** Returns the closest ancestor of `path` that exists. */
async function nearestFolder(path: string): Promise<string> {
  for (let folder = dirname(path);; folder = dirname(folder)) {
    const stat = await statOf(folder);
    if (stat !== undefined || folder === dirname(folder)) return folder;
  }
}

async function describe(
  path: string,
  { mode, uid }: Deno.FileInfo,
  isInUse: boolean,
  { cluster }: Config,
): Promise<Finding> {
  const { ok, note, bad } = DATA_DIR;
  const isNodes = await statOf(clusterPath(path)) !== undefined ||
    await statOf(databaseIdPath(path)) !== undefined;
  const isStandalone = await statOf(catalogPath(path)) !== undefined;
  const kind = isNodes ? "cluster node" : isStandalone ? "standalone server" : "new";
  const text = [
    `${path}, ${kind}`,
    ...(mode === null ? [] : [`mode ${(mode & 0o7777).toString(8).padStart(3, "0")}`]),
    ...(isInUse ? ["locked: a zs3 is running on it"] : []),
  ].join(", ");
  const hasOtherOwner = uid !== null && Deno.build.os !== "windows" && uid !== Deno.uid();
  if (cluster !== undefined && isStandalone && !isNodes) {
    return bad(`${text}, but --distributed is given`);
  }
  if (cluster === undefined && isNodes && !isStandalone) {
    return note(`${text}: pass the node's settings, such as --distributed`);
  }
  const format = await findMinioFormat(path);
  if (format !== undefined) {
    const isServed = format === "fs";
    const what = isServed ? "MinIO's files, without their metadata" : "MinIO's data";
    const advice = shell`zs3 import --from=${path} --data-dir=NEW copies all of it`;
    return (isServed ? note : bad)(`${text}, with ${what}: ${advice}`);
  }
  return hasOtherOwner ? note(`${text}, owned by another user (${uid})`) : ok(text);
}

export function judgeSpace(space: DiskSpace | undefined, alertPercent: number): Finding {
  const { ok, note, bad } = about("free space");
  if (space === undefined) return note("unknown");
  const { totalBytes, freeBytes, reservedBytes = 0, freeFiles } = space;
  const part = freeBytes / (totalBytes - reservedBytes);
  const files = freeFiles === Infinity ? "" : `, ${freeFiles} more files`;
  const text = `${gib(freeBytes)} of ${gib(totalBytes)} (${Math.round(part * 100)} %)${files}`;
  const isOut = freeBytes < GiB / 16 || freeFiles < 1000;
  if (isOut) return bad(`${text}: writes are refused, or soon will be`);
  const problem = findSpaceProblem("the disk", space, alertPercent);
  return problem === undefined ? ok(text) : note(`${text}: ${describeProblem(problem)}`);
}

function gib(bytes: number): string {
  return `${(bytes / GiB).toFixed(1)} GiB`;
}

/** Checks the file system, fsync and file timestamps with a temporary file in `folder`. */
async function probeDisk(folder: string, { durability }: Config): Promise<Finding[]> {
  const fileSystem = await findFileSystem(folder);
  const finding = judgeFileSystem(fileSystem);
  const { bad } = about("writing");
  let probe: string;
  try {
    probe = await Deno.makeTempFile({ dir: folder, prefix: ".zs3-probe-" });
  } catch (error) {
    return [finding, bad(`this user can't write to ${folder}: ${systemReason(error)}`)];
  }
  try {
    const isInMemory = IN_MEMORY.includes(fileSystem.name ?? "");
    const { isRotating } = fileSystem;
    const medium = { isInMemory, isRotating, isStrict: durability === "strict" };
    return [finding, judgeSyncs(timeSyncs(probe), medium), await judgeFileClock(probe)];
  } catch (error) {
    return [finding, bad(systemReason(error))];
  } finally {
    await Deno.remove(probe);
  }
}

/**
 * Reports clock skew between the file system and this machine. Skew matters because external edits
 * are detected by mtime.
 */
async function judgeFileClock(probe: string): Promise<Finding> {
  const { mtime } = await Deno.stat(probe);
  const aheadMs = (mtime?.getTime() ?? Date.now()) - Date.now();
  const { ok, note } = about("disk's clock");
  if (Math.abs(aheadMs) < CLOCK_SLACK_MS) return ok("the same as this machine's");
  return note(`${seconds(aheadMs)} off this machine's`);
}

/** Detects a clock that was set back, by comparing it with the mtimes of the databases. */
async function judgeClockByFiles(path: string): Promise<Finding> {
  const files = [catalogPath(path), `${catalogPath(path)}-wal`, clusterPath(path)];
  const readTime = (file: string) => Deno.stat(file).then(({ mtime }) => Number(mtime), () => 0);
  const times = await Promise.all(files.map(readTime));
  return judgeClock(Date.now(), Math.max(...times));
}

/**
 * Checks that the clock is plausible. `writtenMs` is the time of the last catalog write, or 0 if
 * there was none.
 */
export function judgeClock(nowMs: number, writtenMs: number): Finding {
  const { ok, bad } = about("clock");
  const now = new Date(nowMs).toISOString();
  if (nowMs < Date.UTC(2026, 0, 1)) {
    return bad(`${now}: the clock is far behind, so request signatures will fail`);
  }
  if (writtenMs > nowMs + CLOCK_SLACK_MS) {
    return bad(`${now}: ${seconds(writtenMs - nowMs)} before the catalog was last written`);
  }
  const since = writtenMs === 0 ? "" : ", after the last write";
  return ok(`${now}${since}; not compared with a time server`);
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(0)} s`;
}
