import { assertEquals } from "@std/assert";
import { describeRequest } from "../../src/api/s3/request_log.ts";
import { S3Error } from "../../src/base/errors.ts";
import { FailedRequests } from "../../src/server/metrics/failed_requests.ts";

const REQUEST = { operation: "GetObject", bucket: "one", key: "a", durationMs: 0 };
const missing = (subject: string) => [{ kind: "directory-outage", subject }];

function failures(status: number, length: number, fromMs = 0, stepMs = 0) {
  return Array.from(
    { length },
    (_, n) => ({ ...REQUEST, status, failure: "EIO", timeMs: fromMs + n * stepMs }),
  );
}

/** Returns a report whose calls take their elapsed time. `clock.leadMs` sets the clock. */
function openReport() {
  const clock = { elapsedMs: 0, leadMs: 0 };
  const timers = { elapsed: () => clock.elapsedMs, now: () => clock.elapsedMs + clock.leadMs };
  const requests = new FailedRequests(timers);
  return {
    clock,
    add(lines) {
      clock.elapsedMs = lines.at(-1).timeMs;
      requests.add(lines);
    },
    listProblems(others, elapsedMs: number) {
      clock.elapsedMs = elapsedMs;
      return requests.listProblems(others);
    },
  };
}

function countProblems(lines, nowMs: number, others = []): number {
  const requests = openReport();
  requests.add(lines);
  return requests.listProblems(others, nowMs).length;
}

Deno.test("one retried request, a failover and rare failures are no problem", () => {
  assertEquals(countProblems(failures(500, 5, 0, 10_000), 40_000), 0);
  assertEquals(countProblems(failures(503, 100, 0, 100), 10_000), 0);
  assertEquals(countProblems(failures(500, 11, 0, 3_600_000), 36_000_000), 0);
});

Deno.test("recurring failures are a problem until ten minutes after the last one", () => {
  assertEquals(countProblems(failures(503, 6, 0, 6_000), 30_000), 1);
  const counts = [599_000, 600_000].map((ms) => countProblems(failures(500, 6), ms));
  assertEquals(counts, [1, 0]);
});

Deno.test("setting the clock neither ends nor prolongs the problem", () => {
  for (const leadMs of [3_600_000, -3_600_000]) {
    for (const isSetBeforeSample of [true, false]) {
      const requests = openReport();
      if (isSetBeforeSample) requests.clock.leadMs = leadMs;
      requests.add(failures(500, 6, 1000));
      requests.clock.leadMs = leadMs;
      assertEquals([599_000, 601_000].map((ms) => requests.listProblems([], ms).length), [1, 0]);
    }
  }
});

Deno.test("a success ends the problem early, and soonest for the key that failed", () => {
  const after = (key) => [...failures(500, 6), { ...REQUEST, key, status: 200, timeMs: 1 }];
  assertEquals(["a", "b"].map((key) => countProblems(after(key), 5_000)), [0, 1]);
  assertEquals(countProblems(after("b"), 60_000), 0);
});

Deno.test("an unrelated problem hides no failure", () => {
  for (const others of [missing("two"), [{ kind: "target-down" }], [{ kind: "disk-space" }]]) {
    assertEquals(countProblems(failures(500, 6), 0, others), 1);
  }
});

Deno.test("explained failures end with their cause, and later ones count again", () => {
  const requests = openReport();
  requests.add(failures(500, 6));
  assertEquals(requests.listProblems(missing("one"), 0), []);
  requests.add(failures(500, 6, 5_000));
  assertEquals(requests.listProblems([], 10_000), []);
  requests.add(failures(500, 6, 11_000));
  assertEquals(requests.listProblems([], 11_000).length, 1);
});

Deno.test("a failure is described by its message, its cause, or the message of its code", () => {
  const progress = { sender: {}, address: { kind: "bucket", bucket: "one" } };
  const describe = (options) =>
    describeRequest({}, { ...progress, error: new S3Error("StorageFull", options) }, {}).failure;
  assertEquals([{ message: "full" }, { cause: new Error("ENOSPC") }, {}].map(describe), [
    "full",
    "ENOSPC",
    "There is no space left to store the data. Free some space and retry.",
  ]);
});
