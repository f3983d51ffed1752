/** Writes the files that are copied, and verifies the files that a job has produced. */

import { hash } from "node:crypto";
import { existsSync, readdirSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import type { SeededRandom } from "../../tests/support/seed.ts";
import { makeBody } from "../harness/objects.ts";

/** The SHA-256 of each file, by its key. */
export type Hashes = ReadonlyMap<string, string>;

export interface FileSet {
  readonly dir: string;
  readonly hashes: Hashes;
}

const FILES_PER_FOLDER = 100;
const FOLDERS_PER_PARENT = 20;
const DAY_MS = 86_400_000;

/** Writes incompressible files of 1 to `bytesMax` bytes, which were last modified a day ago. */
export function writeFiles(
  dir: string,
  count: number,
  bytesMax: number,
  random: SeededRandom,
): FileSet {
  const hashes = new Map<string, string>();
  const modified = new Date(Date.now() - DAY_MS);
  for (let at = 0; at < count; at++) {
    const folder = Math.floor(at / FILES_PER_FOLDER);
    const key = `${Math.floor(folder / FOLDERS_PER_PARENT)}/${folder}/${at}.bin`;
    const path = join(dir, key);
    if (at % FILES_PER_FOLDER === 0) Deno.mkdirSync(dirname(path), { recursive: true });
    const bytes = makeBody(1 + random.below(bytesMax));
    Deno.writeFileSync(path, bytes);
    Deno.utimeSync(path, modified, modified);
    hashes.set(key, hash("sha256", bytes));
  }
  return { dir, hashes };
}

/** Throws unless `dir` has exactly the expected files, apart from zs3's own entries. */
export function requireFiles(dir: string, expected: Hashes): void {
  const entries = existsSync(dir) ? readdirSync(dir, { recursive: true, withFileTypes: true }) : [];
  const keys = entries.filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => relative(dir, join(parentPath, name)))
    .filter((key) => !key.includes("%~"));
  const wrong = keys.find((key) =>
    hash("sha256", Deno.readFileSync(join(dir, key))) !== expected.get(key)
  );
  if (wrong !== undefined) throw new Error(`${join(dir, wrong)} is unexpected, or has wrong bytes`);
  if (keys.length !== expected.size) {
    throw new Error(`${dir} has ${keys.length} of ${expected.size} files`);
  }
}
