import { assert, assertEquals, assertRejects } from "@std/assert";
import { OUTAGE_MS_MAX, OutageRetries } from "../../../src/copies/remote/outage_retries.ts";
import { RemoteError } from "../../../src/copies/remote/remote_error.ts";
import { StepTimers } from "../../support/step_timers.ts";

function open(onWait = () => {}) {
  const timers = new StepTimers();
  const messages = [];
  const { signal } = new AbortController();
  const outageRetries = new OutageRetries((it) => (it && messages.push(it), onWait()), timers);
  const request = (answer: () => number) =>
    outageRetries.retry(async () => {
      const { status } = await outageRetries.pace(
        () => Promise.resolve({ status: answer() }),
        signal,
      );
      if (status !== 200) throw new RemoteError("Failed", `status ${status}`, { status });
    }, signal);
  return { timers, messages, request };
}

Deno.test("only an outage after the first success is waited for", async () => {
  const { timers, request } = open();
  await assertRejects(() => request(() => 502));
  await request(() => 200);
  for (const status of [403, 404, 500]) await assertRejects(() => request(() => status));
  await Promise.all([request(() => timers.now() < 60_000 ? 502 : 200), timers.pass(70_000)]);
});

Deno.test("a long outage is reported once a minute, and ends all requests", async () => {
  const { timers, messages, request } = open();
  await request(() => 200);
  await Promise.all([assertRejects(() => request(() => 502)), timers.pass(OUTAGE_MS_MAX + 5000)]);
  assertEquals(messages.length, 15);
  assertEquals(messages[0], "waiting and retrying for up to 15 minutes, because status 502");
  await assertRejects(() => request(() => 502));
});

Deno.test("a cancellation ends the wait", async () => {
  const { request } = open(() => Promise.reject(new Error("canceled")));
  await request(() => 200);
  await assertRejects(() => request(() => 502), RemoteError);
});

Deno.test("the pace follows a limit of 20 requests a second, and recovers after it", async () => {
  const { timers, request } = open();
  let limit = 20;
  let refused = 0;
  let left = 5000;
  const admittedMs = [];
  const answer = () =>
    timers.now() - (admittedMs.at(-limit) ?? -Infinity) < 1000
      ? (refused++, 503)
      : (admittedMs.push(timers.now()), 200);
  const workers = Array.from({ length: 16 }, async () => {
    while (left-- > 0) await request(answer);
  });
  await timers.pass(60_000);
  assert(admittedMs.length > 800 && refused < 200, `${admittedMs.length} and ${refused} refused`);
  limit = Infinity;
  await timers.pass(15_000);
  await Promise.all(workers);
  assertEquals(admittedMs.length, 5000);
});
