/** Finds the next step of a chain of symbolic links. `FileTree` knows only where a chain ends. */

import { posix } from "node:path";
import { unlessUnavailable } from "../../base/disk/files.ts";
import { glance } from "../../base/disk/lookups.ts";
import { parentOf } from "../../base/disk/paths.ts";
import type { KeyAddress } from "../../store/object_store.ts";
import type { FileTree } from "./file_tree.ts";
import { keyToPath, pathToKey } from "./key_path.ts";

/** Implements `FolderTree.findNextLink`. A failing disk must not fail the listing that asks. */
export async function findNextLink(tree: FileTree, link: KeyAddress): Promise<string | undefined> {
  return await glance(() => unlessUnavailable(() => readNextLink(tree, link)));
}

function readNextLink(tree: FileTree, { bucket, key }: KeyAddress): string | undefined {
  const path = tree.absolute(bucket, keyToPath(key));
  const target = tree.files.findDetails(path)?.target;
  if (target === undefined) return undefined;
  const next = posix.relative(tree.bucketPath(bucket), posix.resolve(parentOf(path), target));
  // A path outside the bucket has no key.
  const nextKey = pathToKey(next)?.key;
  return nextKey && tree.findEntry(bucket, next)?.kind === "symlink" ? nextKey : undefined;
}
