/**
 * Tests repair and garbage collection with a shared index, where nodes push the missing replicas.
 */

import { assertEquals, assertLess, assertMatch, assertRejects } from "@std/assert";
import { blake3Hex } from "../../../src/base/hashes/blake3.ts";
import { ChangeNotices } from "../../../src/cluster/blocks/upkeep/change_notices.ts";
import { placeOfBlock } from "../../../src/cluster/blocks/placement/placement.ts";
import { PeerError, PeerFault } from "../../../src/cluster/transport/transport.ts";
import { firstAfter } from "../../sim/disk/block_references.ts";
import { Bench, indexOf, keyOf, LEASE_MS } from "../peers/bench.ts";
import { REPAIR_DELAY_MS } from "../../../src/cluster/blocks/upkeep/repair_queue.ts";
import { REPAIR_CONCURRENCY } from "../../../src/cluster/blocks/ledger/lost_blocks.ts";

class World extends Bench {
  referenced = new Set();
  /** The number of hashes that were looked up in the index. */
  queried = 0;
  references = {
    find: (hashes) => {
      this.queried += hashes.length;
      return Promise.resolve(new Set(hashes).intersection(this.referenced));
    },
    catchUp: () => Promise.resolve(),
    list: undefined,
  };
  upkeeps = this.nodes.map((_, index) =>
    this.upkeepOf(index, { ...this.references, catchUp: () => this.references.catchUp() })
  );

  async add(text, indexes, isReferenced = true) {
    const bytes = new TextEncoder().encode(text);
    const hash = blake3Hex(bytes);
    for (const index of indexes) await this.drive(this.node(index).blocks.write(hash, bytes));
    if (isReferenced) this.referenced.add(hash);
    return hash;
  }

  holding(hash) {
    return this.nodes.flatMap(({ blocks }, index) => blocks.has(hash) ? [index] : []);
  }

  async pass(ms) {
    await this.loop.run(this.loop.nowMs + ms);
  }

  async scan() {
    for (const upkeep of this.upkeeps) await this.drive(upkeep.scan());
  }

  /** Runs the periodic work as a node does, without requesting a scan. */
  async rounds(count) {
    for (let round = 0; round < count; round++) {
      for (const upkeep of this.upkeeps) await this.drive(upkeep.round());
      await this.repair();
    }
  }

  async repair() {
    await this.pass(REPAIR_DELAY_MS);
    for (const upkeep of this.upkeeps) await this.drive(upkeep.repair());
  }
}

Deno.test("upkeep: a missing copy is counted once, before it is made, and sent once", async () => {
  const world = new World(3);
  const hash = await world.add("x", [0, 1]);
  await world.scan();
  assertEquals(world.upkeeps.flatMap((upkeep) => [...upkeep.missingByMember()]), [[keyOf(2), 1]]);
  await world.repair();
  assertEquals(world.holding(hash), [0, 1, 2]);
  assertEquals(world.received(2, "block.put").length, 1);
  assertEquals(world.upkeeps.map(({ missing }) => missing), [0, 0, 0]);
});

Deno.test("upkeep: routine probes take no leases", async () => {
  const world = new World(3);
  const hash = await world.add("x", [0, 1, 2]);
  await world.scan();
  assertEquals(world.received(0, "block.renew").length, 2);
  assertEquals(world.nodes.map(({ leases }) => leases.isLeased(hash)), [false, false, false]);
});

Deno.test("upkeep: a full member is tried once per pass, and its copies stay counted", async () => {
  const world = new World(2);
  for (let number = 0; number < 20; number++) await world.add(`${number}`, [0]);
  world.intercept(({ message }) => {
    if (message.kind === "block.put") throw new PeerFault("StorageFull", "the disk is full");
  });
  await world.scan();
  await world.repair();
  assertEquals(world.received(1, "block.put").length, REPAIR_CONCURRENCY);
  assertEquals(world.upkeeps[0].missing, 20);
});

Deno.test("upkeep: a surplus copy is deleted only after every home has confirmed its own", async () => {
  const world = new World(4);
  const place = placeOfBlock(blake3Hex("x"));
  const homes = world.node(0).placement.homes(place).map(indexOf).sort();
  const surplus = [0, 1, 2, 3].find((index) => !homes.includes(index));
  const hash = await world.add("x", [surplus]);
  let isDown = true;
  world.intercept(({ to }) => {
    if (isDown && to === homes[2]) throw new PeerError("unreachable", "it is down");
  });
  for (let round = 0; round < 2; round++) {
    await world.scan();
    await world.repair();
  }
  assertEquals(world.holding(hash), [homes[0], homes[1], surplus].sort());
  isDown = false;
  await world.scan();
  await world.repair();
  assertEquals(world.holding(hash), [0, 1, 2, 3]);
  await world.scan();
  assertEquals(world.holding(hash), homes);
});

Deno.test("upkeep: garbage is deleted after the grace period, unless it is leased or referenced", async () => {
  const world = new World(1);
  const hashes = [];
  for (const text of ["gone", "leased", "wanted"]) hashes.push(await world.add(text, [0], false));
  await world.scan();
  await world.pass(LEASE_MS - 10);
  await world.scan();
  assertEquals([world.upkeeps[0].waiting, world.holding(hashes[0])], [3, [0]]);
  world.node(0).leases.renew(hashes[1]);
  // The reference becomes visible only when the node catches up.
  world.references.catchUp = () => Promise.resolve(void world.referenced.add(hashes[2]));
  await world.pass(10);
  await world.scan();
  assertEquals(hashes.map((hash) => world.holding(hash)), [[], [0], [0]]);
});

Deno.test("upkeep: nothing is deleted on an index result older than a quarter lease", async () => {
  const world = new World(1);
  const hash = await world.add("x", [0], false);
  await world.scan();
  await world.pass(LEASE_MS);
  world.references.catchUp = () => world.loop.sleep(LEASE_MS / 4);
  await world.scan();
  assertEquals(world.holding(hash), [0]);
});

for (const isScannedDuringUpload of [false, true]) {
  const name = `upkeep: a reference that no scan saw still gets the whole grace period, ` +
    `scan during the upload: ${isScannedDuringUpload}`;
  Deno.test(name, async () => {
    const world = new World(1);
    const hash = await world.add("x", [0], false);
    await world.scan();
    await world.drive(world.node(0).exchange.renew([hash]));
    if (isScannedDuringUpload) await world.scan();
    // The object exists from now until just before the next scan.
    await world.pass(2 * LEASE_MS);
    await world.scan();
    assertEquals(world.holding(hash), [0]);
    await world.pass(LEASE_MS);
    await world.scan();
    assertEquals(world.holding(hash), []);
  });
}

Deno.test("upkeep: the scan and the repair report their last run, backlog and last error", async () => {
  const world = new World(2);
  const [upkeep] = world.upkeeps;
  const summary = () =>
    upkeep.jobs().map((
      job,
    ) => [job.name, job.lastRun !== null, job.backlog, job.lastError?.message]);
  assertEquals(summary(), [
    ["block scan", false, 0, undefined],
    ["block repair", false, 0, undefined],
  ]);
  await world.add("wanted", [0]);
  await world.add("garbage", [0], false);
  world.intercept(({ message }) => {
    if (message.kind === "block.put") throw new PeerFault("StorageFull", "the disk is full");
  });
  await world.scan();
  await world.repair();
  world.node(0).blocks.list = () => {
    throw new Error("EIO");
  };
  await assertRejects(() => world.drive(upkeep.scan()));
  const [scan, repair] = summary();
  assertEquals([scan, repair.slice(0, 3)], [
    ["block scan", true, 1, "Error: EIO"],
    ["block repair", true, 1],
  ]);
  assertMatch(repair[3], /the disk is full/);
});

Deno.test("upkeep: idle nodes query neither the index nor each other", async () => {
  const world = new World(3);
  for (let number = 0; number < 20; number++) await world.add(`${number}`, [0, 1, 2]);
  await world.rounds(1);
  const queried = world.queried;
  const probes = world.received(0, "block.renew").length;
  assertEquals(queried, 3 * 20);
  await world.rounds(200);
  assertEquals([world.queried, world.received(0, "block.renew").length], [queried, probes]);
});

Deno.test("upkeep: a copy that a long upload has missed is made before its reference", async () => {
  const world = new World(3);
  await world.rounds(1);
  const hash = await world.add("x", [0, 1], false);
  for (const index of [0, 1]) world.node(index).leases.renew(hash);
  await world.rounds(3);
  assertEquals(world.holding(hash), [0, 1, 2]);
});

Deno.test("upkeep: notices report releases and losses, and a missed one causes a scan", async () => {
  const world = new World(2);
  const released = await world.add("released", [0, 1]);
  const missed = await world.add("missed", [0, 1]);
  const lost = await world.add("lost", [0, 1]);
  let isDown = false;
  const noticesOf = (index) => {
    const { blocks } = world.node(index);
    const others = () => [keyOf(1 - index)];
    const call = (_, { data }) =>
      isDown
        ? Promise.reject(new PeerError("unreachable", "it is down"))
        : Promise.resolve(notices[1 - index].answer({ ...data, as: keyOf(index) }));
    const membership = { others, liveOthers: others };
    const upkeep = world.upkeeps[index];
    return new ChangeNotices({ membership, peers: { call }, blocks, upkeep });
  };
  const notices = [noticesOf(0), noticesOf(1)];
  const settle = async () => {
    for (const each of notices) await each.round();
    await world.rounds(2);
    return world.upkeeps[1].waiting;
  };
  await settle();
  world.referenced.delete(released);
  await notices[0].notify([released]);
  assertEquals(await settle(), 1);
  world.referenced.delete(missed);
  isDown = true;
  await notices[0].notify([missed]);
  assertEquals(await settle(), 1);
  isDown = false;
  assertEquals(await settle(), 2);

  const { blocks } = world.node(1);
  const failDisk = () => blocks.remove(lost).then(() => blocks.generation++);
  const damage = () => (blocks.damageBlock(lost), blocks.read(lost));
  for (const lose of [damage, failDisk]) {
    await world.drive(lose());
    assertEquals([world.holding(lost), notices[1].isPending], [[0], true]);
    await settle();
    assertEquals([world.holding(lost), notices[1].isPending], [[0, 1], false]);
  }

  // After a missed loss, the count of missing copies is unknown until a scan has completed.
  await world.drive(damage());
  isDown = true;
  await notices[1].round();
  isDown = false;
  assertEquals(notices[1].isPending, true);
  await notices[1].round();
  assertEquals(world.upkeeps[0].knownMissing, undefined);
  await settle();
  assertEquals(world.holding(lost), [0, 1]);
});

Deno.test("upkeep: a restarted member's request visits only that member's share", async () => {
  const world = new World(6);
  const hashes = [];
  for (let number = 0; number < 40; number++) hashes.push(await world.add(`${number}`, [], true));
  const homesOf = (hash) => world.node(0).placement.homes(placeOfBlock(hash)).map(indexOf);
  for (const [number, hash] of hashes.entries()) await world.add(`${number}`, homesOf(hash));
  await world.rounds(1);
  world.queried = 0;
  world.upkeeps[0].requestScanFor(keyOf(1));
  assertEquals(world.upkeeps[0].isCurrent, false);
  await world.rounds(2);
  const shared = hashes.filter((hash) => [0, 1].every((index) => homesOf(hash).includes(index)));
  assertEquals([world.queried, world.upkeeps[0].isCurrent], [shared.length, true]);
});

for (const kind of ["a shared", "a local"]) {
  Deno.test(`upkeep: a scan with ${kind} index finds every difference across its batches`, async () => {
    const world = new World(2);
    const list = (after, limit) => firstAfter([...world.referenced].sort(), after, limit);
    // In turn: in order, missing on node 0, missing on node 1, garbage, and in order again.
    for (let number = 0; number < 1_000; number++) {
      await world.add(`${number}`, [[0, 1], [1], [0], [0], [0, 1]][number % 5], number % 5 !== 3);
    }
    const upkeep = world.upkeepOf(0, { ...world.references, ...(kind === "a local" && { list }) });
    await world.drive(upkeep.scan());
    const lacking = keyOf(kind === "a local" ? 0 : 1);
    assertEquals([[...upkeep.missingByMember()], upkeep.waiting], [[[lacking, 200]], 200]);
  });
}

Deno.test("upkeep: blocks on a spare are rechecked at a bounded rate, and a loss is counted in full", async () => {
  const world = new World(2, { terms: { replicas: 1, writeQuorum: 1, readQuorum: 1 } });
  const { placement, blocks, counters } = world.node(0);
  const hashes = Array.from({ length: 4_000 }, (_, number) => `${number}`)
    .filter((text) => placement.homes(placeOfBlock(blake3Hex(text)))[0] === keyOf(0));
  for (const [index, text] of hashes.entries()) hashes[index] = await world.add(text, [1]);
  blocks.isFull = true;
  const list = (after, limit) => firstAfter(hashes.toSorted(), after, limit);
  world.upkeeps = [0, 1].map((index) =>
    world.upkeepOf(index, { ...world.references, list }, 1_000)
  );
  await world.scan();
  const visited = () => [counters, world.node(1).counters].map((one) => one.all().blocks_visited);
  const before = visited();
  await world.rounds(3);
  for (const [index, after] of visited().entries()) assertLess(after - before[index], 700);
  assertEquals(world.upkeeps[0].knownMissing, 0);

  for (const hash of hashes) await world.drive(world.node(1).blocks.remove(hash));
  await world.drive(world.upkeeps[0].round());
  assertEquals(world.upkeeps[0].knownMissing, hashes.length);
});
