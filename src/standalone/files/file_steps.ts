/**
 * Small steps for `FileTree.run`, which concern single files and folders. Paths are absolute by
 * default.
 */

import { formatAcl, narrowForMove } from "../../base/disk/acl.ts";
import { applyAccess } from "../../base/disk/file_access.ts";
import {
  type FileAccess,
  type FileStat,
  ifOwner,
  unlessUnreadable,
} from "../../base/disk/files.ts";
import { hasWriter } from "../../base/disk/file_writers.ts";
import { isWithin, parentOf, parentsOf } from "../../base/disk/paths.ts";
import type { ObjectInfo } from "../../store/object_store.ts";
import { readSmallFile } from "./file_object.ts";
import { cannotRename } from "../../store/rename.ts";
import type { FileTree } from "./file_tree.ts";
import { makeKeyFolder, removeUnused } from "./folder_access.ts";
import { unlessThrown } from "../../base/errors.ts";
import { choosePath } from "./new_paths.ts";
import { makeFolder as makeRecordedFolder } from "./restored_folders.ts";

/** Returns the bytes of a small object, or undefined if its file is missing. */
export function readObject(
  { files }: FileTree,
  path: string,
  object: Pick<ObjectInfo, "bucket" | "key" | "size">,
): Uint8Array<ArrayBuffer> | undefined {
  const file = files.open(path);
  return file && readSmallFile(object, file);
}

/** Creates a hard link to a file that has the expected size. Returns whether it did. */
export function linkFile({ files }: FileTree, from: string, to: string, size: number): boolean {
  return files.stat(from)?.size === size && files.link(from, to);
}

/**
 * Returns whether the key's file may be written in place. Another hard link, such as that of a
 * snapshot, must not change with it.
 */
export function mayWriteInPlace(tree: FileTree, bucket: string, key: string): boolean {
  const path = tree.findRecorded(bucket, key, undefined)?.path;
  if (path === undefined) return false;
  using file = unlessThrown(Deno.errors.PermissionDenied, () => tree.files.open(path, true));
  return file !== undefined && tree.files.findDetails(path)?.sharedId === undefined;
}

/** Implements `KeyIndex.isOpenForWriting`. */
export function isOpenForWriting(tree: FileTree, bucket: string, key: string): boolean | undefined {
  const path = tree.findFile(bucket, key)?.path;
  return path === undefined ? false : hasWriter(path);
}

export function renameFile({ files }: FileTree, from: string, to: string): void {
  files.rename(from, to);
}

export function removeFile({ files }: FileTree, path: string): void {
  files.remove(path);
}

export function dateFile({ files }: FileTree, path: string, mtimeMs: number): void {
  ifOwner(() => files.setMtime(path, mtimeMs));
}

export function hasEntry({ files }: FileTree, path: string): boolean {
  return files.statExpected(path) !== undefined;
}

export function makeFolder(tree: FileTree, bucket: string, path: string): void {
  tree.names.lock();
  makeKeyFolder(tree, bucket, path);
}

export function makeFolderWithAccess(tree: FileTree, path: string, access: FileAccess): void {
  const { mode, acl = "", defaultAcl = "" } = access;
  tree.names.lock();
  // The server must be able to fill the folder.
  makeRecordedFolder(tree.files, path, { ...access, mode: mode | 0o700, acl, defaultAcl });
}

/** Removes a folder if it is empty and that is permitted. Returns whether it did. */
export function removeFolder({ files, names }: FileTree, path: string): boolean {
  names.lock();
  return unlessThrown(Error, () => files.removeDirectory(path)) ?? false;
}

/**
 * Removes up to `count` unused folders, from the relative `path` outwards. Returns the folder with
 * which to continue, or "" if there is none.
 */
export function pruneFolders(tree: FileTree, bucket: string, path: string, count: number): string {
  if (tree.findFolder(bucket, path) === undefined) return "";
  let folder = path;
  for (let left = count; left > 0 && folder !== ""; left--, folder = parentOf(folder)) {
    if (!removeUnused(tree, tree.absolute(bucket, folder))) return "";
  }
  return folder;
}

/**
 * Renames a file or folder. It first loses the rights through which users would gain access,
 * because only the `folders` that it leaves have kept them out.
 */
export function renameEntry(
  { files, names }: FileTree,
  from: string,
  to: string,
  folders: Readonly<Record<"left" | "entered", readonly FileAccess[]>>,
  mayReplace: boolean,
): void {
  const before = folders.left.length === 0 ? undefined : files.findAccess(from);
  const after = before && narrowForMove(before, folders.left, folders.entered);
  const setRights = (access: FileAccess | undefined): void => {
    if (access === undefined || after === before) return;
    if (after?.acl === before?.acl) files.setMode(from, access.mode);
    else files.setAcl(from, "access", formatAcl(access));
  };
  names.lock();
  try {
    setRights(after);
  } catch (error) {
    // A copy belongs to the server's user, who can therefore restrict it.
    if (!(error instanceof Deno.errors.PermissionDenied)) throw error;
    throw cannotRename("Only the file's owner can keep it private under the new name");
  }
  try {
    // Deno has no rename that refuses to replace, so this check comes as late as possible.
    if (!mayReplace && files.statExpected(to)) throw new Deno.errors.AlreadyExists(to);
    files.rename(from, to);
  } catch (error) {
    setRights(before);
    throw error;
  }
}

/**
 * Returns the access of the file at `path` or else of the key's file, that of the key's
 * `folders` in its bucket, and that of the `outer` ones above a served folder.
 */
export function findPathAccess(
  tree: FileTree,
  bucket: string,
  key: string,
  path?: string,
): { file: FileAccess | undefined; folders: FileAccess[]; outer: FileAccess[] } {
  const accessOf = (it: string | undefined): FileAccess | undefined =>
    it === undefined ? undefined : unlessUnreadable(() => tree.files.findAccess(it));
  const root = tree.bucketPath(bucket);
  const outer = tree.places.folders.has(bucket) ? parentsOf(root) : [];
  const found = unlessUnreadable(() => tree.findFile(bucket, key))?.path;
  const place = found ?? tree.absolute(bucket, choosePath(tree, bucket, key));
  return {
    file: accessOf(path) ?? accessOf(found),
    folders: parentsOf(place).filter((it) => isWithin(root, it)).flatMap((it) =>
      accessOf(it) ?? []
    ),
    outer: outer.filter((it) => isWithin("/", it)).flatMap((it) => accessOf(it) ?? []),
  };
}

export function setAccess({ files }: FileTree, path: string, access: FileAccess): void {
  applyAccess(files, path, access);
}

/** Creates the target of a copy, and returns its access, which copying overwrites. */
export function beginCopy({ files }: FileTree, path: string): FileAccess | undefined {
  if (files.stat(path) === undefined) files.create(path).close();
  return files.findAccess(path);
}

/** Restores the result of `beginCopy`, and returns the status of the copy. */
export function endCopy(
  { files }: FileTree,
  path: string,
  access: FileAccess | undefined,
): FileStat | undefined {
  applyAccess(files, path, access);
  return files.stat(path);
}

/**
 * See `FolderNames.mark`. Returns undefined if that fails, as it does for another user's folder.
 */
export function backdateFolder({ names }: FileTree, path: string): number | undefined {
  return unlessThrown(Error, () => names.mark(path));
}
