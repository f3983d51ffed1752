/** Finds out whether a bucket's directory is on a mount of its own, and marks it if so. */

import { isOtherFileSystem } from "../../base/disk/files.ts";
import type { FileTree } from "./file_tree.ts";

/**
 * Tests a rename from the temp directory into the bucket's directory. If the rename crosses file
 * systems, the bucket gets its own temp directory. Comparing device numbers would miss bind
 * mounts. Returns whether it has its own, and throws if its directory is not writable.
 */
export function probeBucket(tree: FileTree, bucket: string): boolean {
  if (tree.disks.isAsked(bucket)) return askIfMount(tree, bucket, probeBucket.name);
  const { mounts } = tree.temps;
  // The probe would take the mount point of a missing disk for an ordinary directory.
  if (mounts.has(bucket) && tree.findBucket(bucket) === undefined) {
    throw new Deno.errors.NotFound(`the disk of the bucket ${bucket} is not mounted`);
  }
  const own = tree.temps.folder(bucket);
  const to = `${own}.try`;
  tree.names.preservingMtime(to, () => {
    const isMount = tree.places.folders.has(bucket) || !renameFromTemp(tree, to);
    if (isMount) tree.files.makeDirectory(to);
    try {
      if (isMount) tree.markers.mark(bucket);
      tree.temps.setMount(bucket, isMount);
    } finally {
      tree.files.removeDirectory(to);
    }
  });
  tree.forgetDiskNames(bucket);
  return mounts.has(bucket);
}

/**
 * Adds the bucket to `TempFiles.mounts` if it is a mount point, even if it is never written.
 * Returns whether it is one.
 */
export function detectMount(tree: FileTree, bucket: string): boolean {
  const { mounts } = tree.temps;
  if (mounts.has(bucket)) return true;
  if (tree.disks.isAsked(bucket)) return askIfMount(tree, bucket, detectMount.name);
  try {
    if (tree.markers.isMountPoint(bucket) === true) probeBucket(tree, bucket);
  } catch {
    // The disk is not writable. Without a temp directory, only its files show that it is there.
    if (tree.findAnyFile(bucket) !== undefined) mounts.add(bucket);
  }
  return mounts.has(bucket);
}

/**
 * Marks a served folder as the bucket's, unless it is unwritable or lacks the files that the
 * catalog knows. Call it only for a folder that has not been served before.
 */
export function claimFolder(tree: FileTree, bucket: string): void {
  try {
    if (!tree.markers.mayHoldFiles(bucket)) return;
    tree.names.preservingMtime(tree.temps.folder(bucket), () => tree.markers.mark(bucket));
  } catch {
    // The first write reports why the folder is not writable.
  }
}

function askIfMount(tree: FileTree, bucket: string, stepName: string): boolean {
  const isMount = tree.disks.ask<boolean>(bucket, stepName, bucket);
  tree.temps.setMount(bucket, isMount);
  return isMount;
}

/** Moves a new directory from the temp directory to `to`, unless that is on another mount. */
function renameFromTemp(tree: FileTree, to: string): boolean {
  const from = `${tree.temps.folder()}/try`;
  tree.files.makeDirectory(from);
  try {
    tree.files.rename(from, to);
    return true;
  } catch (error) {
    if (!isOtherFileSystem(error)) throw error;
    return false;
  }
}
