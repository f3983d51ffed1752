// Tags: soak, slow

/** Tests which nodes form one cluster, and which stay apart. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { describeProblem } from "../../../src/base/problem.ts";
import { PROMISE_MS } from "../../../src/cluster/peers/consensus/promises.ts";
import { STAGE } from "../../../src/cluster/peers/membership/stages.ts";
import { objectName } from "../../../src/cluster/peers/records/record.ts";
import { S3Error } from "../../../src/base/errors.ts";
import { PeerError } from "../../../src/cluster/transport/transport.ts";
import { firstSeeds, seedsToRun, USES_FIXED_SEEDS } from "../../support/random_work.ts";
import { SeededRandom } from "../../support/seed.ts";
import { contactOf } from "./bench.ts";
import { EVICTING, NodeBench } from "./node_bench.ts";

const bucket = "bucket";
const bootstrapOf = (...indexes) => ({ bootstrap: indexes.map((one) => contactOf(one).address) });
const listMembers = (node) => node.members().filter(({ stage }) => stage !== STAGE.gone);
const countMembers = ({ nodes }) => nodes.map((node) => listMembers(node).length);
const stop = (bench: NodeBench, ...indexes: number[]) =>
  bench.drive(Promise.all(indexes.map((index) => bench.node(index)[Symbol.asyncDispose]())));

/** Starts a cluster of each size. The nodes are numbered across all of them. */
async function openClusters(sizes: number[], options = {}): Promise<NodeBench> {
  const bench = new NodeBench({ tombstoneAgeMs: 20_000, ...options });
  for (const size of sizes) {
    const first = bench.nodes.length;
    await bench.start(first, bootstrapOf());
    while (bench.nodes.length < first + size) {
      await bench.start(bench.nodes.length, bootstrapOf(first));
    }
  }
  await bench.ready();
  return bench;
}

async function fill(bench: NodeBench, ...indexes: number[]): Promise<void> {
  for (const index of indexes) {
    await bench.createBucket(index);
    await bench.put(index, "key", `from ${index}`);
  }
  await bench.sleep(2_000);
}

/** Checks that each node still has its own object. One that has halted cannot serve it. */
async function assertKept(bench: NodeBench, ...indexes: number[]): Promise<void> {
  for (const index of indexes) {
    const { inline } = bench.content(index).records.find(objectName(bucket, "key"));
    const text = bench.node(index).isHalted
      ? new TextDecoder().decode(inline)
      : await bench.get(index, "key");
    assertEquals(text, `from ${index}`);
  }
}

const listHalted = ({ nodes }) => nodes.flatMap((node, index) => node.isHalted ? [index] : []);

function assertOneCluster(bench: NodeBench, indexes: number[]): void {
  const nodes = indexes.map((index) => bench.node(index));
  const states = nodes.map((node) => {
    const members = node.members().map(({ member, stage }) =>
      `${member.slice(0, 3)}${member.slice(40)}:${stage}`
    );
    return `${node.status().clusterId} ${members} ${node.obstacle}`;
  }).join("\n");
  assertEquals(new Set(nodes.map((node) => node.status().clusterId)).size, 1, states);
  for (const node of nodes) {
    assertEquals([node.obstacle, node.conflict], [undefined, undefined], states);
    assertEquals(listMembers(node).map(({ stage }) => stage), nodes.map(() => STAGE.settled));
  }
}

function testSeeds(name: string, run: (random: SeededRandom) => Promise<void>): void {
  const seeds = seedsToRun(firstSeeds(6, 0));
  Deno.test(name, async () => {
    for (const seed of seeds) {
      await run(new SeededRandom(seed)).catch((cause) => {
        throw new Error(`seed ${seed}`, { cause });
      });
    }
  });
}

/** Creates the bucket if needed and uploads to it, from the moment when the node is ready. */
async function writeAtOnce(bench: NodeBench, index: number): Promise<void> {
  for (;; await bench.loop.sleep(1)) {
    try {
      await bench.node(index).store.createBucket(bucket, { owner: undefined, acl: "private" })
        .catch((error) => error.code === "BucketAlreadyExists" || Promise.reject(error));
      return await bench.putting(index, `key ${index}`, new TextEncoder().encode("first"));
    } catch (error) {
      if (!(error instanceof S3Error && error.code === "ServiceUnavailable")) throw error;
    }
  }
}

for (const way of ["a LAN", "--bootstrap", "a first node"]) {
  testSeeds(
    `new nodes that clients use at once form one cluster through ${way}`,
    async (random) => {
      await using bench = new NodeBench({ goneAfterMs: 900_000 });
      const indexes = [0, 1, 2, 3, 4].slice(0, 3 + random.below(3));
      const delayMsMax = random.pick([1, 20, 200]);
      bench.gate = () => bench.loop.sleep(random.below(delayMsMax));
      const writes = [];
      for (const index of indexes) {
        const named = { "a LAN": [], "--bootstrap": indexes, "a first node": [0] }[way];
        const discoveryMs = way === "a LAN" ? 2_000 : 0;
        const options = { discoveryMs, random: new SeededRandom(random.below(1e9)) };
        await bench.start(index, { ...options, ...bootstrapOf(...named) });
        for (const other of way === "a LAN" ? indexes.slice(0, index) : []) {
          for (const [from, to] of [[index, other], [other, index]]) {
            const hear = () => bench.node(to).discovered(contactOf(from).address);
            bench.timers.after(random.below(500), hear);
          }
        }
        writes.push(writeAtOnce(bench, index));
        await bench.sleep(random.below(delayMsMax));
      }
      // With rare seeds, such as 221828153 on a LAN, a joining node waits for a promise to expire.
      await bench.ready(15_000 + (USES_FIXED_SEEDS ? 0 : PROMISE_MS));
      await bench.sleep(5_000);
      assertOneCluster(bench, indexes);
      await bench.drive(Promise.all(writes));
      for (const index of indexes) assertEquals(await bench.get(0, `key ${index}`), "first");
    },
  );
}

testSeeds(
  "blank clusters that meet become one, and keep no setting of --buckets",
  async (random) => {
    const sizes = [0, 1, 2].map(() => 1 + random.below(3));
    const options = { goneAfterMs: 900_000, isConfiguring: () => true };
    await using bench = await openClusters(sizes, options);
    const firsts = [0, sizes[0], sizes[0] + sizes[1]];
    const used = random.pick([...firsts, undefined]);
    if (used !== undefined) {
      await fill(bench, used);
      await bench.drive(bench.node(used).store.updateBucket(bucket, { versioning: "Enabled" }));
    }
    for (const index of firsts) if (index !== used) await bench.createBucket(index);
    bench.gate = () => bench.loop.sleep(random.below(50));
    bench.node(firsts[1] - 1).discovered(contactOf(firsts[1]).address);
    bench.node(firsts[2]).discovered(contactOf(firsts[2] - 1).address);
    await bench.sleep(30_000);
    assertOneCluster(bench, [...bench.nodes.keys()]);
    for (const [index, { store }] of bench.nodes.entries()) {
      const { versioning } = await bench.drive(store.findBucket(bucket));
      assertEquals(versioning, used === undefined ? undefined : "Enabled");
      if (used !== undefined) assertEquals(await bench.get(index, "key"), `from ${used}`);
    }
  },
);

for (const [first, second] of [[1, 1], [3, 1], [3, 2]]) {
  Deno.test(`used clusters of ${first} and ${second} stay apart, and each node logs that once`, async () => {
    const notices = [];
    await using bench = await openClusters([first, second], { onNotice: (it) => notices.push(it) });
    await fill(bench, 0, first);
    const before = countMembers(bench);
    bench.node(first).discovered(contactOf(0).address);
    await bench.sleep(120_000);
    assertEquals(countMembers(bench), before);
    await assertKept(bench, 0, first);
    for (const index of [0, first]) {
      const { message } = bench.node(index).conflict;
      for (const node of bench.nodes) assert(message.includes(node.status().clusterId), message);
      assertMatch(
        message,
        new RegExp(`:900${first} belongs to the cluster \\w+ with ${second} member`),
      );
      assertMatch(message, new RegExp(`:9000 belongs to the cluster \\w+ with ${first} member`));
    }
    assertEquals(listHalted(bench).length, second === 1 ? 1 : 0);
    if (first > 1) assert(bench.node(0).isReady);
    for (const [own, other] of second > 1 ? [[0, first], [first, 0]] : []) {
      const remedy = describeProblem(bench.node(own).conflict);
      assert(remedy.endsWith(`zs3 nodes hand-over ${contactOf(other).address}`), remedy);
    }
    assertEquals(notices.filter((text) => text.includes("stay apart")).length, 2);
  });
}

Deno.test("a client's empty bucket binds a node, also after a restart", async () => {
  await using bench = await openClusters([1, 1]);
  await fill(bench, 0);
  await bench.createBucket(1);
  await stop(bench, 1);
  await bench.start(1, bootstrapOf(0));
  await bench.sleep(5_000);
  assertEquals(countMembers(bench), [1, 1]);
  assert(bench.node(1).conflict);
});

const originOf = (createdMs, more = {}) => ({ origin: { secret: "a", createdMs, ...more } });

/** Lets two used lone nodes meet. Node 1 starts with the second origin. */
async function meetAlone(origins, restarted = origins[1]): Promise<NodeBench> {
  const bench = new NodeBench();
  for (const index of [0, 1]) await bench.start(index, { ...origins[index], ...bootstrapOf() });
  await bench.ready();
  await fill(bench, 0, 1);
  await stop(bench, 1);
  await bench.start(1, { ...restarted, ...bootstrapOf(0) });
  await bench.sleep(10_000);
  return bench;
}

Deno.test("the younger of two lone nodes halts, unless the older is an unconfirmed copy", async () => {
  for (const [times, halted] of [[[1, 2], 1], [[2, 1], 0]]) {
    await using bench = await meetAlone(times.map((ms) => originOf(ms)));
    assertEquals(listHalted(bench), [halted]);
    assertEquals(await bench.get(halted, "key").catch(({ code }) => code), "ServiceUnavailable");
    assertMatch(bench.node(halted).obstacle, RegExp(`hand-over 127.0.0.1:900${1 - halted}$`));
    assertMatch(bench.node(1 - halted).conflict.actions[0].label, /has stopped serving/);
    await assertKept(bench, 0, 1);
  }
  await using bench = await meetAlone([originOf(2), originOf(1)], originOf(1, { directory: "b" }));
  assertEquals(listHalted(bench), [1]);
});

for (const end of ["a confirmation", "a new secret"]) {
  Deno.test(`a halted node admits no other, and stays halted until ${end}`, async () => {
    await using bench = await meetAlone([originOf(1), originOf(2)]);
    await stop(bench, 0, 1);
    await bench.start(1, { ...originOf(2), ...bootstrapOf() });
    await bench.start(2, bootstrapOf(1));
    await bench.sleep(120_000);
    assertEquals([bench.node(1).isReady, countMembers(bench)[1]], [false, 1]);
    assertMatch(bench.node(2).obstacle, /9001 has stopped serving/);
    if (end === "a confirmation") await bench.drive(bench.node(1).confirm());
    else {
      await stop(bench, 1);
      await bench.start(1, { ...originOf(2, { secret: "b" }), ...bootstrapOf() });
    }
    await bench.sleep(20_000);
    assertOneCluster(bench, [1, 2]);
    assertEquals(await bench.get(2, "key"), "from 1");
  });
}

for (const fate of ["is wiped", "is gone"]) {
  Deno.test(`the expected nodes form a cluster although an earlier one ${fate}`, async () => {
    await using bench = new NodeBench({ expectNodes: 3 });
    for (const index of [0, 1]) await bench.start(index);
    await bench.sleep(60_000);
    assertMatch(bench.node(0).obstacle, /waiting for 1 more node, because --expect-nodes is 3/);
    bench.isolate(1);
    await (fate === "is wiped" ? bench.replace(1) : stop(bench, 1).then(() => bench.start(2)));
    await bench.sleep(30_000);
    assert(!bench.node(0).isReady);
    await bench.start(3);
    await bench.sleep(10_000);
    assertOneCluster(bench, [0, 2, 3]);
  });
}

Deno.test("a new node searches the LAN, waits for a stalled node, and says that it is alone", async () => {
  const notices = [];
  await using bench = new NodeBench({ lanSearchMs: 10_000, onNotice: (it) => notices.push(it) });
  for (const index of [0, 1]) await bench.start(index, bootstrapOf());
  bench.node(1).discovered(contactOf(7).address);
  const readyAfter = (ms) => bench.sleep(ms).then(() => bench.nodes.map(({ isReady }) => isReady));
  assertEquals(await readyAfter(9_000), [false, false]);
  assertEquals(await readyAfter(40_000), [true, false]);
  assertMatch(bench.node(1).obstacle, /waiting for 127.0.0.1:9007, which it has discovered/);
  assertEquals(await readyAfter(15_000), [true, true]);
  assertEquals(notices.filter((text) => text.includes("serves alone")).length, 2);
});

Deno.test("a lost node of three stays a member, and the others take over its jobs", async () => {
  await using bench = await NodeBench.open(3);
  bench.isolate(2);
  await stop(bench, 2);
  await bench.sleep(60_000);
  assertEquals(countMembers(bench), [3, 3, 3]);
  for (const name of "abcdefghijkl") {
    assertEquals([0, 1].filter((index) => bench.node(index).isNearestTo(name)).length, 1);
  }
  await bench.start(3);
  bench.isolate(2);
  await bench.sleep(20_000);
  assertOneCluster(bench, [0, 1, 3]);
});

for (const length of [1, 2, 4]) {
  testSeeds(`a chain of ${length} new nodes does not connect two used clusters`, async (random) => {
    await using bench = await openClusters([1, 1], { goneAfterMs: 900_000 });
    await fill(bench, 0, 1);
    const startMs = bench.loop.nowMs + 100;
    bench.gate = () => bench.loop.sleep(Math.max(0, startMs - bench.loop.nowMs) + random.below(20));
    for (let index = 2; index < length + 2; index++) {
      const neighbors = [index === 2 ? 0 : index - 1, index === length + 1 ? 1 : index + 1];
      const options = { random: new SeededRandom(random.below(1e9)) };
      await bench.start(index, { ...options, ...bootstrapOf(...neighbors) });
    }
    await bench.sleep(20_000);
    await assertKept(bench, 0, 1);
    assert(bench.nodes.every((node, index) => node.isReady || (index < 2 && node.isHalted)));
    assertEquals(countMembers(bench)[0] + countMembers(bench)[1], length + 2);
  });
}

for (const size of [1, 2]) {
  Deno.test(`a used cluster of ${size} that reuses a member's node id stays apart`, async () => {
    await using bench = await NodeBench.open(3, EVICTING);
    await fill(bench, 0);
    await stop(bench, 2);
    bench.gate = (from, to) => {
      if (from < 2 !== to < 2) throw new PeerError("timeout", "lost");
    };
    delete bench.contents[2];
    await bench.start(2, { ...bootstrapOf(), random: new SeededRandom(99) });
    if (size === 2) await bench.start(3, bootstrapOf(2));
    await bench.sleep(3_000);
    await fill(bench, 2);
    bench.gate = () => undefined;
    await bench.sleep(60_000);
    await assertKept(bench, 0, 2);
    assertEquals(countMembers(bench).slice(0, 3), [2, 2, size]);
    assert(bench.node(0).conflict);
  });
}

for (const keepsId of [true, false]) {
  Deno.test(`an emptied member with ${keepsId ? "its" : "a new"} id rejoins after it founded a blank cluster`, async () => {
    await using bench = await NodeBench.open(3, { goneAfterMs: 900_000 });
    await fill(bench, 1);
    await stop(bench, 0);
    const index = keepsId ? 0 : 3;
    delete bench.contents[0];
    const self = { id: contactOf(index).id, address: contactOf(0).address };
    const options = { self, random: new SeededRandom(99), isConfiguring: () => true };
    bench.gate = () => Promise.reject(new PeerError("timeout", "lost"));
    await bench.drive((await bench.start(index, { ...options, ...bootstrapOf() })).ready);
    await bench.createBucket(index);
    bench.gate = () => undefined;
    await bench.sleep(30_000);
    assertOneCluster(bench, [index, 1, 2]);
    assertEquals(await bench.get(index, "key"), "from 1");
  });
}

for (const keepsId of [true, false]) {
  Deno.test(`an emptied first node with ${keepsId ? "its" : "a new"} id is called before it serves`, async () => {
    // The last node returns after its eviction.
    for (const downMs of [0, 700, 4_000, 11_300, 100_000]) {
      const times = { goneAfterMs: 60_000, gossipIntervalMs: 30_000, discoveryMs: 2_000 };
      await using bench = await NodeBench.open(3, { ...EVICTING, ...times });
      await fill(bench, 1);
      await stop(bench, 0);
      await bench.sleep(downMs);
      const index = keepsId ? 0 : 3;
      delete bench.contents[0];
      const self = { id: contactOf(index).id, address: contactOf(0).address };
      await bench.start(index, { self, random: new SeededRandom(99), ...bootstrapOf() });
      await bench.drive(writeAtOnce(bench, index));
      assertEquals(await bench.get(index, "key"), "from 1", `after ${downMs} ms`);
      assertEquals(await bench.get(2, `key ${index}`), "first");
    }
  });
}

Deno.test("a refused CreateBucket does not delay a joining node", async () => {
  await using bench = await openClusters([2], { goneAfterMs: 900_000 });
  await fill(bench, 0);
  const refused = Promise.withResolvers<void>();
  bench.gate = (from, _to, { kind }) =>
    from === 2 && kind === "record.fetch" ? refused.promise : undefined;
  await bench.start(2);
  const isVoting = ({ stage }) => stage === STAGE.voting || stage === STAGE.synced;
  await bench.loop.runUntil(() => bench.node(0).members().some(isVoting), 5_000);
  await bench.sleep(200);
  assertEquals(await bench.createBucket(0).catch(({ code }) => code), "BucketAlreadyExists");
  refused.resolve();
  await bench.ready(5_000);
});

Deno.test("a lone node reports the failure at the bootstrap address that it waits for", async () => {
  await using bench = await openClusters([1]);
  await fill(bench, 0);
  await stop(bench, 0);
  await bench.start(0, bootstrapOf(7));
  await bench.sleep(5_000);
  assertMatch(bench.node(0).obstacle, /--bootstrap: nobody is there.*remove their addresses/);
  await stop(bench, 0);
  await bench.drive((await bench.start(0, bootstrapOf())).ready);
  await assertKept(bench, 0);
});

Deno.test("an evicted node revives nothing after all nodes that knew it were replaced", async () => {
  await using bench = await openClusters([3], { ...EVICTING, gossipIntervalMs: 2_000 });
  await fill(bench, 0);
  await stop(bench, 0);
  await bench.sleep(35_000);
  await bench.drive(bench.node(1).store.delete({ bucket, key: "key" }));
  await bench.drive((await bench.start(3, bootstrapOf(1))).ready);
  for (const index of [1, 2]) {
    await bench.start(index + 3, bootstrapOf(3));
    await bench.sleep(5_000);
    await stop(bench, index);
    await bench.sleep(35_000);
  }
  for (const index of [3, 4, 5, 0]) {
    await stop(bench, index);
    await bench.start(index, { ...bootstrapOf(3), random: new SeededRandom(50 + index) });
    await bench.sleep(3_000);
  }
  await bench.sleep(30_000);
  assertOneCluster(bench, [0, 3, 4, 5]);
  for (const index of [0, 3]) {
    assertEquals(await bench.get(index, "key").catch(({ code }) => code), "NoSuchKey");
  }
});

for (const isUsed of [true, false]) {
  Deno.test(`three nodes of a ${isUsed ? "used" : "blank"} cluster start over when all are wiped in turn`, async () => {
    await using bench = await NodeBench.open(3, { goneAfterMs: 900_000 });
    if (isUsed) await fill(bench, 0);
    await stop(bench, 0, 1);
    for (const index of [0, 1]) await bench.replace(index, bootstrapOf(0, 1, 2));
    await bench.sleep(30_000);
    assertMatch(bench.node(3).obstacle, /were replaced by new nodes.*To start over, empty/);
    await bench.replace(2, bootstrapOf(0, 1, 2));
    await bench.sleep(15_000);
    assertOneCluster(bench, [3, 4, 5]);
    await fill(bench, 3);
  });
}

Deno.test("a member's records under a new node id rejoin only their own cluster", async () => {
  await using bench = await openClusters([3, 1, 1], EVICTING);
  await fill(bench, 0, 3);
  await stop(bench, 2);
  bench.contents[5] = bench.content(2).snapshot();
  await bench.drive(bench.node(0).store.delete({ bucket, key: "key" }));
  await bench.sleep(60_000);
  await bench.start(5, bootstrapOf(3, 4));
  await bench.sleep(15_000);
  assertMatch(bench.node(5).obstacle, /belongs to another cluster/);
  assertEquals(countMembers(bench).slice(3), [1, 1, 1]);
  await stop(bench, 3, 4, 5);
  await bench.start(5, bootstrapOf(0));
  await bench.sleep(60_000);
  assertOneCluster(bench, [0, 1, 5]);
  assertEquals(bench.content(5).records.find(objectName(bucket, "key")), undefined);
});

Deno.test("a lone node's backup under a new node id is a cluster of its own", async () => {
  await using bench = await openClusters([1]);
  await fill(bench, 0);
  bench.contents[1] = bench.content(0).snapshot();
  await bench.drive(bench.node(0).store.delete({ bucket, key: "key" }));
  await bench.sleep(60_000);
  await bench.start(1, bootstrapOf(2));
  await bench.drive((await bench.start(2, bootstrapOf(1))).ready);
  bench.node(1).discovered(contactOf(0).address);
  await bench.sleep(15_000);
  assertEquals(countMembers(bench), [1, 2, 2]);
  assertEquals(await bench.get(2, "key"), "from 0");
  assertEquals(bench.content(0).records.find(objectName(bucket, "key")), undefined);
});

/** Removes the cluster id from the saved state of the stopped nodes, as in 0.5.0 and 0.6.0. */
async function downgrade(bench: NodeBench): Promise<void> {
  for (const { records } of bench.contents) {
    const { cluster: _, ...released } = records.getValue("cluster.view");
    await bench.drive(records.setValue("cluster.view", released));
  }
}

for (const id of ["its", "a new"]) {
  Deno.test(`upgraded nodes agree on an id, and take back an evicted one with ${id} id`, async () => {
    await using bench = await openClusters([3, 1], EVICTING);
    await fill(bench, 0, 3);
    await stop(bench, 2);
    bench.contents[4] = bench.content(2).snapshot();
    await bench.sleep(60_000);
    await bench.put(0, "key", "later");
    await stop(bench, 0, 1, 3);
    await downgrade(bench);
    const returning = id === "its" ? 2 : 4;
    for (const index of [0, 1, returning, 3]) await bench.start(index);
    await bench.sleep(90_000);
    assertEquals(await bench.get(returning, "key"), "later");
    await assertKept(bench, 3);
    assert(bench.node(3).conflict);
    await stop(bench, 3);
    await bench.sleep(60_000);
    assertOneCluster(bench, [0, 1, returning]);
  });
}

const REFUSALS = new Map([
  ["1.0.0-rc.3+dev", "runs a release before"],
  ["nightly", "reports no valid version"],
  ["1.0.0-rc.4", undefined],
]);

for (const [version, refusal] of REFUSALS) {
  const mayJoin = refusal === undefined;
  Deno.test(`a member whose view has the version ${version} is checked`, async () => {
    await using bench = await NodeBench.open(3);
    await bench.drive(bench.node(2)[Symbol.asyncDispose]());
    const refusals = [];
    bench.gate = (from, to, { kind, data }) => {
      if (from === 2 && kind === "cluster.view") data.version = version;
      if (to === 2 && kind === "cluster.view") throw new PeerError("timeout", "lost");
    };
    await bench.start(2, { onRefused: (_, { message }) => refusals.push(message) });
    await bench.sleep(10_000);
    assertEquals(bench.node(2).isReady, mayJoin);
    const isExpected = (text) => text.includes(`9002 ${refusal ?? ""}`);
    assertEquals(refusals.some(isExpected), !mayJoin);
  });

  Deno.test(`a new node of ${version} is checked before it is admitted`, async () => {
    await using bench = await NodeBench.open(3);
    await fill(bench, 0);
    bench.gate = (from, to, { kind, data }) => {
      if (from === 3 && kind === "cluster.view") data.version = version;
      if (to === 3 && kind === "cluster.view" && !mayJoin) throw new PeerError("timeout", "lost");
    };
    await bench.start(3, bootstrapOf(0, 1, 2));
    await bench.sleep(10_000);
    assertEquals(countMembers(bench).slice(0, 3), Array(3).fill(mayJoin ? 4 : 3));
    assertEquals(bench.node(3).isReady, mayJoin);
  });
}

Deno.test("a new node waits for a call only if others can know its address", async () => {
  await using bench = new NodeBench({ discoveryMs: 2_000 });
  await bench.start(0);
  await bench.start(1, { bootstrap: [], isAddressPrivate: true });
  await bench.sleep(1_000);
  assertEquals(bench.nodes.map(({ isReady }) => isReady), [false, true]);
});

Deno.test("a member whose id is put back, as its status advises, completes a majority", async () => {
  await using bench = await openClusters([3]);
  await fill(bench, 0);
  await stop(bench, 0, 1, 2);
  bench.contents[3] = bench.content(0);
  await bench.start(3, { bootstrap: [] });
  await bench.sleep(5_000);
  assertMatch(bench.node(3).obstacle, /Put that node's \.node_id file back/);
  await stop(bench, 3);
  for (const index of [0, 1]) await bench.start(index, { random: new SeededRandom(10 + index) });
  await bench.sleep(5_000);
  assertEquals(await bench.get(1, "key"), "from 0");
});
