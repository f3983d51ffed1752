/** The steps with which a restore changes a bucket's disk (see `FileTree.run`). */

import { isWritable, PRIVATE_FOLDER, restoreAccess } from "../../base/disk/file_access.ts";
import { parentsOf } from "../../base/disk/paths.ts";
import type { FileAttributes } from "../../jobs/import_contract.ts";
import type { FolderEntry, Omission } from "../../store/folder_tree.ts";
import type { ObjectRow, VersionRow } from "../../store/rows/catalog_rows.ts";
import type { FileTree } from "../files/file_tree.ts";
import { keyToPath } from "../files/key_path.ts";
import { closeFolders, restoreEntries } from "../files/restored_folders.ts";
import { TreeWriter } from "../files/tree_writer.ts";
import { VersionFiles } from "../files/version_files.ts";

export const RECOVERY_STEPS = [
  makeEntries,
  closeEntries,
  setRootAccess,
  makeMarker,
  placeFile,
  findUnwritable,
];

/** Returns the innermost existing directory above the key's file, if it is not writable. */
export function findUnwritable(tree: FileTree, bucket: string, key: string): string | undefined {
  const path = ["", ...parentsOf(keyToPath(key))].findLast((it) => tree.findFolder(bucket, it));
  const folder = path === undefined ? undefined : tree.absolute(bucket, path);
  return folder === undefined || isWritable(tree.files, folder) ? undefined : folder;
}

export function makeEntries(
  { files }: FileTree,
  root: string,
  entries: readonly FolderEntry[],
): Promise<Omission[]> {
  return restoreEntries(files, root, entries);
}

export function closeEntries({ files }: FileTree, root: string): void {
  closeFolders(files, root);
}

export function setRootAccess(
  { files }: FileTree,
  root: string,
  access: Parameters<typeof restoreAccess>[2],
): string | undefined {
  return restoreAccess(files, root, access);
}

/** Creates the bucket's directory, its temp directory, and the marker at the absolute `path`. */
export function makeMarker({ files, places, temps }: FileTree, bucket: string, path: string): void {
  files.makeDirectory(places.pathOf(bucket));
  files.makeDirectory(temps.folder(bucket), PRIVATE_FOLDER);
  files.makeDirectory(path);
}

/** Makes `temp` the row's file. Returns the directories to sync, and what could not be set. */
export function placeFile(
  tree: FileTree,
  row: ObjectRow | VersionRow,
  temp: string,
  access: FileAttributes | undefined,
): { changed: readonly string[]; unset: string | undefined } {
  const { files } = tree;
  const { bucket, key } = row;
  const finish = (path: string | undefined, changed: readonly string[]) => ({
    changed,
    unset: path && access && restoreAccess(files, path, access),
  });
  if ("id" in row) {
    const { name, changed } = new VersionFiles(tree).makePlace(bucket, key, row.id);
    files.rename(temp, name);
    return finish(name, changed);
  }
  const moved = new TreeWriter(tree).move(bucket, key, temp, tree.findFile(bucket, key));
  return finish(moved.file, moved.touched);
}
