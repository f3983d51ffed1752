/** Compares the `.index` of a directory with the table of state files. */

import { existsSync, readdirSync } from "node:fs";
import { assertEquals } from "@std/assert";
import { PLACEHOLDER, STATE_ROWS } from "../../../src/base/disk/state_names.ts";
import { withSlashes } from "../../../src/base/disk/system_paths.ts";

const PATTERNS = Object.keys(STATE_ROWS).map((name) => {
  const source = name.replaceAll(".", "\\.")
    .replace(PLACEHOLDER, (word) => word === "FILE" ? ".+" : "[^/@]+");
  return { name, pattern: new RegExp(`^${source}$`) };
});

/** Returns the table's name for a path below `.index`. */
export function findStateName(path: string): string | undefined {
  return PATTERNS.find(({ pattern }) => pattern.test(path))?.name;
}

/** Returns the paths below the directory's `.index`, if it has one. */
export function listIndex(dir: string): string[] {
  if (!existsSync(`${dir}/.index`)) return [];
  return readdirSync(`${dir}/.index`, { recursive: true, encoding: "utf8" }).map(withSlashes);
}

export function assertKnownNames(dir: string): void {
  const unknown = listIndex(dir).filter((path) => findStateName(path) === undefined);
  assertEquals(unknown, [], `describe these names of ${dir}/.index in state_names.ts`);
}
