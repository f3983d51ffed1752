/** Measures a large cluster, and leaves its data set as it was. */

import type { Status } from "../../src/api/admin/status.ts";
import { readMetric } from "../../tests/support/programs/metric.ts";
import { sql } from "../../tests/support/cluster/postgres.ts";
import { delay } from "../harness/delay.ts";
import type { Subject } from "../harness/subject.ts";
import { memoryMb } from "../harness/usage.ts";
import { STATISTICS_LAG_MS } from "../upkeep/database_usage.ts";
import { type LargeCluster, startNodes } from "./cluster.ts";
import { blockPath, listBlocks, writeBlocks } from "./data_set.ts";

export interface Figure {
  readonly what: string;
  readonly seconds: number;
  /** The CPU time of both nodes, without that of PostgreSQL. */
  readonly cpuSeconds: number;
  /** The highest resident memory of either node since its start. */
  readonly peakMb: number;
  /** The rows and buffers that PostgreSQL read from the tables of objects, and from all tables. */
  readonly reads?: Readonly<Record<string, number>>;
}

export interface MeasureOptions {
  /** The number of referenced blocks in the data set. */
  readonly blocks: number;
  /** The number of blocks to collect, and of blocks to repair. */
  readonly changed: number;
  readonly restSeconds: number;
}

const GRACE_SECONDS = 4;
const POLL_MS = 500;
const WAIT_MS_MAX = 900_000;

/**
 * Adds unreferenced blocks to the first node and removes referenced ones, starts the nodes, and
 * waits until they have corrected both.
 */
export async function* measureCluster(
  cluster: LargeCluster,
  { blocks, changed, restSeconds }: MeasureOptions,
): AsyncGenerator<Figure> {
  await using opened = new AsyncDisposableStack();
  const dataDir = `${cluster.dir}/1/data`;
  writeBlocks(dataDir, blocks, blocks + changed);
  for (const { hash } of listBlocks(0, changed)) {
    await Deno.remove(blockPath(dataDir, hash)).catch(() => {}); // An aborted run removed it.
  }
  const startMs = performance.now();
  const nodes = await startNodes(cluster, opened, [`--gc-grace=${GRACE_SECONDS}s`]);
  const sinceStart = (what: string) => describe(what, nodes, startMs, 0);
  yield sinceStart("start until ready");

  const count = (node: Subject, event: string) =>
    readMetric(node, `zs3_cluster_events_total{event="${event}"}`).then((value) => value || 0);
  const goals = {
    [`start until ${changed} blocks are repaired`]: async () =>
      await count(nodes[0], "blocks_repaired") + await count(nodes[1], "blocks_repaired") >=
        changed,
    [`start until ${changed} blocks are collected`]: async () =>
      await count(nodes[0], "blocks_collected") >= changed,
    "start until no copy is missing": async () => {
      const missing = nodes.map((node) => readMetric(node, "zs3_cluster_under_replicated_blocks"));
      return (await Promise.all(missing)).every((value) => value === 0);
    },
  };
  yield* await Promise.all(
    Object.entries(goals).map(([what, isDone]) => waitFor(isDone).then(() => sinceStart(what))),
  );
  await waitFor(() => isWhole(nodes[0]));
  for (const node of nodes) {
    await waitFor(async () => await readMetric(node, "zs3_cluster_dedup_saved_bytes") >= 0);
  }
  yield sinceStart("start until the deduplicated bytes are counted");
  yield await measure("status", nodes, () => isWhole(nodes[0]));
  yield await measure("rest", nodes, () => delay(restSeconds * 1000));
  yield await measureMonitoring(cluster, nodes, restSeconds);
  await Promise.all(nodes.map((node) => node.stop()));
}

/** Requests the status, metrics and health of both nodes once per second. */
async function measureMonitoring(
  { index }: LargeCluster,
  nodes: readonly Subject[],
  rounds: number,
): Promise<Figure> {
  const urls = nodes.flatMap(({ url }) =>
    ["status", "metrics", "health"].map((name) => `${url}/_zs3/${name}`)
  );
  const before = await countReads(index);
  const figure = await measure(`${rounds} rounds of monitoring`, nodes, async () => {
    for (let round = 0; round < rounds; round++) {
      for (const url of urls) {
        const response = await fetch(url);
        const text = await response.text();
        if (!response.ok) throw new Error(`${url} failed: ${text}`);
      }
      await delay(1000);
    }
  });
  if (index === undefined) return figure;
  const reads = (await countReads(index)).map((value, at) => value - (before[at] ?? 0));
  const [objectRows = NaN, objectBuffers = NaN, allRows = NaN, allBuffers = NaN] = reads;
  return { ...figure, reads: { objectRows, objectBuffers, allRows, allBuffers } };
}

/** Returns the rows and buffers read so far, first for the tables of objects and then for all. */
async function countReads(index: string | undefined): Promise<number[]> {
  if (index === undefined) return [];
  await delay(STATISTICS_LAG_MS);
  const [row = {}] = await sql(
    index,
    `SELECT sum(tuples) FILTER (WHERE is_large) AS object_rows,
      sum(buffers) FILTER (WHERE is_large) AS object_buffers,
      sum(tuples) AS all_rows, sum(buffers) AS all_buffers
    FROM (
      SELECT t.relname IN ('objects', 'versions', 'parts', 'refs') AS is_large,
        seq_tup_read + (SELECT sum(idx_tup_read) FROM pg_stat_user_indexes WHERE relid = t.relid) AS tuples,
        heap_blks_read + heap_blks_hit + idx_blks_read + idx_blks_hit AS buffers
      FROM pg_stat_user_tables t JOIN pg_statio_user_tables USING (relid)
    ) AS tables`,
  );
  return Object.values(row).map(Number);
}

/** Returns whether the status says that no node lacks a copy. */
async function isWhole({ url }: Subject): Promise<boolean> {
  const { nodes = [] }: Status = await (await fetch(`${url}/_zs3/status`)).json();
  return nodes.length > 0 && nodes.every(({ missingCopies }) => missingCopies === 0);
}

async function waitFor(isDone: () => Promise<boolean>): Promise<void> {
  const endMs = performance.now() + WAIT_MS_MAX;
  while (!await isDone()) {
    if (performance.now() > endMs) throw new Error("the nodes have not finished in time");
    await delay(POLL_MS);
  }
}

async function measure(
  what: string,
  nodes: readonly Subject[],
  work: () => Promise<unknown>,
): Promise<Figure> {
  const startMs = performance.now();
  const startCpu = cpuSeconds(nodes);
  await work();
  return describe(what, nodes, startMs, startCpu);
}

function describe(what: string, nodes: readonly Subject[], startMs: number, cpu: number): Figure {
  const round = (value: number) => Math.round(value * 100) / 100;
  return {
    what,
    seconds: round((performance.now() - startMs) / 1000),
    cpuSeconds: round(cpuSeconds(nodes) - cpu),
    peakMb: Math.round(Math.max(...nodes.map(({ pid }) => memoryMb(pid, "VmHWM")))),
  };
}

function cpuSeconds(nodes: readonly Subject[]): number {
  return nodes.reduce((sum, node) => sum + node.cpuMs() / 1000, 0);
}
