/**
 * Measures startup, status, rest, garbage collection and repair on two nodes that each hold a
 * million blocks: as peers, and with ten million objects in PostgreSQL. The data sets take 10 GB
 * and have this checkout's format. With `--dir`, later runs reuse them.
 */

import { existsSync } from "node:fs";
import { LocalPostgres } from "../scripts/local_postgres.ts";
import type { Benchmark } from "./harness/run.ts";
import { buildCluster, writeBlocks } from "./large/data_set.ts";
import { measureCluster } from "./large/measure.ts";

export const benchmark: Benchmark = {
  flags: {
    zs3: "",
    only: "",
    rounds: 1,
    dir: "",
    blocks: 1_000_000,
    objects: 10_000_000,
    changed: 5000,
    "rest-seconds": 10,
  },
  async measure(run): Promise<void> {
    const { flags, builds: [{ command }] } = run;
    const kinds = flags.select([{ name: "peers" }, { name: "postgres" }]);
    const sizes = {
      blocks: flags.count("blocks"),
      objects: flags.count("objects"),
      changed: flags.count("changed"),
      restSeconds: flags.count("rest-seconds"),
    };
    const dir = flags.string("dir") || run.dir;
    const source = `${dir}/blocks`;
    if (!existsSync(source)) writeBlocks(source, 0, sizes.blocks);
    // PostgreSQL runs as another user if the benchmark runs as root.
    await Deno.chmod(run.dir, 0o711);
    await run.interleave(kinds, async ({ name }) => {
      await using postgres = name === "postgres"
        ? await LocalPostgres.start({ dataDir: `${dir}/database`, isDurable: false })
        : undefined;
      const cluster = { command, dir: `${dir}/${name}`, index: postgres?.url() };
      if (!existsSync(cluster.dir)) await buildCluster(cluster, source, sizes);
      for await (const { what, reads, ...sample } of measureCluster(cluster, sizes)) {
        run.report(name, what, { ...sample, ...reads });
      }
    });
  },
};
