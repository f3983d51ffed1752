import { assertEquals } from "@std/assert";
import { BATCH_SLICE_MS, inTimeSlice, notePoll } from "../../../src/base/async/batch_slices.ts";
import { nextTurn, TURNS_PER_POLL } from "../../../src/base/async/concurrency.ts";

/** Starts four steps of half a slice each, on a clock that only they advance. */
function startBatch() {
  const { now } = performance;
  let nowMs = Math.floor(performance.now());
  performance.now = () => nowMs;
  notePoll();
  const done: number[] = [];
  const steps = [1, 2, 3, 4].map((n) =>
    inTimeSlice(() => {
      nowMs += BATCH_SLICE_MS / 2;
      return Promise.resolve(done.push(n));
    })
  );
  return {
    done,
    async [Symbol.asyncDispose]() {
      await Promise.all(steps);
      performance.now = now;
      notePoll();
    },
  };
}

async function passTurns(count: number): Promise<void> {
  for (let turn = 0; turn < count; turn++) await nextTurn();
}

Deno.test("a batch pauses after its slice until Deno must have polled its sockets", async () => {
  await using batch = startBatch();
  await passTurns(TURNS_PER_POLL / 2);
  assertEquals(batch.done, [1, 2]);
  await passTurns(TURNS_PER_POLL);
  assertEquals(batch.done, [1, 2, 3, 4]);
});

Deno.test("a request ends the pause of a batch, so that a busy server still copies", async () => {
  await using batch = startBatch();
  assertEquals(batch.done, [1, 2]);
  notePoll();
  await passTurns(2);
  assertEquals(batch.done, [1, 2, 3, 4]);
});
