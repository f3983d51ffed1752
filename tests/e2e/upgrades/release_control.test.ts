// Tags: soak
/**
 * Uses the last release as a control for sequential random programs. What worked there must still
 * work and have the same effect, unless the manual's page on upgrades announces the change.
 */

import { assert, assertStringIncludes } from "@std/assert";
import { compareReleases, type Difference } from "../../contract/programs/control.ts";
import { startDeployment, type Topology } from "../../contract/programs/deployment.ts";
import { drawFeatures } from "../../contract/programs/features.ts";
import { replayHint, type SeedBatch, seedBatches } from "../../contract/programs/seeds.ts";
import { openTestDatabase } from "../../support/cluster/postgres.ts";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { firstSeeds } from "../../support/random_work.ts";
import { LAST_RELEASE } from "../../support/releases/last_release.ts";
import { findRelease } from "../../support/releases/releases.ts";

const PROGRAM_REQUESTS = 60;

/** The permitted differences, each by a passage of upgrades.md that announces it. */
const ANNOUNCED: Record<string, (difference: Difference, topology: Topology) => boolean> = {};

const main = await findRelease(LAST_RELEASE);
const database = IS_EXHAUSTIVE ? await openTestDatabase() : undefined;
const releasedDatabase = database && await openTestDatabase();

Deno.test("upgrades.md announces every permitted difference from the last release", () => {
  const page = Deno.readTextFileSync(new URL("../../../src/manual/upgrades.md", import.meta.url));
  const section = page.split(/^## /m).find((it) => it.startsWith(`From ${LAST_RELEASE}`));
  assert(section !== undefined);
  for (const passage in ANNOUNCED) assertStringIncludes(section.replace(/\s+/g, " "), passage);
});

controlTest("one server", { engine: "standalone", threads: [1] });
if (IS_EXHAUSTIVE) {
  controlTest("four threads", { engine: "standalone", threads: [4] });
  controlTest("peers", { engine: "peers", threads: [1, 1, 1] });
  if (database) controlTest("PostgreSQL", { engine: "postgres", threads: [1, 1], database });
}

function controlTest(name: string, topology: Topology): void {
  const batches = seedBatches(firstSeeds(12, 0), topology.engine);
  Deno.test(`what worked in the last release still works: ${name}`, { ignore: !main }, async () => {
    let programs = 0;
    let compared = 0;
    for (const batch of batches) {
      for await (const requests of compareBatch(name, topology, batch)) {
        programs++;
        compared += requests;
      }
    }
    // Any single program may end early.
    assert(
      programs < 12 || compared > programs * PROGRAM_REQUESTS / 2,
      "most programs ended early",
    );
  });
}

/** Yields the number of compared requests of each program. */
async function* compareBatch(name: string, topology: Topology, { seeds, isWanted }: SeedBatch) {
  const plans = seeds.map((seed) => ({
    seed,
    features: drawFeatures(seed, topology.engine),
    requests: PROGRAM_REQUESTS,
    isAnnounced: (it: Difference) =>
      Object.values(ANNOUNCED).some((applies) => applies(it, topology)),
  }));
  const features = plans.map((plan) => plan.features);
  const control = { ...topology, main, database: releasedDatabase };
  await using released = await startDeployment(control, features);
  await using current = await startDeployment(topology, features);
  for (const plan of plans) {
    if (!isWanted(plan.seed)) return;
    yield await compareReleases({ released, current }, plan).catch((cause) => {
      throw new Error(replayHint(import.meta.url, name, plan), { cause });
    });
  }
}
