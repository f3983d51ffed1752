/**
 * Manages the target directory of a backup. A backup is written to `PATH.zs3-partial` and renamed
 * when it is complete. Only a backup that zs3 created, and that no server has used since, is ever
 * replaced or removed. All temporary names start with `PATH.zs3-`, because the contents of a
 * directory do not distinguish a leftover from a backup that the user has set aside.
 */

import { basename, dirname } from "node:path";
import { PRIVATE_FOLDER } from "../../base/disk/file_access.ts";
import { diskFiles, isDiskFull } from "../../base/disk/files.ts";
import { realPath, resolveAbsolute } from "../../base/disk/system_paths.ts";
import { refuseOverlap } from "../../base/disk/data_dir.ts";
import { shell } from "../../base/shell.ts";
import { exists } from "../../server/deployments/data_dir.ts";
import { StartError, systemReason } from "../../base/start_error.ts";
import { BucketPlaces } from "../../standalone/files/bucket_places.ts";
import { moveKept } from "../../standalone/maintenance/kept_folder.ts";
import { findUnmountedReason } from "../../base/disk/fstab.ts";
import { type StateFile, stateFile } from "../../base/disk/state_file.ts";
import { type StateName, statePath } from "../../base/disk/state_names.ts";

/**
 * The marker file of a backup. It records the source, and the size and mtime of the database, which
 * reveal whether a server has since used the backup.
 */
interface Mark {
  readonly format: 1;
  readonly of: string;
  readonly made: string;
  readonly database: { readonly name: StateName; readonly size: number; readonly mtimeMs: number };
}

const UNFINISHED = ".zs3-unfinished-backup";
const LOCK_ATTEMPTS_MAX = 5;

/** The absolute paths of one backup. Disposing it lets the next backup begin. */
export interface BackupDirectory extends Disposable {
  /** The finished backup. */
  readonly path: string;
  /** The staging directory. */
  readonly target: string;
  /** The earlier backup that this one will replace, if there is one. */
  readonly previous: string | undefined;
}

/**
 * Locks the backup, and removes the staging directory of a failed run. Throws StartError if the
 * target overlaps the data directory, is being written by another backup, or holds anything but an
 * unused backup.
 */
export async function beginBackup(to: string, dataDir: string): Promise<BackupDirectory> {
  const unmounted = findUnmountedReason(to);
  if (unmounted !== undefined) throw new StartError(unmounted);
  const path = await absolute(to);
  refuseOverlap(path, dataDir);
  for (const folder of new BucketPlaces(diskFiles, dataDir).folders.values()) {
    refuseOverlap(path, folder.path);
  }
  using held = new DisposableStack();
  held.use(lockBackup(path));
  await finishReplacing(path);
  const previous = await findReplaceable(path) ? path : undefined;
  // Releases up to 0.9.0 staged a backup here.
  const marker = await Deno.lstat(`${path}.partial/${UNFINISHED}`).catch(() => undefined);
  if (marker !== undefined) await removeUnfinished(`${path}.partial`);
  const target = `${path}.zs3-partial`;
  await removeUnfinished(target);
  const lock = held.move();
  return { path, target, previous, [Symbol.dispose]: () => lock.dispose() };
}

/** Creates an empty staging directory. */
export async function createStaging(target: string): Promise<void> {
  // The backup does not have the permissions of the source's folders.
  await Deno.mkdir(target, { recursive: true, mode: PRIVATE_FOLDER });
  await Deno.writeTextFile(`${target}/${UNFINISHED}`, "");
  for (const name of [".index", ".tmp"]) {
    await Deno.mkdir(`${target}/${name}`, { mode: PRIVATE_FOLDER });
  }
}

/** Marks the backup as complete and moves it into place, replacing any earlier backup. */
export async function finishBackup(
  { path, target, previous }: BackupDirectory,
  dataDir: string,
  databaseName: StateName,
): Promise<void> {
  const database = await stateOf(target, databaseName);
  const mark: Mark = { format: 1, of: dataDir, made: new Date().toISOString(), database };
  await markFile(target).saveText(`${JSON.stringify(mark, undefined, 2)}\n`);
  await Deno.remove(`${target}/${UNFINISHED}`);
  await diskFiles.sync(target);
  if (previous !== undefined) await Deno.rename(path, oldOf(path));
  await Deno.rename(target, path);
  await diskFiles.sync(dirname(path));
  if (previous !== undefined) await removeReplaced(path);
}

async function removeReplaced(path: string): Promise<void> {
  try {
    await moveKept(diskFiles, oldOf(path), path);
  } catch (cause) {
    if (!isDiskFull(cause)) throw cause;
    throw new StartError(
      `the disk of ${path} is full, so some deleted or replaced files are still in ` +
        `${oldOf(path)}: free some space, and the next backup moves them`,
      { cause },
    );
  }
  await removeUnfinished(oldOf(path));
}

/**
 * Keeps other backups out of `path` and its staging directory, with a file that it then removes.
 */
function lockBackup(path: string): Disposable {
  const name = `${path}.zs3-lock`;
  for (let attempt = 0; attempt < LOCK_ATTEMPTS_MAX; attempt++) {
    const before = diskFiles.stat(name);
    using held = new DisposableStack();
    if (held.use(diskFiles.lock(name)) === undefined) break;
    // The last holder may have removed the file that this process has locked.
    if (before === undefined || before.ino !== diskFiles.stat(name)?.ino) continue;
    held.defer(() => void diskFiles.remove(name));
    return held.move();
  }
  throw new StartError(`another zs3 backup is writing to ${path}, so this one was not made`);
}

async function absolute(to: string): Promise<string> {
  const parent = dirname(to);
  const name = basename(to);
  if (["", ".", ".."].includes(name)) {
    throw new StartError(shell`--to=${to} does not name a directory`);
  }
  try {
    await Deno.mkdir(parent, { recursive: true });
    return resolveAbsolute(await realPath(parent), name);
  } catch (cause) {
    throw new StartError(`${parent} can't hold a backup: ${systemReason(cause)}`, { cause });
  }
}

/** Recovers from a run that was interrupted while it replaced the previous backup. */
async function finishReplacing(path: string): Promise<void> {
  const old = oldOf(path);
  if (readMark(old) === undefined) {
    if (readMark(path) !== undefined) await removeUnfinished(old);
  } else if (await exists(path)) await removeReplaced(path);
  else await Deno.rename(old, path);
}

/**
 * Returns whether `path` holds an earlier backup. Throws StartError if it holds other files, or a
 * backup that a server has used.
 */
async function findReplaceable(path: string): Promise<boolean> {
  if (!await exists(path) || await isEmpty(path)) return false;
  if (readMark(path) === undefined) {
    throw new StartError(
      `${path} is not a backup: set --to to a new directory or to an earlier backup`,
    );
  }
  if (await isUnusedBackup(path)) return true;
  throw new StartError(
    `${path} is a backup that a server has since used, so it is not replaced: set --to to another directory`,
  );
}

/** Returns whether the directory is a backup, or a copy of one, that no server has opened. */
export async function isUnusedBackup(path: string): Promise<boolean> {
  const mark = readMark(path);
  if (mark === undefined) return false;
  const { name, size, mtimeMs } = mark.database;
  const now = await stateOf(path, name).catch(() => undefined);
  // Copying a backup may truncate its mtime to whole seconds.
  const isSameTime = now?.mtimeMs === mtimeMs ||
    now?.mtimeMs === Math.floor(mtimeMs / 1000) * 1000;
  return now?.size === size && isSameTime && !await exists(statePath(path, "FILE-wal", name));
}

/** Removes a failed or replaced backup. Its marker goes last, so that the next run can continue. */
export async function removeUnfinished(partial: string): Promise<void> {
  if (!await exists(partial)) return;
  const isMarked = await exists(`${partial}/${UNFINISHED}`) || readMark(partial) !== undefined;
  // A full disk may have had room for the directory, but not for its marker.
  if (!isMarked && !await isEmpty(partial).catch(() => false)) {
    throw new StartError(`${partial} exists and is not an unfinished backup: move it away`);
  }
  // The target of a symbolic link is not zs3's to delete.
  if ((await Deno.lstat(partial)).isSymlink) return await Deno.remove(partial);
  if (readMark(partial)) {
    // A full disk may refuse even a rename, and only this removal makes room.
    await Deno.rename(markFile(partial).path, `${partial}/${UNFINISHED}`)
      .catch((error) => isDiskFull(error) || Promise.reject(error));
  }
  for (const { name } of await Array.fromAsync(Deno.readDir(partial))) {
    if (name !== UNFINISHED) await Deno.remove(`${partial}/${name}`, { recursive: true });
  }
  await Deno.remove(partial, { recursive: true });
}

function markFile(path: string): StateFile<Mark> {
  return stateFile(diskFiles, path, "backup.json");
}

function readMark(path: string): Mark | undefined {
  const mark = markFile(path).find();
  return mark?.format === 1 ? mark : undefined;
}

async function stateOf(path: string, name: StateName): Promise<Mark["database"]> {
  const { size, mtime } = await Deno.stat(statePath(path, name));
  return { name, size, mtimeMs: mtime?.getTime() ?? 0 };
}

async function isEmpty(path: string): Promise<boolean> {
  for await (const _ of Deno.readDir(path)) return false;
  return true;
}

function oldOf(path: string): string {
  return `${path}.zs3-replaced`;
}
