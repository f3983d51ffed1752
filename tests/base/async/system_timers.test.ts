/** Tests the system timers and pause-aware timeouts. */

import { assert, assertEquals } from "@std/assert";
import { Background } from "../../../src/base/async/background.ts";
import { nextTurn, TURNS_PER_POLL } from "../../../src/base/async/concurrency.ts";
import { afterExcludingPauses, systemTimers } from "../../../src/base/async/timers.ts";
import { StepTimers } from "../../support/step_timers.ts";

const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

Deno.test("timers fire once when due, in scheduling order", async () => {
  const startMs = performance.now();
  const called: string[] = [];
  const last = Promise.withResolvers<void>();
  const note = (name: string, dueMs: number) => () => {
    called.push(name);
    assert(performance.now() - startMs >= dueMs - 1, name);
  };
  // The pause starts first, so that it ends before "a" even if the process stalls here.
  const paused = pause(10);
  systemTimers.after(20, note("a", 20));
  systemTimers.after(20, () => {
    systemTimers.after(20, note("c", 40));
    systemTimers.after(30, last.resolve);
  });
  await paused;
  systemTimers.after(20, note("b", 30));
  await last.promise;
  assertEquals(called, ["a", "b", "c"]);
});

Deno.test("periodic tasks that start at different times wake the process together", async () => {
  const { setTimeout } = globalThis;
  const dueMs: number[] = [];
  let nowMs = 0;
  await using restored = new AsyncDisposableStack();
  restored.defer(() => {
    globalThis.setTimeout = setTimeout;
    delete performance.now;
  });
  performance.now = () => nowMs;
  globalThis.setTimeout = (callback, ms) => {
    if (ms > 1) dueMs.push(nowMs + ms);
    return setTimeout(callback, ms);
  };
  const background = restored.use(new Background(systemTimers, () => {}));
  for (nowMs of [910, 1000, 1090]) {
    background.every("a task", 60_000, () => Promise.resolve());
    await nextTurn();
  }
  assertEquals(dueMs, [61_000, 61_000, 61_000]);
});

Deno.test("a cancelled timer does not fire, even if an earlier callback cancelled it", async () => {
  const called: string[] = [];
  const cancels = Array.from(
    { length: 3000 },
    (_, at) => systemTimers.after(10, () => called.push(String(at))),
  );
  for (const [at, cancel] of cancels.entries()) if (at !== 2999) cancel();
  let cancelNext = () => {};
  systemTimers.after(10, () => cancelNext());
  cancelNext = systemTimers.after(10, () => called.push("next"));
  await pause(40);
  for (const cancel of cancels) cancel();
  assertEquals(called, ["2999"]);
});

Deno.test("afterExcludingPauses does not expire while the process is paused", async () => {
  const timers = new StepTimers();
  let isOver = false;
  const start = () => afterExcludingPauses(timers, 2000, () => isOver = true);
  start();
  await timers.pass(1999);
  assertEquals(isOver, false);
  await timers.pass(1);
  assertEquals(isOver, true);

  isOver = false;
  start();
  await timers.pass(1990);
  timers.pause(60_000);
  await timers.pass(499);
  assertEquals(isOver, false);
  await timers.pass(1);
  assertEquals(isOver, true);

  isOver = false;
  const cancel = start();
  await timers.pass(1500);
  cancel();
  await timers.pass(2000);
  assertEquals([isOver, timers.waiting], [false, 0]);
});

Deno.test("afterExcludingPauses lets a busy event loop read the response, within a limit", async () => {
  /** Returns when the timeout expired, or undefined if the response was read before. */
  const run = async (turnMs: number, answeredTurn = Infinity) => {
    const timers = new StepTimers();
    let turns = 0;
    let expiredMs;
    const ended = Promise.withResolvers<void>();
    timers.nextTurn = async () => {
      timers.pause(turnMs);
      if (++turns !== answeredTurn) return;
      cancel();
      await nextTurn().then(ended.resolve);
    };
    const startMs = timers.elapsed();
    const cancel = afterExcludingPauses(timers, 2000, () => {
      expiredMs = timers.elapsed() - startMs;
      ended.resolve();
    });
    await timers.pass(2000);
    await ended.promise.then(nextTurn);
    return expiredMs;
  };
  assertEquals(await run(50, TURNS_PER_POLL), undefined);
  assertEquals(await run(50), 8000);
  assertEquals(await run(0), 2000);
});
