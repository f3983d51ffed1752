// Tags: slow

/** Tests that eviction and lifecycle rules keep an object until its copies exist. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { hash } from "node:crypto";
import { SecretCipher } from "../../../src/api/access/identities/secret_cipher.ts";
import { systemClock } from "../../../src/base/async/clock.ts";
import { systemTimers, type Timers } from "../../../src/base/async/timers.ts";
import { S3Error } from "../../../src/base/errors.ts";
import { silentLog } from "../../../src/base/log.ts";
import { describeProblem } from "../../../src/base/problem.ts";
import { Lifecycle } from "../../../src/jobs/lifecycle.ts";
import { Quotas } from "../../../src/jobs/quotas/quotas.ts";
import { loadProgress } from "../../../src/copies/replication/targets/progress.ts";
import { Replication } from "../../../src/copies/replication/replication.ts";
import { REPLICATION_SETTLE_MS } from "../../../src/copies/replication/sync/replicator.ts";
import { allObjects } from "../../../src/store/all_versions.ts";
import type { Store } from "../../../src/store/store.ts";
import { whileSuspended } from "../../support/programs/threads.ts";
import { flipByte } from "../../support/disks/flip_byte.ts";
import { openLocalBucket } from "../../support/stores/local_bucket.ts";
import { openMemoryCluster } from "../../support/cluster/memory_cluster.ts";
import { findMinio, startMinio } from "../../support/services/other_servers.ts";
import { openTestDatabase } from "../../support/cluster/postgres.ts";
import { openPostgresStores } from "../../support/cluster/postgres_store.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { createRemoteBucket, openRemote, startZs3 } from "../../support/copies/remote_targets.ts";
import { runJob } from "../../support/stores/run_job.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const bucket = "photos";
const DAY_MS = 86_400_000;
const META = { headers: {}, user: {}, tags: {}, acl: "private" };
const CIPHER = new SecretCipher([{ accessKeyId: "a", secretKey: "s", role: "admin" }], undefined);
const EXPIRY = { kind: "days", days: 1 };
const FAST: Timers = {
  ...systemTimers,
  now: () => Date.now() + REPLICATION_SETTLE_MS,
  after: (ms, callback) => systemTimers.after(Math.min(ms / 10, 100), callback),
};

let target: Awaited<ReturnType<typeof startZs3>>;
let prefix = "";
const cases: [string, () => Promise<void>][] = [];
const test = (name: string, run: () => Promise<void>) => cases.push([name, run]);

function specOf(rule = {}, folder = "one") {
  const { url, accessKey: accessKeyId, secretKey } = target;
  const rules = [{ prefix: "", copiesDeletions: false, ...rule }];
  return { url: `${url}/copy/${prefix}/${folder}`, accessKeyId, secretKey, rules };
}

async function listCopies(folder = "one") {
  using remote = openRemote(target, `copy/${prefix}/${folder}`);
  return (await Array.fromAsync(remote.list(""))).map(({ key }) => key);
}

/** Opens the jobs of one server. Every object has 10 bytes. */
async function openJobs(store: Store<unknown>, options = {}) {
  const stack = new AsyncDisposableStack();
  const common = { store, timers: FAST, log: silentLog };
  const defaults = { cipher: CIPHER, declared: [], isOwn: () => true, isAlone: true };
  const job = stack.use(new Replication({ ...common, ...defaults, ...options }));
  const folder = stack.use(await TempDir.make()).path;
  const { copies } = job;
  const quotas = stack.use(new Quotas({ ...common, clock: systemClock, folder, copies }));
  store.quotas = quotas;
  const awaitReports = (isWanted: (report) => boolean) =>
    until(() => job.refresh().then(() => job.report()).then((all) => all.every(isWanted)), "it");
  return {
    job,
    quotas,
    awaitReports,
    /** Waits until the queues are empty, and the stored progress says so. */
    async settle() {
      await awaitReports(({ state }) => state === "current" || state === "off");
      const objects = await Array.fromAsync(allObjects(store, bucket));
      for (const each of await job.targets.list(bucket)) {
        await until(async () => {
          const { isBehind, syncedMs } = await loadProgress(store, bucket, each);
          return !isBehind && objects.every(({ modifiedMs }) => modifiedMs <= syncedMs);
        }, "the stored progress");
      }
    },
    put(key: string, request = {}) {
      const body = ReadableStream.from([new TextEncoder().encode(key.padEnd(10))]);
      return store.put({ bucket, key, body, finalize: () => META, ...request });
    },
    limit: (bytes: number) =>
      store.updateBucket(bucket, {
        settings: { quota: JSON.stringify({ bytes, whenFull: "evict" }) },
      }),
    /** Runs a lifecycle rule three days from now. */
    async expire(rule: object = { expiration: EXPIRY }, guard = copies) {
      const lifecycle = JSON.stringify([{ id: "r", isEnabled: true, filter: {}, ...rule }]);
      await store.updateBucket(bucket, { settings: { lifecycle } });
      const clock = { now: () => Date.now() + 3 * DAY_MS };
      await runJob(new Lifecycle({ ...common, clock, dayMs: DAY_MS, copies: guard }), store);
    },
    keys: async () => (await Array.fromAsync(allObjects(store, bucket))).map(({ key }) => key),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

const DEPLOYMENTS = {
  "one server": async () => {
    const local = await openLocalBucket();
    return { ...local, stores: [local.store] };
  },
  "peers": async () => {
    const cluster = await openMemoryCluster(3);
    return { ...cluster, stores: cluster.nodes.map(({ store }) => store) };
  },
};
const url = await openTestDatabase();
if (url !== undefined) DEPLOYMENTS["PostgreSQL"] = () => openPostgresStores(url, 2);

for (const [name, open] of Object.entries(DEPLOYMENTS)) {
  test(`${name}: during an outage only copied objects are evicted or expired`, async () => {
    await using deployment = await open();
    const [one, two] = deployment.stores;
    const isAlone = two === undefined;
    if (!isAlone) await one.createBucket(bucket, { owner: undefined, acl: "private" });
    await using owner = await openJobs(one, { isAlone });
    // In a cluster, the node that evicts is not the one that replicates.
    await using other = two && await openJobs(two, { isAlone, isOwn: () => false });
    const writer = other ?? owner;
    await writer.limit(40);
    await writer.job.targets.add(bucket, specOf());
    for (const key of ["a", "b"]) await writer.put(key);
    await owner.settle();
    await target.inject({ fault: "ServiceUnavailable" });
    for (const key of ["c", "d", "e", "f"]) await writer.put(key);
    const error = await assertRejects(() => writer.put("g"), S3Error, "until they are replicated");
    assertEquals(error.code, "XMinioAdminBucketQuotaExceeded");
    assertMatch(
      writer.quotas.listProblems().map(describeProblem).join(),
      /^photos is full and refuses writes/,
    );
    await writer.expire();
    assertEquals(await writer.keys(), ["c", "d", "e", "f"]);

    await target.reset(); // This also deletes the first two copies.
    await owner.settle();
    await until(async () => {
      await runJob(writer.quotas, one);
      return writer.quotas.listProblems().length === 0;
    }, "the end of the problem");
    await writer.put("g");
    await owner.settle();
    await until(() => writer.expire().then(writer.keys).then((keys) => keys.length === 0), "none");
    await owner.settle();
    assertEquals(await listCopies(), ["c", "d", "e", "f", "g"]);
  });
}

test("during an outage, a clock that went back does not keep copied objects", async () => {
  await using local = await openLocalBucket();
  {
    await using jobs = await openJobs(local.store);
    await jobs.limit(40);
    await jobs.job.targets.add(bucket, specOf());
    for (const key of ["a", "b"]) await jobs.put(key);
    await jobs.settle();
  }
  const now = () => Date.now() - 400 * DAY_MS;
  await using jobs = await openJobs(local.store, { timers: { ...FAST, now } });
  const [place] = await jobs.job.targets.list(bucket);
  await jobs.job.refresh();
  await until(
    async () => (await loadProgress(local.store, bucket, place)).syncedMs <= now(),
    "a progress that has followed the clock",
  );
  await target.inject({ fault: "ServiceUnavailable" });
  for (const key of ["c", "d", "e", "f"]) await jobs.put(key);
  await assertRejects(() => jobs.put("g"), S3Error, "until they are replicated");
  assertEquals(await jobs.keys(), ["c", "d", "e", "f"]);
});

test("after a clock that was ahead, a peer whose queue lags keeps unsent objects", async () => {
  await using cluster = await openMemoryCluster(3);
  const [one, two] = cluster.nodes.map(({ store }) => store);
  await one.createBucket(bucket, { owner: undefined, acl: "private" });
  {
    const timers = { ...FAST, now: () => Date.now() + 400 * DAY_MS };
    await using ahead = await openJobs(one, { isAlone: false, timers });
    await ahead.job.targets.add(bucket, specOf());
    await ahead.put("sent");
    await ahead.settle();
  }
  await using owner = await openJobs(one, { isAlone: false, timers: { ...FAST, now: Date.now } });
  await using other = await openJobs(two, { isAlone: false, isOwn: () => false });
  const [place] = await owner.job.targets.list(bucket);
  await owner.job.refresh();
  await until(
    async () => (await loadProgress(two, bucket, place)).syncedMs < Date.now(),
    "a progress that has followed the clock",
  );
  await target.inject({ fault: "ServiceUnavailable" });
  await owner.put("unsent");
  two.index.listEvents = () => Promise.resolve([]); // This peer has not received the entry yet.
  await other.expire();
  assertEquals(await other.keys(), ["unsent"]);
});

test("objects that predate the rule, or that a full queue missed, survive a restart", async () => {
  await using local = await openLocalBucket();
  {
    await using jobs = await openJobs(local.store, { queueMax: 1 });
    await jobs.put("old");
    await target.inject({ fault: "ServiceUnavailable" });
    await jobs.job.targets.add(bucket, specOf());
    for (const key of ["a", "b"]) await jobs.put(key);
    await jobs.job.refresh();
    await jobs.put("unqueued");
    assertEquals((await jobs.job.report())[0].backlog, 2);
  }
  await using jobs = await openJobs(local.store);
  await jobs.expire();
  await target.reset();
  await jobs.expire();
  assertEquals(await jobs.keys(), ["a", "b", "old", "unqueued"]);
  await jobs.settle();
  await jobs.expire();
  assertEquals([await jobs.keys(), await listCopies()], [[], ["a", "b", "old", "unqueued"]]);
});

test("a configured target protects objects before the job has applied it", async () => {
  await using local = await openLocalBucket();
  const declared = [{ bucket, ...specOf({ prefix: "in/" }) }];
  await using jobs = await openJobs(local.store, { declared });
  for (const key of ["in/a", "out/a"]) await jobs.put(key);
  await jobs.expire();
  assertEquals(await jobs.keys(), ["in/a"]);
});

test("a target whose rules were lost protects objects until it is removed", async () => {
  await using local = await openLocalBucket();
  {
    await using jobs = await openJobs(local.store);
    await jobs.job.targets.add(bucket, specOf());
    await jobs.settle();
  }
  await local.store.updateBucket(bucket, { settings: { replication: null } });
  await using jobs = await openJobs(local.store);
  await jobs.put("a");
  await jobs.expire();
  assertEquals(await jobs.keys(), ["a"]);
  await jobs.job.targets.remove(bucket, undefined);
  await jobs.expire();
  assertEquals(await jobs.keys(), []);
});

test("eviction passes over older objects that cannot be copied", async () => {
  await using local = await openLocalBucket();
  await using jobs = await openJobs(local.store);
  await target.inject({
    operation: "PutObject",
    keyPrefix: `${prefix}/one/bad`,
    fault: "InvalidRequest",
  });
  await jobs.job.targets.add(bucket, specOf());
  const bytes = new Uint8Array(32).fill(1);
  const key = { bytes, md5: hash("md5", bytes, "base64") };
  for (const [index, name] of ["bad-1", "bad-2"].entries()) {
    const path = `${local.dataDir}/${bucket}/${name}`;
    await Deno.writeTextFile(path, "0123456789");
    await Deno.utime(path, 1000 * index, 1000 * index);
  }
  await jobs.put("secret", { encryption: { kind: "customer", key } });
  await jobs.put("sent");
  await jobs.awaitReports(({ backlog, failedObjects }) => backlog === 0 && failedObjects === 3);
  await jobs.limit(45);
  await jobs.put("new");
  assertEquals(await jobs.keys(), ["bad-1", "bad-2", "new", "secret"]);
});

test("every enabled rule of every target needs its copy", async () => {
  await using local = await openLocalBucket();
  await using jobs = await openJobs(local.store);
  await target.inject({ keyPrefix: `${prefix}/two/`, operation: "PutObject", fault: "BadDigest" });
  await jobs.job.targets.add(bucket, specOf());
  await jobs.job.targets.add(bucket, specOf({ prefix: "both/" }, "two"));
  for (const key of ["both/a", "single"]) await jobs.put(key);
  await jobs.awaitReports(({ state }) => state === "current");
  await jobs.expire();
  assertEquals(await jobs.keys(), ["both/a"]);
  await jobs.job.targets.setRules(bucket, (targets) =>
    new Map(targets.map(({ id, rules }) => [
      id,
      rules.map((rule) => ({ ...rule, isEnabled: rule.prefix === "" })),
    ])));
  await jobs.expire();
  assertEquals(await jobs.keys(), []);
});

test("a file that was added by hand with an old time waits for its copy", async () => {
  await using local = await openLocalBucket();
  await using jobs = await openJobs(local.store);
  await jobs.job.targets.add(bucket, specOf());
  await jobs.put("sent");
  await jobs.settle();
  await target.inject({ fault: "ServiceUnavailable" });
  await Deno.writeTextFile(`${local.dataDir}/${bucket}/found`, "by hand");
  await Deno.utime(`${local.dataDir}/${bucket}/found`, 1000, 1000);
  await jobs.expire();
  assert((await jobs.keys()).includes("found"));
});

test("a copy that the target has lost is sent again before the object expires", async () => {
  await using local = await openLocalBucket();
  await using jobs = await openJobs(local.store);
  await jobs.job.targets.add(bucket, specOf());
  await jobs.put("b");
  await jobs.settle();
  await target.inject({ fault: "NoSuchBucket" });
  await jobs.expire();
  assertEquals(await jobs.keys(), ["b"]);
  await target.reset(); // This also deletes the copy.
  await jobs.expire();
  assertEquals(await jobs.keys(), ["b"]);
  await until(() => jobs.expire().then(jobs.keys).then((keys) => keys.length === 0), "the expiry");
  assertEquals(await listCopies(), ["b"]);
});

test("a copy that verify has found missing is not evicted during a later outage", async () => {
  await using local = await openLocalBucket();
  await using jobs = await openJobs(local.store);
  await jobs.job.targets.add(bucket, specOf());
  for (const key of ["kept", "lost"]) await jobs.put(key);
  await jobs.settle();
  using remote = openRemote(target, `copy/${prefix}/one`);
  await remote.call("lost", { method: "DELETE" });
  await target.inject({ operation: "PutObject", fault: "BadDigest" });
  const [stored] = await jobs.job.targets.list(bucket);
  await jobs.job.verify({ bucket, target: stored }, { depth: "hash" });
  assertMatch((await jobs.job.report())[0].problems.join(), /could not copy 1 object/);
  await target.inject({ fault: "ServiceUnavailable" });
  await jobs.expire();
  assertEquals(await jobs.keys(), ["lost"]);
});

test("nothing is evicted during an outage after the target's bucket was deleted", async () => {
  await using local = await openLocalBucket();
  await using jobs = await openJobs(local.store, {
    timers: { ...FAST, elapsed: () => 100 * performance.now() },
  });
  await createRemoteBucket(target, "gone");
  await jobs.job.targets.add(bucket, { ...specOf(), url: `${target.url}/gone` });
  await jobs.put("a");
  await jobs.settle();
  using remote = openRemote(target, "gone");
  for (const key of ["a", ""]) await remote.call(key, { method: "DELETE" });
  await jobs.awaitReports(({ isBehind }) => isBehind);
  await target.inject({ fault: "ServiceUnavailable" });
  await jobs.expire();
  assertEquals(await jobs.keys(), ["a"]);
});

test("a copy that the target knows to be damaged is replaced before the object expires", async () => {
  await using copy = await Program.start({ flags: ["--buckets=copy"] });
  await using local = await openLocalBucket();
  await using jobs = await openJobs(local.store);
  const keys = { accessKeyId: "minioadmin", secretKey: "minioadmin" };
  await jobs.job.targets.add(bucket, { ...specOf(), ...keys, url: `${copy.url}/copy` });
  await local.put("k", "x".repeat(200_000));
  await jobs.settle();
  await until(() => Deno.stat(`${copy.dataDir}/copy/k`).catch(() => false), "the copy's file");
  await whileSuspended(copy.pid, () => flipByte(`${copy.dataDir}/copy/k`, 0));
  assertEquals((await runProgram(["check", `--data-dir=${copy.dataDir}`])).code, 1);
  await runProgram(["status", `--port=${new URL(copy.url).port}`]); // loads the damage
  await until(() => jobs.expire().then(jobs.keys).then((keys) => keys.length === 0), "the expiry");
  assertEquals((await Deno.readTextFile(`${copy.dataDir}/copy/k`)).slice(0, 2), "xx");
});

test("writes to a small bucket wait for a healthy target", async () => {
  await using local = await openLocalBucket();
  await using jobs = await openJobs(local.store);
  await jobs.job.targets.add(bucket, specOf());
  await jobs.limit(15);
  await jobs.settle();
  await target.inject({ operation: "PutObject", fault: { kind: "delay", ms: 200 } });
  for (const key of "abc") await jobs.put(key);
  await jobs.settle();
  assertEquals([await jobs.keys(), await listCopies()], [["c"], ["a", "b", "c"]]);
});

test("a target that hangs delays only the first of several checks", async () => {
  await using local = await openLocalBucket();
  await using jobs = await openJobs(local.store);
  await jobs.job.targets.add(bucket, specOf());
  await jobs.put("a");
  await jobs.settle();
  await target.inject({ operation: "HeadObject", fault: { kind: "delay", ms: 6000 } });
  await jobs.expire();
  assertEquals(await jobs.keys(), ["a"]);
  await jobs.expire();
  assertEquals(await jobs.keys(), []);
});

const minio = findMinio();
if (minio !== undefined) {
  test("an object is kept while MinIO hides its copy from listings", async () => {
    await using server = await startMinio(minio);
    await createRemoteBucket(server, "copy");
    await using local = await openLocalBucket();
    await using jobs = await openJobs(local.store);
    const keys = { accessKeyId: server.accessKey, secretKey: server.secretKey };
    await jobs.job.targets.add(bucket, { ...specOf(), ...keys, url: `${server.url}/copy` });
    for (const key of ["a", "a/", "a/b/c", "d/e"]) await local.put(key, "");
    await jobs.settle();
    // zs3 escapes one of two nested keys, so only another writer's object can hide a copy.
    using remote = openRemote(server, "copy");
    await remote.call("d", { method: "PUT", body: "" });
    const listed = await Array.fromAsync(remote.list(""), ({ key }) => key);
    assertEquals(listed.sort(), ["a", "a/", "a/b/c", "d"]);
    await jobs.expire();
    assertEquals(await jobs.keys(), ["d/e"]);
  });
}

for (const versioning of [undefined, "Enabled", "Suspended"] as const) {
  test(`a write after the check is kept (versioning ${versioning})`, async () => {
    await using local = await openLocalBucket({ versioning });
    await using jobs = await openJobs(local.store);
    await jobs.job.targets.add(bucket, specOf());
    const racing = {
      async open(name: string) {
        const check = await jobs.job.copies.open(name);
        return {
          [Symbol.asyncDispose]: () => check[Symbol.asyncDispose](),
          async findHold(info) {
            const hold = await check.findHold(info);
            await until(() => Date.now() > info.modifiedMs, "a later time");
            // The content, and usually the second of the write, are the same.
            await jobs.put("k", { finalize: () => ({ ...META, user: { second: "write" } }) });
            return hold;
          },
        };
      },
    };
    await jobs.put("k");
    await jobs.settle();
    await jobs.expire(undefined, racing);
    assertEquals(await jobs.keys(), ["k"]);
  });
}

test("in a versioned bucket the current version waits, and its copy stays", async () => {
  await using local = await openLocalBucket({ versioning: "Enabled" });
  await using jobs = await openJobs(local.store);
  await jobs.job.targets.add(bucket, specOf());
  await jobs.put("k");
  await jobs.settle();
  await target.inject({ fault: "ServiceUnavailable" });
  await jobs.put("k");
  await jobs.expire({ expiration: { ...EXPIRY, isAllVersions: true } });
  await jobs.expire();
  assertEquals(await jobs.keys(), ["k"]);
  await target.reset();
  await jobs.settle();
  await jobs.expire();
  await jobs.settle();
  assertEquals([await jobs.keys(), await listCopies()], [[], ["k"]]);
});

for (const [name, open] of Object.entries(DEPLOYMENTS)) {
  test(`${name}: only a user's deletion reaches a target that copies deletions`, async () => {
    await using deployment = await open();
    const [one, two] = deployment.stores;
    const isAlone = two === undefined;
    if (!isAlone) await one.createBucket(bucket, { owner: undefined, acl: "private" });
    await using owner = await openJobs(one, { isAlone });
    await using other = two && await openJobs(two, { isAlone, isOwn: () => false });
    const writer = other ?? owner;
    await writer.limit(35);
    const spec = specOf({ copiesDeletions: true });
    await writer.job.targets.add(bucket, spec);
    for (const key of ["evicted", "deleted", "expired"]) await writer.put(key);
    await owner.settle();
    await writer.put("versioned");
    await (two ?? one).delete({ bucket, key: "deleted" });
    await owner.settle();
    assertEquals((await writer.keys()).includes("evicted"), false);
    const expireAll = (rule) =>
      until(() => writer.expire(rule).then(writer.keys).then((it) => it.length === 0), "none");
    await expireAll();
    await writer.limit(1000);
    await (two ?? one).updateBucket(bucket, { versioning: "Enabled" });
    await writer.put("versioned");
    await owner.settle();
    await expireAll();
    await owner.settle();
    // Adding the target again compares both sides.
    await writer.job.targets.add(bucket, spec);
    await owner.settle();
    assertEquals(await listCopies(), ["evicted", "expired", "versioned"]);
  });
}

test("a configured prefix outranks a wider one, also after an earlier release's order", async () => {
  await using local = await openLocalBucket();
  const rules = [{ prefix: "tax/", copiesDeletions: false }, { prefix: "", copiesDeletions: true }];
  const spec = { ...specOf(), rules };
  await using jobs = await openJobs(local.store, { declared: [{ ...spec, bucket }] });
  const { targets } = jobs.job;
  await targets.applyDeclared(bucket, [spec]);
  await targets.change(bucket, ([it]) => [{ ...it, rules: it.rules.toReversed() }]);
  await targets.applyDeclared(bucket, [spec]);
  for (const key of ["note", "tax/return"]) await jobs.put(key);
  await jobs.settle();
  for (const key of ["note", "tax/return"]) await local.store.delete({ bucket, key });
  await jobs.settle();
  assertEquals(await listCopies(), ["tax/return"]);
});

Deno.test("retention until replication", async (t) => {
  await using _target = target = await startZs3({ buckets: ["copy"] });
  for (const [index, [name, run]] of cases.entries()) {
    prefix = `case-${index}`;
    await t.step(name, () => target.reset().then(run));
  }
});

Deno.test("a server refuses writes to a bucket of unsent objects, and status names it", async () => {
  await using copy = await startZs3({ buckets: ["copy"] });
  await copy.inject({ fault: "ServiceUnavailable" });
  const address = copy.url.replace("//", `//${copy.accessKey}:${copy.secretKey}@`);
  await using source = await Program.start({
    flags: ["--buckets=cam:size=1M:evict", `--replicate=cam=${address}/copy`],
  });
  const keys = { accessKey: "minioadmin", secretKey: "minioadmin" };
  using cam = openRemote({ ...keys, url: source.url }, "cam");
  const put = (key: string) => cam.call(key, { method: "PUT", body: new Uint8Array(400_000) });
  for (const key of ["a", "b"]) await put(key);
  await assertRejects(() => put("c"), Error, "until they are replicated");
  assertEquals((await Array.fromAsync(cam.list(""))).map(({ key }) => key), ["a", "b"]);
  const { code, stdout } = await runProgram(["status", `--port=${new URL(source.url).port}`]);
  assertEquals(code, 1);
  assertMatch(stdout, /cam is full and refuses writes/);
});
