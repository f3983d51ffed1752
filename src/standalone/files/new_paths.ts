/** Chooses the path at which a key's new file is created, and checks that it can exist. */

import { Buffer } from "node:buffer";
import { isPortableName } from "../../base/disk/disk_names.ts";
import { unlessUnavailable } from "../../base/disk/files.ts";
import { parentsOf } from "../../base/disk/paths.ts";
import { S3Error } from "../../base/errors.ts";
import type { FileTree } from "./file_tree.ts";
import { keyToAliasPath, keyToPath, keyToPortablePath } from "./key_path.ts";
import { BUCKET_VERSIONS } from "./temp_files.ts";

const VERSION_ID_BYTES_MAX = 64;

/**
 * Returns the relative path for a new file of the key: its plain path if that is free, and
 * otherwise the fallback path.
 */
export function choosePath(tree: FileTree, bucket: string, key: string): string {
  if (tree.disks.isAsked(bucket)) return tree.disks.ask(bucket, choosePath.name, bucket, key);
  const plain = keyToPath(key);
  const isFree = tree.isExact(bucket)
    ? tree.files.stat(tree.absolute(bucket, plain), true)?.kind !== "directory"
    : isFreeWhenFolded(tree, bucket, plain);
  return isFree ? plain : fallbackPath(tree, bucket, key);
}

/** Returns the fallback path for a key whose plain path is taken. */
export function fallbackPath(tree: FileTree, bucket: string, key: string): string {
  return tree.isExact(bucket) ? keyToAliasPath(key) : keyToPortablePath(key);
}

/**
 * Returns the relative paths of the directories that writing the key may create, starting with
 * the bucket's root.
 */
export function foldersOf(tree: FileTree, bucket: string, key: string): string[] {
  const fallback = unlessUnavailable(() => fallbackPath(tree, bucket, key)) ??
    keyToPortablePath(key);
  return ["", ...new Set([keyToPath(key), fallback].flatMap(parentsOf))];
}

/**
 * Throws KeyTooLongError if the path of the key's file, or of its noncurrent versions, would
 * exceed the system's limit. Such a write would be acknowledged but never materialized.
 */
export function checkPathLength(
  tree: FileTree,
  bucket: string,
  key: string,
  isVersioned: boolean,
): void {
  const { pathBytesMax } = tree.files;
  if (pathBytesMax === undefined) return;
  const root = tree.bucketPath(bucket);
  const fallback = fallbackPath(tree, bucket, key);
  const fits = (path: string, extraBytes = 0) =>
    Buffer.byteLength(path) + extraBytes <= pathBytesMax;
  const isAllowed = isVersioned
    ? [`${root}/${BUCKET_VERSIONS}`, `${tree.dataDir}/.versions/${bucket}`]
      .every((versions) => fits(`${versions}/${fallback}/`, VERSION_ID_BYTES_MAX))
    : fits(`${root}/${fallback}`) || fits(`${root}/${choosePath(tree, bucket, key)}`);
  if (isAllowed) return;
  throw new S3Error("KeyTooLongError", {
    message: "Your key is too long for this server, whose operating system limits the path of " +
      `a file to ${pathBytesMax} bytes.`,
  });
}

/**
 * Returns whether a file can be created at exactly this relative path, without any component
 * colliding with another key's file or directory.
 */
function isFreeWhenFolded(tree: FileTree, bucket: string, path: string): boolean {
  const names = path.split("/");
  const diskNames = tree.diskNamesOf(bucket);
  if (!names.every((name) => isPortableName(name, diskNames))) return false;
  let entry = tree.bucketPath(bucket);
  for (const name of names) {
    const folder = entry;
    entry += `/${name}`;
    if (!tree.names.has(folder, name)) return tree.files.stat(entry) === undefined;
  }
  return tree.files.stat(entry)?.kind !== "directory";
}
