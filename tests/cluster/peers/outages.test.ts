/** Tests how complete nodes handle and report lost blocks and disks that refuse writes. */

import { assertEquals, assertMatch, assertNotMatch, assertRejects } from "@std/assert";
import { blake3Hex } from "../../../src/base/hashes/blake3.ts";
import { S3Error } from "../../../src/base/errors.ts";
import { describeProblem } from "../../../src/base/problem.ts";
import { findProblems } from "../../../src/cluster/members/problems.ts";
import { bodyOf, META, NodeBench } from "./node_bench.ts";

const TEXT = "x".repeat(5000);
const BYTES = new TextEncoder().encode(TEXT);
const HASH = blake3Hex(BYTES);
const TARGET = { bucket: "bucket", key: "target" };

/** Opens a cluster in which "source" consists of the block `HASH`, and "target" is inline. */
async function openWithObjects() {
  const bench = await NodeBench.open(3);
  await bench.createBucket(0);
  await bench.put(0, "source", TEXT);
  await bench.put(0, "target", "good");
  return bench;
}

function copy(bench) {
  const from = { bucket: "bucket", key: "source" };
  const plan = () => ({ meta: META, checksum: "keep" });
  return bench.drive(bench.node(0).store.copy({ from, to: TARGET, plan }));
}

async function assertUnavailable(work) {
  assertEquals((await assertRejects(work, S3Error)).code, "ServiceUnavailable");
}

Deno.test("lost blocks: a copy needs one replica of each block of its source", async () => {
  await using bench = await openWithObjects();
  const { store } = bench.node(0);
  // A source with a checksum is copied by reference, without reading its blocks.
  const checksum = { algorithm: "CRC32", type: "FULL_OBJECT", value: "AAAAAA==" };
  const finalize = () => ({ ...META, checksum });
  await bench.drive(store.put({ bucket: "bucket", key: "source", body: bodyOf(BYTES), finalize }));
  for (const index of [0, 1]) bench.content(index).loseBlock(HASH);
  assertEquals((await copy(bench)).size, BYTES.length);
  await bench.put(0, "target", "good");
  bench.content(2).loseBlock(HASH);
  await assertUnavailable(() => copy(bench));
  assertEquals(await bench.get(1, "target"), "good");
});

Deno.test("lost blocks: an upload cannot be completed until its lost part is sent again", async () => {
  await using bench = await openWithObjects();
  const { store } = bench.node(0);
  const { uploadId } = await bench.drive(store.createUpload({ ...TARGET, meta: META }));
  const upload = { ...TARGET, uploadId };
  const putPart = () =>
    bench.drive(store.putPart({ ...upload, number: 1, body: bodyOf(BYTES), finalize: () => {} }));
  const parts = [await putPart()];
  const complete = () => bench.drive(store.completeUpload({ ...upload, parts }));
  for (const content of bench.contents) content.loseBlock(HASH);
  await assertUnavailable(complete);
  assertEquals(await bench.get(1, "target"), "good");
  await putPart();
  await complete();
  assertEquals(await bench.get(1, "target"), TEXT);
});

Deno.test("outages: writes are healthy only while a quorum of disks accepts them", async () => {
  await using bench = await NodeBench.open(3);
  const find = (of) => bench.drive(bench.node(0).store.findOutage(of));
  const outage = "1 of 3 nodes can store data, but 2 are needed";
  bench.content(1).blocks.findOutage = () => "the disk is full";
  assertEquals(await find("writes"), undefined);
  bench.content(2).records.findOutage = () => "the records could not be synced";
  assertEquals([await find("writes"), await find("reads")], [outage, undefined]);
  delete bench.content(2).records.findOutage;
  assertEquals(await find("writes"), undefined);
  bench.isolate(2);
  assertEquals([await find("writes"), await find("reads")], [outage, undefined]);
});

Deno.test("lost blocks: status reports a block until it returns or is no longer used", async () => {
  await using bench = await openWithObjects();
  const problems = async () => {
    const reports = await bench.drive(bench.node(1).reports());
    const terms = {
      replicas: 3,
      goneAfterMs: 0,
      nowMs: 0,
      ownAddress: "a:1",
      diskAlertPercent: 100,
    };
    return findProblems(reports.map((one) => ({ ...one, silentMs: 0 })), terms).map(describeProblem)
      .join("\n");
  };
  const remedies = [
    () => bench.drive(bench.content(2).blocks.write(HASH, BYTES)),
    () => bench.drive(bench.node(0).store.delete({ bucket: "bucket", key: "source" })),
  ];
  for (const remedy of remedies) {
    for (const { blocks } of bench.contents) blocks.loseBlock(HASH);
    // A node notices that a file is missing when a request or the scrub reads it.
    await bench.drive(bench.content(0).blocks.read(HASH));
    await bench.sleep(20_000);
    assertMatch(await problems(), /1 block of object data cannot be found on any reachable node/);
    assertNotMatch(await problems(), /are creating them/);
    await remedy();
    await bench.sleep(20_000);
    assertEquals(await problems(), "");
  }
});
