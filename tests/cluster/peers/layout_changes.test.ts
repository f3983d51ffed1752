/**
 * Tests whole nodes while their capacities or quorums change, and what they announce in the DHT.
 */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { blake3Hex } from "../../../src/base/hashes/blake3.ts";
import { keyOf } from "./bench.ts";
import { PeerError } from "../../../src/cluster/transport/transport.ts";
import { NodeBench } from "./node_bench.ts";

const TEXTS = Array.from({ length: 20 }, (_, index) => `${index}`.padEnd(5000));
const describeStorage = () => ({ zone: "", totalBytes: 1e12 });

async function putAll(bench, prefix = "") {
  for (const [key, text] of TEXTS.entries()) await bench.put(0, prefix + key, prefix + text);
}

async function assertReadable(bench, index, prefix = "") {
  for (const [key, text] of TEXTS.entries()) {
    assertEquals(await bench.get(index, prefix + key), prefix + text);
  }
}

async function restart(bench, index, options) {
  await bench.drive(bench.node(index)[Symbol.asyncDispose]());
  await bench.start(index, options);
}

function countBlocks(bench) {
  return bench.contents.map(({ blocks }) => blocks.stats().blocks);
}

Deno.test("layout: a changed capacity moves blocks, and only misplaced ones are announced", async () => {
  await using bench = await NodeBench.open(3, { describeStorage, gcGraceMs: 8_000 });
  let totalBytes = 1e12;
  await bench.start(3, { describeStorage: () => ({ zone: "", totalBytes }) });
  await bench.ready();
  await bench.createBucket(0);
  await putAll(bench);
  await restart(bench, 1);
  await bench.ready();
  await bench.sleep(5_000);
  const countRecords = () => bench.nodes.map(({ dht }) => dht.stats().providerRecords);
  assertEquals(countRecords(), [0, 0, 0, 0]);
  const hash = blake3Hex(TEXTS[0]);
  const providers = await bench.drive(bench.node(0).findProviders(hash));
  assertEquals(providers.length, bench.content(0).blocks.has(hash) ? 2 : 3);

  const [, , , moved] = countBlocks(bench);
  assert(moved > 0);
  totalBytes = 0;
  await bench.loop.runUntil(() => `${countBlocks(bench)}` === "20,20,20,0", 300_000);
  assertEquals(countRecords(), [moved, moved, moved, moved]);
  await assertReadable(bench, 3);
  assertEquals(bench.faults, []);
});

Deno.test("layout: a restarted node knows the capacity of a member that is down", async () => {
  await using bench = await NodeBench.open(3, { describeStorage, goneAfterMs: 900_000 });
  await bench.start(3, { describeStorage: () => ({ zone: "", totalBytes: 0 }) });
  await bench.ready();
  await bench.createBucket(0);
  bench.isolate(2);
  await restart(bench, 0);
  await bench.ready();
  await putAll(bench);
  assertEquals(countBlocks(bench), [20, 20, 0, 0]);
});

Deno.test(
  "replicas: two replicas on three nodes serve every request with any node down",
  async () => {
    const terms = { replicas: 2, writeQuorum: 2, readQuorum: 1 };
    await using bench = await NodeBench.open(3, { terms, describeStorage, goneAfterMs: 3_600_000 });
    await bench.createBucket(0);
    await putAll(bench);
    for (const down of [1, 2]) {
      bench.gate = (from, to) => {
        if (from === down || to === down) throw new PeerError("unreachable", "the node is down");
      };
      await assertReadable(bench, 0);
      assertEquals(await bench.drive(bench.node(0).store.findOutage("writes")), undefined);
      await putAll(bench, `without ${down}/`);
      await assertReadable(bench, 3 - down, `without ${down}/`);
    }
  },
);

Deno.test("replicas: five replicas on five nodes serve every request with two nodes down", async () => {
  const terms = { replicas: 5, writeQuorum: 3, readQuorum: 3 };
  await using bench = await NodeBench.open(5, { terms, describeStorage, goneAfterMs: 3_600_000 });
  await bench.createBucket(0);
  await putAll(bench);
  for (const index of [3, 4]) bench.isolate(index);
  await putAll(bench, "new/");
  for (const prefix of ["", "new/"]) await assertReadable(bench, 1, prefix);
  assertEquals(await bench.drive(bench.node(0).store.findOutage("writes")), undefined);
});

Deno.test("replicas: after a change of quorums, a node serves only when it has heard from all", async () => {
  await using bench = await NodeBench.open(5, { describeStorage, goneAfterMs: 3_600_000 });
  await bench.createBucket(0);
  const isLagging = (index) => index >= 2;
  await bench.sleep(5_000);
  bench.gate = (from, to, { kind }) => {
    if (isLagging(from) === isLagging(to) || kind === "record.read") return;
    // The forged reply reproduces the writes of 0.4.0, which did not wait for a third node.
    if (to === 2 && kind === "record.write") return { data: { as: keyOf(2) } };
    throw new PeerError("unreachable", "the message was lost");
  };
  // Two nodes are a write quorum for some keys, and the other three become a read quorum.
  const written = [];
  for (let key = 0; key < 20; key++) {
    await bench.put(0, `${key}`, "value").then(() => written.push(`${key}`), () => {});
  }
  assert(written.length > 0);
  const terms = { replicas: 5, writeQuorum: 3, readQuorum: 3 };
  for (const index of [0, 1, 2, 3, 4]) await restart(bench, index, { terms });
  await bench.sleep(20_000);
  assertEquals(bench.nodes.filter(({ isReady }) => isReady), []);
  assertMatch(bench.node(0).obstacle, /^is waiting for every node, .* restore the earlier/);
  bench.gate = () => undefined;
  await bench.ready();
  for (const index of [0, 1]) bench.isolate(index);
  for (const key of written) assertEquals(await bench.get(2, key), "value");
});
