/**
 * Registers a test that runs seeded programs against real servers, and compares them with a model.
 */

import { eachLimited } from "../../../src/base/async/concurrency.ts";
import { printLine } from "../../../src/cli/print.ts";
import { startDeployment, type Topology } from "./deployment.ts";
import { drawFeatures } from "./features.ts";
import { checkProtections } from "./protections.ts";
import { runProgram } from "./run_program.ts";
import { replayHint, type SeedBatch, seedBatches } from "./seeds.ts";

const PROGRAM_REQUESTS = 100;
/** A long run continues after a failure, because the next one may have another cause. */
const FAILURES_MAX = 10;
/** Programs run concurrently, because each of them waits for its copies and events. */
const PARALLEL_PROGRAMS = { standalone: 6, peers: 2, postgres: 3 };

interface Suite extends Topology {
  /** The `import.meta.url` of the test file. */
  readonly file: string;
  /** The seeds that CI runs. */
  readonly seeds: readonly number[];
}

export function randomProgramsTest(name: string, suite: Suite): void {
  const ignore = suite.engine === "postgres" && suite.database === undefined;
  const batches = seedBatches(suite.seeds, suite.engine);
  Deno.test(`random programs match the model on ${name}`, { ignore }, async () => {
    const failures: string[] = [];
    for (const batch of batches) {
      await runPrograms(name, suite, batch, failures);
      if (failures.length >= FAILURES_MAX) break;
    }
    if (failures.length > 0) throw new Error(`${failures.length} failed, first:\n${failures[0]}`);
  });
}

/** Prints each failure immediately, and adds it to `failures`. */
async function runPrograms(name: string, suite: Suite, batch: SeedBatch, failures: string[]) {
  const { engine } = suite;
  const { seeds } = batch;
  const plans = seeds.map((seed) => (
    { seed, engine, features: drawFeatures(seed, engine), requests: PROGRAM_REQUESTS }
  ));
  printLine(Deno.stdout, `${seeds.length} seeds from ${seeds[0]} to ${seeds.at(-1)}`);
  await using deployment = await startDeployment(suite, plans.map((it) => it.features));
  await checkProtections(deployment);
  await eachLimited(plans, PARALLEL_PROGRAMS[engine], async (plan) => {
    if (failures.length >= FAILURES_MAX || !batch.isWanted(plan.seed)) return;
    await runProgram(deployment, plan).catch((error) => {
      const report = `${replayHint(suite.file, name, plan)}\n${error.stack}\n${deployment.logs()}`;
      failures.push(report);
      printLine(Deno.stdout, report);
    });
  });
}
