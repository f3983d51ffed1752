// Tags: soak

/** Runs the nodes of the last release in the simulator. */

import { LAST_RELEASE } from "../support/releases/last_release.ts";
import { findRelease } from "../support/releases/releases.ts";
import { seedsToRun } from "../support/random_work.ts";
import { clusterNodes, SIM_TERMS } from "./cluster_nodes.ts";
import { simulate } from "./cluster_sim.ts";
import { loadReleasedNode } from "./released_node.ts";
import { addressOf } from "./sim_cluster.ts";

const release = LAST_RELEASE;
const main = await findRelease(release);
const seeds = seedsToRun([1]);

Deno.test(`simulator: six nodes of ${release} stay linearizable in an upgrade with partitions`, {
  ignore: main === undefined,
}, async () => {
  const openOld = clusterNodes({ Node: await loadReleasedNode(main) });
  const openNew = clusterNodes();
  for (const seed of seeds) {
    const upgraded = new Set<string>();
    await simulate({
      seed,
      nodes: 6,
      replicas: SIM_TERMS.replicas,
      workload: { bodySizes: [10, 5_000], stepsEach: 120 },
      openNode: (parts, fail) =>
        (upgraded.has(parts.contact.address) ? openNew : openOld)(parts, fail),
      async ordeal(cluster, random) {
        for (const name of cluster.names) {
          cluster.crash(name, "reset");
          upgraded.add(addressOf(name));
          cluster.start(name);
          await cluster.loop.sleep(random.below(2_000));
          const sides = Object.groupBy(cluster.names.map(addressOf), () => random.oneIn(3));
          cluster.network.partition(Object.values(sides));
          await cluster.loop.sleep(random.below(6_000));
          cluster.network.healAll();
        }
      },
    });
  }
});

Deno.test(
  `simulator: a new node joins nodes of ${release}`,
  { ignore: main === undefined },
  async () => {
    const openOld = clusterNodes({ Node: await loadReleasedNode(main) });
    const openNew = clusterNodes();
    const name = "n1000";
    await simulate({
      seed: 1,
      nodes: 3,
      replicas: SIM_TERMS.replicas,
      workload: { bodySizes: [10, 5_000], stepsEach: 20 },
      openNode: (parts, fail) =>
        (parts.contact.address === addressOf(name) ? openNew : openOld)(parts, fail),
      async ordeal(cluster) {
        cluster.add(name);
        cluster.start(name);
        await cluster.until(
          () => cluster.isReady(name),
          60_000,
          () => new Error("it has not joined"),
        );
      },
    });
  },
);
