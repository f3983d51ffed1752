/** Tests alerts and heartbeats against a local receiver, with a clock that the test advances. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { ALERT_CHECK_MS, Alerts } from "../../src/jobs/alerts/alerts.ts";
import { sendAlert } from "../../src/jobs/alerts/monitor_client.ts";
import { AlertReceiver } from "../support/services/alert_receiver.ts";
import { StepTimers } from "../support/step_timers.ts";
import { TempDir } from "../support/temp_dir.ts";
import { describeProblem } from "../../src/base/problem.ts";

const FULL = (percent: number) => `the disk is ${percent}% full, with ${100 - percent} GB left`;

const problem = (message: string, subject = "") => ({
  kind: "test",
  subject,
  message,
  title: "A test",
  safety: "Kept",
  page: "monitoring",
  actions: [{ label: "Act" }],
});

const summary = (message: string) => `- A test\n  ${message}.`;
const guide = (message: string) => `${summary(message)}\n  Kept.\n  Act.`;

async function setUp() {
  const cleanup = new AsyncDisposableStack();
  const temp = cleanup.use(await TempDir.make());
  const receiver = cleanup.use(new AlertReceiver());
  await Deno.mkdir(`${temp.path}/.index`);
  const timers = new StepTimers();
  const notices = [];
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
    statePath: `${temp.path}/.index/alerts.json`,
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
  assertEquals(await world.pass(0.5, { own: [problem("a glitch", "other")] }), []);
  assertEquals(await world.pass(2, { own: [problem(FULL(91))] }), [
    `zs3 on nas: needs attention\n${guide(FULL(91))}`,
  ]);
  assertEquals(world.receiver.authorization, `Basic ${btoa("user:hunter2")}`);
  world.restart();
  assertEquals(await world.pass(5, { own: [problem(FULL(99))] }), []);
  assertEquals(world.receiver.heartbeats, 0);
  assertEquals(await world.pass(6), [`zs3 on nas: resolved\n${summary(FULL(91))}`]);
  assertEquals(world.receiver.heartbeats, 3);
});

Deno.test("an alert has the titles and actions of its problems, within ntfy's limit", async () => {
  const bodies = [];
  await using server = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    async (request) => {
      bodies.push(await request.text());
      return new Response();
    },
  );
  const full = { ...problem(FULL(91)), kind: "disk-space", title: undefined };
  for (const length of [0, 1, 50]) {
    await sendAlert(
      `http://127.0.0.1:${server.addr.port}`,
      "text",
      undefined,
      Array(length).fill(full),
    );
  }
  const [none, one, many] = bodies.map((body) => JSON.parse(body));
  assertEquals(none, { text: "text", message: "text" });
  assertEquals([one.title, one.problems[0].actions], ["A disk is nearly full", [{ label: "Act" }]]);
  assertEquals(many.title, "A disk is nearly full (and 49 more)");
  assert(bodies[2].length <= 4096 && many.problems.length > 1);
});

Deno.test("an alert gives commands their own lines, and names every problem", async () => {
  await using world = await setUp();
  const time = "2026-05-01T12:00:00.123Z";
  const command = `zs3 restore photos --at=${time}`;
  const actions = [{ label: `Undo the changes since ${time}`, command }];
  const lost = (subject) => ({
    ...problem("files are gone", subject),
    actions,
    marks: [{ kind: "time", text: time }],
  });
  assertEquals(await world.pass(2, { own: [lost("first")] }), [
    `zs3 on nas: needs attention\n${summary("files are gone")}\n  Kept.\n` +
    `  Undo the changes since 2026-05-01 12:00:00 UTC:\n  ${command}`,
  ]);
  const own = ["first", ..."abcdefghijklmnopqrst"].map(lost);
  const [message] = await world.pass(2, { own });
  assertEquals(message.match(/files are gone/g).length, 20);
  assertMatch(message, /gone\.\nzs3 status says what to do\.$/);
});

Deno.test("an alert names every problem if the escaping of names makes it too long", async () => {
  await using world = await setUp();
  const safety = "Kept. ".repeat(125);
  const own = ["a", "b"].map((it) => ({ ...problem(`${it}@example.com/`.repeat(9), it), safety }));
  const [message] = await world.pass(2, { own });
  assertMatch(message, /example\.com\/\.\nzs3 status says what to do\.$/);
});

Deno.test("a flapping problem soon stays announced", async () => {
  await using world = await setUp();
  const messages = [];
  for (let round = 0; round < 20; round++) {
    messages.push(...await world.pass(2, { own: [problem("down")] }), ...await world.pass(3));
  }
  assertEquals(messages.length, 5);
  assertMatch((await world.pass(10)).join(), /resolved/);
});

Deno.test("messages are retried in order, also after a restart, and no secret is shown", async () => {
  await using world = await setUp();
  world.receiver.status = 500;
  assertEquals([...await world.pass(2, { own: [problem("down")] }), ...await world.pass(2)], []);
  const shown = [...world.notices, ...world.alerts.listProblems().map(describeProblem)].join("\n");
  assertMatch(shown, /2 alerts cannot be delivered .* status 500/);
  assert(!/secret-|hunter2|127\.0/.test(shown), shown);
  world.restart();
  world.receiver.status = 200;
  assertEquals(await world.pass(1), [
    `zs3 on nas: needs attention\n${guide("down")}`,
    `zs3 on nas: resolved\n${summary("down")}`,
  ]);
  assertEquals(world.alerts.listProblems(), []);
});

Deno.test("a status that fails is a problem, and resolves no other", async () => {
  await using world = await setUp();
  await world.pass(2, { shared: [problem("down")] });
  const [message, ...others] = await world.pass(5, new Error("broken"));
  assertMatch(
    message,
    /needs attention\n.*cannot be determined: Error: broken.*\n {2}zs3 status$/s,
  );
  assertEquals(others, []);
});

Deno.test("a node that takes over resolves what another has announced", async () => {
  await using world = await setUp();
  assertEquals(await world.pass(2, { shared: [problem("down")], isSpeaker: false }), []);
  assertEquals(await world.pass(2, { shared: [problem("down")] }), []);
  assertEquals(await world.pass(2), [`zs3 on nas: resolved\n${summary("down")}`]);
});

Deno.test("names stay text, and a long message is shortened", async () => {
  await using world = await setUp();
  const [message] = await world.pass(2, {
    own: [problem(`b/<!channel>@all is not served: ${"é".repeat(9000)}`)],
  });
  assert(!/<|@all/.test(message) && new TextEncoder().encode(message).length <= 2000, message);
});

Deno.test("subjects that differ only in a date are announced and resolved separately", async () => {
  await using world = await setUp();
  const own = ["db-2026-05-01.sql", "db-2026-05-02.sql"].map((key) =>
    problem(`${key} is damaged`, key)
  );
  assertEquals(await world.pass(2, { own }), [
    `zs3 on nas: needs attention\n${guide(own[0].message)}\n${guide(own[1].message)}`,
  ]);
  assertEquals(await world.pass(2, { own: [own[1]] }), [
    `zs3 on nas: resolved\n${summary(own[0].message)}`,
  ]);
});

Deno.test("a problem that 0.4.0 announced is not taken for resolved", async () => {
  await using world = await setUp();
  const own = [{
    id: "down",
    text: "down",
    sinceMs: 0,
    isPresent: true,
    isAnnounced: true,
    announcements: 1,
  }];
  await Deno.writeTextFile(
    world.statePath,
    JSON.stringify({ format: 1, own, shared: [], waiting: ["undelivered"] }),
  );
  world.restart();
  assertEquals(await world.pass(5, { own: [problem("down")] }), [
    "undelivered",
    `zs3 on nas: needs attention\n${guide("down")}`,
  ]);
});
