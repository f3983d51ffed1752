import { assertEquals, assertRejects } from "@std/assert";
import { storeBackground } from "../../../src/base/async/background.ts";
import { LoopRecords, RunRecord } from "../../../src/base/async/run_record.ts";
import { S3Error } from "../../../src/base/errors.ts";
import { silentLog } from "../../../src/base/log.ts";
import { StepTimers } from "../../support/step_timers.ts";

Deno.test("a loop keeps its last success and its last error, also one that is not logged", async () => {
  const timers = new StepTimers();
  const loops = new LoopRecords(timers);
  await using background = storeBackground(timers, { ...silentLog, loops });
  const now = () => new Date(timers.now()).toISOString();
  const lastSuccess = now();
  await background.attempt("probing", () => Promise.resolve());
  timers.pause(1000);
  await background.attempt("probing", () => Promise.reject(new S3Error("SlowDown")));
  const lastError = { time: now(), message: "SlowDown" };
  assertEquals(loops.status(), [{ name: "probing", lastRun: now(), lastSuccess, lastError }]);
});

Deno.test("a run that continues after an error is no success", async () => {
  const record = new RunRecord("repair", new StepTimers());
  await record.track(() => Promise.resolve(record.noteError("one block failed")));
  assertEquals(record.status().lastSuccess, null);
});

Deno.test("an aborted run is neither a success nor a failure", async () => {
  const record = new RunRecord("catch-up", new StepTimers());
  await assertRejects(() => record.track(() => AbortSignal.abort().throwIfAborted()));
  assertEquals([record.status().lastSuccess, record.status().lastError], [null, null]);
});

Deno.test("a failed run that is reported afterwards is no success", async () => {
  const loops = new LoopRecords(new StepTimers());
  loops.noteRun("polling", "the database is down");
  await Promise.resolve();
  const [{ lastRun, lastSuccess, lastError }] = loops.status();
  assertEquals([lastSuccess, lastError], [null, {
    time: lastRun,
    message: "the database is down",
  }]);
});
