// Tags: soak
/** Runs the random programs of an owner, with earlier releases as their controls. */

import { findTool } from "../../../support/clients/tools.ts";
import { mayMount } from "../../../support/disks/mount.ts";
import { lacksUsers } from "../../../support/disks/real_users.ts";
import { assertNoInternalErrors } from "../../../support/internal_errors.ts";
import { seedsToRun, USES_FIXED_SEEDS } from "../../../support/random_work.ts";
import { isTestedRelease, LAST_RELEASE } from "../../../support/releases/last_release.ts";
import { findRelease } from "../../../support/releases/releases.ts";
import { findRegressions, runProgram } from "./program.ts";

/** Together, these programs have every routine, every procedure and both disasters. */
const SEEDS = [103, 34];
/** 0.7.0 was right about moves and deletions in shares where 0.8.0 narrowed the access. */
const CONTROLS = [LAST_RELEASE, "0.7.0"] as const;

const ignore = lacksUsers || !findTool("setpriv") || !await mayMount();
const controls = await Array.fromAsync(
  CONTROLS.filter((version) => !ignore && isTestedRelease(version)),
  async (version) => ({ version, main: await findRelease(version) }),
);
const seeds = seedsToRun(SEEDS);

Deno.test("the random programs of an owner break no promise", { ignore }, async (t) => {
  for (const seed of seeds) await t.step(`seed ${seed}`, () => checkSeed(seed));
});

async function checkSeed(seed: number): Promise<void> {
  const current = await runProgram(seed);
  const findings = [...current.findings];
  for (const { version, main } of controls) {
    // CI has the time only to compare the beginning of one program.
    if (main === undefined || (USES_FIXED_SEEDS && seed !== SEEDS[0])) continue;
    const released = await runProgram(seed, { main, isShort: USES_FIXED_SEEDS });
    findings.push(...findRegressions(version, released, current));
  }
  if (findings.length === 0) return assertNoInternalErrors();
  throw new Error([
    ...current.history,
    ...findings.map(({ step, promise, detail }) =>
      `Step ${step} broke "${promise}":\n    ${detail}`
    ),
    `Replay it with: ZS3_TEST_SEED=${seed} deno test -A --no-check tests/e2e/installation/owner/`,
  ].join("\n"));
}
