/**
 * Measures operations at a usual size and at a multiple of it, to expose growth that the job does
 * not need. By default it runs the scenarios for requests to a single server. `--slow` runs those
 * for background jobs, maintenance commands and clusters instead.
 */

import { SCENARIOS, SLOW_SCENARIOS } from "./growth/scenarios.ts";
import { BUILD_FLAGS } from "./harness/builds.ts";
import type { Benchmark } from "./harness/run.ts";

export const benchmark: Benchmark = {
  flags: { ...BUILD_FLAGS, only: "", slow: false, rounds: 1, scale: 1 },
  async measure(run): Promise<void> {
    const { flags } = run;
    const scale = flags.positive("scale");
    const scenarios = flags.select(flags.isOn("slow") ? SLOW_SCENARIOS : SCENARIOS, flags.only(""));
    for (const scenario of scenarios) {
      for (const usual of scenario.sizes) {
        const size = scenario.unit === "nodes" ? usual : Math.ceil(usual * scale);
        await run.interleave(run.builds, async ({ name, command }, dir) => {
          const sample: Record<string, number> = {};
          await scenario.run({ size, dir, command, report: (figure, n) => sample[figure] = n });
          run.report(name, `${scenario.name}, ${size} ${scenario.unit}`, sample);
        });
      }
    }
  },
};
