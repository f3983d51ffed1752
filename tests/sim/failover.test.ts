// Tags: soak

/**
 * Tests that the remaining nodes resume serving within 2 s of virtual time when one machine dies or
 * hangs.
 */

import { assert } from "@std/assert";
import { SYNC_CALL_MS } from "../../src/cluster/peers/consensus/sync.ts";
import { firstSeeds, seedsToRun } from "../support/random_work.ts";
import { runScenario } from "./scenarios.ts";
import { USUAL_WORKLOAD } from "./workload.ts";

/** This is the shortest timeout of a call, so no request may wait for a call to the dead node. */
const FAILOVER_MS_MAX = 2_000;
/**
 * A copy may ask the dead node first for each of its two blocks, and then waits for it as a holder.
 * Those waits alone add up to 2 s.
 */
const COPY_MS_MAX = 2_500;

const FIXED_SEEDS = [...firstSeeds(7), 37183299];

const STEPS_WITHOUT_COPY = USUAL_WORKLOAD.keySteps.filter((step) => step !== "copy");

const CASES = [
  [STEPS_WITHOUT_COPY, FAILOVER_MS_MAX],
  [USUAL_WORKLOAD.keySteps, COPY_MS_MAX],
];

Deno.test("the other nodes resume serving within 2 s when a node dies", async ({ step }) => {
  for (const seed of seedsToRun(FIXED_SEEDS)) {
    // A random seed pauses between crashes to avoid the case of the next test. It works for longer,
    // so that about as many crashes happen under load.
    const isFixed = FIXED_SEEDS.includes(seed);
    const restMs = isFixed ? undefined : SYNC_CALL_MS;
    const stepsEach = USUAL_WORKLOAD.stepsEach * (isFixed ? 1 : 2);
    await step(`seed ${seed}`, async () => {
      for (const [keySteps, msMax] of CASES) {
        const changes = { faults: ["crash"], restMs, workload: { keySteps, stepsEach } };
        const { ok, slowestMs } = (await runScenario("usual", seed, changes)).tally;
        assert(ok > 0);
        assert(slowestMs <= msMax, `an answer took ${Math.round(slowestMs)} ms`);
      }
    });
  }
});

Deno.test("a second crash soon after a restart delays listings by at most one timeout", async () => {
  // With this seed, a pull from the first node is still open when the second node dies. The clients
  // wait longer than usual, because only answered requests are timed.
  const workload = { keySteps: STEPS_WITHOUT_COPY, requestMsMax: 60_000 };
  const { tally } = await runScenario("usual", 332040365, { faults: ["crash"], workload });
  const { slowestMs } = tally;
  assert(slowestMs > FAILOVER_MS_MAX, "the delayed listings failed, or the seed misses this case");
  assert(slowestMs <= SYNC_CALL_MS + FAILOVER_MS_MAX, `an answer took ${Math.round(slowestMs)} ms`);
});
