/** Keeps the list of breaks complete and current, without running any of them. */

import { assert, assertEquals } from "@std/assert";
import { readdirSync } from "node:fs";
import { withSlashes } from "../../src/base/disk/system_paths.ts";
import { groupOf } from "../groups.ts";
import { TIERS } from "../tiers.ts";
import { type Break, BREAKS } from "./breaks.ts";

const SOURCE = new URL("../../src/", import.meta.url);
const read = (file: string): string => Deno.readTextFileSync(new URL(file, SOURCE));

/**
 * Matches an fsync, a wrapper of one, and a setting that makes SQLite perform one. The excluded
 * objects have a `sync` that concerns replication, and a view of `Files` may forward `copySync`.
 */
const FSYNC = new RegExp(
  [
    /(?<!\b(?:this|copier|parts|options))\.sync\b(?!\.)/,
    /\.(?:syncData|syncDataSync|syncSync|syncFolder|syncFile|syncWritten)\(/,
    /\bf(?:data)?sync(?:Sync)?\(|(?<!copySync: .*)\.copySync\(|(?<=await )syncSystemRecord\(/,
    /(?<=PRAGMA )(?:synchronous = (?!OFF)|fullfsync)/,
  ].map(({ source }) => source).join("|"),
  "g",
);

Deno.test("every break still applies to the source", () => {
  const isOutdated = ({ file, change: [from] }: Break) => read(file).split(from).length !== 2;
  assertEquals(BREAKS.filter(isOutdated).map(({ name }) => name), [], "update these breaks");
});

Deno.test("every break names a file that CI always runs", () => {
  for (const { name, caughtBy: [test] } of BREAKS) {
    assert(Deno.statSync(new URL(`../${test}`, import.meta.url)).isFile);
    assert(TIERS.all.includes(test) && ["quick", "core"].includes(groupOf(test)), name);
  }
});

Deno.test("every fsync has a break", () => {
  const files = readdirSync(SOURCE, { recursive: true }).filter((file) => file.endsWith(".ts"))
    .map(withSlashes);
  assertEquals(files.flatMap(listUnbrokenFsyncs), [], "add breaks for these lines to fsyncs.ts");
});

Deno.test("every row of DELETIONS.md has a name of its own, and a break", () => {
  const cells = Array.from(read("DELETIONS.md").matchAll(/^\| (\w.*?) +\|/gm), ([, cell]) => cell);
  assertEquals(
    [...new Set(BREAKS.flatMap(({ row }) => row ?? []))].sort(),
    cells.filter((cell) => cell !== "Removed").sort(),
    "update deletions.ts",
  );
});

/** Returns the location of each fsync in the file that no break replaces. */
function listUnbrokenFsyncs(file: string): string[] {
  const source = read(file);
  const texts = BREAKS.filter((it) => it.file === file).map(({ change: [from] }) => from);
  const isReplaced = (at: number): boolean =>
    texts.some((text) => source.indexOf(text) <= at && at < source.indexOf(text) + text.length);
  return [...source.matchAll(FSYNC)].filter(({ index }) => !isReplaced(index))
    .map(({ index }) => `${file}:${source.slice(0, index).split("\n").length}`);
}
