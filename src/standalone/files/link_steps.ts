/** Steps for `FileTree.run` that read and rewrite symbolic links. Paths are absolute. */

import { posix } from "node:path";
import { parentOf } from "../../base/disk/paths.ts";
import { unlessThrown } from "../../base/errors.ts";
import type { FileTree } from "./file_tree.ts";
import { BUCKET_TEMP } from "./temp_files.ts";

export interface LinkContent {
  readonly text: string;
  /** The real path of the entry at which the link ends, or undefined if it leads nowhere. */
  readonly end: string | undefined;
}

export function readLink(tree: FileTree, path: string): LinkContent | undefined {
  const text = tree.files.findDetails(path)?.target;
  return text === undefined ? undefined : { text, end: findRealPath(tree, path) };
}

export function findRealPath({ files }: FileTree, path: string): string | undefined {
  return unlessThrown(Error, () => files.realPath(path));
}

/**
 * Atomically gives a link the wanted text, or the direct path to the wanted end if that text does
 * not lead there. Returns the link's text, or undefined if the entry is not the `known` link.
 */
export function pointLink(
  tree: FileTree,
  path: string,
  known: string,
  wanted: LinkContent,
): string | undefined {
  const { files, names } = tree;
  if (files.findDetails(path)?.target !== known) return undefined;
  const folder = parentOf(path);
  const { end } = wanted;
  const next = posix.isAbsolute(wanted.text) ? wanted.text : `${folder}/${wanted.text}`;
  const isAstray = end !== undefined && findRealPath(tree, next) !== end &&
    findRealPath(tree, end) === end;
  const text = isAstray ? posix.relative(folder, end) || "." : wanted.text;
  if (text === known) return text;
  const temp = `${folder}/${BUCKET_TEMP}.link`;
  names.lock();
  files.remove(temp);
  files.symlink(text, temp);
  files.rename(temp, path);
  return text;
}
