// Tags: slow

/** Tests that full nodes pass their blocks to nodes that have room. */

import { assertEquals, assertLess, assertMatch, assertRejects } from "@std/assert";
import { DISK_FULL } from "../../../src/base/disk/outages.ts";
import { S3Error } from "../../../src/base/errors.ts";
import { blake3Hex } from "../../../src/base/hashes/blake3.ts";
import { describeProblem } from "../../../src/base/problem.ts";
import { findProblems } from "../../../src/cluster/members/problems.ts";
import { addsData } from "../../../src/cluster/peers/records/record_space.ts";
import { bodyOf, META, NodeBench } from "./node_bench.ts";

const TEXTS = Array.from({ length: 12 }, (_, index) => `${index}`.padEnd(5000));

async function openWithFull(nodes, full, options) {
  const bench = await NodeBench.open(nodes, options);
  await bench.createBucket(0);
  for (const index of full) bench.content(index).blocks.isFull = true;
  return bench;
}

async function putAll(bench) {
  for (const [key, text] of TEXTS.entries()) await bench.put(0, `${key}`, text);
}

function assertThreeCopies(bench, contents = bench.contents) {
  const copies = (text) => contents.filter(({ blocks }) => blocks.has(blake3Hex(text))).length;
  assertEquals(TEXTS.map(copies), TEXTS.map(() => 3));
}

function refuseRecords(bench, index) {
  Object.assign(bench.content(index).records, {
    apply: () => Promise.reject(new S3Error("StorageFull")),
    findOutage: (of) => of === "writes" ? DISK_FULL : undefined,
  });
}

async function problemsOf(bench) {
  const reports = await bench.drive(bench.node(0).reports());
  const terms = { replicas: 3, goneAfterMs: 0, nowMs: 0, ownAddress: "a:1", diskAlertPercent: 100 };
  return findProblems(reports.map((one) => ({ ...one, silentMs: 0 })), terms).map(describeProblem);
}

Deno.test("full disks: blocks go to other nodes, and move home when there is room", async () => {
  await using bench = await openWithFull(6, [0, 1, 2], { gcGraceMs: 8_000 });
  await putAll(bench);
  assertThreeCopies(bench);
  assertEquals(await bench.drive(bench.node(0).store.findOutage("writes")), undefined);
  for (const [key, text] of TEXTS.entries()) assertEquals(await bench.get(1, `${key}`), text);
  await bench.sleep(15_000);
  const problems = await problemsOf(bench);
  assertEquals(problems.length, 3);
  for (const problem of problems) assertMatch(problem, /^the disk of 127.0.0.1:900[012] is full/);

  for (const { blocks } of bench.contents) blocks.isFull = false;
  await bench.sleep(40_000);
  assertThreeCopies(bench);
  assertEquals(bench.contents.filter(({ blocks }) => blocks.stats().blocks === 0), []);
  assertEquals(await problemsOf(bench), []);
});

Deno.test("full disks: repair uses the nodes that have room", async () => {
  await using bench = await openWithFull(5, [0]);
  await putAll(bench);
  bench.isolate(4);
  await bench.sleep(60_000);
  assertThreeCopies(bench, bench.contents.slice(0, 4));
  assertEquals((await problemsOf(bench)).length, 1);
});

Deno.test("full disks: errors, health and status name the disks when room runs out", async () => {
  await using bench = await openWithFull(3, [1]);
  await putAll(bench);
  await bench.sleep(15_000);
  assertMatch(
    (await problemsOf(bench))[1],
    /lack 12 copies .* waiting for another node .* has room/,
  );
  const fails = async (code, message) => {
    const error = await assertRejects(() => bench.put(0, "key", "y".repeat(5000)), S3Error);
    assertEquals(error.code, code);
    assertMatch(error.message, message);
  };
  bench.isolate(2);
  await fails("ServiceUnavailable", /^The disk is full on 127.0.0.1:9001\. The write/);
  bench.heal();
  bench.content(2).blocks.isFull = true;
  await fails("StorageFull", /^The disk is full on 127.0.0.1:900[12], 127.0.0.1:900[12]\./);
  const outage = await bench.drive(bench.node(0).store.findOutage("writes"));
  assertEquals(outage, "1 of 3 nodes can store data, but 2 are needed");
});

Deno.test("full disks: a write of records names the nodes that refuse it", async () => {
  await using bench = await openWithFull(3, []);
  for (const index of [1, 2]) {
    bench.content(index).records.apply = () => Promise.reject(new S3Error("StorageFull"));
  }
  const error = await assertRejects(() => bench.put(0, "key", "small"), S3Error);
  assertEquals(error.code, "StorageFull");
  assertMatch(error.message, /^The disk is full on 127.0.0.1:900[12], 127.0.0.1:900[12]\./);
});

Deno.test("full disks: writes resume within 30 seconds after a node is added", async () => {
  await using bench = await openWithFull(3, [], { gossipIntervalMs: 30_000 });
  await putAll(bench);
  const limit = ({ blocks }) =>
    Object.defineProperty(blocks, "isFull", { get: () => blocks.stats().blocks >= TEXTS.length });
  bench.contents.forEach(limit);
  await bench.start(3);
  limit(bench.content(3));
  const startMs = bench.loop.nowMs;
  const refused = [];
  for (let isStored = false; !isStored; await bench.sleep(100)) {
    const text = `new ${refused.length}`.padEnd(5000);
    await bench.put(0, "key", text).then(() => isStored = true, () => refused.push(text));
    assertLess(bench.loop.nowMs - startMs, 30_000);
  }
  const leftovers = refused.filter((text) => bench.content(3).blocks.has(blake3Hex(text)));
  assertLess(TEXTS.length, refused.length);
  assertLess(leftovers.length, 2);
  for (const [key, text] of TEXTS.entries()) assertEquals(await bench.get(1, `${key}`), text);
});

Deno.test("full disks: a node that cannot store records lists through another member", async () => {
  await using bench = await openWithFull(3, []);
  refuseRecords(bench, 2);
  await putAll(bench);
  const query = { prefix: "", delimiter: "", limit: 5 };
  const listAll = ({ store }, bucket = "bucket") =>
    bench.drive(Promise.all([
      store.listBuckets(),
      store.list(bucket, { ...query, after: { kind: "key", key: "1" } }),
      store.listVersions(bucket, query),
      store.listUploads(bucket, query),
    ])).then(JSON.stringify);
  assertEquals(await listAll(bench.node(2)), await listAll(bench.node(0)));
  assertEquals((await assertRejects(() => listAll(bench.node(2), "other"))).code, "NoSuchBucket");
});

Deno.test("full disks: a node that cannot store records finds parts and noncurrent versions", async () => {
  await using bench = await openWithFull(3, []);
  refuseRecords(bench, 2);
  const { store } = bench.node(0);
  const { store: full } = bench.node(2);
  const object = { bucket: "bucket", key: "key" };
  await bench.put(0, "key", "null version");
  await bench.drive(store.updateBucket("bucket", { versioning: "Enabled" }));
  await bench.put(0, "key", "current");
  const { uploadId } = await bench.drive(store.createUpload({ ...object, meta: META }));
  for (const number of [1, 2, 3]) {
    const part = { number, body: bodyOf(new Uint8Array(number)), sizeHint: number, finalize() {} };
    await bench.drive(store.putPart({ ...object, uploadId, ...part }));
  }
  const { parts, isTruncated } = await bench.drive(full.listParts({ ...object, uploadId }, 1, 1));
  assertEquals([parts.map(({ size }) => size), isTruncated], [[2], true]);
  using opened = await bench.drive(full.open({ ...object, versionId: "null" }));
  assertEquals(opened.info.size, "null version".length);
  assertEquals((await assertRejects(() => bench.get(2, "other"))).code, "NoSuchKey");
});

Deno.test("full disks: uploads and noncurrent versions of an existing key can be removed", async () => {
  await using bench = await openWithFull(3, []);
  const { store } = bench.node(0);
  const object = { bucket: "bucket", key: "key" };
  await bench.put(0, "key", "null version");
  await bench.drive(store.updateBucket("bucket", { versioning: "Enabled" }));
  await bench.put(0, "key", "current");
  const { uploadId } = await bench.drive(store.createUpload({ ...object, meta: META }));
  await bench.sleep(1_000);
  for (const { records } of bench.contents) {
    const apply = records.apply.bind(records);
    records.apply = (all) =>
      all.some((record) => addsData(record, records.find(record)))
        ? Promise.reject(new S3Error("StorageFull"))
        : apply(all);
  }
  assertEquals((await assertRejects(() => bench.put(0, "key", "new"))).code, "StorageFull");
  assertEquals(await bench.drive(store.index.removeUpload({ ...object, uploadId })), true);
  await bench.drive(store.delete({ ...object, versionId: "null" }));
  await assertRejects(() => bench.get(1, "key", "null"));
  assertEquals(await bench.get(1, "key"), "current");
});
