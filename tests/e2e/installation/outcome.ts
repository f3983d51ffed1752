/**
 * Compares a folder, a mirror or a backup with what the owner has stored. This file is copied into
 * earlier releases, so it imports little.
 */

import { Buffer } from "node:buffer";
import { readFileSync } from "node:fs";

/** The content of each relative path. Undefined stands for any content, as of an encrypted file. */
export type Wanted = Iterable<readonly [path: string, content: string | Uint8Array | undefined]>;

const SHOWN_BYTES_MAX = 100;

/** Describes, by path, each wanted file that `root` lacks or has with other content. */
export function findWrongFiles(root: string, wanted: Wanted): Map<string, string> {
  const wrong = new Map<string, string>();
  for (const [path, content] of wanted) {
    const found = findBytes(`${root}/${path}`);
    const bytes = typeof content === "string" ? Buffer.from(content) : content;
    if (found !== undefined && (bytes === undefined || found.equals(bytes))) continue;
    wrong.set(path, `${path} has ${describe(found)} instead of ${describe(bytes, "a file")}`);
  }
  return wrong;
}

/** Returns the content of each regular file below `root`, by its relative path. */
export function readFiles(root: string, includes?: (name: string) => boolean): Map<string, Buffer> {
  return new Map(
    listPaths(root, includes).flatMap((path) => {
      const bytes = findBytes(`${root}/${path}`);
      return bytes === undefined ? [] : [[path, bytes]];
    }),
  );
}

/** Returns the sorted paths below `root`. Tolerates concurrent changes, and follows no link. */
export function listPaths(root: string, includes = (_name: string) => true): string[] {
  const entries = unlessMissing(() => [...Deno.readDirSync(root)]) ?? [];
  return entries.filter(({ name }) => includes(name)).flatMap((entry) => {
    const below = entry.isDirectory ? listPaths(`${root}/${entry.name}`, includes) : [];
    return [entry.name, ...below.map((path) => `${entry.name}/${path}`)];
  }).sort();
}

/** Returns undefined if there is no regular file at the path. */
function findBytes(path: string): Buffer | undefined {
  return unlessMissing(() => Deno.lstatSync(path).isFile ? readFileSync(path) : undefined);
}

function describe(bytes: Uint8Array | undefined, absent = "nothing"): string {
  if (bytes === undefined) return absent;
  if (bytes.length > SHOWN_BYTES_MAX) return `${bytes.length} bytes`;
  return JSON.stringify(new TextDecoder().decode(bytes));
}

function unlessMissing<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "ENOENT") return undefined;
    throw error;
  }
}
