/** Tests the versions of keys that both a cluster and a snapshot of its first node have changed. */

import { assert, assertEquals } from "@std/assert";
import { malformed } from "../../../src/cluster/transport/message_fields.ts";
import { infoOf } from "../../../src/store/all_versions.ts";
import { SeededRandom } from "../../support/seed.ts";
import { contactOf } from "./bench.ts";
import { bodyOf, META, NodeBench } from "./node_bench.ts";

const OPTIONS = {
  origin: { directory: "a", settings: "" },
  tombstoneAgeMs: 20_000,
  gcGraceMs: 20_000,
};
const bucket = "bucket";
const EMPTY_MD5 = "d41d8cd98f00b204e9800998ecf8427e";
/** Returns a body that is large enough to be stored in a block. */
const bodyFor = (text: string) => text.padEnd(5_000);

/** Makes changes through any node, and remembers the versions that must survive them. */
class History {
  /** The id and text of each key's versions, newest first. A delete marker has no text. */
  readonly #versions = new Map<string, [string, string | undefined][]>();

  constructor(readonly bench: NodeBench) {}

  async put(index: number, key: string, text: string): Promise<string> {
    const bytes = new TextEncoder().encode(bodyFor(text));
    const request = { bucket, key, body: bodyOf(bytes), sizeHint: bytes.length, seal: () => META };
    const { versionId = "null" } = await this.bench.drive(this.#store(index).put(request));
    this.#versions.getOrInsert(key, []).unshift([versionId, text]);
    await this.bench.sleep(10);
    return versionId;
  }

  async addMarker(index: number, key: string): Promise<void> {
    const { versionId } = await this.bench.drive(this.#store(index).delete({ bucket, key }));
    this.#versions.get(key).unshift([versionId, undefined]);
  }

  async remove(index: number, key: string, versionId: string): Promise<void> {
    await this.bench.drive(this.#store(index).delete({ bucket, key, versionId }));
    this.#versions.set(key, this.#versions.get(key).filter(([id]) => id !== versionId));
  }

  async enable(index: number): Promise<void> {
    await this.bench.drive(this.#store(index).updateBucket(bucket, { versioning: "Enabled" }));
  }

  async check(index: number): Promise<void> {
    const { bench } = this;
    for (const [key, versions] of this.#versions) {
      const query = { prefix: key, limit: 100 };
      const { entries } = await bench.drive(this.#store(index).listVersions(bucket, query));
      assertEquals(entries.map((each) => infoOf(each).versionId), versions.map(([id]) => id), key);
      for (const [id, text] of versions) {
        if (text !== undefined) assertEquals(await bench.get(index, key, id), bodyFor(text));
      }
      const current = await bench.get(index, key).catch(({ code }) => code);
      assertEquals(current.trim(), versions[0]?.[1] ?? "NoSuchKey", key);
    }
  }

  #store(index: number) {
    return this.bench.node(index).store;
  }
}

async function restart(bench: NodeBench, content = bench.content(0)): Promise<void> {
  await bench.drive(bench.node(0)[Symbol.asyncDispose]());
  bench.contents[0] = content;
  await bench.start(0, { random: new SeededRandom(bench.loop.events) });
}

/** Grows a lone node to three, and then lets its earlier snapshot serve apart from the others. */
async function split(bench: NodeBench): Promise<void> {
  const snapshot = bench.content(0).snapshot();
  for (const index of [1, 2]) await bench.start(index);
  await bench.ready();
  await bench.sleep(5_000);
  bench.isolate(0);
  await restart(bench, snapshot);
  await bench.ready();
  await bench.sleep(70_000);
}

async function openVersioned(): Promise<History> {
  const history = new History(await NodeBench.open(1, OPTIONS));
  await history.bench.createBucket(0);
  await history.enable(0);
  return history;
}

async function uploadOnBothSides(history: History): Promise<void> {
  const orders = { a: [0, 1], b: [1, 0], c: [0, 1, 0, 0, 1, 1], d: [1, 0, 1, 1, 0, 0], e: [0] };
  for (const [key, sides] of Object.entries(orders)) {
    for (const [turn, side] of sides.entries()) await history.put(side, key, key + turn);
  }
}

async function healAndCheck(history: History): Promise<void> {
  history.bench.heal();
  await history.bench.sleep(90_000);
  for (const index of [0, 1]) await history.check(index);
  assertEquals(history.bench.faults, []);
}

Deno.test("the versions of a snapshot and of its cluster all survive, in their order", async () => {
  const history = await openVersioned();
  await using bench = history.bench;
  for (const key of ["c", "d"]) await history.put(0, key, "inherited");
  await split(bench);
  await uploadOnBothSides(history);
  for (const [key, sides] of [["f", [1, 0]], ["g", [0, 1]]]) {
    for (const side of sides) await history.put(side, key, key + side);
    await history.addMarker(sides[1], key);
  }
  await healAndCheck(history);
  bench.isolate(0);
  await history.check(2);
});

for (const awayMs of [0, 60_000]) {
  Deno.test(`only the cluster deletes versions that both sides had, after ${awayMs} ms`, async () => {
    const history = await openVersioned();
    await using bench = history.bench;
    const ids = {};
    for (const key of "abcdef") ids[key] = await history.put(0, key, "inherited");
    await split(bench);
    const { store } = bench.node(0);
    for (const key of "abef") await history.remove(1, key, ids[key]);
    await history.put(0, "a", "alone");
    await history.put(1, "b", "cluster");
    for (const key of "bef") await bench.drive(store.update({ bucket, key }, { tags: { a: "b" } }));
    await history.put(0, "f", "alone");
    for (const key of ["c", "d"]) {
      await bench.drive(store.delete({ bucket, key, versionId: ids[key] }));
    }
    await history.put(0, "c", "alone");
    await bench.sleep(awayMs);
    await healAndCheck(history);
    await history.put(1, "d", "later");
    await history.check(1);
  });
}

for (const side of [0, 1]) {
  Deno.test(`versions survive if only node ${side} has enabled versioning`, async () => {
    await using bench = await NodeBench.open(1, OPTIONS);
    const history = new History(bench);
    await bench.createBucket(0);
    await split(bench);
    await history.enable(side);
    for (const index of [side, side, 1 - side]) await history.put(index, "a", `a${index}`);
    for (const index of [1 - side, side]) await history.put(index, "b", `b${index}`);
    await healAndCheck(history);
  });
}

for (const kind of ["record.names", "record.changes", "record.read", "record.write"]) {
  Deno.test(`versions survive new uploads and a crash of the snapshot at ${kind}`, async () => {
    const history = await openVersioned();
    await using bench = history.bench;
    await split(bench);
    await uploadOnBothSides(history);
    let isMet = false;
    bench.gate = (from, _to, message) => {
      if (from !== 0 || message.kind !== kind) return;
      isMet = true;
      return new Promise(() => {});
    };
    bench.heal();
    await bench.loop.runUntil(() => isMet, bench.loop.nowMs + 60_000);
    assert(isMet);
    const crashed = bench.content(0).snapshot();
    bench.isolate(0);
    bench.gate = () => undefined;
    await restart(bench, crashed);
    for (const key of ["b", "e"]) await history.put(1, key, "meanwhile");
    await healAndCheck(history);
  });
}

Deno.test("the versions in a data directory of another cluster join those of the same key", async () => {
  const history = new History(await NodeBench.open(1));
  await using bench = history.bench;
  await bench.start(1, { bootstrap: [] });
  await bench.start(2);
  await bench.ready();
  for (const index of [0, 1]) {
    await bench.createBucket(index);
    await history.enable(index);
  }
  await uploadOnBothSides(history);
  bench.contents[3] = bench.content(0).snapshot();
  // Only a release before 0.6.0, which has no merge guard, admits such a node.
  bench.gate = (_from, _to, { kind }) => {
    if (kind === "cluster.buckets") throw malformed("the member that sends it");
  };
  await bench.drive((await bench.start(3, { bootstrap: [contactOf(1).address] })).ready);
  await history.check(1);
});

Deno.test("the undelivered events of both sides survive, and a delivery revives nothing", async () => {
  const history = await openVersioned();
  await using bench = history.bench;
  const queue = { bucket, target: "hook" };
  const index = (node) => bench.node(node).store.index;
  const putWithEvent = (node, key, text) =>
    bench.drive(
      index(node).change({ bucket, key }, (_, { versionId, timeMs: modifiedMs }) => {
        const info = { bucket, key, versionId, modifiedMs, size: 0, etag: EMPTY_MD5, meta: META };
        const blob = { blocks: [], inline: new Uint8Array(), heldSince: bench.timers.elapsed() };
        const change = { add: { kind: "object", info, blob }, events: [{ target: "hook", text }] };
        return { change, answer: versionId };
      }),
    );
  const versionId = await putWithEvent(0, "deleted", "inherited");
  await split(bench);
  await bench.drive(bench.node(1).store.delete({ bucket, key: "deleted", versionId }));
  for (const node of [0, 1]) {
    await bench.drive(
      index(node).removeEvents(await bench.drive(index(node).listEvents(queue, 9))),
    );
  }
  for (const [node, key] of [[0, "a"], [1, "a"], [1, "b"], [0, "b"]]) {
    await putWithEvent(node, key, key + node);
  }
  await bench.sleep(60_000);
  await healAndCheck(history);
  const events = await bench.drive(index(1).listEvents(queue, 9));
  assertEquals(events.map(({ text }) => text), ["a0", "a1", "b1", "b0"]);
  assertEquals(await bench.get(1, "deleted").catch(({ code }) => code), "NoSuchKey");
});

for (const awayMs of [0, 60_000]) {
  Deno.test(`a snapshot's uploads bring back a bucket that was deleted ${awayMs} ms ago`, async () => {
    await using bench = await NodeBench.open(1, OPTIONS);
    await bench.createBucket(0);
    await bench.put(0, "deleted", "inherited");
    await bench.drive(bench.node(0).store.updateBucket(bucket, { acl: "public-read" }));
    await split(bench);
    const { store } = bench.node(1);
    await bench.drive(store.delete({ bucket, key: "deleted" }));
    await bench.drive(store.deleteBucket(bucket));
    const history = new History(bench);
    await history.put(0, "a", "alone");
    await bench.sleep(awayMs);
    await healAndCheck(history);
    const { entries } = await bench.drive(
      store.list(bucket, { prefix: "", delimiter: "", after: { kind: "start" }, limit: 9 }),
    );
    assertEquals(entries.length, 1);
    assertEquals((await bench.drive(store.findBucket(bucket))).acl, "private");
  });
}

Deno.test("a bucket that a snapshot has created does not replace the cluster's settings", async () => {
  const history = new History(await NodeBench.open(1, OPTIONS));
  await using bench = history.bench;
  await split(bench);
  await bench.createBucket(1);
  await history.enable(1);
  await history.put(1, "a", "cluster");
  await bench.createBucket(0);
  await history.put(0, "a", "alone");
  await healAndCheck(history);
  assertEquals((await bench.drive(bench.node(1).store.findBucket(bucket))).versioning, "Enabled");
});
