/** Finds the steps of a chain of symbolic links. `FileTree` knows only where a chain ends. */

import { posix } from "node:path";
import { unlessUnavailable } from "../../base/disk/files.ts";
import { glance } from "../../base/disk/lookups.ts";
import { isWithin, nameOf, parentOf } from "../../base/disk/paths.ts";
import type { KeyAddress } from "../../store/object_store.ts";
import type { FileTree } from "./file_tree.ts";
import { keyToPath, pathToKey } from "./key_path.ts";

/** Linux's limit on the links in one path, which also ends a cycle. */
const STEPS_MAX = 40;

/** Implements `FolderTree.listInnerLinks`. A failing disk must not fail the listing that asks. */
export async function listInnerLinks(tree: FileTree, link: KeyAddress): Promise<readonly string[]> {
  const paths = await glance(() => unlessUnavailable(() => followLinks(tree, link))) ?? [];
  return paths.slice(1).flatMap((path) => pathToKey(path)?.key ?? []);
}

/** Returns the relative paths of the link and of those that it leads through, within its bucket. */
function followLinks(tree: FileTree, { bucket, key }: KeyAddress): readonly string[] {
  const { files } = tree;
  const root = files.realPath(tree.bucketPath(bucket));
  const paths: string[] = [];
  for (let path = keyToPath(key); root !== undefined && paths.length < STEPS_MAX;) {
    const link = tree.absolute(bucket, path);
    const target = files.findDetails(link)?.target;
    if (target === undefined) break;
    paths.push(path);
    const next = posix.isAbsolute(target) ? target : `${parentOf(link)}/${target}`;
    // The target's path may contain a link to a folder.
    const folder = files.realPath(parentOf(next));
    if (folder === undefined || !isWithin(root, folder)) break;
    path = posix.relative(root, `${folder}/${nameOf(next)}`);
  }
  return paths;
}
