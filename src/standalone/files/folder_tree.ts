/** Reads the modes, times and empty folders that copies record. */

import { TimeSlice } from "../../base/async/concurrency.ts";
import {
  type FileAttributes,
  type FolderTree,
  type ListedFolder,
  USUAL_FILE_MODE,
  USUAL_FOLDER_MODE,
} from "../../store/folder_tree.ts";
import type { FileStoreContext } from "./file_store_context.ts";
import { directoryToPrefix } from "./key_path.ts";
import { absolutePath, readFolder } from "./tree_walk.ts";

/** An upload's file is dated shortly before its commit, which is not worth a record. */
const TIME_TOLERANCE_MS = 2_000;

export function folderTreeOf(context: FileStoreContext): FolderTree {
  const { tree, journal, folders } = context;
  return {
    findServedFolder: (bucket) => tree.places.folders.get(bucket),
    flush: () => journal.flush(),
    findPath: ({ bucket, key }) =>
      journal.findPending(bucket, key) ? undefined : tree.findFile(bucket, key)?.path,
    async *listFolders(bucket) {
      const paths = [""];
      const turn = new TimeSlice();
      for (let path = paths.pop(); path !== undefined; path = paths.pop()) {
        const folder = await describeFolder(context, bucket, path, paths, turn).catch(ignoreLost);
        if (folder !== undefined) yield folder;
      }
      folders.require(bucket);
    },
  };
}

/** Adds the folder's subfolders to `paths`. */
async function describeFolder(
  { tree, catalog }: FileStoreContext,
  bucket: string,
  path: string,
  paths: string[],
  turn: TimeSlice,
): Promise<ListedFolder | undefined> {
  const root = tree.places.rootOf(bucket);
  const findMode = (at: string, usual: number): number | undefined => {
    if (Deno.build.os === "windows") return usual;
    const own = absolutePath(root, at);
    const mode = root.files.findAccess(own)?.mode;
    // A symbolic link has all permissions, and stands for the file that it leads to.
    return mode === 0o777 ? root.files.findAccess(root.files.realPath(own) ?? own)?.mode : mode;
  };
  const files: FileAttributes[] = [];
  let isEmpty = true;
  for await (const entry of readFolder(root, path)) {
    if (turn.isOver) await turn.rest();
    isEmpty &&= entry.kind !== "file" && entry.kind !== "folder";
    if (entry.kind === "folder") paths.push(entry.path);
    if (entry.kind !== "file") continue;
    const { key } = entry;
    const mode = findMode(entry.path, USUAL_FILE_MODE);
    const row = catalog.read.findObject(bucket, key);
    const isRedated = row !== undefined && Math.abs(row.mtime - row.modified) > TIME_TOLERANCE_MS;
    if (mode === undefined) continue;
    files.push(isRedated ? { key, mode, times: [row.modified, row.mtime] } : { key, mode });
  }
  const [prefix, mode] = [directoryToPrefix(path), findMode(path, USUAL_FOLDER_MODE)];
  // Other directories only hold the escaped names of keys.
  const isFolder = prefix !== undefined && (prefix === "" || prefix.endsWith("/"));
  return isFolder && mode !== undefined ? { prefix, mode, isEmpty, files } : undefined;
}

/** Entries can disappear during the walk, and listings already report the unreadable ones. */
function ignoreLost(error: unknown): undefined {
  const { NotFound, NotADirectory, PermissionDenied } = Deno.errors;
  if ([NotFound, NotADirectory, PermissionDenied].some((kind) => error instanceof kind)) return;
  throw error;
}
