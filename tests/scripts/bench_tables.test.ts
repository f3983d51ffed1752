/** Tests the tables of the jobs benchmark, and that the READMEs show the recorded run. */

import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { RECORDED_TABLES, replaceTables, resultTables } from "../../bench/jobs/tables.ts";

const readFile = (path: string) => Deno.readTextFileSync(new URL(`../../${path}`, import.meta.url));
const RECORDED = JSON.parse(readFile("bench/results/jobs.json"));

/** Returns the tables for a run of the delete job, given each server's seconds per round. */
function tablesOf(seconds: Record<string, number[]>) {
  const roundOf = (seconds: number) => ({
    delete: { seconds, cpuSeconds: 1, mainSeconds: seconds / 2, peakMb: 100 },
  });
  const rounds = Object.entries(seconds).map(([server, values]) => [server, values.map(roundOf)]);
  return resultTables({ ...RECORDED, rounds: Object.fromEntries(rounds) });
}

Deno.test("the READMEs show the recorded run", () => {
  for (const [path, tablesOf] of Object.entries(RECORDED_TABLES)) {
    const page = readFile(path);
    assertEquals(page, replaceTables(page, tablesOf(RECORDED)), path);
  }
});

Deno.test("ratios are taken within each round", () => {
  const tables = tablesOf({ zs3: [1, 2, 4], floor: [3, 1, 8] });
  assertMatch(tables, /\| Delete everything +\| 2\.00 \(0\.50 to 3\.00\) \|/);
});

Deno.test("the best peer is the fastest one in each job", () => {
  const tables = tablesOf({ zs3: [1], minio: [1.14], versitygw: [1.1], garage: [2] });
  assertMatch(tables, /\| MinIO +\| the best peer +\|\n/);
  assertMatch(tables, /\| Delete everything +\| 1\.14 \(.*\) \| 1\.10 \(.*\) \|/);
});

Deno.test("a run without all peers has no ratio to the best one", () => {
  assertNotMatch(tablesOf({ zs3: [1], minio: [2] }), /best peer/);
});

Deno.test("each configuration is compared with MinIO", () => {
  const tables = tablesOf({ node: [2], small: [4], minio: [3] });
  assertMatch(tables, /\| Speed relative to MinIO +\| node +\| small +\|\n/);
  assertMatch(tables, /\| Delete everything +\| 1\.50 \(.*\) \| 0\.75 \(.*\) \|/);
});

Deno.test("the main thread's CPU time is compared with and without workers", () => {
  assertMatch(
    tablesOf({ zs3: [6], four: [2] }),
    /\| Delete everything +\| 3\.0 +\| 1\.0 +\| 3\.0 +\|/,
  );
});
