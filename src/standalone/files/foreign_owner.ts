/** Explains a bucket whose directory belongs to another user, as after `mkdir` in `docker exec`. */

import { isDenied } from "../../base/disk/files.ts";
import { unlessThrown } from "../../base/errors.ts";
import { type Action, advise } from "../../base/problem.ts";
import { shell } from "../../base/shell.ts";
import type { FileTree } from "./file_tree.ts";

export interface ForeignOwner {
  /** A clause that names the directory's owner and the server's user. */
  readonly fact: string;
  readonly actions: readonly Action[];
  /** The remedy without the server's paths, which clients must not learn. */
  readonly clientRemedy: string;
}

/** Returns undefined unless the probe was denied, and another user owns the directory. */
export function findForeignOwner(
  tree: FileTree,
  bucket: string,
  probeError: unknown,
): ForeignOwner | undefined {
  const uid = Deno.uid();
  // Only its worker may touch a separate disk.
  if (!uid || !isDenied(probeError) || tree.disks.isSeparate(bucket)) return undefined;
  const path = tree.bucketPath(bucket);
  const stat = unlessThrown(Error, () => tree.files.stat(path, true));
  if (stat?.uid === undefined || stat.uid === uid) return undefined;
  const gid = Deno.gid();
  const owner = stat.uid === 0 ? "root" : `user ${stat.uid}`;
  const fact = `the bucket's directory belongs to ${owner}, and zs3 runs as user ${uid}`;
  if (tree.places.folders.has(bucket)) {
    // A served folder must stay with its owner.
    const grant = `Give user ${uid} write access to`;
    return { fact, actions: advise(`${grant} ${path}`), clientRemedy: `${grant} it.` };
  }
  const chown = (folder: string): string => shell`chown -R ${uid}:${gid ?? ""} ${folder}`;
  return {
    fact,
    actions: advise(["As root, run:", chown(path)]),
    clientRemedy: `As root, run this in the data directory: ${chown(bucket)}`,
  };
}
