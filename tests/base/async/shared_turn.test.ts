import { assertEquals, assertNotStrictEquals } from "@std/assert";
import { nextSharedTurn } from "../../../src/base/async/concurrency.ts";

Deno.test("the callers of one turn take their next steps in lockstep", async () => {
  const steps: string[] = [];
  const run = async () => {
    await nextSharedTurn();
    steps.push("first");
    await Promise.resolve();
    steps.push("second");
  };
  const early = run();
  for (let microtask = 0; microtask < 10; microtask++) await Promise.resolve();
  await Promise.all([early, run()]);
  assertEquals(steps, ["first", "first", "second", "second"]);
});

Deno.test("a later caller waits for a new turn", async () => {
  const first = nextSharedTurn();
  await first;
  const second = nextSharedTurn();
  assertNotStrictEquals(second, first);
  await second;
});
