/** Tests which running restores make way for another. */

import { assertEquals, assertRejects } from "@std/assert";
import { DAY_MS } from "../../src/base/quantities.ts";
import { RESTORES } from "../../src/copies/restore_job.ts";
import { runRestoreJob } from "../../src/copies/restore_jobs.ts";
import { JobRegistry } from "../../src/jobs/job_registry.ts";
import { writeSystemRecord } from "../../src/jobs/system_record.ts";
import { openTestServer } from "../support/clients/s3_client.ts";
import { until } from "../support/until.ts";

const REPORT = { account: { failed: 0, leftOut: 0, notVerified: 0, items: [] } };

async function openJobs() {
  const jobs = new JobRegistry(RESTORES, (await openTestServer()).store, undefined, {
    notice() {},
  });
  const run = (owner, path, work = () => Promise.resolve(REPORT)) => {
    const access = { isAdmin: owner === "admin", mayWrite: () => !owner.startsWith("reader") };
    const client = { owner, access, emit: () => Promise.resolve() };
    return runRestoreJob(
      { restores: jobs, log: { notice() {} } },
      { bucket: "bkt", path },
      client,
      work,
    );
  };
  /** Starts a job that runs until it is stopped. `ended` resolves with the reason. */
  const start = async (owner, path, plannedFiles?) => {
    const started = Promise.withResolvers();
    const ended = run(owner, path, async (emit, onPlan) => {
      if (plannedFiles !== undefined) onPlan(plannedFiles);
      started.resolve();
      await until(() => emit({ kind: "progress", bytes: 0 }).then(() => false, () => true));
      await emit({ kind: "progress", bytes: 0 });
    }).catch((error) => error.message);
    await started.promise;
    return { ended };
  };
  const listStates = async () =>
    Object.fromEntries((await jobs.list()).map(({ owner, state }) => [owner, state]));
  return { run, start, listStates, [Symbol.asyncDispose]: () => jobs.interrupt() };
}

Deno.test("the administrator's restore stops users' restores that change nothing", async () => {
  await using jobs = await openJobs();
  const { ended } = await jobs.start("searching", "photos/a/");
  await jobs.start("idle", "photos/b/", 0);
  await jobs.start("elsewhere", "music/");
  await jobs.run("admin", "photos/", async () => {
    assertEquals(await jobs.listStates(), {
      searching: "canceled",
      idle: "canceled",
      elsewhere: "running",
      admin: "running",
    });
    await assertRejects(() => jobs.run("searching", "photos/a/"), Error, "another restore");
    return REPORT;
  });
  assertEquals(await ended, "the restore was canceled: run it again to finish it");
});

Deno.test("a writer's restore stops that of a reader, but not the reverse", async () => {
  await using jobs = await openJobs();
  await jobs.start("reader", "photos/");
  await jobs.start("writer", "photos/a/");
  await assertRejects(() => jobs.run("reader", "photos/"), Error, "another restore");
  await assertRejects(() => jobs.run("other", "photos/"), Error, "another restore");
  assertEquals(await jobs.listStates(), { reader: "canceled", writer: "running" });
});

Deno.test("no other restore is stopped", async () => {
  await using jobs = await openJobs();
  await jobs.start("writer", "a/", 5);
  await jobs.start("reader", "b/");
  await jobs.start("admin", "c/");
  for (
    const [owner, path] of [["admin", ""], ["admin", "a/"], ["reader2", "b/"], ["admin", "c/"]]
  ) {
    await assertRejects(() => jobs.run(owner, path), Error, "another restore");
  }
  assertEquals(await jobs.listStates(), { writer: "running", reader: "running", admin: "running" });
});

Deno.test("a lost node's restore that is dated in the future counts as interrupted", async () => {
  const { store } = await openTestServer();
  const updatedMs = Date.now() + DAY_MS;
  const job = { id: "1", bucket: "bkt", path: "", state: "running", nodeId: "lost", updatedMs };
  await writeSystemRecord(store, "restores.json", [job], undefined);
  const jobs = await new JobRegistry(RESTORES, store, "own", { notice() {} }).list();
  assertEquals(jobs.map(({ state }) => state), ["interrupted"]);
});
