/** Tests alerts and heartbeats against a local receiver, with a clock that the test advances. */

import { assert, assertEquals, assertMatch, assertNotEquals } from "@std/assert";
import { ALERT_CHECK_MS, Alerts } from "../../src/jobs/alerts/alerts.ts";
import { identify } from "../../src/jobs/alerts/problem_tracker.ts";
import { AlertReceiver } from "../support/alert_receiver.ts";
import { StepTimers } from "../support/step_timers.ts";
import { TempDir } from "../support/temp_dir.ts";

const FULL = (percent: number) =>
  `the disk is ${percent}% full, with ${100 - percent} GB left. Free some space`;

async function setUp() {
  const cleanup = new AsyncDisposableStack();
  const temp = cleanup.use(await TempDir.make());
  const receiver = cleanup.use(new AlertReceiver());
  await Deno.mkdir(`${temp.path}/.index`);
  const [timers, notices] = [new StepTimers(), []];
  let observation;
  const open = () =>
    new Alerts({
      alertUrl: receiver.url.replace("//", "//user:hunter2@") + "/secret-topic",
      heartbeatUrl: `${receiver.url}/secret-check`,
      name: "nas",
      dataDir: temp.path,
      observe: () =>
        observation instanceof Error ? Promise.reject(observation) : Promise.resolve(observation),
      timers,
      log: { notice: (line) => notices.push(line) },
    });
  const world = {
    receiver,
    notices,
    alerts: open(),
    restart: () => void (world.alerts = open()),
    /** Lets minutes pass in this state, and returns the new messages without their times. */
    async pass(minutes: number, state = {}) {
      observation = state instanceof Error
        ? state
        : { own: [], shared: [], isSpeaker: true, ...state };
      for (let ms = 0; ms < minutes * 60_000; ms += ALERT_CHECK_MS) {
        timers.pause(ALERT_CHECK_MS);
        await world.alerts.check();
      }
      return receiver.messages.splice(0).map((text) => text.replace(/ \(.*UTC\)/, ""));
    },
    [Symbol.asyncDispose]: () => cleanup.disposeAsync(),
  };
  return world;
}

Deno.test("a problem gets one message when it appears, and one when it is resolved", async () => {
  await using world = await setUp();
  assertEquals(await world.pass(0.5, { own: ["a glitch"] }), []);
  assertEquals(await world.pass(2, { own: [FULL(91)] }), [
    `zs3 on nas: needs attention\n- ${FULL(91)}`,
  ]);
  assertEquals(world.receiver.authorization, `Basic ${btoa("user:hunter2")}`);
  world.restart();
  assertEquals(await world.pass(5, { own: [FULL(99)] }), []);
  assertEquals(world.receiver.heartbeats, 0);
  assertEquals(await world.pass(6), [`zs3 on nas: resolved\n- ${FULL(91)}`]);
  assertEquals(world.receiver.heartbeats, 3);
});

Deno.test("a flapping problem soon stays announced", async () => {
  await using world = await setUp();
  const messages = [];
  for (let round = 0; round < 20; round++) {
    messages.push(...await world.pass(2, { own: ["down"] }), ...await world.pass(3));
  }
  assertEquals(messages.length, 5);
  assertMatch((await world.pass(10)).join(), /resolved/);
});

Deno.test("messages are retried in order, also after a restart, and no secret is shown", async () => {
  await using world = await setUp();
  world.receiver.status = 500;
  assertEquals([...await world.pass(2, { own: ["down"] }), ...await world.pass(2)], []);
  const shown = [...world.notices, ...world.alerts.listProblems()].join("\n");
  assertMatch(shown, /2 alerts cannot be delivered .* status 500/);
  assert(!/secret-|hunter2|127\.0/.test(shown), shown);
  world.restart();
  world.receiver.status = 200;
  assertEquals(await world.pass(1), [
    "zs3 on nas: needs attention\n- down",
    "zs3 on nas: resolved\n- down",
  ]);
  assertEquals(world.alerts.listProblems(), []);
});

Deno.test("a status that fails is a problem, and resolves no other", async () => {
  await using world = await setUp();
  await world.pass(2, { shared: ["down"] });
  assertEquals(await world.pass(5, new Error("broken")), [
    "zs3 on nas: needs attention\n- the status cannot be determined: Error: broken",
  ]);
});

Deno.test("a node that takes over resolves what another has announced", async () => {
  await using world = await setUp();
  assertEquals(await world.pass(2, { shared: ["down"], isSpeaker: false }), []);
  assertEquals(await world.pass(2, { shared: ["down"] }), []);
  assertEquals(await world.pass(2), ["zs3 on nas: resolved\n- down"]);
});

Deno.test("names stay text, and a long message is shortened", async () => {
  await using world = await setUp();
  const [message] = await world.pass(2, {
    own: [`b/<!channel>@all is not served: ${"é".repeat(9000)}`],
  });
  assert(!/<|@all/.test(message) && new TextEncoder().encode(message).length <= 2000, message);
});

Deno.test("a problem keeps its identity when its figures change, but not when its subject does", () => {
  const silent = (address, time) =>
    `${address} has been unreachable for ${time}. At 2026-01-01T10:00:00Z …`;
  assertEquals(
    identify(silent("10.0.0.7:9000", "59 seconds")),
    identify(silent("10.0.0.7:9000", "1 minute")),
  );
  assertNotEquals(
    identify(silent("10.0.0.7:9000", "1 minute")),
    identify(silent("10.0.0.8:9000", "1 minute")),
  );
  assertEquals(identify("1 object is damaged: a"), identify("1,200 objects are damaged: b"));
  assertNotEquals(identify("the bucket 2019 is missing"), identify("the bucket 2020 is missing"));
});
