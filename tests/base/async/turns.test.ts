import { assertEquals, assertRejects } from "@std/assert";
import { Turns } from "../../../src/base/async/turns.ts";
import { StepTimers } from "../../support/step_timers.ts";

const TURN_MS = 100;

Deno.test("work that outlasts its turn admits the next, and gives up its turn once", async () => {
  const timers = new StepTimers();
  const turns = new Turns(1, timers, TURN_MS);
  const slow = Promise.withResolvers();
  const next = Promise.withResolvers();
  const started: string[] = [];
  const running = Object.entries({ slow: slow.promise, next: next.promise, last: "c" })
    .map(([name, result]) =>
      turns.run(1, () => {
        started.push(name);
        return result;
      })
    );
  await timers.pass(TURN_MS - 1);
  assertEquals(started, ["slow"]);
  await timers.pass(1);
  assertEquals(started, ["slow", "next"]);
  slow.resolve("a");
  await timers.pass(0);
  assertEquals(started, ["slow", "next"]);
  next.resolve("b");
  assertEquals(await Promise.all(running), ["a", "b", "c"]);
  assertEquals(timers.waiting, 0);
});

Deno.test("work that fails ends its turn, and leaves no timer", async () => {
  const timers = new StepTimers();
  const turns = new Turns(1, timers, TURN_MS);
  await assertRejects(() => turns.run(1, () => JSON.parse("{")), SyntaxError);
  await assertRejects(() => turns.run(1, () => Promise.reject(new RangeError())), RangeError);
  assertEquals(await turns.run(1, () => "done"), "done");
  assertEquals(timers.waiting, 0);
});

Deno.test("work is admitted by its weight, and runs alone if it outweighs the total", async () => {
  const timers = new StepTimers();
  const turns = new Turns(3, timers, TURN_MS);
  const started: number[] = [];
  for (const weight of [2, 1, 9, 1]) {
    void turns.run(weight, () => new Promise(() => started.push(weight)));
  }
  await timers.pass(0);
  assertEquals(started, [2, 1]);
  await timers.pass(TURN_MS);
  assertEquals(started, [2, 1, 9]);
  await timers.pass(TURN_MS);
  assertEquals(started, [2, 1, 9, 1]);
});
