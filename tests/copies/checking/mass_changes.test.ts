// Tags: slow

/**
 * Tests that status, `erase` and `accept` agree on the mass changes of a bucket with two mirrors.
 */

import { assertEquals, assertRejects } from "@std/assert";
import { ConfiguredSecrets } from "../../../src/api/access/identities/configured_secrets.ts";
import { SecretCipher } from "../../../src/api/access/identities/secret_cipher.ts";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { S3Error } from "../../../src/base/errors.ts";
import { silentLog } from "../../../src/base/log.ts";
import { DAY_MS } from "../../../src/base/quantities.ts";
import { NO_META } from "../../../src/copies/import/remote_source.ts";
import { Replication } from "../../../src/copies/replication/replication.ts";
import { openFileStore } from "../../../src/standalone/file_store.ts";
import { runJob } from "../../support/stores/run_job.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const bucket = "photos";
const ADMIN = [{ accessKeyId: "admin", secretKey: "a secret", role: "admin" }];

const countsOf = (messages: string[]) => messages.map((message) => parseInt(message));

async function openWorld(settings: object = { keepMs: DAY_MS }) {
  const stack = new AsyncDisposableStack();
  const { path } = stack.use(await TempDir.make());
  const [dataDir, ...mirrors] = ["data", "first", "second"].map((name) => `${path}/${name}`);
  for (const folder of [dataDir, ...mirrors]) await Deno.mkdir(folder);
  const openStore = (dataDir, files?) =>
    openFileStore({ dataDir, ...(files && { files }), durability: "relaxed", onFault() {} });
  const store = stack.use(await openStore(dataDir));
  await store.createBucket(bucket, { owner: undefined, acl: "private" });
  const rules = [{ prefix: "", copiesDeletions: true }];
  const target = { bucket, rules, accessKeyId: "", secretKey: "", ...settings };
  const clock = { stepMs: 0 };
  const openJob = () =>
    new Replication({
      store,
      log: silentLog,
      isOwn: () => true,
      isAlone: true,
      timers: {
        ...systemTimers,
        now: () => Date.now() + clock.stepMs,
        after: (ms, run) => systemTimers.after(ms > 1000 ? ms : ms / 10, run),
      },
      cipher: new SecretCipher(ADMIN, undefined),
      secrets: new ConfiguredSecrets(ADMIN, undefined),
      declared: mirrors.map((url) => ({ ...target, url })),
      mirroring: { dataDir, folders: [], openStore },
    });
  let job = openJob();
  stack.defer(() => job[Symbol.asyncDispose]());
  const settle = () =>
    until(async () => {
      await runJob(job, store);
      const current = (await job.report(bucket)).filter(({ state }) => state === "current");
      return current.length === 2 && (await store.index.listEventQueues()).length === 0;
    }, "current copies");
  return {
    store,
    dataDir,
    mirrors,
    clock,
    settle,
    async fill(length: number) {
      const keys = Array.from({ length }, (_, at) => `trip/${at}`);
      for (const key of keys) {
        await store.put({ bucket, key, body: new Blob([key]).stream(), finalize: () => NO_META });
      }
      await settle();
      return keys;
    },
    async remove(keys: string[]) {
      for (const key of keys) await store.delete({ bucket, key });
    },
    async restart(whileStopped = () => {}) {
      await job[Symbol.asyncDispose]();
      whileStopped();
      await runJob(job = openJob(), store);
    },
    async listReported() {
      const problems = (await job.status()).problemDetails;
      return countsOf(problems.filter((it) => it.kind === "mass-change").map((it) => it.message));
    },
    accept: async (name?: string) => countsOf(await job.accept({ bucket: name })),
    erase: (path: string) =>
      job.erase(bucket, { path, isDryRun: false }, () => Promise.resolve([])),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

for (const keepMs of [DAY_MS, 0]) {
  Deno.test(`accept prints each of three mass changes, with a past of ${keepMs} ms`, async () => {
    await using world = await openWorld({ keepMs });
    for (const length of [20, 21, 22]) {
      await world.remove(await world.fill(length));
      await until(async () => (await world.listReported()).includes(length), "the report");
    }
    assertEquals(await world.accept(), [20, 21, 22]);
    assertEquals([await world.listReported(), await world.accept(bucket)], [[], []]);
  });
}

Deno.test("deletions that wait for an outage are accepted once", async () => {
  await using world = await openWorld();
  const keys = await world.fill(30);
  await world.restart(() => world.mirrors.forEach((it) => Deno.renameSync(it, `${it}-away`)));
  await world.remove(keys);
  assertEquals(await world.accept(bucket), [30]);
  await world.restart(() => world.mirrors.forEach((it) => Deno.renameSync(`${it}-away`, it)));
  await world.settle();
  assertEquals(await world.accept(bucket), []);
});

Deno.test("a step back of the clock does not repeat a mass change", async () => {
  await using world = await openWorld();
  await world.remove(await world.fill(30));
  await until(async () => (await world.listReported()).includes(30), "the report");
  // The clock first runs ahead, so that its step back leads to the time of the deletions.
  for (world.clock.stepMs of [60_000, 0]) assertEquals(await world.listReported(), [30]);
  assertEquals([await world.accept(bucket), await world.accept(bucket)], [[30], []]);
});

Deno.test("a restart keeps a mass change and its acceptance, also without a past", async () => {
  await using world = await openWorld({});
  await world.remove(await world.fill(30));
  await world.settle();
  await world.restart();
  assertEquals([await world.listReported(), await world.accept(bucket)], [[30], [30]]);
  await world.restart();
  assertEquals(await world.listReported(), []);
});

for (const path of ["trip", "trip/29"]) {
  Deno.test(`erasing ${path} waits until the deletions by hand are counted`, async () => {
    await using world = await openWorld();
    for (const key of await world.fill(30)) Deno.removeSync(`${world.dataDir}/${bucket}/${key}`);
    await assertRejects(() => world.erase(path), Error, "30 objects in photos");
  });
}

Deno.test("a move by hand is no mass change while all mirrors are away", async () => {
  await using world = await openWorld();
  await world.fill(30);
  await world.restart(() => world.mirrors.forEach((it) => Deno.renameSync(it, `${it}-away`)));
  Deno.renameSync(`${world.dataDir}/${bucket}/trip`, `${world.dataDir}/${bucket}/journey`);
  assertEquals([(await world.erase("trip")).refusal, await world.accept(bucket)], [undefined, []]);
});

Deno.test("a full data disk neither blocks erase nor hides a mass change", async () => {
  await using world = await openWorld();
  const keys = await world.fill(30);
  world.store.put = () => Promise.reject(new S3Error("StorageFull"));
  await world.remove(keys.slice(0, 15));
  assertEquals((await world.erase(keys[0])).refusal, undefined);
  await world.remove(keys.slice(15));
  await until(async () => (await world.listReported()).includes(30), "the report");
  delete world.store.put;
  assertEquals([await world.accept(bucket), await world.listReported()], [[30], []]);
});
