// Tags: slow

/** Tests single partial failures and their end. tests/sim/progress.ts combines them at random. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { DISK_FULL } from "../../../src/base/disk/outages.ts";
import { RELAY_KIND } from "../../../src/cluster/members/relay.ts";
import { nearest } from "../../../src/cluster/dht/distance.ts";
import { placeOf } from "../../../src/cluster/peers/placement.ts";
import { objectName } from "../../../src/cluster/peers/records/record.ts";
import { STAGE } from "../../../src/cluster/peers/membership/stages.ts";
import { PeerError, PeerFault } from "../../../src/cluster/transport/transport.ts";
import { livenessProbe } from "../../../src/cluster/peers/membership/failure_detector.ts";
import { contactOf, keyOf } from "./bench.ts";
import { EVICTING, NodeBench } from "./node_bench.ts";

const { settled, gone } = STAGE;
const stagesOf = (node) => node.members().map(({ stage }) => stage).sort();

function dropCalls(bench, isDropped) {
  bench.gate = (from, to, { kind }) => {
    if (isDropped(from, to, kind)) throw new PeerError("unreachable", "the call was dropped");
  };
}

Deno.test("links: a node that a majority reaches is not evicted, even without forwarding", async () => {
  await using bench = await NodeBench.open(3, EVICTING);
  dropCalls(bench, (from, to, kind) => from + to === 1 || kind === RELAY_KIND);
  await bench.sleep(60_000);
  for (const node of bench.nodes) assertEquals(stagesOf(node), [settled, settled, settled]);
});

Deno.test("links: no node is evicted when a long outage of the whole network ends", async () => {
  await using bench = await NodeBench.open(3, EVICTING);
  dropCalls(bench, () => true);
  await bench.sleep(60_000);
  dropCalls(bench, (from, to) => from + to !== 1);
  await bench.sleep(900);
  dropCalls(bench, () => false);
  await bench.sleep(10_000);
  for (const node of bench.nodes) assertEquals(stagesOf(node), [settled, settled, settled]);
});

Deno.test("links: a chain of five nodes works like a complete network", async () => {
  await using bench = await NodeBench.open(5);
  dropCalls(bench, (from, to) => Math.abs(from - to) > 1);
  await bench.sleep(40_000);
  const reports = await bench.drive(bench.node(0).reports());
  assertEquals(reports.map(({ report }) => report.brokenLinks.length).sort(), [2, 2, 2, 3, 3]);
  await bench.createBucket(0);
  await bench.put(0, "key", "x".repeat(5000));
  assertEquals(await bench.get(4, "key"), "x".repeat(5000));
});

Deno.test("links: a node that cannot be called is evicted once, says why, and later rejoins", async () => {
  await using bench = await NodeBench.open(3, EVICTING);
  dropCalls(bench, (_, to) => to === 2);
  await bench.sleep(90_000);
  assertEquals(stagesOf(bench.node(0)), [settled, settled, gone]);
  assertMatch(bench.node(2).obstacle, /cannot connect to 127\.0\.0\.1:9002\. Check the firewall/);
  dropCalls(bench, () => false);
  await bench.sleep(10_000);
  assert(bench.node(2).isReady);
  assertEquals(stagesOf(bench.node(0)), [settled, settled, settled, gone]);
});

Deno.test("links: an evicted node and a new one join over a single link each", async () => {
  await using bench = await NodeBench.open(5);
  dropCalls(bench, (from, to) => from === 4 || to === 4);
  await bench.sleep(40_000);
  dropCalls(bench, (from, to) => Math.max(from, to) >= 4 && Math.min(from, to) > 0);
  await bench.sleep(20_000);
  await bench.start(5);
  await bench.sleep(20_000);
  assert(bench.nodes.every(({ isReady }) => isReady));
  assertEquals(stagesOf(bench.node(0)), [...Array(6).fill(settled), gone]);
});

for (const kind of ["node.report", "cluster.view"]) {
  Deno.test(`links: a late reply to ${kind} does not bring back a member's old address`, async () => {
    await using bench = await NodeBench.open(3);
    const called = Promise.withResolvers();
    const released = Promise.withResolvers();
    bench.gate = (from, to, message) => {
      if (from === 0 && to === 2 && message.kind === kind) {
        return called.resolve(), released.promise;
      }
      return from === 2 || to === 2 ? new Promise(() => {}) : undefined;
    };
    const reports = bench.node(0).reports();
    await bench.drive(called.promise);
    const moved = { ...contactOf(2), address: "127.0.1.3:9000" };
    await bench.drive(bench.node(0).handle(moved, livenessProbe(keyOf(2))));
    released.resolve();
    await bench.drive(reports);
    await bench.sleep(100);
    assertEquals(bench.node(0).addressOf(moved.id), moved.address);
  });
}

Deno.test("links: a node forwards only well-formed messages, to members, and never in a loop", async () => {
  await using bench = await NodeBench.open(3);
  const from = contactOf(0);
  const to = contactOf(2).id;
  const send = (changes) => {
    const enclosed = { kind: "record.read", data: { as: keyOf(0), names: [] } };
    const data = { ...enclosed, to, path: [from.id], timeoutMs: 1_000, ...changes };
    return bench.drive(bench.node(1).handle(from, { kind: RELAY_KIND, data }));
  };
  assertEquals((await send({})).data.as, keyOf(2));
  for (
    const [code, changes] of [
      ["noRoute", { to: contactOf(7).id }],
      ["noRoute", { path: [from.id, to] }],
      ["malformed", { kind: RELAY_KIND }],
      ["malformed", { timeoutMs: -1 }],
      ["unknownKind", { kind: "other" }],
    ]
  ) assertEquals((await assertRejects(() => send(changes), PeerFault)).code, code);
});

Deno.test("repair: a copy that does not finish is reported as waiting", async () => {
  await using bench = await NodeBench.open(3);
  await bench.createBucket(0);
  const { blocks } = bench.content(2);
  const write = blocks.write.bind(blocks);
  const disk = Promise.withResolvers();
  blocks.write = (...block) => disk.promise.then(() => write(...block));
  await bench.put(0, "key", "x".repeat(5000));
  const waitsAfter = async (ms) => {
    await bench.sleep(ms);
    const reports = await bench.drive(bench.node(0).reports());
    return reports.flatMap(({ report }) => report.repairWaits);
  };
  const waits = [await waitsAfter(5_000), await waitsAfter(40_000)];
  disk.resolve();
  assertEquals([...waits, await waitsAfter(5_000)], [[], ["a slow disk or connection"], []]);
});

for (const [nodes, cutOff] of [[5, 2], [7, 3]]) {
  Deno.test(`partitions: ${cutOff} of ${nodes} nodes lose no write and serve no stale read`, async () => {
    await using bench = await NodeBench.open(nodes, { gossipIntervalMs: 4_000 });
    await bench.createBucket(0);
    await bench.sleep(5_000);
    // Requests also read the bucket's record, so the minority must be a quorum for that.
    const ranked = nearest(
      placeOf({ bucket: "bucket", key: "" }),
      bench.nodes.map((_, index) => ({ ...contactOf(index), index })),
      nodes,
    ).map(({ index }) => index);
    const inside = ranked[0];
    const outside = ranked.at(-1);
    const crosses = (from, to) => ranked.indexOf(from) < cutOff !== ranked.indexOf(to) < cutOff;
    const keys = Array.from({ length: 8 }, (_, number) => `key${number}`);
    const assertRefused = async (request) => {
      for (const key of keys) {
        assertEquals((await assertRejects(() => request(key))).code, "ServiceUnavailable");
      }
    };
    for (const key of keys) await bench.put(inside, key, "old");

    // The partition begins between the two phases of a write. No read may return its value.
    dropCalls(bench, (from, to, kind) => crosses(from, to) && kind !== "record.read");
    await assertRefused((key) => bench.put(inside, key, "lost"));
    await assertRefused((key) => bench.get(inside, key));

    dropCalls(bench, crosses);
    await bench.sleep(60_000);
    assertEquals(stagesOf(bench.node(outside)).filter((stage) => stage === gone).length, cutOff);
    for (const key of keys) await bench.put(outside, `new ${key}`, "new");
    await assertRefused((key) => bench.get(inside, `new ${key}`));
  });
}

/** Makes the disk with the node's records and ledger refuse writes, until the result is called. */
function failDataDisk(bench, index, outage = "the disk has failed") {
  const { records, ledgerDatabase } = bench.content(index);
  records.findOutage = () => outage;
  records.apply = records.setValue = () => Promise.reject(new Error(outage));
  ledgerDatabase.exec("PRAGMA query_only = ON");
  return () => {
    for (const name of ["findOutage", "apply", "setValue"]) delete records[name];
    ledgerDatabase.exec("PRAGMA query_only = OFF");
  };
}

Deno.test("disks: a running node whose data directory has failed is replaced, and later rejoins", async () => {
  await using bench = await NodeBench.open(4);
  await bench.createBucket(0);
  for (let key = 0; key < 8; key++) await bench.put(0, `${key}`, `${key}`.repeat(5000));
  await bench.sleep(5_000);
  const recover = failDataDisk(bench, 3);
  bench.content(3).blocks.fail();
  await bench.sleep(15_000);
  assertEquals(stagesOf(bench.node(0)), [settled, settled, settled, settled]);
  await bench.sleep(60_000);
  assertEquals([0, 1, 2].map((index) => bench.content(index).blocks.stats().blocks), [8, 8, 8]);
  assertEquals(stagesOf(bench.node(0)), [settled, settled, settled, gone]);
  assertMatch(bench.node(3).obstacle, /the disk has failed/);
  recover();
  await bench.sleep(20_000);
  assertEquals(stagesOf(bench.node(0)), [settled, settled, settled, settled, gone]);
});

for (
  const [what, failed, outage, options] of [
    ["its disk is only full", [2], DISK_FULL],
    ["most disks have failed", [1, 2]],
    ["it has the only copies", [2], undefined, {
      terms: { replicas: 1, writeQuorum: 1, readQuorum: 1 },
    }],
  ]
) {
  Deno.test(`disks: a running node is not evicted if ${what}`, async () => {
    await using bench = await NodeBench.open(3, options);
    await bench.sleep(3_000);
    const recoveries = failed.map((index) => failDataDisk(bench, index, outage));
    await bench.sleep(40_000);
    for (const recover of recoveries) recover();
    for (const node of bench.nodes) assertEquals(stagesOf(node), [settled, settled, settled]);
  });
}

Deno.test("upgrade: a write that 0.5.0 left on two of five nodes is not lost", async () => {
  await using bench = await NodeBench.open(5, { goneAfterMs: 900_000 });
  const stop = async (...indexes) => {
    for (const index of indexes) await bench.drive(bench.node(index)[Symbol.asyncDispose]());
  };
  const startMajority = async () => {
    for (const index of [0, 1, 2]) await bench.start(index);
    await bench.sleep(10_000);
  };
  await bench.createBucket(0);
  await bench.put(0, "key", "value");
  await stop(0, 1, 2, 3, 4);
  const written = { ...bench.content(0).records.find(objectName("bucket", "key")), key: "rare" };
  for (const [index, { records }] of bench.contents.entries()) {
    const { cluster: _, ...released } = records.getValue("cluster.view");
    await bench.drive(records.setValue("cluster.view", released));
    if (index >= 3) await bench.drive(records.apply([written]));
  }
  await startMajority();
  await stop(0, 1, 2);
  await startMajority();
  assertMatch(bench.node(0).obstacle, /is reachable again or evicted/);
  for (const index of [3, 4]) await bench.start(index);
  await bench.ready();
  await stop(0, 1, 2, 3, 4);
  await startMajority();
  assertEquals(await bench.get(0, "rare"), "value");
});

for (const remedy of ["removed", "evicted"]) {
  Deno.test(`upgrade: five peers of 0.5.0 serve once a lost one is ${remedy}`, async () => {
    await using bench = await NodeBench.open(5, { goneAfterMs: 60_000 });
    await bench.createBucket(0);
    await bench.put(0, "key", "value");
    for (const node of bench.nodes) await bench.drive(node[Symbol.asyncDispose]());
    for (const { records } of bench.contents) {
      const { cluster: _, ...released } = records.getValue("cluster.view");
      await bench.drive(records.setValue("cluster.view", released));
    }
    for (const index of [0, 1, 2, 3]) await bench.start(index);
    await bench.sleep(10_000);
    const [, name] = /evicted .* run: zs3 nodes remove (\S+)/.exec(bench.node(0).obstacle);
    if (remedy === "removed") await bench.drive(bench.node(0).remove({ name }));
    await bench.sleep(remedy === "removed" ? 10_000 : 90_000);
    assertEquals(await bench.get(0, "key"), "value");
  });
}
