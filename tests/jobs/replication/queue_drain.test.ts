/** Tests when the queue copies a file that keeps changing, in virtual time. */

import { assertEquals } from "@std/assert";
import { GiB, MiB } from "../../../src/base/limits.ts";
import { QueueDrain } from "../../../src/jobs/replication/sync/queue_drain.ts";

/** Changes a file at the first `changes` steps, and returns the seconds at which it is copied. */
async function simulate(kind: string, size: number, stepSeconds: number, changes: number) {
  let [second, queue] = [0, []];
  const copies = [];
  const index = {
    listEvents: (_queue, limit, after) => queue.slice(queue.indexOf(after) + 1).slice(0, limit),
    removeEvents: (events) => queue = queue.filter((event) => !events.includes(event)),
  };
  const drain = new QueueDrain({
    ...{ store: { index }, bucket: "own", target: { id: "id", url: "/mirror", rules: [] } },
    progress: { failures: [] },
    copier: { ready() {}, sync: () => copies.push(second) },
    background: { run: (_name, work) => work() },
    timers: {
      elapsed: () => second * 1000,
      after: (_ms, done) => (queueMicrotask(done), () => {}),
    },
    signal: new AbortController().signal,
    catchUp: { coveredSequence: 0 },
  });
  for (; changes > 0 || queue.length > 0; second += stepSeconds) {
    if (changes-- > 0) queue.push({ key: "log", text: `${kind} ${second * 1000} ${size} 1` });
    await drain.run();
  }
  return copies;
}

Deno.test("ten appends to a file of 8 MiB take three copies", async () => {
  assertEquals(await simulate("found", 8 * MiB, 8, 10), [0, 32, 96]);
});

Deno.test("the pause doubles up to an hour, and all waiting changes share one copy", async () => {
  const copies = await simulate("found", 100 * GiB, 6, 1300);
  const pauses = copies.slice(1).map((second, at) => second - copies[at]);
  assertEquals(pauses, [30, 60, 120, 240, 480, 960, 1920, 3600, 3600]);
});

Deno.test("small files, uploads and rare edits do not wait", async () => {
  assertEquals(await simulate("found", MiB, 1, 3), [0, 1, 2]);
  assertEquals(await simulate("write", GiB, 1, 3), [0, 1, 2]);
  assertEquals(await simulate("found", 8 * MiB, 90, 4), [0, 90, 180, 270]);
});
