// Tags: soak

/** Checks that no order of starts and failures splits a cluster, or stops its intact majority. */

import { assertEquals } from "@std/assert";
import { seedsToRun, USES_FIXED_SEEDS } from "../support/random_work.ts";
import { SETUPS, simulateStarts } from "./starts.ts";

/** The only remedy that each setup may need, apart from the removal of a lost machine. */
const REMEDIES = { "no multicast": "--bootstrap", "LAN alone": "hand-over" };

for (const setup of SETUPS) {
  const seeds = seedsToRun([1, 2]);
  Deno.test(`simulator: starts with ${setup}`, async () => {
    const remedies = new Set();
    for (const seed of seeds) {
      for (const remedy of await simulateStarts(seed, setup)) remedies.add(remedy);
    }
    const permitted = new Set([REMEDIES[setup] ?? [], "remove"].flat());
    assertEquals(remedies.difference(permitted), new Set());
    if (USES_FIXED_SEEDS) assertEquals(remedies, permitted);
  });
}

Deno.test("simulator: a node that returns during a purge resurrects nothing", async () => {
  await simulateStarts(164493370, "no multicast");
});

Deno.test("simulator: three lone stores become one, by a chain of hand-overs", async () => {
  const remedies = await simulateStarts(44634177, "LAN alone");
  assertEquals(remedies.filter((it) => it === "hand-over").length, 2);
});
