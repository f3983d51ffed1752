/** Creates the directories for a folder whose files are moved or copied one by one. */

import { TimeSlice } from "../../base/async/concurrency.ts";
import { narrowForMove } from "../../base/disk/acl.ts";
import { applyUmask } from "../../base/disk/file_access.ts";
import { type FileAccess, ignoreDenied } from "../../base/disk/files.ts";
import { look } from "../../base/disk/lookups.ts";
import { parentOf, parentsOf } from "../../base/disk/paths.ts";
import type { KeyAddress } from "../../store/object_store.ts";
import { EntryMoves } from "../files/entry_moves.ts";
import { findPathAccess, makeFolder, makeFolderWithAccess } from "../files/file_steps.ts";
import { hasOwnAccess } from "../files/folder_access.ts";
import { directoryToPrefix, entryToPath } from "../files/key_path.ts";
import { choosePath } from "../files/new_paths.ts";
import type { FileStoreContext } from "./file_store_context.ts";

/** Implements `FolderTree.copyFolders`. */
export async function copyFolders(
  context: FileStoreContext,
  from: KeyAddress,
  to: KeyAddress,
): Promise<void> {
  const { bucket } = from;
  const turn = new TimeSlice();
  const waiting = [from.key];
  for (let key = waiting.pop(); key !== undefined; key = waiting.pop()) {
    if (turn.isOver) await turn.rest();
    const subfolders = await listSubfolders(context, { bucket, key }).catch(ignoreDenied);
    if (subfolders === undefined) continue;
    const target = { ...to, key: to.key + key.slice(from.key.length) };
    // A move into the parent folder can create subfolders of its own source.
    const isInSource = to.bucket === bucket && target.key.startsWith(from.key);
    if (isInSource || !await copyFolder(context, { bucket, key }, target)) continue;
    for (const prefix of subfolders) waiting.push(prefix);
  }
}

/** Returns the prefixes of a folder's direct subfolders, or undefined if the folder is missing. */
async function listSubfolders(
  { files, tree }: FileStoreContext,
  { bucket, key }: KeyAddress,
): Promise<string[] | undefined> {
  const path = entryToPath(key);
  if (await look(() => tree.findFolder(bucket, path)) === undefined) return undefined;
  const prefixes: string[] = [];
  for await (const { name, kind } of files.readDirectory(tree.absolute(bucket, path))) {
    const isFolder = kind === "directory" && !tree.isIgnored(bucket, `${path}/${name}`);
    const prefix = isFolder ? directoryToPrefix(`${path}/${name}`) : undefined;
    if (prefix?.endsWith("/")) prefixes.push(prefix);
  }
  return prefixes;
}

/** Returns whether the new folder exists afterwards. An existing one keeps its access. */
async function copyFolder(
  context: FileStoreContext,
  from: KeyAddress,
  to: KeyAddress,
): Promise<boolean> {
  const { files, folders, isStrict, tree } = context;
  const { bucket, key } = to;
  const path = entryToPath(key);
  if (await look(() => tree.findFolder(bucket, path)) !== undefined) return true;
  await folders.prepareWrite(bucket, key);
  const absolute = tree.absolute(bucket, path);
  // The write of the first object decides whether a file with one of these names gives way.
  const isFree = await look(() =>
    parentOf(choosePath(tree, bucket, `${key}x`)) === path &&
    [...parentsOf(path), path].every((it) =>
      (files.statExpected(tree.absolute(bucket, it))?.kind ?? "directory") === "directory"
    )
  );
  if (!isFree) return false;
  const made = await new EntryMoves(tree, bucket).makeParents(path);
  const access = await findKeptAccess(context, from, to);
  if (access === undefined) await tree.run(bucket, makeFolder, bucket, absolute);
  else await tree.run(bucket, makeFolderWithAccess, absolute, access);
  for (const folder of isStrict ? [...made, path] : []) {
    await tree.folderSyncs.sync(tree.absolute(bucket, parentOf(folder)));
  }
  return true;
}

/**
 * Returns the access that a rename would leave to the folder. Returns undefined for a folder with
 * the usual access, whose copy inherits from its new parent.
 */
async function findKeptAccess(
  { files, tree }: FileStoreContext,
  from: KeyAddress,
  to: KeyAddress,
): Promise<FileAccess | undefined> {
  const source = tree.absolute(from.bucket, entryToPath(from.key));
  const access = await look(() => files.findAccess(source));
  if (access === undefined) return undefined;
  const isUsual = access.mode === applyUmask(0o777) &&
    !await look(() => hasOwnAccess(files, source));
  if (isUsual) return undefined;
  const findParents = async ({ bucket, key }: KeyAddress): Promise<FileAccess[]> =>
    (await tree.run(bucket, findPathAccess, bucket, key.slice(0, -1))).folders;
  return narrowForMove(access, await findParents(from), await findParents(to));
}
