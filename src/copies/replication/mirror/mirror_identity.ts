/**
 * Decides whether a directory is this server's mirror. Two files must hold the same random id: the
 * mark in the mirror, and the grant in the data directory. A bucket's settings only name the path,
 * so a setting that was imported, restored or sent through S3 cannot make zs3 write anywhere.
 * Both files also have a serial that advances while the mirror is in use, which reveals a rollback
 * or a clone of either.
 */

import { hash } from "node:crypto";
import { dirname } from "node:path";
import { findMissingFeature } from "../../../base/disk/catalog_support.ts";
import { catalogPath } from "../../../base/disk/data_dir.ts";
import { SYSTEM_FOLDERS } from "../../../base/disk/disk_names.ts";
import { PRIVATE_FOLDER } from "../../../base/disk/file_access.ts";
import { diskFiles, type FileStat } from "../../../base/disk/files.ts";
import { areNested } from "../../../base/disk/paths.ts";
import { resolveAbsolute } from "../../../base/disk/system_paths.ts";
import { shell } from "../../../base/shell.ts";
import { systemReason } from "../../../base/start_error.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import { findUnmountedReason, resolveLinks } from "../../../base/disk/fstab.ts";
import { type StateFile, stateFile } from "../../../base/disk/state_file.ts";
import { statePath } from "../../../base/disk/state_names.ts";
import { DIVERGED_COPY, FOREIGN_COPY } from "../targets/site.ts";
import { judgeCopy } from "../targets/judge_copy.ts";
import { COPY_DAMAGED } from "../targets/check.ts";
import { describeAbsentMirror } from "../targets/absent_mirror.ts";

/**
 * The file that `zs3 replication add` creates in the directory, to prove access to the machine. No
 * object key maps to this name.
 */
export const MIRROR_REQUEST = "%~mirror-request";
/** The record in the system bucket that lists the source's mirrors. Only a mirror receives it. */
export const MIRROR_TARGETS_KEY = "mirror_targets.json";
/** The code of the RemoteError for a disk that does not respond. */
export const DISK_HANGING = "DiskHanging";
/** The code of the RemoteError for this server's mirror if that was rolled back. */
export const MIRROR_BEHIND = "MirrorBehind";
/** The entries that do not count as contents of a new mirror. */
const IGNORED = [MIRROR_REQUEST, ".index", ".DS_Store", ...SYSTEM_FOLDERS];

export interface SourcePaths {
  readonly dataDir: string;
  /** The directories outside the data directory that are served as buckets. */
  readonly folders: readonly string[];
}

/** The system bucket's record of a mirror. It identifies the mirror, but grants no access. */
export interface Receipt {
  readonly id: string;
  /** Whether the catalog has this state of the record, so that neither was lost or rolled back. */
  readonly isIntact: boolean;
}

interface Mark {
  readonly id: string;
  /** Releases before 0.8.0 wrote no serial. */
  readonly serial?: number;
}

interface Grant extends Mark {
  /** The mirror's path, for the operator. */
  readonly path: string;
  /** Whether the mark may already have the next serial. */
  readonly isAdvancing?: boolean;
  /** The id that the mirror had when this data directory was restored from it. */
  readonly inherited?: string;
}

function grantFile(dataDir: string, path: string): StateFile<Grant> {
  return stateFile(diskFiles, dataDir, "mirror-ID.json", hash("sha256", path).slice(0, 12));
}

export function hasGrant(dataDir: string, path: string): boolean {
  return grantFile(dataDir, path).exists();
}

/** Returns the status of the mark. The kernel answers from its cache, so the disk may sleep. */
export function statMark(path: string): FileStat | undefined {
  return diskFiles.statExpected(markFile(path).path);
}

/**
 * Turns a mirror into an ordinary data directory, which its source no longer writes to. Returns
 * false if the directory is not a mirror.
 */
export async function endMirror(path: string): Promise<boolean> {
  if (statMark(path) === undefined) return false;
  await markFile(path).renameTo(servedFile(path));
  return true;
}

/** Returns the mirror's id. Throws RemoteError unless this data directory may write to it. */
export async function requireOwnMirror(
  source: SourcePaths,
  path: string,
  receipt: Receipt | undefined,
): Promise<string> {
  const grant = readJson<Grant>(grantFile(source.dataDir, path));
  const { id, serial = 0 } = readJson<Mark>(markFile(path)) ?? {};
  const isVouched = receipt?.id === grant?.inherited ||
    (receipt?.id === grant?.id && receipt?.isIntact);
  const standing = judgeCopy(id === undefined ? undefined : { id, serial }, {
    ids: grant === undefined ? [] : [grant.id],
    serial: grant?.serial ?? 0,
    leadMax: grant?.isAdvancing ? 1 : 0,
    lostId: isVouched ? undefined : receipt?.id,
  });
  if (standing === "ahead") throw divergedMirror(path);
  if (grant === undefined) {
    if (id !== undefined) throw foreignMirror(path);
    throw refusal(`${path} was not set up as a mirror on this machine: run zs3 replication add`);
  }
  if (id === undefined && servedFile(path).exists()) {
    throw refusal(
      `a server has been started on ${path}, so it is no longer a mirror: remove this target, and add an empty directory`,
    );
  }
  if (id === undefined) {
    throw new RemoteError("Unreachable", describeAbsentMirror(path), { isRetryable: true });
  }
  refuseNesting(source, path);
  // Taking the mirror over locks out the server that the restore has replaced.
  if (id === grant.inherited) {
    await writeJson(markFile(path), { id: grant.id });
    return grant.id;
  }
  if (standing === "foreign") throw foreignMirror(path);
  if (standing === "behind") {
    const message = `${path} was rolled back: update it with zs3 replication add --all ` +
      shell`--take-over --to=${path} (for the mirror of one bucket, name the bucket instead of --all)`;
    throw new RemoteError(MIRROR_BEHIND, message, { isRetryable: true });
  }
  return id;
}

/**
 * Gives the mirror and the grant the next serial, which locks out every other state of the data
 * directory. A crash between the writes leaves the mirror usable.
 */
export async function advanceSerial(dataDir: string, path: string): Promise<void> {
  const { id, serial = 0 } = readJson<Mark>(markFile(path)) ?? {};
  if (id === undefined) return;
  const grant = grantFile(dataDir, path);
  await writeJson(grant, { path, id, serial, isAdvancing: true } satisfies Grant);
  await writeJson(markFile(path), { id, serial: serial + 1 } satisfies Mark);
  await writeJson(grant, { path, id, serial: serial + 1 } satisfies Grant);
}

/** Creates a mirror in an empty or missing directory. Throws RemoteError if it has contents. */
export async function createMirror(source: SourcePaths, path: string): Promise<void> {
  refuseNesting(source, path);
  const unmounted = findUnmountedReason(path);
  if (unmounted !== undefined) throw refusal(unmounted);
  const isEmpty = diskFiles.readDirectorySync(path).every(({ name }) => IGNORED.includes(name)) &&
    diskFiles.readDirectorySync(`${path}/.index`).every(({ name }) => name.startsWith("mirror."));
  if (!isEmpty) {
    if (statMark(path) !== undefined) throw foreignMirror(path);
    throw refusal(
      `${path} is not empty and is not this server's mirror, so it is not overwritten: ` +
        "choose an empty directory, or restore from this one",
    );
  }
  // The mirror does not have the permissions of the source's folders, so it starts out private.
  if (diskFiles.realPath(path) === undefined) diskFiles.makeDirectory(path, PRIVATE_FOLDER);
  diskFiles.makeDirectory(`${path}/.index`, PRIVATE_FOLDER);
  const missing = await findMissingFeature(diskFiles, statePath(path, "mirror.probe"));
  if (missing !== undefined) {
    diskFiles.removeDirectory(`${path}/.index`);
    throw refusal(`${path} cannot hold a mirror, because ${missing}`);
  }
  const id = crypto.randomUUID();
  await writeJson(markFile(path), { id });
  for (const folder of [path, dirname(path)]) await diskFiles.sync(folder);
  await writeJson(grantFile(source.dataDir, path), { path, id } satisfies Grant);
}

/** Lets a data directory that was restored from the mirror continue it. The mirror is unchanged. */
export async function inheritMirror(dataDir: string, path: string): Promise<void> {
  const inherited = readId(path);
  if (inherited === undefined) return;
  const grant: Grant = { path, id: crypto.randomUUID(), inherited };
  await writeJson(grantFile(dataDir, path), grant);
}

/** Returns whether one directory contains the other, after resolving symbolic links. */
export function overlaps(first: string, second: string): boolean {
  const [a = "", b = ""] = [first, second].map((path) => resolveLinks(resolveAbsolute(path)));
  return areNested(a, b);
}

/** Throws if requests to this or another server could reach the files of a mirror at `path`. */
function refuseNesting({ dataDir, folders }: SourcePaths, path: string): void {
  const links = diskFiles.readDirectorySync(dataDir).filter(({ kind }) => kind === "symlink");
  const own = [dataDir, ...folders, ...links.map(({ name }) => `${dataDir}/${name}`)];
  if (own.some((folder) => overlaps(folder, path))) {
    throw refusal(`${path} overlaps the data directory or a bucket: choose a separate directory`);
  }
  for (let at = resolveLinks(path); at !== dirname(at); at = dirname(at)) {
    if (diskFiles.stat(catalogPath(dirname(at))) === undefined) continue;
    throw refusal(`${path} is inside the data directory ${dirname(at)}: choose a separate one`);
  }
}

export function unwritable(path: string, cause: unknown, code = "Unreachable"): RemoteError {
  const message = `${path} cannot be written: ${systemReason(cause)}`;
  return new RemoteError(code, message, { isRetryable: true, cause });
}

/** The past is not in the catalog, so the advised repair keeps it. */
export function damagedCatalog(path: string): RemoteError {
  const message = `the mirror's catalog ${catalogPath(path)} is damaged or was lost: move ` +
    ".index/catalog.db*, .versions and the buckets' directories out of the mirror, and keep " +
    "them until zs3 has copied everything again";
  return new RemoteError(COPY_DAMAGED, message, { isRetryable: true });
}

function refusal(message: string): RemoteError {
  return new RemoteError("NotMirror", message, { isRetryable: true });
}

function foreignMirror(path: string): RemoteError {
  const message = `${path} is not empty: it holds a different mirror, which is not overwritten`;
  return new RemoteError(FOREIGN_COPY, message, { isRetryable: true });
}

function divergedMirror(path: string): RemoteError {
  const message = `${path} has a state that this data directory has lost, as after a rollback, ` +
    "so it is not overwritten unless you add it again with --take-over";
  return new RemoteError(DIVERGED_COPY, message, { isRetryable: true });
}

function readId(path: string): string | undefined {
  return readJson<Mark>(markFile(path))?.id;
}

/** Throws if the file is damaged, which must not count as missing. */
function readJson<T>(file: StateFile<T>): T | undefined {
  const text = file.findText();
  return text === undefined ? undefined : JSON.parse(text);
}

async function writeJson<T>(file: StateFile<T>, value: T): Promise<void> {
  await file.saveText(`${JSON.stringify(value)}\n`);
}

function markFile(path: string): StateFile<Mark> {
  return stateFile(diskFiles, path, "mirror.json");
}

/** Returns the file that exists once a server has been started on the mirror. */
export function servedFile(path: string): StateFile {
  return stateFile(diskFiles, path, "former-mirror.json");
}
