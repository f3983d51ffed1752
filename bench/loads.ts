/** Measures the rate of single kinds of request, against the machine's limits and other servers. */

import { BUILD_FLAGS } from "./harness/builds.ts";
import { findPeers, requireProgram } from "./harness/peers.ts";
import type { Benchmark } from "./harness/run.ts";
import { Bench } from "./loads/bench.ts";
import { readOptions } from "./loads/options.ts";
import { tableLines, toDetails } from "./loads/report.ts";
import { type Result, runScenario } from "./loads/run.ts";
import { SCENARIOS } from "./loads/scenarios.ts";

export const benchmark: Benchmark = {
  flags: {
    ...BUILD_FLAGS,
    only: "",
    rounds: 4,
    seconds: 3,
    peers: "auto",
    large: false,
    keys: 1_000_000,
  },
  async measure(run): Promise<string> {
    const options = readOptions(run);
    const scenarios = run.flags.select(
      SCENARIOS.filter(({ isLarge }) => options.isLarge || !isLarge),
    );
    await requireProgram("wrk");
    await using bench = new Bench(options, await findPeers(options.peers), run.dir);
    const results: Result[] = [];
    for (const scenario of scenarios) {
      results.push(await runScenario(run, scenario, bench));
      run.details = toDetails(bench, results);
    }
    const hasFailed = results.some(({ scenario, basisName, failures }) =>
      failures.has(scenario.judged) || failures.has(basisName ?? "")
    );
    if (hasFailed) Deno.exitCode = 1;
    return tableLines(bench, run.results.machine, results).join("\n");
  },
};
