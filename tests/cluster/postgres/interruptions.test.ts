/** Tests when a starting node waits because it may be part of an image. */

import { assert, assertEquals } from "@std/assert";
import { systemRandom as random } from "../../../src/base/async/clock.ts";
import { systemTimers as timers } from "../../../src/base/async/timers.ts";
import { prepareSchema } from "../../../src/cluster/postgres/index/schema.ts";
import { Interruptions } from "../../../src/cluster/postgres/interruptions.ts";
import { emptyDatabase, openTestDatabase, sql } from "../../support/postgres.ts";
import { connect } from "../../support/postgres_store.ts";

const url = await openTestDatabase();
const setHeartbeats = (agoMs: number) =>
  sql(url, `UPDATE nodes SET seen = extract(epoch FROM now()) * 1000 - ${agoMs}`);

function test(name: string, body): void {
  Deno.test(`interruptions: ${name}`, { ignore: url === undefined }, async () => {
    await emptyDatabase(url);
    await using database = connect(url);
    await prepareSchema(database);
    for (const id of ["a", "b"]) {
      await sql(url, `INSERT INTO nodes VALUES ('${id}', '', '', '', 0, 0, 0, false)`);
    }
    await body(async (id: string, ...running: Interruptions[]) => {
      const askOthers = () => Promise.resolve(running.map((one) => ({ data: one.describe() })));
      const node = new Interruptions({ id, database, timers, random, askOthers });
      await node.open();
      await setHeartbeats(0);
      await node.round();
      return node;
    });
  });
}

test("a normal stop, or a crash beside a running node, causes no wait", async (start) => {
  await (await start("a")).close();
  const running = await start("a");
  await start("b", running);
  const restarted = await start("b", running);
  assertEquals([running.wait.isActive, restarted.wait.isActive], [false, false]);
});

test("all nodes wait for one that was interrupted, also after a normal stop", async (start) => {
  const stopped = await start("a");
  await start("b", stopped);
  await stopped.close();
  const first = await start("a");
  const second = await start("b", first);
  assertEquals([first.wait.isActive, second.wait.isActive], [true, true]);
  for (const node of [first, second]) await node.close();
  assert((await start("a")).wait.isActive);
});

test("the wait counts from the last heartbeat", async (start) => {
  await start("a");
  await setHeartbeats(300_000);
  const { remainingMs } = (await start("a")).wait;
  assert(remainingMs > 0 && remainingMs <= 420_001, `${remainingMs}`);
  await setHeartbeats(721_000);
  assertEquals((await start("a")).wait.isActive, false);
});

test("a node on another copy of the database does not end the wait", async (start) => {
  const original = await start("b");
  await sql(url, "UPDATE objects SET etag = 'earlier run'");
  assert((await start("a", original)).wait.isActive);
});

test("a node that is draining its requests has stopped normally", async (start) => {
  const draining = await start("a");
  await draining.close();
  await draining.round();
  assert(!(await start("b")).wait.isActive);
});

test("a target that is added after the start does not wait", async (start) => {
  await start("a");
  const { wait } = await start("a");
  const targets = [-3_600_000, 0, 3_600_000].map((offsetMs) => timers.now() + offsetMs);
  assertEquals(targets.map((addedMs) => wait.covers(addedMs)), [true, false, true]);
});

test("a confirmation spreads to the other nodes", async (start) => {
  await start("a");
  const confirmed = await start("a");
  const other = await start("b", confirmed);
  confirmed.wait.end();
  assert(other.wait.isActive);
  await other.round();
  assert(!other.wait.isActive);
});
