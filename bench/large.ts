/**
 * Measures startup, status, rest, garbage collection and repair on two nodes that each hold a
 * million blocks: as peers, and with ten million objects in PostgreSQL. The first run builds the
 * data sets in `--dir`, and later runs reuse them.
 *
 *     deno run -A bench/large.ts --dir=DIR [--only=peers|postgres] [--blocks=1000000]
 *         [--objects=10000000] [--changed=5000] [--rest-seconds=10]
 */

import { parseArgs } from "@std/cli/parse-args";
import { existsSync } from "node:fs";
import { LocalPostgres } from "../scripts/local_postgres.ts";
import type { LargeCluster } from "./large/cluster.ts";
import { buildCluster, writeBlocks } from "./large/data_set.ts";
import { type Figure, measureCluster } from "./large/measure.ts";

const options = parseArgs(Deno.args, {
  default: { blocks: 1_000_000, objects: 10_000_000, changed: 5_000, "rest-seconds": 10 },
  string: ["dir", "only"],
});
const { dir, only, blocks, changed, "rest-seconds": restSeconds } = options;
if (dir === undefined) throw new Error("--dir must name a directory with 10 GB of free space");
const source = `${dir}/blocks`;
if (!existsSync(source)) writeBlocks(source, 0, blocks);

const rows: (Figure & { readonly kind: string })[] = [];
if (only !== "postgres") await run("peers", undefined);
if (only !== "peers") {
  await using postgres = await LocalPostgres.start({
    dataDir: `${dir}/database`,
    isDurable: false,
  });
  await run("postgres", postgres.url());
}
// deno-lint-ignore no-console -- a benchmark prints its result
console.table(rows, ["kind", "what", "seconds", "cpuSeconds", "peakMb", "objectReads", "allReads"]);

async function run(kind: string, index: string | undefined): Promise<void> {
  const cluster: LargeCluster = { dir: `${dir}/${kind}`, index };
  if (!existsSync(cluster.dir)) await buildCluster(cluster, source, options);
  for await (const figure of measureCluster(cluster, { blocks, changed, restSeconds })) {
    rows.push({ kind, ...figure });
  }
}
