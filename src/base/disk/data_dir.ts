/**
 * Ensures that a data directory is used by one process, and only by the kind of deployment that
 * created it.
 */

import { shell } from "../shell.ts";
import { StartError } from "../start_error.ts";
import type { Files } from "./files.ts";
import { statePath } from "./state_names.ts";
import { areNested } from "./paths.ts";
import { readSmallFile } from "./small_files.ts";

/** The byte of SQLite's file header that is 2 in WAL mode, and otherwise 1. */
const WRITE_VERSION_OFFSET = 18;

export function catalogPath(dataDir: string): string {
  return statePath(dataDir, "catalog.db");
}

/** Returns the path of a backup's empty file that belongs to the user of the original server. */
export function serverUserPath(backup: string): string {
  return statePath(backup, "server_user");
}

/** Returns the path of the database that holds a cluster node's records. */
export function clusterPath(dataDir: string): string {
  return statePath(dataDir, "cluster.db");
}

/**
 * Returns the path of the file that identifies the PostgreSQL database indexing this node's blocks.
 */
export function databaseIdPath(dataDir: string): string {
  return statePath(dataDir, "database_id");
}

/**
 * Throws if the data directory belongs to a server with `--index`. Without that database, its
 * blocks would be collected as garbage.
 */
function refuseDatabases(dataDir: string, files: Files): void {
  if (files.stat(databaseIdPath(dataDir)) === undefined) return;
  throw new Error(
    `the data directory ${dataDir} belongs to a server with --index (it has .index/database_id): start it with --distributed and the same --index`,
  );
}

/** Throws if the data directory belongs to a server without `--index`. */
export function requireDatabaseNode(dataDir: string, files: Files): void {
  const found = (["catalog.db", "cluster.db"] as const)
    .find((name) => files.stat(statePath(dataDir, name)) !== undefined);
  if (found === undefined) return;
  throw new Error(
    `the data directory ${dataDir} belongs to a zs3 without --index (it has .index/${found}): copy its objects into a new data directory with ` +
      shell`zs3 import --from=${dataDir} --data-dir=NEW --distributed --index=URL`,
  );
}

/** Throws if the data directory belongs to a cluster node. */
export function requireStandalone(dataDir: string, files: Files): void {
  refuseDatabases(dataDir, files);
  if (files.stat(clusterPath(dataDir)) === undefined) return;
  throw new Error(
    `the data directory ${dataDir} belongs to a cluster node (it has .index/cluster.db): start it with --distributed`,
  );
}

/** Throws if the data directory belongs to a standalone server or to a server with `--index`. */
export function requireClusterNode(dataDir: string, files: Files): void {
  refuseDatabases(dataDir, files);
  if (files.stat(clusterPath(dataDir)) !== undefined) return;
  if (files.stat(catalogPath(dataDir)) === undefined) return;
  throw new Error(
    `the data directory ${dataDir} belongs to a standalone zs3 (it has .index/catalog.db): copy its objects into a new data directory with ` +
      shell`zs3 import --from=${dataDir} --data-dir=NEW`,
  );
}

export class DataDirInUse extends Error {
  /** `fact` is the message without its advice, which suits only the start of a server. */
  constructor(readonly fact: string) {
    super(`${fact}. Each server needs its own --data-dir`);
  }
}

/**
 * Locks the data directory until the result is disposed. `.index` must exist. Throws if another
 * process holds the lock. The holder of the lock never opens a database with a stale log.
 */
export function lockDataDir(dataDir: string, files: Files): Disposable {
  const path = statePath(dataDir, "lock");
  const lock = files.lock(path);
  if (lock === undefined) {
    throw new DataDirInUse(`the data directory ${dataDir} is in use by another zs3 process`);
  }
  try {
    for (const database of listWithStaleLog(dataDir, files)) {
      for (const suffix of ["-shm", "-wal"]) files.remove(database + suffix);
    }
    return lock;
  } catch (error) {
    lock[Symbol.dispose]();
    throw error;
  }
}

/**
 * Leaves an empty write-ahead log next to each database of a stopped server. If a copy of this
 * directory is later put over that of a killed server, these files replace the logs of that server,
 * which SQLite would otherwise apply to the older databases.
 */
export function leaveEmptyLogs(dataDir: string, files: Files): void {
  try {
    for (const { name } of files.readDirectorySync(`${dataDir}/.index`)) {
      const log = statePath(dataDir, "FILE-wal", name);
      // A reader may still use the real log.
      if (name.endsWith(".db") && files.stat(log) === undefined) files.create(log, 0o600).close();
    }
  } catch {
    // A failed disk does not prevent a stop.
  }
}

/** Lets a command that takes no lock see the same databases as the next server. */
export function removeStaleLogs(dataDir: string, files: Files): void {
  if (isDataDirLocked(dataDir) || listWithStaleLog(dataDir, files).length === 0) return;
  lockDataDir(dataDir, files)[Symbol.dispose]();
}

/**
 * Returns the databases that a backup has replaced, while the write-ahead log of a killed server
 * has stayed. SQLite would apply that log to the backup. A backup's database is not in WAL mode, so
 * it has no log of its own.
 *
 * This process must not have the databases open, because closing a file releases its POSIX locks.
 */
export function listWithStaleLog(dataDir: string, files: Files): string[] {
  return [catalogPath(dataDir), clusterPath(dataDir)].filter((path) =>
    files.stat(`${path}-wal`) !== undefined &&
    readSmallFile(files, path, WRITE_VERSION_OFFSET + 1)?.[WRITE_VERSION_OFFSET] === 1
  );
}

/**
 * Returns whether a server holds the lock. The probe takes a shared lock and releases it
 * immediately.
 */
export function isDataDirLocked(dataDir: string): boolean {
  try {
    using file = Deno.openSync(statePath(dataDir, "lock"), { read: true });
    if (!file.tryLockSync(false)) return true;
    file.unlockSync();
    return false;
  } catch {
    return false; // The lock file does not exist yet, or is not readable.
  }
}

/** Throws StartError if one of the two absolute paths contains the other. */
export function refuseOverlap(source: string, target: string | undefined): void {
  if (target === undefined || !areNested(source, target)) return;
  throw new StartError(
    `${source} and ${target} must be separate directories, and neither may contain the other`,
  );
}
