/**
 * Handles file systems on which a directory can gain an entry without getting a new time. By
 * default, mergerfs shows the times of the first disk that has the directory, and rclone keeps
 * none.
 */

import { isForeignFileSystem } from "../../base/disk/file_system_types.ts";
import { unlessUnavailable } from "../../base/disk/files.ts";
import { glance } from "../../base/disk/lookups.ts";
import type { FileTree } from "../files/file_tree.ts";

/** Returns false for such a file system, and for a missing disk, which may have one. */
export async function keepsFolderTimes(tree: FileTree, bucket: string): Promise<boolean> {
  const path = tree.bucketPath(bucket);
  const isTrusted = (): boolean =>
    !isForeignFileSystem(path) &&
    tree.findBucket(bucket) !== undefined;
  return Deno.build.os !== "linux" || await glance(() => unlessUnavailable(isTrusted)) === true;
}
