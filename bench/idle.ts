/** Measures the startup time and the idle memory of zs3, bare `Deno.serve` and other servers. */

import { BUILD_FLAGS } from "./harness/builds.ts";
import { delay } from "./harness/delay.ts";
import { PEER_NAMES } from "./harness/peers.ts";
import { medianOf, type Results } from "./harness/results.ts";
import type { Benchmark } from "./harness/run.ts";
import { findServers, startAll } from "./harness/servers.ts";
import { caption, markdownTable, titleOf } from "./harness/tables.ts";
import { memoryMb } from "./harness/usage.ts";

/** SeaweedFS is left out, because its start includes a fixed wait. */
const PEERS = PEER_NAMES.filter((name) => name !== "weed");
const MEASUREMENT = "empty server";

export const benchmark: Benchmark = {
  flags: { ...BUILD_FLAGS, servers: ["bare", "zs3", ...PEERS].join(), rounds: 4, idle: 2 },
  pages: { "bench/README.md": [caption, idleTable] },
  async measure(run): Promise<void> {
    const idleMs = run.flags.nonNegative("idle") * 1000;
    const servers = await findServers(run);
    {
      // The first start fills the page cache and Deno's code cache.
      await using stack = new AsyncDisposableStack();
      await startAll(run, servers, stack);
    }
    await run.interleave(servers, async (server, dir) => {
      const beforeMs = performance.now();
      // Garage's time includes the commands that give it a layout and credentials.
      await using subject = await server.start(dir);
      await subject.makeBucket();
      const startMs = performance.now() - beforeMs;
      await delay(idleMs);
      run.report(server.name, MEASUREMENT, {
        startMs,
        residentMb: memoryMb(subject.pid, "VmRSS"),
        // No file backs this part, so the kernel can neither drop nor share it.
        anonymousMb: memoryMb(subject.pid, "RssAnon"),
      });
    });
  },
};

function idleTable(results: Results): string {
  const servers = ["zs3", "minio", "versitygw"];
  const figures = (field: string): number[] =>
    servers.map((server) => medianOf(results, server, MEASUREMENT, field));
  return markdownTable([
    ["An empty server", ...servers.map((server) => titleOf(results, server))],
    ["Seconds to the first bucket", ...figures("startMs").map((ms) => (ms / 1000).toFixed(2))],
    ["Idle memory in MB", ...figures("residentMb").map((mb) => mb.toFixed(0))],
  ]);
}
