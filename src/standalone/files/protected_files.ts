/**
 * Asks the file system whether a key's file may be changed, before the change is committed. A mode
 * never refuses a change, because it misleads with ACLs, capabilities and network shares.
 */

import { errorCodeOf, type FileStat, isDenied } from "../../base/disk/files.ts";
import { join, parentOf, parentsOf } from "../../base/disk/paths.ts";
import { S3Error, unlessThrown } from "../../base/errors.ts";
import type { FileTree } from "./file_tree.ts";
import { createNewFile, newFilePath, STICKY } from "./folder_access.ts";
import { keyToPath } from "./key_path.ts";
import { probeBucket } from "./bucket_mounts.ts";
import { choosePath } from "./new_paths.ts";

let ownUid: number | null | undefined;

/**
 * Returns whether the file system forbids the change of the key's file. This is a lookup.
 *
 * A "thorough" check also finds an immutable file in a folder that the server owns, but would add a
 * tenth to the CPU time of an upload. A "cached" one may be 100 ms old.
 */
export function isProtected(
  tree: FileTree,
  bucket: string,
  key: string,
  depth: "cached" | "usual" | "thorough" = "usual",
  change: "write" | "remove" = "write",
): boolean {
  if (Deno.build.os === "windows") return false;
  if (tree.disks.isAsked(bucket)) {
    return tree.disks.ask(bucket, isProtected.name, bucket, key, depth, change);
  }
  const { files, names, permittedFolders } = tree;
  try {
    const path = keyToPath(key);
    const folder = `${bucket}/${parentOf(path)}`;
    if (depth === "cached" && permittedFolders.has(folder)) return false;
    const { mode = 0, uid, ino } = findInnermostFolder(tree, bucket, path) ?? {};
    const isOwn = uid === (ownUid ??= Deno.uid()) && (mode & 0o300) === 0o300;
    if (depth === "thorough" || (!isOwn && mode & STICKY)) {
      const kind = tree.findEntry(bucket, path, true)?.kind ?? "directory";
      // This cannot remove a file, but Linux first checks all that an unlink needs, including the
      // sticky bit and the immutable flag.
      if (kind !== "directory") files.removeDirectory(tree.absolute(bucket, path));
    }
    if (isOwn) {
      permittedFolders.add(folder);
      return false;
    }
    const state = `${ino} ${uid} ${mode} ${folder}`;
    if (permittedFolders.has(state) || tree.findBucket(bucket) === undefined) return false;
    const probe = newFilePath(tree, bucket, choosePath(tree, bucket, key));
    try {
      names.preservingMtime(probe, () => {
        createNewFile(files, probe).close();
        files.remove(probe);
      });
    } catch (error) {
      const mayBeRemovable = change === "remove" && errorCodeOf(error) === "EROFS";
      if (mayBeRemovable && isLinkable(tree, bucket, key, probe)) return false;
      throw error;
    }
    permittedFolders.add(state);
    return false;
  } catch (error) {
    return isProtection(tree, bucket, error); // The change itself reports any other error.
  }
}

/**
 * Returns whether the error comes from a missing permission, or from a read-only mount or snapshot
 * inside a served folder. A whole disk that is read-only is a fault instead.
 */
export function isProtection(tree: FileTree, bucket: string, error: unknown): boolean {
  if (errorCodeOf(error) !== "EROFS") return isDenied(error);
  return tree.places.folders.has(bucket) &&
    unlessThrown(Error, () => probeBucket(tree, bucket)) !== undefined;
}

/** Returns the error for a change that the file system does not permit. */
export function changeDenied(): S3Error {
  const message = "The server's user is not permitted to change this file or its folder.";
  return new S3Error("AccessDenied", { message, cause: new Deno.errors.PermissionDenied(message) });
}

/**
 * Examines a file whose folder refuses new files with EROFS. mergerfs does that on a read-only
 * branch, but also on one that is marked NC, where it still allows links and removals. Linux lets
 * no user link another's file without write access, so that file counts as read-only.
 */
function isLinkable(tree: FileTree, bucket: string, key: string, probe: string): boolean {
  const { files, names } = tree;
  const found = tree.findFile(bucket, key);
  let isLinked = false;
  names.preservingMtime(probe, () => {
    isLinked = found !== undefined && files.link(found.path, probe);
    if (isLinked) files.remove(probe);
  });
  return isLinked;
}

function findInnermostFolder(tree: FileTree, bucket: string, path: string): FileStat | undefined {
  const root = tree.bucketPath(bucket);
  let found = tree.statFolder(join(root, parentOf(path)));
  for (const parent of found?.kind === "directory" ? [] : ["", ...parentsOf(path)]) {
    const stat = tree.files.stat(join(root, parent), true);
    if (stat?.kind !== "directory") break;
    found = stat;
  }
  return found;
}
