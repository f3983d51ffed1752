// Tags: soak

/** Runs both kinds of cluster under faults that never heal. */

import { assertRejects } from "@std/assert";
import { DISK_FULL } from "../../src/base/disk/outages.ts";
import type { ClusterNode } from "../../src/cluster/peers/cluster_node.ts";
import { firstSeeds, seedsToRun } from "../support/random_work.ts";
import { simulateProgress } from "./progress.ts";
import { simulateSharedProgress } from "./shared_index.ts";

// With these seeds, two nodes that could not reach each other at first counted the same copies.
for (const [nodes, countedTwice] of [[3, 51707837], [5, 275542087]]) {
  const peerSeeds = seedsToRun(firstSeeds(4));
  const sharedSeeds = seedsToRun([...firstSeeds(4), countedTwice]);

  Deno.test(`progress: ${nodes} peers`, async () => {
    for (const seed of peerSeeds) await simulateProgress(seed, { nodes });
  });

  Deno.test(`progress: ${nodes} nodes with a shared index`, async () => {
    for (const seed of sharedSeeds) await simulateSharedProgress(seed, nodes);
  });
}

Deno.test("progress: a write outlasts three failed queries in a row", () =>
  simulateSharedProgress(1321044, 3));

Deno.test("progress: status names a peer that answers but cannot call the others", () =>
  simulateProgress(121284936, { nodes: 3 }));

Deno.test("progress: the check detects that the ends of a broken link evict each other", async () => {
  const options = { nodes: 3, faults: [{ kind: "brokenLink", node: "n1", other: "n2" }] };
  const broken = {
    refusesRelay: true,
    rules: { isLossAgreed: () => true, restoresReplicas: () => true },
  };
  await assertRejects(() => simulateProgress(1, { ...options, broken }), Error, "the members of");
  await simulateProgress(1, options);
});

Deno.test("progress: the check detects that no spare replaces a dead disk", async () => {
  const options = { nodes: 4, faults: [{ kind: "deadDisk", node: "n1" }] };
  const broken = { tamper: replaceOnlyFullDisks };
  await assertRejects(() => simulateProgress(1, { ...options, broken }), Error, "not repaired");
  await simulateProgress(1, options);
});

function replaceOnlyFullDisks({ exchange }: ClusterNode): void {
  const refusalOn = exchange.refusalOn.bind(exchange);
  exchange.refusalOn = async (member) =>
    await refusalOn(member) === DISK_FULL ? DISK_FULL : undefined;
}
