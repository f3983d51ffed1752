/** Tests CASPaxos with clocks that run ahead. The simulator covers the rest of registers.ts. */

import { assertEquals, assertRejects } from "@std/assert";
import { S3Error } from "../../../src/base/errors.ts";
import { systemRandom } from "../../../src/base/async/clock.ts";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { Preempted } from "../../../src/cluster/peers/consensus/contention.ts";
import {
  CLOCK_CEILING_STEP_MS,
  HybridClock,
  versionAt,
} from "../../../src/cluster/peers/records/hybrid_clock.ts";
import {
  CHANGES_REMEMBERED_MAX,
  Registers,
} from "../../../src/cluster/peers/consensus/registers.ts";
import { PeerFault } from "../../../src/cluster/transport/transport.ts";
import { CLUSTER_RULES } from "../../../src/cluster/peers/rules.ts";
import { LIMITS } from "../../../src/base/limits.ts";
import {
  bucketName,
  type ClusterRecord,
  type RecordName,
  tombstone,
} from "../../../src/cluster/peers/records/record.ts";
import { Bench, object, record } from "./bench.ts";
import { READ_HEDGE_MS } from "../../../src/cluster/peers/consensus/read_calls.ts";
import { PROMISE_MS } from "../../../src/cluster/peers/consensus/promises.ts";

const NAME: RecordName = { kind: "object", bucket: "b", key: "k", sub: "" };
const MANY = CHANGES_REMEMBERED_MAX;

/**
 * A counter stored in one record. Its clock is ahead, as after a restart, so all ballots share one
 * millisecond.
 */
class Counter {
  current: ClusterRecord | undefined;
  readonly #clock = new HybridClock(systemTimers, "0".repeat(40), {
    getValue: () => Date.now() + LIMITS.clockAheadMsMax,
    setValue: () => Promise.resolve(),
  });

  get value(): number {
    return Number(this.current?.data["count"] ?? 0);
  }

  /** Increments the counter. `firstAccept` replaces the accept phase of the first attempt. */
  async increment(firstAccept?: (record: ClusterRecord) => Promise<never>): Promise<void> {
    let accepts = 0;
    const registers = new Registers({
      quorum: {
        prepare: () => Promise.resolve({ current: this.current, isChosen: true, others: [] }),
        accept: async (record) => {
          if (accepts++ === 0) await firstAccept?.(record);
          this.current = record;
          return [];
        },
      },
      clock: this.#clock,
      membership: { epoch: 0 },
      timers: systemTimers,
      random: systemRandom,
    });
    await registers.change(NAME, [], (_, ballot) => ({
      record: { ...tombstone(NAME, ballot), data: { count: this.value + 1 } },
      answer: undefined,
    }));
  }

  async incrementTimes(times: number): Promise<void> {
    for (let n = 0; n < times; n++) await this.increment();
  }
}

const CASES = [
  { isAccepted: false, others: 1, outcome: "done", added: 1 },
  { isAccepted: false, others: MANY - 1, outcome: "done", added: 1 },
  { isAccepted: false, others: MANY, outcome: "ServiceUnavailable", added: 0 },
  { isAccepted: true, others: 1, outcome: "done", added: 1 },
  { isAccepted: true, others: MANY - 1, outcome: "done", added: 1 },
  { isAccepted: true, others: MANY, outcome: "ServiceUnavailable", added: 1 },
] as const;

for (const { isAccepted, others, outcome, added } of CASES) {
  const fate = isAccepted ? "accepted" : "lost";
  Deno.test(`a change that was ${fate} before ${others} other changes in the same millisecond: ${outcome}`, async () => {
    const counter = new Counter();
    await counter.incrementTimes(2 * MANY);
    const found = await counter.increment(async (record) => {
      if (isAccepted) counter.current = record;
      await counter.incrementTimes(others);
      throw new Preempted(undefined);
    }).then(() => "done", (error) => error.code);
    assertEquals([found, counter.value], [outcome, 2 * MANY + others + added]);
  });
}

Deno.test("a change is not lost when its node missed an earlier one from a clock that is ahead", async () => {
  const bench = new Bench(3);
  bench.node(1).clock.observe(versionAt(bench.timers.now() + CLOCK_CEILING_STEP_MS));
  bench.kill(0); // It can still call the other nodes.
  await write(bench, 1, "first");
  await bench.drive(bench.loop.sleep(PROMISE_MS));
  await write(bench, 0, "second");
  assertEquals(await read(bench, 2), "second");
});

Deno.test("a change replaces a future version that was replicated without a promise", async () => {
  const bench = new Bench(3);
  const { clock } = bench.node(1);
  const version = await bench.drive(
    clock.next(versionAt(bench.timers.now() + CLOCK_CEILING_STEP_MS)),
  );
  for (const index of [1, 2]) {
    await bench.drive(bench.node(index).replica.copy([tombstone(NAME, version)]));
  }
  await write(bench, 0, "later");
  assertEquals(await read(bench, 2), "later");
});

Deno.test("a node whose clock is a day ahead cannot write, and does not block the others", async () => {
  const bench = new Bench(3);
  bench.node(1).clock.observe(versionAt(bench.timers.now() + 86_400_000));
  await assertRejects(() => write(bench, 1, "early"), Error, "Please try again");
  // The other nodes receive its promised ballot before each other's responses.
  bench.intercept(({ to, message }) =>
    to === 1 || message.kind !== "record.read"
      ? undefined
      : bench.loop.sleep(2 * READ_HEDGE_MS).then(() => undefined)
  );
  for (const index of [0, 2]) {
    await write(bench, index, `by ${index}`);
    assertEquals(await read(bench, 2 - index), `by ${index}`);
  }
});

async function write(bench: Bench, index: number, text: string): Promise<void> {
  const { quorum, clock, membership } = bench.node(index);
  const { timers } = bench;
  const registers = new Registers({ quorum, clock, membership, timers, random: systemRandom });
  await bench.drive(registers.change(NAME, [], (_, ballot) => ({
    record: tombstone(NAME, ballot, { text }),
    answer: undefined,
  })));
}

async function read(bench: Bench, index: number): Promise<unknown> {
  return (await bench.drive(bench.node(index).quorum.find(NAME)))?.data["text"];
}

/** Gives the first node an object, and returns a function that rewrites it through that node. */
async function holdObject(bench: Bench) {
  const node = bench.node(0);
  const held = object("key", 6);
  await bench.drive(node.records.apply([record(bucketName("bucket"), 5), held]));
  const registers = new Registers({
    ...node,
    rules: CLUSTER_RULES,
    timers: bench.timers,
    random: systemRandom,
  });
  const rewrite = (pause = async () => {}) =>
    bench.drive(registers.change(held, [], async ({ current }) => {
      await pause();
      return { record: current, answer: "done" };
    }));
  return { held, rewrite };
}

Deno.test("registers: nodes that lack a bucket, or know an earlier deletion, accept a rewrite", async () => {
  const bench = new Bench(3);
  const { held, rewrite } = await holdObject(bench);
  const deletion = record(bucketName("bucket"), 2, { isDeleted: true });
  await bench.drive(bench.node(1).records.apply([deletion]));
  await rewrite();
  for (const { records } of bench.nodes) assertEquals(records.find(held)?.isDeleted, false);
});

Deno.test("registers: an unconfirmed report of a deleted bucket deletes no object", async () => {
  const bench = new Bench(3);
  const { held, rewrite } = await holdObject(bench);
  let refusals = 2;
  bench.intercept(({ message }) => {
    if (message.kind === "record.write" && refusals-- > 0) throw new PeerFault("noBucket", "");
  });
  assertEquals((await assertRejects(() => rewrite())).code, "NoSuchBucket");
  assertEquals((await bench.drive(bench.node(1).quorum.find(held))).isDeleted, false);
});

for (const [nodes, stalls, attemptsExpected] of [[1, Infinity, 1], [3, 2, 3]]) {
  Deno.test(`registers: a stalled change is only slow in a cluster of ${nodes}`, async () => {
    const bench = new Bench(nodes);
    const { rewrite } = await holdObject(bench);
    let attempts = 0;
    const { answer } = await rewrite(() => bench.loop.sleep(attempts++ < stalls ? 60_000 : 0));
    assertEquals([answer, attempts], ["done", attemptsExpected]);
  });
}

Deno.test("the rollback of a refused write spares another writer's record", async () => {
  const other = { ...tombstone(NAME, versionAt(1)), isDeleted: false };
  let current;
  const registers = new Registers({
    quorum: {
      prepare: () => ({ current, isChosen: true, others: [] }),
      accept(record) {
        if (current !== undefined) return (current = record, []);
        current = other;
        throw new S3Error("NoSuchBucket");
      },
    },
    clock: new HybridClock(systemTimers, "0".repeat(40), { getValue() {}, async setValue() {} }),
    rules: { isBucketDeleted: () => false },
    membership: { epoch: 0 },
    timers: systemTimers,
    random: systemRandom,
  });
  await assertRejects(() => registers.change(NAME, [], () => ({ record: other })), S3Error);
  assertEquals(current.isDeleted, false);
});
