/** Tests changes whose proposer fails after the commit, and the messages that requests need. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { objectName } from "../../../src/cluster/peers/records/record.ts";
import { PeerError } from "../../../src/cluster/transport/transport.ts";
import { infoOf } from "../../../src/store/all_versions.ts";
import { bodyOf, META, NodeBench } from "./node_bench.ts";

const KEY = { bucket: "bucket", key: "key" };
const QUERY = { prefix: "", delimiter: "", after: undefined, limit: 99 };
const TEXT = "x".repeat(5_000);
const [OLD, NEW] = ["old", "new"].map((name, at) => ({ name, bytes: new Uint8Array(32).fill(at) }));

/** Opens three nodes with a key that has a noncurrent version, `target`, and a current one. */
async function openBench(options = {}) {
  const bench = await NodeBench.open(3, { encryptionKeys: [OLD, NEW], ...options });
  await bench.createBucket(0);
  const { store } = bench.node(0);
  await bench.drive(
    store.updateBucket("bucket", { versioning: "Enabled", settings: { lock: "{}" } }),
  );
  const body = bodyOf(new TextEncoder().encode(TEXT));
  await bench.drive(
    store.put({ ...KEY, body, encryption: { kind: "AES256" }, finalize: () => META }),
  );
  const target = { ...KEY, versionId: (await bench.drive(store.head(KEY))).versionId };
  await bench.put(0, "key", "current");
  return Object.assign(bench, { target });
}

/** Runs a request on node 0, which can store no history or upload record anywhere. */
async function interrupt(bench: NodeBench, request): Promise<void> {
  const isLate = (kind) => kind === "version" || kind === "upload";
  const { records } = bench.content(0);
  const apply = records.apply.bind(records);
  const failure = new PeerError("unreachable", "the proposer has failed");
  records.apply = (all) =>
    all.some(({ kind }) => isLate(kind)) ? Promise.reject(failure) : apply(all);
  bench.gate = (from, _, { kind, data }) => {
    if (from === 0 && kind === "record.write" && isLate(data.records[0].n[0])) throw failure;
  };
  const error = await assertRejects(() => bench.drive(request(bench.node(0).store)));
  assertEquals(error.code, "ServiceUnavailable");
  await bench.sleep(10);
  delete records.apply;
  bench.gate = () => undefined;
}

async function restart(bench: NodeBench, options = {}): Promise<void> {
  for (const node of bench.nodes) await bench.drive(node[Symbol.asyncDispose]());
  for (const index of bench.nodes.keys()) await bench.start(index, options);
  await bench.ready();
}

async function listIds(bench: NodeBench): Promise<string[]> {
  const { entries } = await bench.drive(bench.node(1).store.listVersions("bucket", QUERY));
  return entries.map((entry) => infoOf(entry).versionId);
}

async function beginUpload(bench: NodeBench) {
  const { store } = bench.node(0);
  const { uploadId } = await bench.drive(store.createUpload({ ...KEY, meta: META }));
  const part = { number: 1, sizeHint: 3, body: bodyOf(new Uint8Array(3)), finalize() {} };
  const parts = [await bench.drive(store.putPart({ ...KEY, uploadId, ...part }))];
  return { ...KEY, uploadId, parts };
}

async function assertRefused(bench: NodeBench, request, code: string): Promise<void> {
  assertEquals((await assertRejects(() => bench.drive(request(bench.node(1).store)))).code, code);
}

const hold = ({ target }) => (store) => store.update(target, { lock: { isHeld: true } });

Deno.test("a reader completes an interrupted update", async () => {
  await using bench = await openBench();
  await interrupt(bench, hold(bench));
  assert((await bench.drive(bench.node(1).store.head(bench.target))).meta.lock.isHeld);
});

for (const isOverwritten of [false, true]) {
  Deno.test(`an interrupted hold stops a deletion${isOverwritten ? " after a PUT" : ""}`, async () => {
    await using bench = await openBench();
    await interrupt(bench, hold(bench));
    if (isOverwritten) await bench.put(2, "key", "later");
    await assertRefused(bench, (store) => store.delete(bench.target), "AccessDenied");
  });
}

Deno.test("a version whose deletion was interrupted is not promoted", async () => {
  await using bench = await openBench();
  const [versionId] = await listIds(bench);
  await interrupt(bench, (store) => store.delete(bench.target));
  await bench.drive(bench.node(1).store.delete({ ...KEY, versionId }));
  assertEquals(await listIds(bench), []);
});

for (const isRestarted of [false, true]) {
  const when = isRestarted ? "after a restart" : "without a request";
  Deno.test(`an interrupted deletion is completed ${when}`, async () => {
    await using bench = await openBench();
    await interrupt(bench, (store) => store.delete(bench.target));
    assertEquals((await listIds(bench)).length, 2);
    if (isRestarted) await restart(bench);
    await bench.sleep(3_000);
    assertEquals((await listIds(bench)).length, 1);
  });
}

Deno.test("a key's tombstone is not purged before its pending deletion is complete", async () => {
  await using bench = await openBench({ tombstoneAgeMs: 2_000 });
  const [versionId] = await listIds(bench);
  await bench.drive(bench.node(0).store.delete({ ...KEY, versionId }));
  await interrupt(bench, (store) => store.delete(bench.target));
  bench.gate = (_, __, { kind }) => {
    if (kind === "record.read") throw new PeerError("unreachable", "dropped");
  };
  await bench.sleep(10_000);
  bench.gate = () => undefined;
  await bench.sleep(10_000);
  assertEquals(await listIds(bench), []);
  assertEquals(bench.content(1).records.find(objectName("bucket", "key")), undefined);
});

Deno.test("an interrupted rekeying keeps its blocks for longer than their leases", async () => {
  await using bench = await openBench({ gcGraceMs: 5_000 });
  await restart(bench, { encryptionKeys: [NEW, OLD] });
  await interrupt(bench, (store) => store.rekey(bench.target, "old"));
  bench.gate = (_, __, { kind }) => {
    if (kind === "record.read") throw new PeerError("unreachable", "dropped");
  };
  await bench.sleep(30_000);
  bench.gate = () => undefined;
  await restart(bench, { encryptionKeys: [NEW] });
  assertEquals(await bench.get(1, "key", bench.target.versionId), TEXT);
});

Deno.test("a rekeying leaves no reference to the old or the staged content", async () => {
  await using bench = await openBench();
  await restart(bench, { encryptionKeys: [NEW, OLD] });
  await bench.drive(bench.node(0).store.rekey(bench.target, "old"));
  assertEquals(await bench.get(1, "key", bench.target.versionId), TEXT);
  await bench.drive(bench.node(0).store.delete(bench.target));
  assertEquals(bench.content(0).records.references("", 9), []);
});

Deno.test("a null version that was promoted and rekeyed survives the next write", async () => {
  await using bench = await NodeBench.open(3, { encryptionKeys: [OLD, NEW] });
  await bench.createBucket(0);
  const content = { body: bodyOf(new TextEncoder().encode(TEXT)), encryption: { kind: "AES256" } };
  await bench.drive(bench.node(0).store.put({ ...KEY, ...content, finalize: () => META }));
  await bench.drive(bench.node(0).store.updateBucket("bucket", { versioning: "Enabled" }));
  await restart(bench, { encryptionKeys: [NEW, OLD] });
  const { store } = bench.node(0);
  const { versionId } = await bench.drive(store.delete(KEY));
  await bench.drive(store.delete({ ...KEY, versionId }));
  await bench.drive(store.rekey({ ...KEY, versionId: "null" }, "old"));
  await bench.put(0, "key", "later");
  assertEquals(await bench.get(1, "key", "null"), TEXT);
});

Deno.test("an interrupted abort stops the completion", async () => {
  await using bench = await openBench();
  const upload = await beginUpload(bench);
  await interrupt(bench, (store) => store.abortUpload(upload));
  await assertRefused(bench, (store) => store.completeUpload(upload), "NoSuchUpload");
  assertEquals(await bench.get(1, "key"), "current");
});

Deno.test("an interrupted completion cannot be aborted, and its retry adds no version", async () => {
  await using bench = await openBench();
  await bench.drive(bench.node(0).store.delete(KEY));
  const upload = await beginUpload(bench);
  await interrupt(bench, (store) => store.completeUpload(upload));
  await assertRefused(bench, (store) => store.abortUpload(upload), "NoSuchUpload");
  await bench.drive(bench.node(1).store.completeUpload(upload));
  assertEquals((await listIds(bench)).length, 4);
});

Deno.test("a node that restarts while a member is down still knows that all are upgraded", async () => {
  await using bench = await openBench();
  bench.isolate(2);
  await bench.drive(bench.node(0)[Symbol.asyncDispose]());
  await bench.drive((await bench.start(0)).ready);
  await bench.drive(hold(bench)(bench.node(0).store));
  assert("updated" in bench.content(0).records.find(objectName("bucket", "key")).data);
});

Deno.test("requests need no more messages than in 0.8.0", async () => {
  await using bench = await NodeBench.open(3, { gossipIntervalMs: 600_000 });
  await bench.createBucket(0);
  const { store } = bench.node(0);
  const counts = {};
  const count = async (name: string, request) => {
    await bench.sleep(100);
    counts[name] = 0;
    bench.gate = (_, __, { kind }) => void (counts[name] += kind.startsWith("record.") ? 1 : 0);
    const result = await bench.drive(request());
    await bench.sleep(100);
    bench.gate = () => undefined;
    return result;
  };
  const put = () => bench.putting(0, "key", new Uint8Array(3));
  await count("PUT", put);
  await count("GET", () => store.head(KEY));
  await bench.drive(store.updateBucket("bucket", { versioning: "Enabled" }));
  await bench.drive(put());
  const { versionId } = await count("versioned GET", () => store.head(KEY));
  const target = { ...KEY, versionId };
  await count("versioned PUT", put);
  await count("noncurrent GET", () => store.head(target));
  await count("noncurrent update", () => store.update(target, { tags: { a: "b" } }));
  await count("PUT after an update", put);
  await count("noncurrent DELETE", () => store.delete(target));
  await count("null version DELETE", () => store.delete({ ...KEY, versionId: "null" }));
  await count("GET of a deleted version", () => store.index.find(target));
  await count("PUT after a deletion", put);
  await count("DELETE", () => store.delete(KEY));
  await count("GET of a marker", () => store.index.find(KEY));
  await count("PUT over a marker", put);
  await bench.drive(store.completeUpload(await beginUpload(bench)));
  await count("GET after a completion", () => store.head(KEY));
  await count("PUT after a completion", put);
  // The comments give the counts of 0.8.0 where they differ.
  assertEquals(counts, {
    "PUT": 3,
    "GET": 1,
    "versioned GET": 1,
    "versioned PUT": 5,
    "noncurrent GET": 1,
    "noncurrent update": 5, // 6
    "PUT after an update": 5,
    "noncurrent DELETE": 5, // 6
    "null version DELETE": 7, // 9
    "GET of a deleted version": 1,
    "PUT after a deletion": 5, // 7
    "DELETE": 7,
    "GET of a marker": 1,
    "PUT over a marker": 3, // 5
    "GET after a completion": 1,
    "PUT after a completion": 5, // 7
  });
});
