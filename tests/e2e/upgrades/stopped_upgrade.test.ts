// Tags: soak

/** Upgrades clusters that are older than the last release, in both ways that the refusal names. */

import { assertEquals, assertRejects } from "@std/assert";
import { allSettled } from "../../../src/base/async/concurrency.ts";
import { openTestDatabase } from "../../support/cluster/postgres.ts";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { readManual } from "../../support/manual_text.ts";
import { LAST_RELEASE } from "../../support/releases/last_release.ts";
import { findRelease } from "../../support/releases/releases.ts";
import { startOldCluster } from "../../support/releases/upgraded_cluster.ts";
import { until } from "../../support/until.ts";

const [, REFUSAL] = /:9000 (runs a release .*?)\. Nothing was changed/
  .exec(readManual("upgrades").replace(/\s+/g, " "));
const RELEASES = Object.entries({
  "0.8.0": "dafe2c2a",
  "0.7.0": "89bd82df",
  "0.6.0": "fa7876f3",
  "0.5.0": "19cf3e73",
  "0.4.0": "323d37fe",
  "0.3.0": "08be8c23",
  "0.2.0": "f50f774",
  "0.1.0": "b3b3913",
}).slice(0, IS_EXHAUSTIVE ? undefined : 1);
const url = await openTestDatabase();
const last = await findRelease(LAST_RELEASE.commit);

for (const [release, commit] of RELEASES) {
  const main = await findRelease(commit);
  for (const kind of release === "0.1.0" ? ["peers"] : ["peers", "PostgreSQL"]) {
    const database = kind === "peers" ? undefined : url;
    const ignore = main === undefined || (kind === "PostgreSQL" && url === undefined);

    Deno.test(`${release} with ${kind} upgrades only if it is stopped`, { ignore }, async () => {
      await using cluster = await startOldCluster(main, database);
      for (const index of cluster.indexes) await cluster.put(index);
      await cluster.stop(0);
      await assertRejects(() => cluster.start(0), Error, `${REFUSAL}. Nothing was changed`);
      await cluster.start(0, main);
      await cluster.assertServes(0);

      await allSettled(cluster.indexes.map((index) => cluster.stop(index)));
      await allSettled([cluster.start(0), cluster.start(1)]);
      await cluster.put(0);
      await cluster.assertServes(1);
      // The operator has forgotten one machine. Release 0.1.0 cannot read the refusal.
      if (release !== "0.1.0") {
        const refusal = kind === "peers" ? REFUSAL : "a later version of zs3";
        await assertRejects(() => cluster.start(2, main), Error, refusal);
      }
      await cluster.start(2);
      await assertHealthy(cluster);
    });

    if (release !== "0.8.0" || !IS_EXHAUSTIVE) continue;
    Deno.test(`${release} with ${kind} passes through the last release`, { ignore }, async () => {
      await using cluster = await startOldCluster(main, database);
      for (const next of [last, undefined]) {
        for (const index of cluster.indexes) {
          await cluster.stop(index);
          await cluster.start(index, next);
          await cluster.put(index);
        }
      }
      await assertHealthy(cluster);
    });
  }
}

async function assertHealthy(cluster): Promise<void> {
  let problems: string[];
  const isHealthy = async () => ({ problems } = await cluster.status(0), problems.length === 0);
  await until(isHealthy, () => problems.join("\n"));
  for (const index of cluster.indexes) {
    await cluster.assertServes(index);
    assertEquals(cluster.blocks(index).length, cluster.keys.length);
  }
}
