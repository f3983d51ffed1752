// Tags: soak

/** Checks that no order of starts and failures splits a cluster, or stops its intact majority. */

import { assertEquals } from "@std/assert";
import { environmentNumber } from "../support/seed.ts";
import { SETUPS, simulateStarts } from "./starts.ts";

const SEEDS = 2 * environmentNumber("ZS3_TEST_SEEDS_FACTOR", 1);

/** The only remedy that each setup may need, apart from the removal of a lost machine. */
const REMEDIES = { "no multicast": "--bootstrap", "LAN alone": "hand-over" };

for (const setup of SETUPS) {
  Deno.test(`simulator: starts with ${setup}, seeds 1 to ${SEEDS}`, async () => {
    const remedies = new Set();
    for (let seed = 1; seed <= SEEDS; seed++) {
      for (const remedy of await simulateStarts(seed, setup)) remedies.add(remedy);
    }
    assertEquals(remedies, new Set([REMEDIES[setup] ?? [], "remove"].flat()));
  });
}
