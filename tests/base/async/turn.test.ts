import { assertEquals } from "@std/assert";
import { TimeSlice, TURN_MS_MAX } from "../../../src/base/async/concurrency.ts";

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
