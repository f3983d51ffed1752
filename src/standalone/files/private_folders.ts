/** Keeps a file as private as it was when it is moved or copied. */

import { applyUmask } from "../../base/disk/file_access.ts";
import type { FileAccess } from "../../base/disk/files.ts";
import type { KeyAddress } from "../../store/object_store.ts";
import { findPathAccess } from "./file_steps.ts";
import type { FileTree } from "./file_tree.ts";

/** The rights of the group and of other users to enter a folder, and to read a file. */
const [SEARCH, READ] = [0o011, 0o044];

/**
 * Returns the rights of an entry's group and of other users that one of the folders `left` makes
 * void, unless one of the folders `entered` excludes the same users.
 */
export function findWithheldByFolders(
  left: readonly FileAccess[],
  entered: readonly FileAccess[],
  entryGid: number | undefined,
): number {
  let withheld = 0;
  for (const folder of left) {
    const search = folder.mode & SEARCH;
    const isAsClosed = ({ mode, uid, gid }: FileAccess): boolean =>
      uid === folder.uid && (mode & SEARCH & ~search) === 0 &&
      (gid === folder.gid || (mode & SEARCH) === 0);
    if (search === SEARCH || entered.some(isAsClosed)) continue;
    // Multiplying by 7 extends each search bit to the three bits of its class.
    withheld |= folder.gid === entryGid ? (search ^ SEARCH) * 7 : 0o077;
  }
  return withheld;
}

/**
 * Returns the access that a copy needs so that it gains no reader, or undefined if the usual access
 * will do. `path` is the source's file, if that is not at its key's path.
 */
export async function findAccessOfCopy(
  tree: FileTree,
  from: KeyAddress,
  path: string | undefined,
  to: KeyAddress,
): Promise<FileAccess | undefined> {
  const source = await tree.run(from.bucket, findPathAccess, from.bucket, from.key, path);
  // An upload whose file has yet to appear will have the usual access.
  const usual = { mode: applyUmask(0o666), uid: Deno.uid() ?? 0, gid: Deno.gid() ?? 0 };
  const { file = usual, folders } = source;
  const left = folders.filter(({ mode }) => (mode & SEARCH) !== SEARCH);
  if ((file.mode & READ) === READ && left.length === 0) return undefined;
  const target = await tree.run(to.bucket, findPathAccess, to.bucket, to.key);
  const mode = 0o600 | (file.mode & 0o066 & ~findWithheldByFolders(left, target.folders, file.gid));
  // In the data directory, a strict umask matters only if the copy replaces a more readable file.
  const isServed = tree.places.folders.has(from.bucket);
  const readers = isServed ? READ : (usual.mode | (target.file?.mode ?? 0)) & READ;
  return (readers & ~mode) === 0 ? undefined : { ...file, mode };
}
