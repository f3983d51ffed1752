/**
 * Implements `deno task bench NAME`. See README.md in this directory. Exits with status 1 if a
 * measurement fails. A slow result does not affect the status.
 */

import { printLine, printOut } from "../src/cli/print.ts";
import { UsageError } from "../src/server/config/usage_error.ts";
import { BENCHMARKS } from "./benchmarks.ts";
import { interruption } from "./harness/interruption.ts";
import { runBenchmark } from "./harness/run.ts";

const NAMES = Object.keys(BENCHMARKS).join(", ");

async function main(args: readonly string[]): Promise<string> {
  if (args[0] === "--help") return `Usage: deno task bench NAME [--help]\nNames: ${NAMES}`;
  const isNamed = args[0]?.startsWith("-") === false;
  const [name = "", ...words] = isNamed ? args : ["loads", ...args];
  const load = Object.hasOwn(BENCHMARKS, name) ? BENCHMARKS[name] : undefined;
  if (load === undefined) throw new UsageError(`unknown benchmark ${name}: choose from ${NAMES}`);
  const { benchmark } = await load();
  if (!words.includes("--help")) return await runBenchmark(name, benchmark, words);
  const flags = Object.entries(benchmark.flags).map(([flag, value]) =>
    typeof value === "boolean" ? `[--${flag}]` : `[--${flag}=${value === "" ? "..." : value}]`
  );
  return `Usage: deno task bench ${name} ${flags.join(" ")} [--out=FILE] [--record]`;
}

try {
  printOut(await main(Deno.args));
} catch (error) {
  if (interruption.aborted) Deno.exit(130);
  if (!(error instanceof UsageError)) throw error;
  printLine(Deno.stderr, error.message);
  Deno.exitCode = 1;
}
Deno.exit();
