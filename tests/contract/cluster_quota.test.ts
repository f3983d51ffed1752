/** Tests quotas in a cluster, where reads and writes through any node must count. */

import { assertEquals, assertRejects } from "@std/assert";
import { systemTimers } from "../../src/base/async/timers.ts";
import { S3Error } from "../../src/base/errors.ts";
import { silentLog } from "../../src/base/log.ts";
import { Quotas } from "../../src/jobs/quotas/quotas.ts";
import type { ObjectStore } from "../../src/store/object_store.ts";
import { openMemoryCluster } from "../support/cluster/memory_cluster.ts";
import { openTestDatabase } from "../support/cluster/postgres.ts";
import { openPostgresStores } from "../support/cluster/postgres_store.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

const ALL = { prefix: "", delimiter: "", after: { kind: "start" }, limit: 100 } as const;

const url = await openTestDatabase();
const CLUSTERS = {
  peers: () => openMemoryCluster(3),
  ...(url !== undefined && { PostgreSQL: () => openPostgresStores(url, 3) }),
};

async function openNodes(whenFull: "evict" | "refuse", openCluster = CLUSTERS.peers) {
  const stack = new AsyncDisposableStack();
  const cluster = stack.use(await openCluster());
  const temp = stack.use(await TempDir.make());
  const time = { nowMs: Date.now() };
  const trackers: Quotas[] = [];
  const stores = cluster.nodes.map((node, index) => {
    const quotas = stack.use(
      new Quotas({
        store: node.store,
        clock: { now: () => time.nowMs },
        timers: systemTimers,
        log: silentLog,
        folder: `${temp.path}/${index}`,
        fetchPeerReads: (bucket, keys) => node.reads.ask(bucket, keys),
        announce: (bucket, changes) => node.reads.announce(bucket, changes),
      }),
    );
    node.store.quotas = quotas;
    node.reads.own = (bucket, keys) => quotas.readsOf(bucket, keys);
    node.reads.onChanges = (bucket, changes) => quotas.notePeerChanges(bucket, changes);
    trackers.push(quotas);
    return node.store;
  });
  const [first, second, third] = stores;
  if (first === undefined || second === undefined || third === undefined) throw new Error();
  const settings = { quota: JSON.stringify({ bytes: 40, whenFull }) };
  await first.createBucket("bkt", { owner: "me", acl: "private", settings });
  for (const store of stores) await store.findBucket("bkt");
  /** Waits until every node knows that the cache has this size. */
  const awaitFill = (bytes: number) =>
    until(() => trackers.every((one) => one.describeCache("bkt")?.bytes === bytes), `${bytes}`);
  const close = () => stack.disposeAsync();
  return { first, second, third, time, trackers, awaitFill, [Symbol.asyncDispose]: close };
}

function put(store: ObjectStore, key: string, bytes = 10) {
  return store.put({
    bucket: "bkt",
    key,
    sizeHint: bytes,
    body: ReadableStream.from([new Uint8Array(bytes)]),
    finalize: () => ({ headers: {}, user: {}, tags: {}, acl: "private" }),
  });
}

async function keysOf(store: ObjectStore): Promise<string[]> {
  const { entries } = await store.list("bkt", ALL);
  return entries.flatMap((entry) => entry.kind === "object" ? [entry.object.key] : []);
}

Deno.test("eviction considers the reads on all three nodes", async () => {
  await using nodes = await openNodes("evict");
  const { first, second, third, time } = nodes;
  await put(third, "a");
  for (const key of ["b", "c", "d"]) await put(first, key);
  time.nowMs += 5000;
  (await third.open({ bucket: "bkt", key: "a" }))[Symbol.dispose]();
  await put(first, "e");
  assertEquals(await keysOf(second), ["a", "d", "e"]);
});

for (const [name, open] of Object.entries(CLUSTERS)) {
  Deno.test(`${name}: nodes track each other's changes without a listing`, async () => {
    await using nodes = await openNodes("evict", open);
    const { first, second, third, time, trackers, awaitFill } = nodes;
    await until(() => trackers.every((one) => one.describeCache("bkt")?.isCounted), "the listings");
    for (const store of [first, second, third]) {
      store.listVersions = () => Promise.reject(new Error("the bucket was listed"));
    }
    for (const key of ["a", "b", "gone"]) await put(first, key);
    await awaitFill(30);
    await second.delete({ bucket: "bkt", key: "gone" });
    await awaitFill(20);
    for (const key of ["c", "d"]) await put(second, key);
    await awaitFill(40);
    time.nowMs = Date.now() + 5000;
    await second.head({ bucket: "bkt", key: "a" });
    await put(third, "e");
    assertEquals(await keysOf(first), ["a", "d", "e"]);
    await awaitFill(30);
  });

  Deno.test(`${name}: writes succeed while all nodes evict the same objects`, async () => {
    await using nodes = await openNodes("evict", open);
    const { first, second, third, trackers } = nodes;
    await Promise.all([first, second, third].map(async (store, node) => {
      for (let round = 0; round < 10; round++) await put(store, `${node}-${round}`, 25);
    }));
    await until(async () => {
      await trackers[0].maintainCaches({ signal: new AbortController().signal });
      return (await keysOf(first)).length <= 1;
    }, "the quota");
  });
}

for (const [name, open] of Object.entries(CLUSTERS)) {
  Deno.test(`${name}: nothing expires while the reads on a node are unknown`, async () => {
    await using nodes = await openNodes("evict", open);
    const { first, third, time, trackers, awaitFill } = nodes;
    for (const key of ["idle", "read"]) await put(first, key);
    await awaitFill(20);
    const quota = JSON.stringify({ bytes: 40, whenFull: "evict", unusedMs: 60_000 });
    await first.updateBucket("bkt", { settings: { quota } });
    await first.findBucket("bkt");
    time.nowMs = Date.now() + 3_600_000;
    await third.head({ bucket: "bkt", key: "read" });
    const expire = async () => {
      await trackers[0].maintainCaches({ signal: new AbortController().signal });
      return await keysOf(first);
    };
    const { readsOf } = trackers[2];
    trackers[2].readsOf = () => {
      throw new S3Error("ServiceUnavailable");
    };
    assertEquals(await expire(), ["idle", "read"]);
    trackers[2].readsOf = readsOf;
    await until(async () => (await expire()).join() === "read", "the expiry");
  });
}

Deno.test("a node counts writes through other nodes against the quota", async () => {
  await using nodes = await openNodes("refuse");
  const { first, second, third } = nodes;
  for (const key of ["a", "b", "c"]) await put(first, key);
  await put(second, "d");
  const error = await assertRejects(() => put(third, "e"), S3Error);
  assertEquals(error.code, "XMinioAdminBucketQuotaExceeded");
  await second.delete({ bucket: "bkt", key: "a" });
  await put(second, "e");
  assertEquals(await keysOf(third), ["b", "c", "d", "e"]);
});
