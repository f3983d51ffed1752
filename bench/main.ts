/**
 * Implements `deno task bench`, which compares zs3 with this machine's limits and with other
 * servers. See README.md in this directory. Exits with status 1 if a measurement fails. A missed
 * target does not affect the status.
 */

import { printLine } from "../src/cli/print.ts";
import { UsageError } from "../src/server/config/usage_error.ts";
import { Bench } from "./speed/bench.ts";
import { checkWrk, loads } from "./speed/load.ts";
import { type Options, parseOptions } from "./speed/options.ts";
import { describeMachine } from "./speed/machine.ts";
import { findPeers, type Peer } from "./speed/peers.ts";
import { tableLines, toJson } from "./speed/report.ts";
import { type Result, runScenario } from "./speed/run.ts";
import { SCENARIOS } from "./speed/scenarios.ts";

async function run(options: Options, peers: readonly Peer[]): Promise<number> {
  await using stack = new AsyncDisposableStack();
  const bench = stack.use(await Bench.open(options, peers));
  using _signals = exitOnSignals(stack);
  const machine = await describeMachine(bench.dir);
  const results: Result[] = [];
  for (const scenario of SCENARIOS) {
    const isAsked = options.only.test(scenario.name) && (options.isLarge || !scenario.isLarge);
    if (isAsked) results.push(await runScenario(scenario, bench));
  }
  // `exitOnSignals` exits once the servers have stopped.
  if (loads.signal.aborted) return await new Promise(() => {});
  if (results.length === 0) {
    throw new UsageError(`--only matches none of: ${SCENARIOS.map(({ name }) => name).join(", ")}`);
  }
  for (const line of tableLines(bench, machine, results)) printLine(Deno.stdout, line);
  if (options.out !== undefined) {
    await Deno.writeTextFile(options.out, toJson(bench, machine, results));
  }
  const hasFailed = results.some(({ scenario, basisName, failures }) =>
    failures.has(scenario.judged) || failures.has(basisName ?? "")
  );
  return hasFailed ? 1 : 0;
}

/** Kills the servers on SIGINT or SIGTERM, because a paused server would never exit by itself. */
function exitOnSignals(bench: AsyncDisposable): Disposable {
  const signals = ["SIGINT", "SIGTERM"] as const;
  const listener = async () => {
    loads.abort();
    await bench[Symbol.asyncDispose]();
    Deno.exit(130);
  };
  for (const signal of signals) Deno.addSignalListener(signal, listener);
  return {
    [Symbol.dispose]: () => {
      for (const signal of signals) Deno.removeSignalListener(signal, listener);
    },
  };
}

async function main(words: readonly string[]): Promise<number> {
  try {
    const options = parseOptions(words);
    await checkWrk();
    return await run(options, await findPeers(options.peers));
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    printLine(Deno.stderr, error.message);
    return 1;
  }
}

if (import.meta.main) Deno.exit(await main(Deno.args));
