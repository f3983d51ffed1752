/** Tests quorum reads and writes with slow, unreachable, stale and misbehaving peers. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { S3Error } from "../../../src/base/errors.ts";
import { PeerFault } from "../../../src/cluster/transport/transport.ts";
import {
  bucketName,
  objectName,
  partName,
  uploadName,
} from "../../../src/cluster/peers/records/record.ts";
import { encodeRecord } from "../../../src/cluster/peers/consensus/record_codec.ts";
import { LIMITS } from "../../../src/base/limits.ts";
import { Bench, indexOf, object, record } from "./bench.ts";
import { READ_CALL_MS, READ_HEDGE_MS } from "../../../src/cluster/peers/consensus/read_calls.ts";
import { READ_TURN_MS } from "../../../src/cluster/peers/consensus/quorum_reads.ts";

const NAME = objectName("bucket", "key");
const HOME = record(bucketName("bucket"), 1);

Deno.test("quorum: a read's result is on a quorum even if a newer response arrives late", async () => {
  const bench = new Bench(3);
  const old = object("key", 1);
  const young = object("key", 2);
  await bench.drive(bench.node(0).records.apply([HOME, old]));
  // During read repair of the old version, the third node reports a newer, unacknowledged write.
  bench.intercept(({ to, message }) => {
    if (to === 2 && message.kind === "record.write") return new Promise(() => {});
    if (to === 1 && message.kind === "record.write") {
      return bench.loop.sleep(100).then(() => undefined);
    }
    if (to !== 2 || message.kind !== "record.read") return undefined;
    return bench.loop.sleep(50).then(() => ({ data: { records: [encodeRecord(young)] } }));
  });
  const found = await bench.drive(bench.node(0).quorum.find(NAME));
  const copies = bench.nodes.map(({ records }) => records.find(NAME)?.version);
  const holding = copies.filter((copy) => copy === found?.version);
  assert(holding.length >= 2, `${found?.version} is given, and on the nodes are ${copies}`);
});

function failure(work: Promise<unknown>): Promise<string> {
  return work.then(() => "none", (error) => error instanceof S3Error ? error.code : String(error));
}

async function fill(bench: Bench, held: readonly (number | undefined)[]): Promise<void> {
  for (const [index, number] of held.entries()) {
    const records = number === undefined ? [HOME] : [HOME, object("key", number)];
    await bench.drive(bench.node(index).records.apply(records));
  }
}

Deno.test("quorum: a read returns the newest version and repairs stale replicas", async () => {
  // A read may or may not return an unacknowledged write.
  const cases: { held: (number | undefined)[]; given: (number | undefined)[] }[] = [
    { held: [undefined, undefined, undefined], given: [undefined] },
    { held: [1, 1, 1], given: [1] },
    { held: [1, 2, 2], given: [2] },
    { held: [2, 1, 2], given: [2] },
    { held: [2, 2, 1], given: [2] },
    { held: [undefined, 2, 1], given: [1, 2] },
    { held: [3, undefined, undefined], given: [3] },
  ];
  for (const { held, given } of cases) {
    const bench = new Bench(3);
    await fill(bench, held);
    const found = await bench.drive(bench.node(0).quorum.find(NAME));
    const newest = found?.data["number"] as number | undefined;
    assert(given.includes(newest), `${held} gave ${newest}`);
    await bench.loop.run(bench.loop.nowMs + 100);
    const after = bench.nodes.map(({ records }) => records.find(NAME)?.data["number"]);
    const copies = after.filter((number) => number === newest).length;
    assert(copies >= 2, `${held} became ${after}`);
  }
});

Deno.test("quorum: a read queries a minimal quorum, and the rest if a member does not respond", async () => {
  const bench = new Bench(3);
  await fill(bench, [1, 1, 1]);
  const asked = () => [1, 2].map((index) => bench.received(index, "record.read").length);
  await bench.drive(bench.node(0).quorum.find(NAME));
  assertEquals(asked().sort(), [0, 1]);
  const [first = 0] = [1, 2].filter((index) => bench.received(index, "record.read").length > 0);
  bench.hang(first);
  const start = bench.loop.nowMs;
  await bench.drive(bench.node(0).quorum.find(NAME));
  assert(bench.loop.nowMs - start <= 2 * READ_HEDGE_MS);
  assertEquals(asked().every((count) => count > 0), true);
});

Deno.test("quorum: concurrent reads prefer the same node, and the preference rotates", async () => {
  const bench = new Bench(3);
  await fill(bench, [1, 1, 1]);
  const { quorum } = bench.node(0);
  const asked = () => [1, 2].map((index) => bench.received(index, "record.read").length);
  for (let turn = 0; turn < 30; turn++) {
    const before = asked();
    const reads = ["a", "b", "c"].map((key) =>
      quorum.read([objectName("bucket", `${key}${turn}`), bucketName("bucket")])
    );
    await bench.drive(Promise.all(reads));
    const areAsked = asked().filter((calls, at) => calls !== before[at]);
    assertEquals(areAsked.length, 1);
    await bench.loop.run(bench.loop.nowMs + READ_TURN_MS);
  }
  assert(asked().every((calls) => calls > 0), `${asked()}`);
});

Deno.test("quorum: a tombstone counts as a response and wins by version", async () => {
  const bench = new Bench(3);
  await fill(bench, [1, 1, undefined]);
  await bench.drive(bench.node(2).records.apply([object("key", 2, { isDeleted: true })]));
  await bench.drive(bench.node(1).records.apply([object("key", 2, { isDeleted: true })]));
  const found = await bench.drive(bench.node(0).quorum.find(NAME));
  assertEquals(found?.isDeleted, true);
});

Deno.test("quorum: one hung node delays neither a read nor a write", async () => {
  const bench = new Bench(3);
  await fill(bench, [1, 1, 1]);
  bench.hang(2);
  const start = bench.loop.nowMs;
  await bench.drive(bench.node(0).quorum.find(NAME));
  await bench.drive(bench.node(0).quorum.write([object("key", 2)], HOME));
  assert(bench.loop.nowMs - start < 100, `took ${bench.loop.nowMs - start} ms`);
});

Deno.test("quorum: an operation fails immediately once a quorum is impossible", async () => {
  const bench = new Bench(3);
  await fill(bench, [1, 1, 1]);
  for (const index of [1, 2]) bench.kill(index);
  const start = bench.loop.nowMs;
  assertEquals(await bench.drive(failure(bench.node(0).quorum.find(NAME))), "ServiceUnavailable");
  const writing = failure(bench.node(0).quorum.write([object("key", 2)], HOME));
  assertEquals(await bench.drive(writing), "ServiceUnavailable");
  assert(bench.loop.nowMs - start < 100, `took ${bench.loop.nowMs - start} ms`);
});

Deno.test("quorum: a read from unresponsive members fails at its timeout", async () => {
  const bench = new Bench(3);
  await fill(bench, [1, 1, 1]);
  for (const index of [1, 2]) bench.hang(index);
  const start = bench.loop.nowMs;
  assertEquals(await bench.drive(failure(bench.node(0).quorum.find(NAME))), "ServiceUnavailable");
  assert(bench.loop.nowMs - start <= READ_HEDGE_MS + READ_CALL_MS);
});

Deno.test("quorum: a write is durable on half of the nodes, at least W, and on its coordinator", async () => {
  for (const count of [1, 2, 3, 5, 16]) {
    const bench = new Bench(count);
    await bench.drive(bench.node(0).quorum.write([object("key", 2)], HOME));
    const durable = bench.nodes.map(({ content }) => content.crash().records.find(NAME));
    assert(durable[0] !== undefined, `not on the acknowledging of ${count}`);
    const writers = bench.node(0).placement.writers();
    const having = writers.members.filter((member) => durable[indexOf(member)] !== undefined);
    assertEquals(writers.needed, Math.max(Math.min(2, count), Math.ceil(count / 2)));
    assert(having.length >= writers.needed, `${having.length} of ${count}`);
  }
});

Deno.test("quorum: a response with the wrong record is ignored", async () => {
  const bench = new Bench(3);
  await fill(bench, [1, 1, 1]);
  bench.intercept(({ to, message }) =>
    to === 1 && message.kind === "record.read"
      ? { data: { records: [encodeRecord(object("other", 9))] } }
      : undefined
  );
  const found = await bench.drive(bench.node(0).quorum.find(NAME));
  assertEquals([found?.key, found?.data["number"]], ["key", 1]);
});

Deno.test("quorum: malformed responses do not count", async () => {
  for (
    const data of [{}, { records: 5 }, { records: [] }, { records: [null, null] }, {
      records: ["x"],
    }]
  ) {
    const bench = new Bench(3);
    await fill(bench, [1, 1, 1]);
    bench.intercept(({ to, message }) =>
      to !== 0 && message.kind === "record.read" ? { data } : undefined
    );
    assertEquals(await bench.drive(failure(bench.node(0).quorum.find(NAME))), "ServiceUnavailable");
  }
});

Deno.test("quorum: a write to a deleted bucket or upload is rejected", async () => {
  const bench = new Bench(3);
  const gone = record(bucketName("bucket"), 5, { isDeleted: true });
  for (const node of bench.nodes) await bench.drive(node.records.apply([gone]));
  const { quorum } = bench.node(0);
  assertEquals(await bench.drive(failure(quorum.write([object("key", 6)], HOME))), "NoSuchBucket");
  const home = record(bucketName("bucket"), 7);
  const ended = record(uploadName("bucket", "key", "u"), 8, { isDeleted: true });
  for (const node of bench.nodes) await bench.drive(node.records.apply([home, ended]));
  const part = record(partName("bucket", "key", "u", 1), 9);
  assertEquals(await bench.drive(failure(quorum.write([part], home))), "NoSuchUpload");
  for (const { records } of bench.nodes) assertEquals(records.find(part), undefined);
});

Deno.test("quorum: every node rejects a version from the future", async () => {
  const bench = new Bench(3);
  await fill(bench, [1, 1, 1]);
  const late = bench.timers.now() + LIMITS.clockAheadMsMax;
  const { replica } = bench.node(0);
  const write = (number: number) =>
    replica.write({ records: [object("key", number)], bucket: HOME });
  await bench.drive(write(late));
  await assertRejects(
    () => write(late + 1000),
    PeerFault,
    "ahead",
  );
});

Deno.test("quorum: a write is not acknowledged until the coordinator has it", async () => {
  const bench = new Bench(3);
  const { records, quorum } = bench.node(0);
  const apply = records.apply.bind(records);
  records.apply = async (given) => {
    await apply(given);
    await bench.loop.sleep(500);
  };
  await bench.drive(quorum.write([object("key", 2)], HOME));
  assert(bench.loop.nowMs >= 500, `acknowledged after ${bench.loop.nowMs} ms`);
  records.apply = () => Promise.reject(new S3Error("StorageFull"));
  assertEquals(await bench.drive(failure(quorum.write([object("key", 3)], HOME))), "StorageFull");
});

Deno.test("quorum: a member evicted during a write stops counting toward its quorum", async () => {
  const bench = new Bench(3);
  bench.hang(2);
  bench.intercept(({ to, message }) =>
    to === 1 && message.kind === "record.write"
      ? bench.loop.sleep(50).then(() => undefined)
      : undefined
  );
  const { placement, quorum } = bench.node(0);
  const writers = placement.writers.bind(placement);
  let isChanged = false;
  placement.writers = () => {
    const { members } = writers();
    return isChanged
      ? { members: members.filter((member) => indexOf(member) === 0), needed: 1 }
      : { members, needed: 3 };
  };
  bench.loop.after(10, () => isChanged = true);
  await bench.drive(quorum.write([object("key", 2)], HOME));
  assert(bench.loop.nowMs < 200, `took ${bench.loop.nowMs} ms`);
});

Deno.test("quorum: an outage is reported exactly when some read or write would fail", async () => {
  for (const count of [1, 2, 3, 5]) {
    for (let dead = 0; dead < count; dead++) {
      const bench = new Bench(count);
      await fill(bench, Array.from({ length: count }, () => 1));
      for (let index = 1; index <= dead; index++) bench.kill(index);
      const { quorum } = bench.node(0);
      const names = Array.from({ length: 30 }, (_, n) => objectName("bucket", `key-${n}`));
      const reads = await bench.drive(Promise.all(names.map((name) => failure(quorum.find(name)))));
      const writes = await bench.drive(Promise.all(names.map((name) => {
        return failure(quorum.write([record(name, 2)], HOME));
      })));
      const isReadable = reads.every((code) => code === "none");
      const isWritable = isReadable && writes.every((code) => code === "none");
      const noReads = await bench.drive(quorum.findOutage("reads"));
      const noWrites = await bench.drive(quorum.findOutage("writes"));
      const what = `${dead} of ${count} are dead`;
      assertEquals([noReads === undefined, noWrites === undefined], [isReadable, isWritable], what);
    }
  }
});

Deno.test("quorum: an outage report gives the reachable and required node counts", async () => {
  const bench = new Bench(3);
  bench.hang(1);
  assertEquals(await bench.drive(bench.node(0).quorum.findOutage("writes")), undefined);
  bench.kill(2);
  const outage = await bench.drive(bench.node(0).quorum.findOutage("writes"));
  assertEquals(outage, "1 of 3 nodes answers, 2 are needed");
});

Deno.test("quorum: a proposal that needs two incarnations of a node makes no promise", async () => {
  const bench = new Bench(1);
  const { placement, quorum, replica, member, clock } = bench.node(0);
  placement.readQuorums = () => [{ members: [member, member.replace("#1", "#2")], needed: 2 }];
  const ballot = await bench.drive(clock.next());
  assertEquals(await bench.drive(failure(quorum.prepare(NAME, ballot))), "ServiceUnavailable");
  assertEquals(await bench.drive(replica.copy([object("key", 1)])), []);
});
