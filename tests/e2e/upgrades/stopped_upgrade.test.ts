// Tags: soak

/** Upgrades clusters from before the previous release, in both ways that the refusal names. */

import { assertEquals, assertRejects } from "@std/assert";
import { allSettled } from "../../../src/base/async/concurrency.ts";
import { PREVIOUS_RELEASE } from "../../../src/cluster/transport/older_release.ts";
import { openTestDatabase } from "../../support/cluster/postgres.ts";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { readManual } from "../../support/manual_text.ts";
import { releasesSince, VERSIONS } from "../../support/releases/last_release.ts";
import { findRelease } from "../../support/releases/releases.ts";
import { startOldCluster } from "../../support/releases/upgraded_cluster.ts";
import { until } from "../../support/until.ts";

const MANUAL = readManual("old_releases").replace(/\s+/g, " ");
const [, REFUSAL] = /:9000 (runs a release .*? together)/.exec(MANUAL);
const [, OLD_PEERS_REFUSAL] = /`(the nodes support .*?)`/.exec(MANUAL);
const [, EARLIEST_REFUSAL] = /`(the nodes know .*?)`/.exec(MANUAL);
const RELEASES = VERSIONS.slice(0, VERSIONS.indexOf(PREVIOUS_RELEASE)).reverse()
  .slice(0, IS_EXHAUSTIVE ? undefined : 1);
const url = await openTestDatabase();
const intermediate = await findRelease(PREVIOUS_RELEASE);

for (const release of RELEASES) {
  const main = await findRelease(release);
  for (const kind of release === "0.1.0" ? ["peers"] : ["peers", "PostgreSQL"]) {
    const database = kind === "peers" ? undefined : url;
    const ignore = main === undefined || (kind === "PostgreSQL" && url === undefined);

    Deno.test(`${release} with ${kind} upgrades only if it is stopped`, { ignore }, async () => {
      await using cluster = await startOldCluster(main, database);
      for (const index of cluster.indexes) await cluster.put(index);
      await cluster.stop(0);
      await assertRejects(() => cluster.start(0), Error, findRefusal(release, kind));
      await cluster.start(0, main);
      await cluster.assertServes(0);

      await allSettled(cluster.indexes.map((index) => cluster.stop(index)));
      await allSettled([cluster.start(0), cluster.start(1)]);
      await cluster.put(0);
      await cluster.assertServes(1);
      // The operator has forgotten one machine. Release 0.1.0 cannot read the refusal.
      if (kind === "peers" && release !== "0.1.0") {
        await assertRejects(() => cluster.start(2, main), Error, REFUSAL);
      } else if (kind === "PostgreSQL" && !releasesSince("0.9.0").includes(release)) {
        await assertRejects(() => cluster.start(2, main), Error, "a later version of zs3");
      } else if (kind === "PostgreSQL") {
        await cluster.start(2, main);
        const old = `127.0.0.1:${cluster.port + 2}`;
        const isNamed = async () =>
          (await cluster.status(0)).problemDetails.some(({ kind, subject }) =>
            kind === "node-rejects" && subject === old
          );
        await until(isNamed, "the problem of the old node");
        await cluster.stop(1);
        await assertRejects(() => cluster.start(1), Error, REFUSAL);
        await cluster.stop(2);
        await cluster.start(1);
      }
      await cluster.start(2);
      await assertHealthy(cluster);
    });

    if (release !== RELEASES[0] || !IS_EXHAUSTIVE) continue;
    Deno.test(
      `${release} with ${kind} passes through ${PREVIOUS_RELEASE}`,
      { ignore },
      async () => {
        await using cluster = await startOldCluster(main, database);
        for (const next of [intermediate, undefined]) {
          for (const index of cluster.indexes) {
            await cluster.stop(index);
            await cluster.start(index, next);
            await cluster.put(index);
          }
        }
        await assertHealthy(cluster);
      },
    );
  }
}

function findRefusal(release: string, kind: string): string {
  if (kind === "PostgreSQL") return REFUSAL;
  if (release === "0.2.0") return EARLIEST_REFUSAL;
  // Release 0.1.0 answers a handshake as a node with another secret does.
  return release === "0.1.0" ? "Nothing was changed" : OLD_PEERS_REFUSAL;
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
