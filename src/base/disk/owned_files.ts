/** Lets root create files on behalf of another user. */

import { lchownSync } from "node:fs";
import type { FileOwner } from "../system_users.ts";
import { succeeds } from "./file_access.ts";
import type { Files } from "./files.ts";

/**
 * Returns a view of the file system whose new entries belong to `owner`. Unlike a process that has
 * switched to that user, the caller can still give them any recorded owner and group afterward.
 */
export function ownedFiles(files: Files, owner: FileOwner): Files {
  const give = <Result>(path: string, result: Result): Result => {
    giveEntry(path, owner);
    return result;
  };
  return {
    ...files,
    create: (path, mode) => give(path, files.create(path, mode)),
    openWritable: async (path) => give(path, await files.openWritable(path)),
    makeDirectory: (path, mode) => files.makeDirectory(path, mode) && give(path, true),
    symlink: (target, path) => give(path, files.symlink(target, path)),
    copy: async (from, to) => give(to, await files.copy(from, to)),
    copySync: (from, to) => give(to, files.copySync(from, to)),
  };
}

/**
 * Gives away an entry of root's, and keeps a group that it has inherited. Follows no link. Returns
 * false if that fails, as on a file system without owners.
 */
export function giveEntry(path: string, owner: FileOwner): boolean {
  return succeeds(() => {
    const { uid, gid } = Deno.lstatSync(path);
    if (uid === 0) lchownSync(path, owner.uid, gid || owner.gid);
  });
}

/** Applies `giveEntry` to a path and to everything below it. */
export function giveTree(path: string, owner: FileOwner): void {
  if (Deno.lstatSync(path).isDirectory) {
    for (const { name } of Deno.readDirSync(path)) giveTree(`${path}/${name}`, owner);
  }
  giveEntry(path, owner);
}
