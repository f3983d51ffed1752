/** Measures the success rate and the cost of DHT lookups in a simulated network. */

import { Simulation } from "./dht/simulation.ts";
import type { Benchmark } from "./harness/run.ts";

export const benchmark: Benchmark = {
  flags: { nodes: 10_000, churn: 0.2, lookups: 2000, minutes: 20, seed: 1 },
  async measure(run): Promise<void> {
    const { flags } = run;
    const result = await new Simulation({
      nodes: flags.count("nodes"),
      churn: flags.nonNegative("churn"),
      lookups: flags.count("lookups"),
      minutes: flags.positive("minutes"),
      seed: flags.nonNegative("seed"),
    }).run();
    run.details = result;
    for (const { churn, what, lookups, successPercent, ...spreads } of result.rows) {
      const figures = Object.entries(spreads).flatMap(([name, spread]) =>
        spread === undefined ? [] : [[name, spread.median], [`${name}, p99`, spread.p99]]
      );
      run.report(`${churn} churn`, `${what} lookup`, {
        lookups,
        successPercent,
        ...Object.fromEntries(figures),
      });
    }
  },
};
