/** Tests the owner's answer about the clock among nodes that share one store. */

import { assert, assertEquals } from "@std/assert";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { DAY_MS } from "../../../src/base/quantities.ts";
import { Holds } from "../../../src/copies/replication/targets/holds.ts";
import { AGELESS } from "../../../src/copies/replication/past/retention.ts";
import { ClockAnswers } from "../../../src/jobs/clock/clock_answers.ts";
import { ServerClock } from "../../../src/jobs/clock/server_clock.ts";
import { openMemoryStore } from "../../support/stores/memory_store.ts";

Deno.test("one answer covers the clocks of all nodes, but no later step back", async () => {
  const store = await openMemoryStore();
  let wrongMs = 0;
  const timers = { ...systemTimers, now: () => Date.now() + wrongMs };
  const nodes = [true, false].map((isOwner) => {
    const serverClock = new ServerClock({ timers });
    const holds = new Holds({ store, timers, serverClock, isOwn: () => isOwner });
    const syncSequence = () => holds.update();
    const answers = new ClockAnswers({ store, serverClock, syncSequence, isAlone: false });
    return { serverClock, holds, answers };
  });
  const listBehind = async () => {
    for (const { answers } of nodes) await answers.follow();
    return nodes.map(({ serverClock }) => serverClock.sequence.isBehind === true);
  };
  for (const { holds, answers } of nodes) {
    wrongMs -= DAY_MS;
    assertEquals(await listBehind(), [true, true]);
    await answers.give({ only: "clock-record-lost" });
    assertEquals(await listBehind(), [true, true]);
    assertEquals([holds.listProblems(), holds.horizonOf("photos", DAY_MS)], [[], AGELESS]);
    assertEquals((await answers.give({ only: "clock-behind" })).length, 1);
    for (let run = 0; run < 2; run++) assertEquals(await listBehind(), [false, false]);
    assert(holds.horizonOf("photos", DAY_MS) !== AGELESS);
    await answers.give({});
  }
});

Deno.test("a step back is noticed from the record that release 1.0.0-rc.3 has left", async () => {
  const store = await openMemoryStore();
  await new Holds({ store, timers: systemTimers, isOwn: () => true }).update();
  const timers = { ...systemTimers, now: () => Date.now() - DAY_MS };
  const serverClock = new ServerClock({ timers });
  await new Holds({ store, timers, serverClock, isOwn: () => true }).update();
  assertEquals(serverClock.sequence.isBehind, true);
});
