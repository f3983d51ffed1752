/** The counting of hits, misses and access keys, and the report that sums threads and nodes. */

import { assert, assertEquals, assertObjectMatch, assertRejects } from "@std/assert";
import { S3Error } from "../../src/base/errors.ts";
import { LIMITS } from "../../src/base/limits.ts";
import { Exposition } from "../../src/base/metrics/exposition.ts";
import { CacheStatistics } from "../../src/server/metrics/cache_statistics.ts";
import { STEP_MS, STEPS_MAX } from "../../src/server/metrics/node_usage.ts";
import { UsageCounter } from "../../src/server/metrics/usage_counter.ts";
import { StepTimers } from "../support/step_timers.ts";

const MISS = { status: 404, errorCode: "NoSuchKey", sentBytes: 300 };
const STATE = {
  bytes: 250,
  isCounted: true,
  evictedObjects: 0,
  evictedBytes: 0,
  evictedAgeMsSum: 0,
  expiredObjects: 0,
};

function cacheBucket(name: string, createdMs = 0) {
  const quota = JSON.stringify({ bytes: 1000, whenFull: "evict" });
  return { name, createdMs, settings: { quota } };
}

/** One server with two threads, the cache "ci" and the ordinary bucket "plain". */
class Node {
  buckets = [cacheBucket("ci"), { name: "plain", createdMs: 0 }];
  state = STATE;
  listBuckets = () => Promise.resolve(this.buckets);
  readonly threads = [new UsageCounter(), new UsageCounter()];
  readonly statistics: CacheStatistics;
  #turn = 0;

  constructor(readonly timers = new StepTimers(), readonly peers = undefined) {
    this.statistics = new CacheStatistics({
      store: {
        listBuckets: () => this.listBuckets(),
        knownSettings: (bucket) => this.buckets.find(({ name }) => name === bucket)?.settings,
      },
      quotas: { describeCache: () => this.state },
      collect: () => this.collect(),
      peers,
      timers,
    });
  }

  collect() {
    return this.statistics.add(this.threads.map((thread) => thread.take()));
  }

  count(record = {}) {
    this.threads[this.#turn++ % 2].count({
      timeMs: this.timers.now(),
      durationMs: 0,
      method: "GET",
      operation: "GetObject",
      bucket: "ci",
      key: "k",
      accessKeyId: "ann",
      status: 200,
      sentBytes: 10,
      ...record,
    });
  }

  async cache() {
    return (await this.statistics.report("ci")).caches[0];
  }

  async metrics(namesAccessKeys = true) {
    const metrics = new Exposition();
    await this.collect();
    await this.statistics.expose(metrics, namesAccessKeys);
    return metrics;
  }
}

Deno.test("only a lookup is a hit or a miss, but every download is served", async () => {
  const node = new Node();
  const hash = "a".repeat(64);
  for (const key of ["k", `ac/${hash}`, "cas/readme"]) node.count({ key });
  node.count({ status: 206 });
  node.count(MISS);
  for (const key of [`cas/${hash}`, `team/cas/${hash}`, ".sccache_check"]) {
    node.count({ key });
    node.count({ key, ...MISS });
  }
  node.count({ status: 206, isLaterRange: true });
  node.count({ isConsole: true });
  for (const outcome of [{}, MISS]) {
    node.count({ method: "HEAD", operation: "HeadObject", ...outcome });
  }
  node.count({ status: 403, errorCode: "AccessDenied" });
  node.count({ status: 500, errorCode: "InternalError" });
  node.count({ bucket: "plain" });
  assertObjectMatch(await node.cache(), { hits: 4, misses: 1, hitRate: 0.8, servedBytes: 90 });
  await assertRejects(() => node.statistics.report("plain"), S3Error, "no cache");
});

Deno.test("a figure that is unknown is null in the report and absent from the metrics", async () => {
  const node = new Node();
  node.state = { ...STATE, isCounted: false };
  const [cache] = await Promise.all([
    node.cache(),
    node.timers.pass(0).then(() => node.timers.pass(1000)),
  ]);
  assertObjectMatch(cache, { hitRate: null, usedBytes: null, fill: null, evictedAgeSeconds: null });
  assertEquals((await node.metrics()).samplesOf("zs3_cache_used_bytes"), []);

  node.count();
  await node.collect();
  node.state = STATE;
  node.listBuckets = () => Promise.reject(new Error("the database is down"));
  await assertRejects(() => node.cache(), S3Error, "cannot be listed");
  node.count();
  assertEquals((await node.metrics()).samplesOf("zs3_caches"), []);
  node.listBuckets = () => Promise.resolve(node.buckets);
  assertObjectMatch(await node.cache(), { hits: 2, fill: 0.25 });
});

Deno.test("access keys count the bytes that were transferred", async () => {
  const node = new Node();
  const put = { method: "PUT", operation: "PutObject", sentBytes: 0 };
  node.count({ ...put, receivedBytes: 100 });
  node.count({ ...put, receivedBytes: 1e12, status: 403 });
  node.count({ ...put, receivedBytes: undefined });
  node.count({ method: "HEAD", operation: "HeadObject", sentBytes: 5000 });
  node.count({ bucket: "plain" });
  const ann = { accessKey: "ann", user: null, receivedBytes: 100, unmeasuredRequests: 1 };
  const { accessKeys, caches } = await node.statistics.report(undefined);
  assertEquals(accessKeys, [{ ...ann, requests: 5, sentBytes: 10 }]);
  assertEquals(caches[0].accessKeys, [{ ...ann, requests: 3, sentBytes: 0 }]);
});

Deno.test("sessions, invented names and many access keys take a bounded number of rows", async () => {
  const node = new Node();
  const refused = { accessKeyId: undefined, status: 404, errorCode: "NoSuchBucket" };
  for (let n = 0; n < 1000; n++) {
    node.count({ accessKeyId: `session${n}`, keyGroup: "(temporary)", userName: "job" });
    node.count({ ...refused, claimedKeyId: `claim${n}`, bucket: `bucket${n}` });
  }
  const batches = node.threads.map((thread) => thread.take());
  assertEquals(batches.flatMap(({ buckets }) => buckets.map(({ bucket }) => bucket)), ["ci"]);
  await node.statistics.add(batches);
  for (let n = 0; n < 1000; n++) node.count({ accessKeyId: `key${n}` });
  const samples = (await node.metrics()).samplesOf("zs3_access_key_requests_total");
  assertEquals(samples.length, LIMITS.accessKeysMeasuredMax + 2);
  assertEquals(samples.reduce((sum, [, requests]) => sum + requests, 0), 3000);
  assertEquals(samples.slice(0, 3).map(([labels]) => Object.values(labels).join()).sort(), [
    "(anonymous),",
    "(others),",
    "(temporary),job",
  ]);
  assert(!(await node.metrics(false)).text.includes("access_key"));

  node.buckets = Array.from({ length: 150 }, (_, n) => cacheBucket(`ci${n}`));
  const metrics = await node.metrics();
  assertEquals(metrics.samplesOf("zs3_cache_hits_total").length, LIMITS.bucketsMeasuredMax);
  assertEquals(metrics.samplesOf("zs3_caches"), [[{}, 150]]);
});

Deno.test("a cache that is created again does not inherit any counts", async () => {
  const node = new Node();
  node.count();
  await node.collect();
  node.count();
  await node.timers.pass(1000);
  node.buckets = [cacheBucket("ci", 1000)];
  assertObjectMatch(await node.cache(), { hits: 0, servedBytes: 0 });
  node.count();
  assertEquals((await node.cache()).hits, 1);
});

Deno.test("a cache is counted although the clock that created it is ahead", async () => {
  const node = new Node();
  node.buckets = [cacheBucket("ci", 10 * STEP_MS)];
  node.count();
  await node.collect();
  await node.timers.pass(STEP_MS);
  assertEquals((await node.cache()).history.map(({ hits }) => hits), [1, 0]);
});

Deno.test("the history starts with the counting, and covers at most 24 hours", async () => {
  const node = new Node();
  node.count();
  await node.collect();
  await node.timers.pass(2 * STEP_MS);
  node.count(MISS);
  node.state = { ...STATE, evictedObjects: 4, evictedAgeMsSum: 10_000 };
  const { history, evictedAgeSeconds } = await node.cache();
  assertEquals(evictedAgeSeconds, 2.5);
  assertEquals(history, [
    { timeMs: 0, hits: 1, misses: 0, servedBytes: 10, evictions: 0 },
    { timeMs: STEP_MS, hits: 0, misses: 0, servedBytes: 0, evictions: 0 },
    { timeMs: 2 * STEP_MS, hits: 0, misses: 1, servedBytes: 0, evictions: 4 },
  ]);
  for (let n = 0; n < STEPS_MAX + 5; n++) {
    await node.timers.pass(STEP_MS);
    node.count();
    await node.collect();
  }
  const later = await node.cache();
  assertEquals(later.history.map(({ hits }) => hits), Array(STEPS_MAX).fill(1));
  assertEquals(later.hits, STEPS_MAX + 6);
});

Deno.test("an idle server does not list its buckets for the statistics", async () => {
  const node = new Node();
  let listings = 0;
  node.listBuckets = () => (listings++, Promise.resolve(node.buckets));
  await node.collect();
  node.count({ bucket: "plain" });
  await node.collect();
  assertEquals(listings, 0);
});

Deno.test("a report sums the nodes, and names those that are missing", async () => {
  const other = new Node(new StepTimers(), {});
  await other.timers.pass(60_000);
  const ask = async (bucket) => [
    { address: "b:9000", body: await other.peers.own(bucket) },
    { address: "c:9000", body: undefined },
  ];
  const node = new Node(other.timers, { ask });
  node.state = other.state = { ...STATE, evictedObjects: 1 };
  node.count();
  other.count(MISS);
  const { since, scope, nodes, caches: [cache] } = await node.statistics.report("ci");
  assertObjectMatch(cache, { hits: 1, misses: 1, evictions: 2, usedBytes: 250 });
  assertObjectMatch(cache.history[0], { hits: 1, misses: 1, evictions: 2 });
  assertEquals([since, nodes], ["1970-01-01T00:01:00Z", { total: 3, counted: 2 }]);
  assertEquals(
    scope,
    "Counted on 2 of 3 nodes since they started between 1970-01-01T00:00:00Z and " +
      "1970-01-01T00:01:00Z. The counts are too low, because c:9000 sent none.",
  );
  assertEquals((await node.metrics()).samplesOf("zs3_cache_misses_total"), [[{ bucket: "ci" }, 0]]);
});
