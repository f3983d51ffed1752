import { assert, assertEquals } from "@std/assert";
import {
  TimeSlice,
  TURN_MS_MAX,
  TURNS_PER_POLL,
  yieldToEventLoop,
} from "../../../src/base/async/concurrency.ts";

function keepBusy(ms: number): void {
  for (const endMs = performance.now() + ms; performance.now() < endMs;);
}

Deno.test("other tasks run between steps that together exceed a time slice", async () => {
  const done: string[] = [];
  const turn = new TimeSlice();
  const pieces = Array.from({ length: 10 }, async () => {
    await Promise.resolve(); // All steps become ready together.
    while (turn.isOver) await turn.rest();
    keepBusy(TURN_MS_MAX);
    done.push("piece");
  });
  setTimeout(() => done.push("other"), 0);
  await Promise.all(pieces);
  assertEquals(done.length, 11);
  assertEquals(done.indexOf("other") < 5, true, done.join());
});

Deno.test("a long loop pauses until Deno has polled its sockets, but not for long", async () => {
  const { now } = performance;
  using _restore = { [Symbol.dispose]: () => void (performance.now = now) };
  let nowMs = performance.now();
  /** Counts the readings of the clock, of which each turn of the pause has one. */
  const countTurns = async (turnMs: number) => {
    let readings = 0;
    nowMs += 30;
    performance.now = () => (readings++, nowMs += turnMs);
    await yieldToEventLoop();
    return readings;
  };
  assert(await countTurns(0) >= TURNS_PER_POLL);
  assert(await countTurns(1) < TURNS_PER_POLL / 2);
});
