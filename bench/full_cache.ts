/**
 * Compares the latency of PUTs into a full cache of a million entries with that of an empty cache,
 * and reports the server's peak memory. The data set takes 5 GB and has this checkout's format.
 * With `--dir`, later runs reuse it.
 */

import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import type { Status } from "../src/api/admin/status.ts";
import { catalogPath } from "../src/base/disk/data_dir.ts";
import { openDatabase } from "../src/base/disk/database.ts";
import { readMetric } from "../tests/support/programs/metric.ts";
import { untilStatus } from "./harness/client.ts";
import { Connection } from "./harness/connection.ts";
import { toPayload } from "./harness/requests.ts";
import type { Sample } from "./harness/results.ts";
import type { Benchmark, Run } from "./harness/run.ts";
import { startZs3, type Subject } from "./harness/subject.ts";
import { memoryMb } from "./harness/usage.ts";

const ENTRY_BYTES = 1024;
const PAYLOAD = toPayload(new Uint8Array(randomBytes(ENTRY_BYTES)));
/** The fill at which a cache evicts one entry for each that is written. */
const FULL_SHARE = 0.98;
const WARM_UP_SECONDS = 3;

export const benchmark: Benchmark = {
  flags: { zs3: "", rounds: 4, dir: "", entries: 1_000_000, seconds: 15, clients: 8 },
  async measure(run): Promise<void> {
    const entries = run.flags.count("entries");
    const size = `${Math.floor(Math.floor(entries * ENTRY_BYTES / 2 ** 20) / FULL_SHARE)}M`;
    const fullDir = `${run.flags.string("dir") || run.dir}/cache-of-${entries}`;
    if (!existsSync(fullDir)) await build(run, fullDir, size, entries);
    await run.interleave(["empty", "full"], async (name, dir) => {
      const sample =
        await (name === "full" ? measure(run, fullDir, size) : measure(run, dir, "100G"));
      if (name === "full" && sample["evicted"] === 0) {
        throw new Error("the cache has evicted nothing, so it was not full");
      }
      run.report(name, "PUT", sample);
    });
  },
};

function start({ builds: [{ name, command }] }: Run, dir: string, size: string): Promise<Subject> {
  return startZs3(name, [...command, `--buckets=ci:size=${size}:evict`, "--metrics=public"], dir);
}

/**
 * Uploads one entry, and copies its row and its bytes. As in Bazel's cache, all entries are in one
 * directory, and their age is unrelated to their names.
 */
async function build(run: Run, dir: string, size: string, entries: number): Promise<void> {
  const dataDir = `${dir}/data`;
  {
    await using program = await start(run, dir, size);
    using connection = await Connection.open(program);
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
async function measure(run: Run, dir: string, size: string): Promise<Sample> {
  const seconds = run.flags.count("seconds");
  const clients = run.flags.count("clients");
  await using program = await start(run, dir, size);
  const startMs = performance.now();
  await untilStatus(program, isListed);
  const listingSeconds = round((performance.now() - startMs) / 1000);
  await putFor(program, clients, WARM_UP_SECONDS);
  const countEvicted = async () => await readMetric(program, 'zs3_evicted_total{bucket="ci"}') || 0;
  const evictedBefore = await countEvicted();
  const cpuBefore = program.cpuMs();
  const latencies = await putFor(program, clients, seconds);
  const percentile = (share: number) => round(latencies.at(share * (latencies.length - 1)) ?? NaN);
  const figures = {
    listingSeconds,
    puts: latencies.length,
    evicted: await countEvicted() - evictedBefore,
    cpuMsPerPut: round((program.cpuMs() - cpuBefore) / latencies.length),
    p50Ms: percentile(0.5),
    p99Ms: percentile(0.99),
    maxMs: percentile(1),
    peakMb: Math.round(memoryMb(program.pid, "VmHWM")),
  };
  await program.stop();
  return figures;
}

function isListed({ jobs = [], indexing }: Status): boolean {
  return indexing === undefined && jobs.some(({ name, lastRun }) => name === "quotas" && lastRun);
}

/** Writes new entries from all clients. Returns the latencies in ascending order. */
async function putFor(program: Subject, clients: number, seconds: number): Promise<number[]> {
  const latencies: number[] = [];
  const endMs = performance.now() + seconds * 1000;
  await Promise.all(Array.from({ length: clients }, async () => {
    using connection = await Connection.open(program);
    while (performance.now() < endMs) {
      const path = `/ci/entries/${randomBytes(32).toString("hex")}`;
      const startMs = performance.now();
      await connection.ask({ method: "PUT", path, payload: PAYLOAD });
      latencies.push(performance.now() - startMs);
    }
  }));
  return latencies.sort((a, b) => a - b);
}

function round(value: number): number {
  return Math.round(value * 100) / 100;
}
