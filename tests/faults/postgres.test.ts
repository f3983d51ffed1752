// Tags: soak-only
// Kill loops and long workloads on real nodes. Instead, CI runs the simulator,
// faults/kill and network/.

/**
 * Runs three servers on one database under concurrent writes, and kills the database or a server at
 * a random moment. Every acknowledged change must then be readable through any server.
 */

import { HeadBucketCommand } from "@aws-sdk/client-s3";
import { assertEquals, assertRejects } from "@std/assert";
import { hasPostgres } from "../support/cluster/postgres.ts";
import { assertStatusAgrees } from "../support/status_agrees.ts";
import { until } from "../support/until.ts";
import { Scale } from "../support/cluster/scale.ts";
import { roundsToRun } from "../support/random_work.ts";
import { SeededRandom, withSeed } from "../support/seed.ts";
import { inspectObjects } from "./kill/inspection.ts";
import { BUCKET, World } from "./kill/world.ts";
import { Writer } from "./kill/writer.ts";

const SERVERS = 3;
const WRITERS = 6;
/**
 * The clients retry after a 503, as real ones do, because a write can time out on a busy machine's
 * disk.
 */
const PATIENT = { maxAttempts: 10 };

const ignore = !hasPostgres();

Deno.test(
  { name: "kill -9 of the database or a server loses nothing acknowledged", ignore },
  async () => {
    await withSeed(import.meta.url, async (random) => {
      await using scale = await Scale.start(SERVERS);
      const world = await scale.ask(
        0,
        (client) => World.make(client, { isCluster: true }),
        PATIENT,
      );
      for (const kill of roundsToRun(4)) {
        const victim = kill % 2 === 0 ? undefined : random.below(SERVERS);
        await writeAndKill(scale, world, victim, random);
        await scale.ask(kill % SERVERS, (client) => inspectObjects(world, client), PATIENT);
      }
    });
  },
);

Deno.test({
  name:
    "requests and health checks get 503 while the database is down, and a broken disk fails the health check",
  ignore,
}, async () => {
  await using scale = await Scale.start(SERVERS);
  const health = `${scale.programs[0]?.url}/_zs3/health`;
  await scale.ask(0, (client) => World.make(client, { isCluster: true }));
  const ask = () =>
    scale.ask(1, (client) => client.send(new HeadBucketCommand({ Bucket: BUCKET })));
  await ask();
  await scale.postgres.stop("immediate");
  const error = await assertRejects(ask);
  assertEquals(
    (error as { $metadata?: { httpStatusCode?: number } }).$metadata?.httpStatusCode,
    503,
  );
  assertEquals(await statusOf(health), 503);
  await assertStatusAgrees(scale.programs[1], "outage");
  await scale.postgres.startExisting();
  await ask();
  assertEquals(await statusOf(health), 200);
  await assertStatusAgrees(scale.programs[1], "none");

  await Deno.remove(`${scale.programs[0]?.dataDir}/.tmp`, { recursive: true });
  await until(async () => await statusOf(health) === 503, "the unusable disk to be reported");
});

async function statusOf(url: string): Promise<number> {
  const response = await fetch(url);
  await response.body?.cancel();
  return response.status;
}

/**
 * Lets the writers complete a number of actions, then kills `victim` after a random delay. An
 * undefined `victim` means the database.
 */
async function writeAndKill(
  scale: Scale,
  world: World,
  victim: number | undefined,
  random: SeededRandom,
): Promise<void> {
  let left = 20 + random.below(60);
  const delayMs = random.below(10);
  const killed = Promise.withResolvers<void>();
  let isKilled = false;
  const onDone = () => {
    if (isKilled) throw new Error("that was enough");
    if (--left !== 0) return;
    setTimeout(() => {
      isKilled = true;
      scale.killAndStart(victim).then(killed.resolve, killed.reject);
    }, delayMs);
  };
  const writers = Array.from(
    { length: WRITERS },
    (_, index) =>
      scale.ask(
        index % SERVERS,
        (client) =>
          new Writer(world, client, new SeededRandom(random.below(2 ** 31))).run(onDone)
            .catch((error) => {
              if (!isKilled) {
                throw error;
              }
            }),
        PATIENT,
      ),
  );
  await Promise.all([...writers, killed.promise]);
}
