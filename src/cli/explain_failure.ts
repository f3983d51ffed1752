/** Builds the message with which the program exits after an error. */

import { dirname } from "node:path";
import { isExhausted } from "../base/disk/ballast.ts";
import { findDatabaseDamage, hasDamagedPage } from "../base/disk/database_damage.ts";
import { isDamage } from "../base/disk/database_failure.ts";
import { errorCodeOf, isDiskFull } from "../base/disk/files.ts";
import { ERRORS } from "../base/error_codes.ts";
import { S3Error, unlessThrown } from "../base/errors.ts";
import { isWithin } from "../base/disk/paths.ts";
import { resolveAbsolute } from "../base/disk/system_paths.ts";
import { describeProblem } from "../base/problem.ts";
import { shell } from "../base/shell.ts";
import { systemReason } from "../base/start_error.ts";

/** Deno's message for EACCES. It keeps this form when it is copied from a worker. */
const DENIED = /Permission denied(?: \(os error 13\)[^']*'([^']+)')?/;

/** Adds the path and the remedy for a damaged database, a full disk or a lack of permission. */
export function explainFailure(error: unknown, dataDir: string | undefined): string {
  // SQLite's error does not name the file.
  const damage = dataDir && isDamage(error) && findDatabaseDamage(dataDir, hasDamagedPage);
  if (damage) return describeProblem(damage);
  const reason = systemReason(error);
  if (endsWithFullDisk(reason, error)) {
    const disk = dataDir && isExhausted(dataDir) ? `The disk of ${dataDir} is full. ` : "";
    return `${reason}. ${disk}Free some space, and run the command again`;
  }
  if (error instanceof S3Error && reason === error.code) {
    return `${reason}: ${ERRORS[error.code][1]}`;
  }
  const uid = Deno.uid();
  const gid = Deno.gid();
  const denial = findDenial(error);
  if (!uid || denial === undefined) return reason;
  const denied = denial[1] ?? findForeignData(reason, dataDir, uid);
  if (denied === undefined) return reason;
  const found = findVisible(resolveAbsolute(denied));
  if (found === undefined) return `${reason}. Give user ${uid} access to ${denied}`;
  const { path, owner } = found;
  const start = `${reason}. zs3 runs as user ${uid}, and ${path}`;
  if (owner === uid) return `${start} denies access to its owner: ` + shell`chmod u+rwX ${path}`;
  const fact = `${start} belongs to user ${owner}`;
  const folder = dataDir && resolveAbsolute(dataDir);
  if (!folder || !isWithin(folder, path)) return `${fact}. Give user ${uid} access to it`;
  return `${fact}. Run zs3 as that user (in a container, with ZS3_RUN_AS or --user), or change ` +
    shell`the owner: chown -R ${uid}:${gid ?? ""} ${folder}`;
}

/** Returns whether `reason` ends with the system's report of a full disk, and so has no remedy. */
function endsWithFullDisk(reason: string, error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  if (error instanceof S3Error && error.message !== "") return false;
  if (error.cause !== undefined) return endsWithFullDisk(reason, error.cause);
  // Free space does not help a file that exceeds the file system's size limit.
  return isDiskFull(error) && errorCodeOf(error) !== "EFBIG" &&
    reason.endsWith(systemReason(error));
}

function findDenial(error: unknown): RegExpExecArray | undefined {
  if (!(error instanceof Error)) return undefined;
  return DENIED.exec(error.message) ?? findDenial(error.cause);
}

/**
 * Finds the cause of a denial for which Deno names no path, if the data directory or its `.index`
 * belongs to another user.
 */
function findForeignData(
  reason: string,
  dataDir: string | undefined,
  uid: number,
): string | undefined {
  if (dataDir === undefined || !/^(?:Permission denied|the data directory )/.test(reason)) {
    return undefined;
  }
  const found = findVisible(resolveAbsolute(`${dataDir}/.index`));
  return found?.owner === uid ? undefined : found?.path;
}

/** Returns the path or its nearest ancestor that can be examined, which is what denied access. */
function findVisible(path: string): { path: string; owner: number } | undefined {
  const owner = unlessThrown(Error, () => Deno.statSync(path).uid);
  if (typeof owner === "number") return { path, owner };
  return dirname(path) === path ? undefined : findVisible(dirname(path));
}
