/**
 * Builds and compares realistic directory trees, with real files, awkward names, and empty and
 * large files.
 */

import { createHash } from "node:crypto";
import { patternBytes } from "../bytes.ts";
import { IS_EXHAUSTIVE } from "../exhaustive.ts";
import { NASTY_FILE_NAMES } from "../names.ts";
import { until } from "../until.ts";

const MiB = 1024 * 1024;

/** Directories to copy real files from. Not every machine has all of them. */
const SOURCES = ["/usr/include", "/usr/share/doc", "/usr/lib/python3", "/usr/share/perl", "/usr"];
const SOURCE_FILE_BYTES_MAX = 256 * 1024;

export interface TreeOptions {
  /** The number of real files to copy. The other files are generated. */
  readonly realFiles: number;
  readonly largeFileBytes: readonly number[];
  /** Names to omit because the client under test cannot handle them. */
  readonly without?: RegExp;
}

/** Only the soak tier has time for more files than one list page holds. */
export const BIG_TREE: TreeOptions = {
  realFiles: IS_EXHAUSTIVE ? 1200 : 40,
  largeFileBytes: [8 * MiB, 8 * MiB + 1, 21 * MiB + 12_345],
};
export const SMALL_TREE: TreeOptions = {
  realFiles: IS_EXHAUSTIVE ? 150 : 40,
  largeFileBytes: [8 * MiB, 17 * MiB + 1],
};

/**
 * The age of the files. Clients compare times in whole seconds, so a fresh file could appear newer
 * than its copy.
 */
const AGE_MS = 60_000;

/** Creates `dir` and fills it with files dated one minute ago. */
export async function makeTree(dir: string, options: TreeOptions): Promise<void> {
  await copyRealFiles(`${dir}/real`, options.realFiles);
  const names = NASTY_FILE_NAMES.filter((name) => options.without?.test(name) !== true);
  for (const folder of ["names", "names/in a +%41 folder/ünder", "names/%2e"]) {
    await Deno.mkdir(`${dir}/${folder}`, { recursive: true });
    for (const name of names) await Deno.writeTextFile(`${dir}/${folder}/${name}`, name);
  }
  await Deno.mkdir(`${dir}/sizes`);
  for (const [index, size] of [0, 1, 65_535, 65_536, 65_537, ...options.largeFileBytes].entries()) {
    await Deno.writeFile(`${dir}/sizes/${index}.bin`, patternBytes(size, index + 1));
  }
  const deep = `${dir}/deep${"/d".repeat(40)}`;
  await Deno.mkdir(deep, { recursive: true });
  await Deno.writeTextFile(`${deep}/end`, "deep");
  const time = new Date(Date.now() - AGE_MS);
  for await (const path of filesBelow(dir)) await Deno.utime(`${dir}/${path}`, time, time);
}

/**
 * Maps the relative path of each file below `dir` to its size and SHA-256. Empty directories are
 * ignored.
 */
export async function readTree(dir: string): Promise<Map<string, string>> {
  const files = new Map<string, string>();
  for await (const path of filesBelow(dir)) {
    const bytes = await Deno.readFile(`${dir}/${path}`);
    const hash = createHash("sha256").update(bytes).digest("hex");
    files.set(path, `${bytes.length} bytes, SHA-256 ${hash}`);
  }
  return files;
}

/** Throws an error that lists the first few differences, if the trees differ. */
export async function assertSameTree(actualDir: string, expectedDir: string): Promise<void> {
  const actual = await readTree(actualDir);
  const expected = await readTree(expectedDir);
  const differences: string[] = [];
  for (const [path, content] of expected) {
    const other = actual.get(path);
    if (other === undefined) differences.push(`missing: ${path}`);
    else if (other !== content) differences.push(`${path}: ${other} instead of ${content}`);
  }
  for (const path of actual.keys()) if (!expected.has(path)) differences.push(`extra: ${path}`);
  if (differences.length === 0) return;
  const shown = differences.slice(0, 10).join("\n");
  throw new Error(`${actualDir} has ${differences.length} differences:\n${shown}`);
}

/** Like `assertSameTree`, but waits for files that the server may still be materializing. */
export async function assertSameTreeSoon(actualDir: string, expectedDir: string): Promise<void> {
  let difference: unknown;
  await until(
    () =>
      assertSameTree(actualDir, expectedDir).then(() => true, (error) => {
        difference = error;
        return false;
      }),
    () => `equal trees: ${difference}`,
  );
}

async function copyRealFiles(target: string, count: number): Promise<void> {
  await Deno.mkdir(target, { recursive: true });
  let copied = 0;
  for (const source of SOURCES) {
    for await (const path of filesBelow(source)) {
      if (copied >= count) return;
      const { size } = await Deno.stat(`${source}/${path}`);
      if (size > SOURCE_FILE_BYTES_MAX) continue;
      const file = `${target}/${path}`;
      await Deno.mkdir(file.slice(0, file.lastIndexOf("/")), { recursive: true });
      await Deno.writeFile(file, await Deno.readFile(`${source}/${path}`));
      copied++;
    }
  }
  if (copied < count) throw new Error(`only ${copied} of ${count} real files found in ${SOURCES}`);
}

/**
 * Yields the relative paths of regular files in name order, skipping symbolic links. Yields nothing
 * if the directory does not exist.
 */
export async function* filesBelow(dir: string, below = ""): AsyncGenerator<string> {
  const entries: Deno.DirEntry[] = [];
  try {
    for await (const entry of Deno.readDir(`${dir}/${below}`)) entries.push(entry);
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return;
    throw error;
  }
  entries.sort((a, b) => a.name < b.name ? -1 : 1);
  for (const { name, isFile, isDirectory } of entries) {
    const path = below === "" ? name : `${below}/${name}`;
    if (isFile) yield path;
    else if (isDirectory) yield* filesBelow(dir, path);
  }
}
