/** Compares the CPU time and the peak memory of writes to three-node clusters of zs3 and Garage. */

import { LOADS } from "./cluster/loads.ts";
import { BUILD_FLAGS } from "./harness/builds.ts";
import type { Benchmark } from "./harness/run.ts";
import { findServers, startAll } from "./harness/servers.ts";
import { takeTurns } from "./harness/turns.ts";

export const benchmark: Benchmark = {
  flags: { ...BUILD_FLAGS, only: "", servers: "peers,garage-cluster", rounds: 1, scale: 1 },
  async measure(run): Promise<void> {
    const loads = run.flags.select(LOADS);
    const scale = run.flags.positive("scale");
    await run.rounds(await findServers(run), async (servers) => {
      await using stack = new AsyncDisposableStack();
      const subjects = [...(await startAll(run, servers, stack)).keys()];
      for (const load of loads) {
        await takeTurns(subjects, {
          isWrite: true,
          work: (subject) => load.warmUp(subject, scale),
        });
        const turns = await takeTurns(subjects, {
          isWrite: true,
          work: (subject) => load.run(subject, scale),
        });
        for (const { subject, result: units, usage: { cpuSeconds, peakMb } } of turns) {
          run.report(subject.name, `${load.name}, per ${load.unit}`, {
            cpuMs: 1000 * cpuSeconds / units,
            peakMb,
          });
        }
      }
    });
  },
};
