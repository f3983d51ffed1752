/**
 * Lets files inherit the access that their folder specifies, such as a setgid group or a default
 * ACL. The operating system applies those only when a file is created, and not when it is renamed.
 * Every new file is therefore created in its folder, even if it is then filled in `.tmp`.
 *
 * In a served folder, a setgid directory that its group may write is a shared one. The group may
 * then also write the new entries, whatever the umask, unless a default ACL decides that.
 */

import { groupRightsOf, inheritAcl } from "../../base/disk/acl.ts";
import { applyUmask, SETGID, succeeds } from "../../base/disk/file_access.ts";
import { type FileAccess, type Files, isDenied, type OpenFile } from "../../base/disk/files.ts";
import { isDeep, join, parentOf, parentsOf } from "../../base/disk/paths.ts";
import type { KeyAddress } from "../../store/object_store.ts";
import type { FileTree } from "./file_tree.ts";
import { keyToPath } from "./key_path.ts";
import { NEW_FILE } from "./temp_files.ts";
import { choosePath } from "./new_paths.ts";

export const STICKY = 0o1000;

/**
 * Creates an empty temp file with the access of a new file of the key, unless the temp file exists.
 * If that fails, for example on a file system without hard links, the caller creates a plain one.
 */
export function inheritAccess(tree: FileTree, { bucket, key }: KeyAddress, temp: string): void {
  const { files } = tree;
  const to = tree.temps.path(temp);
  try {
    if (files.stat(to, true) !== undefined) return;
    if (!tree.temps.mounts.has(bucket)) tree.temps.restoreFolder();
    const path = newFilePath(tree, bucket, choosePath(tree, bucket, key));
    tree.names.preservingMtime(path, () => {
      createNewFile(files, path).close();
      try {
        if (isShared(tree, bucket, parentOf(path))) addRights(files, path, 0o060);
        // Unlike a rename, a link cannot replace a file to which another part is being written.
        files.link(path, to);
      } finally {
        files.remove(path);
      }
    });
  } catch {
    // Materializing the key reports a folder that is not writable.
  }
}

/** Creates a folder of a bucket at an absolute path. */
export function makeKeyFolder(tree: FileTree, bucket: string, path: string): void {
  const { files } = tree;
  if (!files.makeDirectory(path) || !isShared(tree, bucket, parentOf(path))) return;
  if (!addRights(files, path, 0o070) || (files.findAccess(path)?.mode ?? 0) & SETGID) return;
  // A chmod by a user outside the group has cleared the setgid bit, which matters more.
  if (files.removeDirectory(path)) files.makeDirectory(path);
}

/** Returns whether a new file of the key would get more rights than the umask gives. */
export function isInSharedFolder(tree: FileTree, { bucket, key }: KeyAddress): boolean {
  return tree.places.folders.has(bucket) &&
    tree.inBatch(() => isShared(tree, bucket, parentOf(newFilePath(tree, bucket, keyToPath(key)))));
}

function isShared(tree: FileTree, bucket: string, folder: string): boolean {
  const { files, places } = tree;
  // The mode rules out most folders without a read of their ACLs.
  const mayBeShared = places.folders.has(bucket) && (tree.statFolder(folder)?.mode ?? 0) & SETGID;
  const access = mayBeShared ? files.findAccess(folder) : undefined;
  return access !== undefined && isSharedByGroup(access);
}

function isSharedByGroup(folder: FileAccess): boolean {
  return (folder.mode & (SETGID | STICKY)) === SETGID && groupRightsOf(folder) === 0o7 &&
    folder.defaultAcl === undefined;
}

/** Adds rights to a new entry whose mode the umask has set. Returns whether it did. */
function addRights(files: Files, path: string, rights: 0o060 | 0o070): boolean {
  const mode = files.findAccess(path)?.mode ?? 0;
  const isFromUmask = (mode & 0o777) === applyUmask(rights === 0o070 ? 0o777 : 0o666);
  return isFromUmask && (mode & rights) !== rights &&
    succeeds(() => files.setMode(path, mode | rights));
}

/**
 * Returns the absolute path at which to create the file that will be moved to the relative `path`.
 * It is in the innermost folder that exists, from which missing folders inherit too.
 */
export function newFilePath(tree: FileTree, bucket: string, path: string): string {
  const root = tree.bucketPath(bucket);
  const own = parentOf(path);
  if (isDeep(own) && tree.findFolder(bucket, own)) return `${root}/${own}/${NEW_FILE}`;
  let folder = root;
  for (const parent of parentsOf(path)) {
    if (tree.statFolder(`${root}/${parent}`)?.kind !== "directory") break;
    folder = `${root}/${parent}`;
  }
  return `${folder}/${NEW_FILE}`;
}

/** Creates the file at a path from `newFilePath`, replacing one that a crash has left. */
export function createNewFile(files: Files, path: string, mode?: number): OpenFile {
  try {
    return files.create(path, mode);
  } catch (error) {
    if (!(error instanceof Deno.errors.AlreadyExists)) throw error;
    files.remove(path);
    return files.create(path, mode);
  }
}

/** Removes the new file that a crash may have left in a folder of the bucket. */
export function removeNewFile(tree: FileTree, bucket: string, folder: string): void {
  const path = join(folder, NEW_FILE);
  try {
    if (tree.findEntry(bucket, path) === undefined) return;
    const absolute = `${tree.bucketPath(bucket)}/${path}`;
    tree.names.preservingMtime(absolute, () => tree.files.remove(absolute));
  } catch {
    // The file is not served, and the next write to the folder replaces it.
  }
}

/** Removes the folder at this absolute path, unless it is protected, used or has its own access. */
export function removeUnused({ files, names }: FileTree, folder: string): boolean {
  try {
    return !hasOwnAccess(files, folder) &&
      names.preservingMtime(folder, () => files.removeDirectory(folder));
  } catch (error) {
    if (isDenied(error)) return false;
    throw error;
  }
}

/**
 * Returns whether the folder at this absolute path has permissions that it would not get back if it
 * were removed and created again.
 */
export function hasOwnAccess(files: Files, folder: string): boolean {
  const own = files.findAccess(folder);
  const parent = files.findAccess(parentOf(folder));
  if (own === undefined || parent === undefined) return false;
  const groups = parent.mode & SETGID ? [parent.gid] : [parent.gid, Deno.gid()];
  if (!groups.includes(own.gid) || own.defaultAcl !== parent.defaultAcl) return true;
  // A folder with the access of its parent excludes no user whom the parent admits.
  return ![parent, ...listNewFolders(parent)]
    .some(({ mode, acl }) => mode === own.mode && acl === own.acl);
}

/** Returns the modes and ACLs that zs3 and other programs give to a new folder in `parent`. */
function listNewFolders(parent: FileAccess): Pick<FileAccess, "mode" | "acl">[] {
  const { mode, acl } = parent.defaultAcl
    ? inheritAcl(parent.defaultAcl)
    : { mode: applyUmask(0o777), acl: undefined };
  const plain = { mode: mode | parent.mode & SETGID, acl };
  if (!isSharedByGroup(parent)) return [plain];
  // In a shared folder, a subfolder that its group cannot enter has been made private.
  return [{ mode: plain.mode | 0o070 }, ...(mode & 0o010 ? [plain] : [])];
}
