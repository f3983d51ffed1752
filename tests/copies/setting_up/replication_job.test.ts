// Tags: slow

/** Tests the replication job on each kind of store, with an in-process zs3 as the target. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { hash } from "node:crypto";
import { SecretCipher } from "../../../src/api/access/identities/secret_cipher.ts";
import { systemTimers, type Timers } from "../../../src/base/async/timers.ts";
import { LIMITS } from "../../../src/base/limits.ts";
import { silentLog } from "../../../src/base/log.ts";
import { openFileStore } from "../../../src/standalone/file_store.ts";
import { RemoteError } from "../../../src/copies/remote/remote_error.ts";
import { CopyGuard } from "../../../src/copies/replication/verify/copy_guard.ts";
import { ObjectStatuses } from "../../../src/copies/replication/sync/object_status.ts";
import {
  listProgress,
  loadProgress,
  ProgressWriter,
} from "../../../src/copies/replication/targets/progress.ts";
import {
  Replication,
  type ReplicationOptions,
} from "../../../src/copies/replication/replication.ts";
import { REPLICATION_QUEUE_STRETCH } from "../../../src/copies/replication/upkeep/queue_limits.ts";
import {
  PROBE_INTERVAL_MS,
  PROBE_STALE_MS,
} from "../../../src/copies/replication/bucket/host_probes.ts";
import type { TargetReport } from "../../../src/copies/replication/sync/target_report.ts";
import type { Store } from "../../../src/store/store.ts";
import { flipByte } from "../../support/disks/flip_byte.ts";
import { openLocalBucket } from "../../support/stores/local_bucket.ts";
import { openMemoryCluster } from "../../support/cluster/memory_cluster.ts";
import { openTestDatabase } from "../../support/cluster/postgres.ts";
import { openPostgresStores } from "../../support/cluster/postgres_store.ts";
import { openRemote, startZs3 } from "../../support/copies/remote_targets.ts";
import { runJob } from "../../support/stores/run_job.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { REPLICATION_CONCURRENCY } from "../../../src/copies/replication/sync/key_copier.ts";
import { REPLICATION_LARGE_BYTES_MIN } from "../../../src/copies/replication/sync/queue_drain.ts";
import { REPLICATION_SETTLE_MS } from "../../../src/copies/replication/sync/replicator.ts";
import { expectFaults } from "../../support/internal_errors.ts";

const bucket = "photos";
const META = { headers: {}, user: {}, tags: {}, acl: "private" };
const cipherOf = (...secrets: string[]) =>
  new SecretCipher(
    secrets.map((secretKey) => ({ accessKeyId: "admin", secretKey, role: "admin" })),
    undefined,
  );
const CIPHER = cipherOf("first secret");

/** Shortens the polling intervals and the backoff. */
const FAST: Timers = {
  ...systemTimers,
  after: (ms, callback) => systemTimers.after(Math.min(ms / 10, 100), callback),
};

let target: Awaited<ReturnType<typeof startZs3>>;
/** Each case has its own prefix, because an aborted request may still be stored later. */
let prefix = "";
/** The cases run as steps of one test, so that they can share the target. */
const cases: [string, () => Promise<void>][] = [];
const test = (name: string, run: () => Promise<void>) => cases.push([name, run]);

function openJob(store: Store<unknown>, options: Partial<ReplicationOptions> = {}) {
  const faults: unknown[] = [];
  const job = new Replication({
    store,
    timers: FAST,
    log: { ...silentLog, fault: (_, error) => faults.push(error) },
    cipher: CIPHER,
    declared: [],
    isOwn: () => true,
    isAlone: true,
    ...options,
  });
  const awaitReport = async (isWanted: (report: TargetReport) => boolean) => {
    let report: TargetReport | undefined;
    await until(async () => {
      await job.refresh();
      [report] = await job.report(bucket);
      return report !== undefined && isWanted(report);
    }, () => `another report than ${JSON.stringify(report)}`);
    assert(report);
    return report;
  };
  return {
    job,
    awaitReport,
    async awaitCurrent() {
      await untilCopied(job, { bucket });
      return (await job.report(bucket))[0];
    },
    add: (rule = {}) => job.targets.add(bucket, specOf(rule)),
    async [Symbol.asyncDispose]() {
      await job[Symbol.asyncDispose]();
      assertEquals(faults, []);
    },
  };
}

function specOf(rule = {}) {
  const { url, accessKey: accessKeyId, secretKey } = target;
  const rules = [{ prefix: "", copiesDeletions: false, ...rule }];
  return { url: `${url}/copy/${prefix}`, accessKeyId, secretKey, rules };
}

function put(store: Store<unknown>, key: string, text = key) {
  const body = ReadableStream.from([new TextEncoder().encode(text)]);
  return store.put({ bucket, key, body, finalize: () => META });
}

async function putInParts(store: Store<unknown>, key: string) {
  const { uploadId } = await store.createUpload({ bucket, key, meta: META });
  const body = ReadableStream.from([new TextEncoder().encode(key)]);
  const part = await store.putPart({ bucket, key, uploadId, number: 1, body, finalize: () => {} });
  await store.completeUpload({ bucket, key, uploadId, parts: [part] });
}

/** Returns the content of the target by key. */
async function readTarget() {
  using remote = openRemote(target, `copy/${prefix}`);
  const content: Record<string, string> = {};
  for await (const { key } of remote.list("")) {
    content[key] = (await remote.call(key, { method: "GET" })).text;
  }
  return content;
}

/** Makes the target fail its probes and writes, until the result is called. */
async function breakTarget() {
  await target.inject({ fault: "ServiceUnavailable" });
  return () => target.reset();
}

const CLUSTERS: Record<string, () => Promise<AsyncDisposable & { stores: Store<unknown>[] }>> = {
  peers: async () => {
    const cluster = await openMemoryCluster(3);
    return { ...cluster, stores: cluster.nodes.map(({ store }) => store) };
  },
};
const url = await openTestDatabase();
if (url !== undefined) {
  CLUSTERS["PostgreSQL"] = async () => {
    const opened = await openPostgresStores(url, 2);
    return { ...opened, stores: [...opened.stores] };
  };
}

for (const [name, open] of Object.entries(CLUSTERS)) {
  test(`${name}: one node copies the changes of all, and another takes over`, async () => {
    await using cluster = await open();
    const [one, two] = cluster.stores as [Store<unknown>, Store<unknown>];
    await one.createBucket(bucket, { owner: undefined, acl: "private" });
    await put(one, "existing");
    let owner = one;
    const timers = { ...FAST, now: () => Date.now() + REPLICATION_SETTLE_MS };
    await using standby = openJob(two, { isAlone: false, timers, isOwn: () => owner === two });
    {
      await using first = openJob(one, { isAlone: false, timers });
      await standby.add({ copiesDeletions: true });
      await first.awaitCurrent();
      await Promise.all(["a", "b", "c"].map((key) => put(two, key)));
      await first.awaitCurrent();
      // The state is unknown until the standby's own probe of the target has ended.
      const report = await standby.awaitReport(({ copiedObjects, state }) =>
        copiedObjects === 4 && state === "current"
      );
      assertEquals(report.problems, []);
    }
    await put(two, "a", "changed");
    await one.delete({ bucket, key: "b" });
    await standby.awaitReport(({ backlog }) => backlog === 2);
    owner = two;
    assertEquals((await standby.awaitCurrent()).copiedObjects, 5);
    assertEquals(await readTarget(), { a: "changed", c: "c", existing: "existing" });
    for (const { index } of cluster.stores) {
      await until(async () => (await index.listEventQueues()).length === 0, "empty queues");
    }
  });
}

test("copies the existing objects and later changes under the prefix, but no deletion", async () => {
  await using local = await openLocalBucket();
  await using source = openJob(local.store);
  for (const key of ["in/old", "in/gone", "out/old"]) await local.put(key, "1");
  await source.add({ prefix: "in/" });
  assertEquals((await source.job.report())[0]?.state, "behind");
  await source.awaitCurrent();
  await Promise.all(Array.from({ length: 30 }, (_, n) => local.put("in/hot", `${n}`)));
  await local.put("in/hot", "last");
  await local.put("out/new", "2");
  await local.store.delete({ bucket, key: "in/gone" });
  await local.store.update({ bucket, key: "in/old" }, { tags: { a: "b" } });
  assertEquals((await source.awaitCurrent()).problems, []);
  assertEquals(await readTarget(), { "in/gone": "1", "in/hot": "last", "in/old": "1" });
  using remote = openRemote(target, `copy/${prefix}`);
  assertEquals(await remote.findTags("in/old"), { a: "b" });
});

test("follows the current version of a versioned bucket", async () => {
  await using local = await openLocalBucket({ versioning: "Enabled" });
  await using source = openJob(local.store);
  await source.add({ copiesDeletions: true });
  const key = { bucket, key: "k" };
  const expect = async (content: object) => {
    await source.awaitCurrent();
    assertEquals(await readTarget(), content);
  };
  await local.put("k", "one");
  const { versionId } = await local.put("k", "two");
  const marker = await local.store.delete(key);
  await expect({});
  await local.store.delete({ ...key, versionId: marker.versionId });
  await expect({ k: "two" });
  await local.store.delete({ ...key, versionId });
  await expect({ k: "one" });
});

test("a version that becomes current again is copied, also without deletions", async () => {
  await using local = await openLocalBucket({ versioning: "Enabled" });
  await using source = openJob(local.store);
  await source.add();
  for (const text of ["one", "two"]) await local.put("k", text);
  await source.awaitCurrent();
  for (let left = 2; left > 0; left--) {
    await local.store.delete(await local.store.head({ bucket, key: "k" }));
    await source.awaitCurrent();
    assertEquals(await readTarget(), { k: "one" });
  }
});

test("a deletion leaves the copy of another bucket with the same target", async () => {
  await using local = await openLocalBucket();
  await using source = openJob(local.store);
  await source.add({ copiesDeletions: true });
  const { modifiedMs } = await put(local.store, "k");
  await source.awaitCurrent();
  await until(() => Date.now() > modifiedMs, "a later time");
  await local.store.createBucket("other", { owner: undefined, acl: "private" });
  const body = ReadableStream.from([new TextEncoder().encode("theirs")]);
  await local.store.put({ bucket: "other", key: "k", body, finalize: () => META });
  await source.job.targets.add("other", specOf());
  await source.job.refresh();
  await until(async () => (await readTarget())["k"] === "theirs", "the other copy");
  await local.store.delete({ bucket, key: "k" });
  await source.awaitCurrent();
  assertEquals(await readTarget(), { k: "theirs" });
});

for (const versioning of [undefined, "Enabled"] as const) {
  test(`a missing or emptied folder deletes nothing (versioning ${versioning})`, async () => {
    await using local = await openLocalBucket({ versioning });
    await using source = openJob(local.store);
    const folder = `${local.dataDir}/${bucket}`;
    await source.add({ copiesDeletions: true });
    await local.put("a", "1");
    await local.put("b", "2");
    await source.awaitCurrent();
    await until(() => Array.from(Deno.readDirSync(folder)).length === 2, "the files");
    await Deno.rename(folder, `${local.dataDir}/.away`);
    await source.add({ copiesDeletions: true });
    assertMatch(
      (await source.awaitReport(({ state }) => state === "down")).reason ?? "",
      /missing/,
    );
    await Deno.mkdir(folder);
    await source.awaitCurrent();
    // A client or a lifecycle rule may clean up after the files have gone.
    await local.store.delete({ bucket, key: "a" });
    await source.awaitCurrent();
    assertEquals(await readTarget(), { a: "1", b: "2" });
  });
}

test("finds and copies files that were added or edited by hand", async () => {
  await using local = await openLocalBucket();
  await using source = openJob(local.store);
  const folder = `${local.dataDir}/${bucket}`;
  await local.put("edited", "before");
  await source.add();
  await source.awaitCurrent();
  await until(() => Array.from(Deno.readDirSync(folder)).length === 1, "the file");
  await Deno.mkdir(`${folder}/new`);
  // The writes are synchronous, so that the job cannot copy a truncated file.
  Deno.writeTextFileSync(`${folder}/new/file`, "dropped in");
  Deno.writeTextFileSync(`${folder}/edited`, "after the edit");
  // A read notices one file, which starts the search for the others.
  await local.store.head({ bucket, key: "edited" });
  await source.awaitReport(({ copiedObjects }) => copiedObjects === 3);
  await source.awaitCurrent();
  assertEquals(await readTarget(), { "edited": "after the edit", "new/file": "dropped in" });
});

test("large objects that are still being sent do not delay small ones", async () => {
  await using local = await openLocalBucket();
  await using source = openJob(local.store);
  await source.add();
  await source.awaitCurrent();
  await target.inject({ keyPrefix: `${prefix}/large`, fault: { kind: "delay", ms: 600_000 } });
  const bytes = new Uint8Array(REPLICATION_LARGE_BYTES_MIN + 1);
  for (let n = 0; n <= REPLICATION_CONCURRENCY; n++) await local.put(`large-${n}`, bytes);
  await put(local.store, "small");
  const report = await source.awaitReport(({ copiedObjects }) => copiedObjects === 1);
  assertEquals([report.failedObjects, await readTarget()], [0, { small: "small" }]);
});

test("an outage is reported, and a full queue is caught up by a comparison", async () => {
  await using local = await openLocalBucket();
  await using source = openJob(local.store, { queueMax: 10 });
  await source.add({ copiesDeletions: true });
  await source.awaitCurrent();
  const repair = await breakTarget();
  const keys = Array.from({ length: 30 }, (_, n) => `k${n}`);
  for (const key of keys.slice(0, 11)) await put(local.store, key);
  await source.awaitReport(({ isBehind, state }) => isBehind && state === "down");
  for (const key of keys.slice(11)) await put(local.store, key);
  await local.store.delete({ bucket, key: "k0" });
  const report = await source.awaitReport(({ state }) => state === "down");
  assertEquals([report.backlog, report.failedObjects], [12, 0]);
  assertMatch(report.problems.join(), /is interrupted, with 12 changes waiting/);
  const info = await local.store.head({ bucket, key: "k20" });
  assertEquals(await new ObjectStatuses(local.store).find(info), "PENDING");
  await repair();
  await source.awaitCurrent();
  assertEquals(Object.keys(await readTarget()), keys.slice(1).sort());
});

test("an object with an old date counts as sent only after its arrival", async () => {
  await using local = await openLocalBucket();
  await using source = openJob(local.store);
  await source.add({});
  await source.awaitCurrent();
  await put(local.store, "photo");
  const info = await local.store.head({ bucket, key: "photo" });
  const statusOf = (object) => new ObjectStatuses(local.store).find(object);
  await until(async () => await statusOf(info) === "COMPLETED", "the copy");
  const later = { ...info, meta: info.meta, modifiedMs: 1000, arrivedMs: Date.now() + 60_000 };
  assertEquals(await statusOf(later), "PENDING");
  const withNewMetadata = { ...later, modifiedMs: later.arrivedMs, arrivedMs: 1000 };
  assertEquals(await statusOf(withNewMetadata), "PENDING");
  const sites = { open: () => Promise.reject(new RemoteError("Unreachable", "it is down")) };
  const guard = new CopyGuard({
    store: local.store,
    declared: [],
    timers: systemTimers,
    sites,
    hurry() {},
  });
  await using check = await guard.open(bucket);
  assertEquals(await check.findHold(info), undefined);
  assertEquals(await check.findHold(later), "it has not been copied yet");
});

test("an idle target that stops answering is down, and is unknown without a probe", async () => {
  await using local = await openLocalBucket();
  let skippedMs = 0;
  const timers = { ...FAST, elapsed: () => FAST.elapsed() + skippedMs };
  {
    await using source = openJob(local.store, { timers });
    await source.add();
    await source.awaitCurrent();
    const repair = await breakTarget();
    skippedMs += PROBE_INTERVAL_MS;
    const { problems } = await source.awaitReport(({ state }) => state === "down");
    assertMatch(problems.join(), /is interrupted, with 0 changes waiting: .*ServiceUnavailable/);
    await repair();
    await source.awaitCurrent();
    const [stored] = await source.job.targets.list(bucket);
    await until(async () => !(await loadProgress(local.store, bucket, stored)).isBehind, "a save");
    skippedMs += PROBE_STALE_MS + 1;
    assertEquals((await source.job.report())[0]?.state, "unknown");
  }
  for (const isAlone of [true, false]) {
    await using started = openJob(local.store, { isAlone });
    assertMatch((await started.job.status()).problems.join(), /^the state of .* is unknown: /);
    await started.awaitCurrent();
  }
});

test("deletions that a full queue drops are reported", async () => {
  await using local = await openLocalBucket();
  await using source = openJob(local.store, { queueMax: 1 });
  const keys = Array.from({ length: REPLICATION_QUEUE_STRETCH + 2 }, (_, n) => `k${n}`);
  for (const key of keys) await put(local.store, key);
  await breakTarget();
  await source.add({ copiesDeletions: true });
  for (const key of keys) await local.store.delete({ bucket, key });
  const { problems } = await source.awaitReport(({ backlog }) => backlog < keys.length);
  assertMatch(problems.join(), /dropped 2 deletions/);
});

test("failed objects block no others, survive a restart, and are retried", async () => {
  await using local = await openLocalBucket();
  const statusOf = async (key: string) =>
    await new ObjectStatuses(local.store).find(await local.store.head({ bucket, key }));
  await target.inject({
    operation: "PutObject",
    keyPrefix: `${prefix}/bad`,
    fault: "InvalidRequest",
  });
  await target.inject({
    operation: "PutObject",
    keyPrefix: `${prefix}/slow`,
    fault: "InternalError",
  });
  {
    await using source = openJob(local.store);
    await source.add();
    await source.awaitCurrent();
    for (const key of ["bad", "slow", "good"]) await put(local.store, key);
    const report = await source.awaitReport(({ state }) => state === "current");
    assertEquals(report.failures.map(({ key }) => key).sort(), ["bad", "slow"]);
    assertMatch(report.problems.join(), /could not copy 2 objects/);
    assertEquals(await readTarget(), { good: "good" });
    await until(async () => await statusOf("good") === "COMPLETED", "the status");
    assertEquals(await statusOf("bad"), "FAILED");
  }
  await target.reset();
  await using source = openJob(local.store);
  await source.awaitCurrent();
  assertEquals(await readTarget(), { bad: "bad", slow: "slow" });
});

test("more failures than can be listed are counted, and a comparison retries them", async () => {
  await using local = await openLocalBucket();
  await using source = openJob(local.store);
  await source.add();
  await source.awaitCurrent();
  await target.inject({ operation: "PutObject", fault: "InvalidRequest" });
  const count = LIMITS.replicationFailuresMax + 5;
  await Promise.all(Array.from({ length: count }, (_, n) => put(local.store, `k${n}`)));
  const { failures } = await source.awaitReport(({ failedObjects }) => failedObjects === count);
  assertEquals(failures.length, LIMITS.replicationFailuresMax);
  await target.reset();
  assertEquals((await source.awaitCurrent()).copiedObjects, count);
});

test("a comparison resumes after the last key that it had finished", async () => {
  await using local = await openLocalBucket();
  for (const key of ["a", "b", "c"]) await put(local.store, key);
  await using source = openJob(local.store);
  const id = await source.add();
  const [stored] = await source.job.targets.list(bucket);
  assert(stored);
  const progress = await loadProgress(local.store, bucket, stored);
  progress.comparison = { startedMs: Date.now(), after: "a", unlistedBefore: 0 };
  await new ProgressWriter(local.store, bucket, id).save(progress);
  await source.awaitCurrent();
  assertEquals(await readTarget(), { b: "b", c: "c" });
});

test("a failure that another node recorded during a handover is retried", async () => {
  await using local = await openLocalBucket();
  await using source = openJob(local.store);
  const id = await source.add();
  await put(local.store, "k");
  await source.awaitCurrent();
  await target.reset();
  const [stored] = await source.job.targets.list(bucket);
  assert(stored);
  const progress = await loadProgress(local.store, bucket, stored);
  progress.failures.push({ key: "k", kind: "write", reason: "refused", attempts: 1, retryAtMs: 0 });
  const writer = new ProgressWriter(local.store, bucket, id);
  await until(() => writer.save(progress).then(() => true, () => false), "a save without conflict");
  await until(async () => "k" in await readTarget(), "the retry");
});

test("a refused deletion is not forgotten when the target is added again", async () => {
  await using local = await openLocalBucket();
  await using source = openJob(local.store);
  await source.add({ copiesDeletions: true });
  await put(local.store, "k");
  await source.awaitCurrent();
  await target.inject({ operation: "DeleteObject", fault: "InvalidRequest" });
  await local.store.delete({ bucket, key: "k" });
  await source.awaitReport(({ backlog, failedObjects }) => backlog === 0 && failedObjects === 1);
  await source.add({ copiesDeletions: true });
  const { failures } = await source.awaitReport(({ state }) => state === "current");
  assertEquals(failures.map(({ key }) => key), ["k"]);
});

test("a damaged object and an SSE-C object are reported, and are not copied", async () => {
  await using local = await openLocalBucket();
  await using source = openJob(local.store);
  const bytes = new Uint8Array(32).fill(1);
  const key = { bytes, md5: hash("md5", bytes, "base64") };
  await local.put("secret", "1", {}, { kind: "customer", key });
  await local.put("damaged", new Uint8Array(200_000));
  await put(local.store, "good");
  const path = `${local.dataDir}/${bucket}/damaged`;
  await until(() => Deno.stat(path).then(() => true, () => false), "the file");
  await flipByte(path, 100_000);
  await source.add();
  const { failures } = await source.awaitReport(({ state }) => state === "current");
  assertEquals(failures.map(({ key }) => key).sort(), ["damaged", "secret"]);
  assertEquals(await readTarget(), { good: "good" });
});

test("credentials are stored encrypted, and follow a change of the server's secret", async () => {
  await using local = await openLocalBucket();
  await openJob(local.store).add();
  const stored = JSON.stringify(await local.store.findBucket(bucket));
  assert(!stored.includes(target.secretKey) && !stored.includes(target.accessKey), stored);
  {
    await using locked = openJob(local.store, { cipher: cipherOf("second secret") });
    const { reason } = await locked.awaitReport(({ state }) => state === "down");
    assertMatch(reason ?? "", /earlier secret key/);
  }
  {
    await using both = openJob(local.store, { cipher: cipherOf("second secret", "first secret") });
    await runJob(both.job, local.store);
  }
  await using source = openJob(local.store, { cipher: cipherOf("second secret") });
  await put(local.store, "k");
  await source.awaitCurrent();
  assertEquals(await readTarget(), { k: "k" });
});

test("a declared target keeps its progress, and ends with its setting", async () => {
  await using local = await openLocalBucket();
  const declared = [{ bucket, ...specOf() }, { bucket: "absent", ...specOf() }];
  const start = async (options: Partial<ReplicationOptions>) => {
    await using source = openJob(local.store, options);
    await runJob(source.job, local.store);
    return await source.job.targets.list(bucket);
  };
  const targets = await start({ declared });
  assertEquals(await start({ declared }), targets);
  {
    await using source = openJob(local.store, { declared });
    await assertRejects(() => source.job.targets.remove(bucket, undefined), Error, "replicate");
    assertMatch((await source.job.status()).problems.join(), /of absent .* has not started/);
  }
  await put(local.store, "queued");
  assertEquals(await start({}), []);
  assertEquals(await local.store.index.listEventQueues(), []);
});

test("a lost catalog is reported, and hides no object that differs from its copy", async () => {
  await using dir = await TempDir.make();
  const rotten = `${dir.path}/${bucket}/rotten`;
  {
    await using local = await openLocalBucket({}, dir.path);
    await using source = openJob(local.store);
    for (const key of ["intact", "rotten"]) await put(local.store, key);
    for (const key of ["parts", "rotten-parts"]) await putInParts(local.store, key);
    await source.add();
    await source.awaitCurrent();
    await until(async () => (await listProgress(local.store)).length > 0, "the progress");
  }
  await Deno.remove(`${dir.path}/.index`, { recursive: true });
  for (const path of [rotten, `${rotten}-parts`]) await flipByte(path, 1);
  await using store = await openFileStore({ dataDir: dir.path, durability: "relaxed" });
  await using source = openJob(store);
  await runJob(source.job, store);
  assertMatch((await source.job.status()).problems.join(), /photos to http.* rules were lost/);
  assertEquals(await source.job.targets.remove(bucket, specOf().url), [specOf().url]);
  assertMatch((await source.job.status()).problems.join(), /^the catalog was lost/);
  await source.job.accept({});
  assertEquals(await source.job.status(), { problems: [], problemDetails: [] });
  await source.add();
  const { failures } = await source.awaitReport(({ state }) => state === "current");
  assertEquals(failures.map(({ key }) => key).sort(), ["rotten", "rotten-parts"]);
  const keys = ["intact", "parts", "rotten", "rotten-parts"];
  assertEquals(await readTarget(), Object.fromEntries(keys.map((key) => [key, key])));
  for (const key of ["rotten", "rotten-parts"]) await put(store, key, "uploaded again");
  await source.awaitCurrent();
  await source.job.targets.remove(bucket, undefined);
  await source.job.refresh();
  assertEquals(await source.job.status(), { problems: [], problemDetails: [] });
});

test("the rules outlive a missing folder", async () => {
  await using dir = await TempDir.make();
  const options = { dataDir: dir.path, durability: "relaxed" } as const;
  {
    await using local = await openLocalBucket({}, dir.path);
    await openJob(local.store).add();
  }
  await Deno.rename(`${dir.path}/${bucket}`, `${dir.path}/.away`);
  await using store = await openFileStore(options);
  await using source = openJob(store);
  await source.awaitReport(({ state }) => state === "down");
  await Deno.rename(`${dir.path}/.away`, `${dir.path}/${bucket}`);
  await put(store, "k");
  await source.awaitCurrent();
  assertEquals(await readTarget(), { k: "k" });
});

test("copying and comparing do not count as uses for an evicting quota", async () => {
  await using local = await openLocalBucket();
  await local.put("small", "1");
  await local.putParts("parts", [new Uint8Array(9)], "CRC32");
  const reads: string[] = [];
  local.store.quotas = {
    reserve: () => Promise.reject(new Error("the bucket has no quota")),
    free() {},
    noteRead: (read) => void (read.bucket === bucket && reads.push(read.key)),
  };
  await using source = openJob(local.store);
  for (const copied of [2, 0]) {
    await source.add();
    assertEquals((await source.awaitCurrent()).copiedObjects, copied);
  }
  await local.store.head({ bucket, key: "small" });
  assertEquals(reads, ["small"]);
});

Deno.test("the replication job", async (t) => {
  expectFaults(/PutObject copy\/.*\/slow 500/);
  await using _target = target = await startZs3({ buckets: ["copy"] });
  for (const [index, [name, run]] of cases.entries()) {
    prefix = `case-${index}`;
    await t.step(name, () => target.reset().then(run));
  }
});
