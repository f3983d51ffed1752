/**
 * Compares the latency of PUTs into a full cache of a million entries with that of an empty cache,
 * and reports the server's peak memory. The first run builds the data set in `--dir`, and later
 * runs reuse it.
 *
 *     deno run -A bench/full_cache.ts --dir=DIR [--entries=1000000] [--seconds=15] [--clients=8]
 */

import { parseArgs } from "@std/cli/parse-args";
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import type { Status } from "../src/api/admin/status.ts";
import { catalogPath } from "../src/base/disk/data_dir.ts";
import { openDatabase } from "../src/base/disk/database.ts";
import { readMetric } from "../tests/support/metric.ts";
import { Program } from "../tests/support/program.ts";
import { Connection } from "./speed/connection.ts";
import { delay } from "./speed/delay.ts";
import { memoryMb } from "./speed/processes.ts";
import { toPayload } from "./speed/requests.ts";
import { cpuMsOf } from "./speed/subject.ts";

const ENTRY_BYTES = 1024;
const PAYLOAD = toPayload(new Uint8Array(randomBytes(ENTRY_BYTES)));
const CREDENTIALS = { accessKey: "minioadmin", secretKey: "minioadmin", region: "us-east-1" };
/** The fill at which a cache evicts one entry for each that is written. */
const FULL_SHARE = 0.98;
const WARM_UP_SECONDS = 3;

const options = parseArgs(Deno.args, {
  default: { entries: 1_000_000, seconds: 15, clients: 8 },
  string: ["dir"],
});
const { dir, entries, seconds, clients } = options;
if (dir === undefined) throw new Error("--dir must name a directory with 6 GB of free space");
const sizeMiB = Math.floor(Math.floor(entries * ENTRY_BYTES / 2 ** 20) / FULL_SHARE);
if (!existsSync(`${dir}/full`)) await build(`${dir}/full`);
const empty = await measure(`${dir}/empty`, "100G");
await Deno.remove(`${dir}/empty`, { recursive: true });
const full = await measure(`${dir}/full`, `${sizeMiB}M`);
if (full.evicted === 0) throw new Error("the cache has evicted nothing, so it was not full");
// deno-lint-ignore no-console -- a benchmark prints its result
console.table({ empty, full, "full / empty": { p99Ms: round(full.p99Ms / empty.p99Ms) } });

function start(dataDir: string, size: string): Promise<Program> {
  return Program.start({ dataDir, flags: [`--buckets=ci:size=${size}:evict`, "--metrics=public"] });
}

/**
 * Uploads one entry, and copies its row and its bytes. As in Bazel's cache, all entries are in one
 * directory, and their age is unrelated to their names.
 */
async function build(dataDir: string): Promise<void> {
  {
    await using program = await start(dataDir, `${sizeMiB}M`);
    using connection = await connect(program);
    await connection.ask({ method: "PUT", path: "/ci/entries/template", payload: PAYLOAD });
    await program.stop();
  }
  const catalog = openDatabase(catalogPath(dataDir));
  const insert = catalog.prepare(
    `INSERT INTO objects(bucket, key, etag, size, modified, mtime, meta)
      SELECT bucket, ?, etag, size, ?, ?, meta FROM objects
      WHERE bucket = 'ci' AND key = 'entries/template'`,
  );
  const mtime = Math.floor(Date.now() / 1000 - 60) * 1000;
  const folderMtime = Deno.statSync(`${dataDir}/ci/entries`).mtime ?? 0;
  catalog.exec("BEGIN");
  for (let index = 1; index < entries; index++) {
    // Ascending keys make the inserts cheap.
    const head = Math.floor(index / entries * 2 ** 32).toString(16).padStart(8, "0");
    const key = `entries/${head}${randomBytes(28).toString("hex")}`;
    using file = Deno.openSync(`${dataDir}/ci/${key}`, { createNew: true, write: true });
    file.writeSync(PAYLOAD.bytes);
    file.utimeSync(mtime / 1000, mtime / 1000);
    insert.run(key, mtime - Math.floor(Math.random() * 86_400_000), mtime);
  }
  catalog.exec("COMMIT");
  catalog.close();
  // The server would otherwise search the directory for files that were added by hand.
  Deno.utimeSync(`${dataDir}/ci/entries`, folderMtime, folderMtime);
}

/** Starts a server, waits until it has listed the cache, and then loads it. */
async function measure(dataDir: string, size: string) {
  await using program = await start(dataDir, size);
  const startMs = performance.now();
  while (!await isListed(program)) await delay(1000);
  const listingSeconds = round((performance.now() - startMs) / 1000);
  await putFor(program, WARM_UP_SECONDS);
  const countEvicted = async () => await readMetric(program, 'zs3_evicted_total{bucket="ci"}') || 0;
  const evictedBefore = await countEvicted();
  const cpuBefore = cpuMsOf(program);
  const latencies = await putFor(program, seconds);
  const percentile = (share: number) => round(latencies.at(share * (latencies.length - 1)) ?? NaN);
  const figures = {
    listingSeconds,
    puts: latencies.length,
    evicted: await countEvicted() - evictedBefore,
    cpuMsPerPut: round((cpuMsOf(program) - cpuBefore) / latencies.length),
    p50Ms: percentile(0.5),
    p99Ms: percentile(0.99),
    maxMs: percentile(1),
    peakMb: Math.round(memoryMb(program.pid, "VmHWM")),
  };
  await program.stop();
  return figures;
}

async function isListed({ url }: Program): Promise<boolean> {
  const { jobs = [], indexing }: Status = await (await fetch(`${url}/_zs3/status`)).json();
  return indexing === undefined && jobs.some(({ name, lastRun }) => name === "quotas" && lastRun);
}

/** Writes new entries from all clients. Returns the latencies in ascending order. */
async function putFor(program: Program, seconds: number): Promise<number[]> {
  const latencies: number[] = [];
  const endMs = performance.now() + seconds * 1000;
  await Promise.all(Array.from({ length: clients }, async () => {
    using connection = await connect(program);
    while (performance.now() < endMs) {
      const path = `/ci/entries/${randomBytes(32).toString("hex")}`;
      const startMs = performance.now();
      await connection.ask({ method: "PUT", path, payload: PAYLOAD });
      latencies.push(performance.now() - startMs);
    }
  }));
  return latencies.sort((a, b) => a - b);
}

function connect({ url }: Program): Promise<Connection> {
  return Connection.open({ port: Number(new URL(url).port), credentials: CREDENTIALS });
}

function round(value: number): number {
  return Math.round(value * 100) / 100;
}
