import { assertEquals, assertMatch } from "@std/assert";
import { systemTimers } from "../../src/base/async/timers.ts";
import { S3Error } from "../../src/base/errors.ts";
import { silentLog } from "../../src/base/log.ts";
import { describeProblem } from "../../src/base/problem.ts";
import { type Job, Scheduler } from "../../src/jobs/scheduler.ts";
import type { BucketInfo } from "../../src/store/object_store.ts";

function schedule(jobs: readonly Job[]) {
  const seen = { listings: 0, faults: [] as unknown[] };
  const store = {
    listBuckets() {
      seen.listings++;
      return Promise.resolve(["a", "b", "c"].map((name) => ({ name }) as BucketInfo));
    },
  };
  const log = { ...silentLog, fault: (_: string, cause: unknown) => void seen.faults.push(cause) };
  return { scheduler: new Scheduler(jobs, { store, timers: systemTimers, log }), seen };
}

Deno.test("jobs that are due together share one listing, and other ticks list nothing", async () => {
  const runs = { poll: 0, often: 0, seldom: 0 };
  const job = (name: keyof typeof runs, intervalMs: number): Job => ({
    name,
    intervalMs,
    async run(pass) {
      if (name !== "poll") await pass.listBuckets();
      runs[name]++;
    },
  });
  const { scheduler, seen } = schedule([job("poll", 10), job("often", 25), job("seldom", 40)]);
  for (let tick = 0; tick < 8; tick++) await scheduler.tick();
  assertEquals([runs, seen.listings], [{ poll: 8, often: 4, seldom: 2 }, 4]);
});

Deno.test("a slow job reports its backlog, delays no other job, and stops at disposal", async () => {
  const visited: string[] = [];
  const quickRuns = Promise.withResolvers<void>();
  let count = 0;
  const { scheduler } = schedule([{
    name: "slow",
    intervalMs: 1,
    run: ({ eachBucket, signal }) =>
      eachBucket(async ({ name }) => {
        visited.push(name);
        if (name === "b") await new Promise((end) => signal.addEventListener("abort", end));
      }),
  }, {
    name: "quick",
    intervalMs: 1,
    run: () => Promise.resolve(++count === 3 ? quickRuns.resolve() : undefined),
    backlog: () => 7,
  }]);
  scheduler.start();
  await quickRuns.promise;
  const [slow, quick] = scheduler.status();
  await scheduler[Symbol.asyncDispose]();
  assertEquals(slow, {
    name: "slow",
    lastRun: null,
    lastSuccess: null,
    backlog: 2,
    lastError: null,
  });
  assertEquals([quick?.backlog, visited], [7, ["a", "b"]]);
  assertMatch(quick?.lastRun ?? "", /^\d{4}-.*Z$/);
});

Deno.test("errors are kept for the status, and only unexpected ones are logged", async () => {
  const bug = new Error("the disk failed");
  const errors = new Map<string, Error>([["a", bug], ["b", new S3Error("SlowDown")]]);
  const done: string[] = [];
  const { scheduler, seen } = schedule([{
    name: "job",
    intervalMs: 1,
    run: (pass) =>
      pass.eachBucket(({ name }) =>
        errors.has(name) ? Promise.reject(errors.get(name)) : Promise.resolve(void done.push(name))
      ),
  }]);
  await scheduler.tick();
  errors.clear();
  await scheduler.tick();
  assertEquals([done, seen.faults], [["c", "a", "b", "c"], [bug]]);
  assertEquals(scheduler.status()[0]?.lastError?.message, "b: SlowDown");
});

Deno.test("a job is a problem from its second failure in a row until it succeeds", async () => {
  let isFailing = true;
  const run = () => isFailing ? Promise.reject(new S3Error("SlowDown")) : Promise.resolve();
  const { scheduler } = schedule([{ name: "quotas", intervalMs: 1, run }]);
  await scheduler.tick();
  assertEquals(scheduler.listProblems(), []);
  await scheduler.tick();
  assertEquals(scheduler.listProblems().map(describeProblem), [
    "the job quotas has failed 2 times in a row: SlowDown. Remove that cause, and the job resumes by itself",
  ]);
  isFailing = false;
  await scheduler.tick();
  assertEquals(scheduler.listProblems(), []);
});
