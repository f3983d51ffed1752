// Tags: soak

/** Tests the history of a key that three peers change at once, with random message delays. */

import { assertEquals } from "@std/assert";
import { ignoreCodes } from "../../src/base/errors.ts";
import { infoOf } from "../../src/store/all_versions.ts";
import { NodeBench } from "../cluster/peers/node_bench.ts";
import { IS_EXHAUSTIVE } from "../support/exhaustive.ts";
import { SeededRandom } from "../support/seed.ts";

const NODES = [0, 1, 2];
const KEYS = [..."abcdefghijklmnopqrst"];
const DELAYS_MS = [0, 0, 0, 0, 1, 1, 2, 5, 20, 80];
/** Some interleavings occur for only one key in a thousand. */
const SEEDS = IS_EXHAUSTIVE ? 200 : 50;

for (let seed = 1; seed <= SEEDS; seed++) {
  Deno.test(`racing peers keep versions in order, and delete each once, seed ${seed}`, async () => {
    await using bench = await NodeBench.open(NODES.length, { gossipIntervalMs: 30_000 });
    const random = new SeededRandom(seed);
    await bench.createBucket(0);
    for (const key of KEYS) await bench.put(0, key, "the null version");
    await bench.drive(bench.node(0).store.updateBucket("bucket", { versioning: "Enabled" }));
    bench.gate = async () => void await bench.loop.sleep(random.pick(DELAYS_MS));
    for (const key of KEYS) await bench.drive(race(bench, random, key));
  });
}

Deno.test("of a legal hold and a deletion that race, exactly one succeeds", () =>
  raceOnNoncurrent(30 * SEEDS, async ([first, second, third], target, pause) => {
    const succeeds = (request, refusal) =>
      pause().then(request).then(() => true, ignoreCodes(refusal)).then(Boolean);
    const [isDeleted, isHeld] = await Promise.all([
      succeeds(() => first.delete(target), "AccessDenied"),
      succeeds(() => second.update(target, { lock: { isHeld: true } }), "NoSuchVersion"),
    ]);
    const exists = await third.index.find(target) !== undefined;
    assertEquals({ isDeleted, isHeld }, { isDeleted: !exists, isHeld: exists }, target.key);
  }));

Deno.test("a legal hold stays if it is set again while its release is still running", () =>
  raceOnNoncurrent(6 * SEEDS, async ([first, second, third], target, pause) => {
    const hold = (store, isHeld) => store.update(target, { lock: { isHeld } });
    const isHeld = async (store) => (await store.head(target)).meta.lock?.isHeld === true;
    const holdAgain = async () => {
      while (await isHeld(second)) await pause();
      await hold(second, true);
    };
    await hold(first, true);
    await Promise.all([hold(first, false), holdAgain()]);
    assertEquals(await isHeld(third), true, target.key);
  }));

/** Calls `run` with the three stores for each of many noncurrent versions that can be locked. */
async function raceOnNoncurrent(races: number, run): Promise<void> {
  await using bench = await NodeBench.open(NODES.length, { gossipIntervalMs: 30_000 });
  const random = new SeededRandom(1);
  const stores = NODES.map((node) => bench.node(node).store);
  const [first] = stores;
  await bench.createBucket(0);
  const locking = { versioning: "Enabled", settings: { lock: "{}" } };
  await bench.drive(first.updateBucket("bucket", locking));
  for (let count = 0; count < races; count++) {
    const key = `key ${count}`;
    bench.gate = () => undefined;
    await bench.put(0, key, "noncurrent");
    const { versionId } = await bench.drive(first.head({ bucket: "bucket", key }));
    await bench.put(0, key, "current");
    const target = { bucket: "bucket", key, versionId };
    bench.gate = async () => void await bench.loop.sleep(random.pick(DELAYS_MS));
    await bench.drive(run(stores, target, () => bench.loop.sleep(random.below(20))));
  }
}

async function race(bench: NodeBench, random: SeededRandom, key: string): Promise<void> {
  const remove = (node: number, versionId?: string) =>
    bench.node(node).store.delete({ bucket: "bucket", key, versionId });
  const list = async () => {
    const query = { prefix: key, delimiter: "", after: undefined, limit: 99 };
    return (await bench.node(random.pick(NODES)).store.listVersions("bucket", query)).entries;
  };
  const idOf = (entry) => infoOf(entry).versionId;

  await Promise.all(NODES.map(async (node) => {
    await bench.loop.sleep(random.below(40));
    await (random.oneIn(3) ? bench.putting(node, key, new Uint8Array(3)) : remove(node));
  }));
  const entries = await list();
  assertEquals(entries.map((it) => idOf(it) === "null"), [false, false, false, true], "the order");

  const tagged = { bucket: "bucket", key, versionId: "null" };
  await Promise.all([
    bench.loop.sleep(random.below(40)).then(() => remove(0, "null")),
    bench.node(1).store.update(tagged, { tags: { a: "b" } }).catch(ignoreCodes("NoSuchVersion")),
  ]);
  entries.pop();
  assertEquals((await list()).map(idOf), entries.map(idOf), "the versions after one deletion");

  const reported = [];
  await Promise.all(NODES.map(async (node) => {
    for (const ids = entries.map(idOf); ids.length > 0;) {
      const [id] = ids.splice(random.below(Math.min(2, ids.length)), 1);
      if ((await remove(node, id)).isMarker) reported.push(id);
    }
  }));
  assertEquals(await list(), [], "the remaining versions");
  const markers = entries.filter(({ kind }) => kind === "marker").map(idOf);
  assertEquals(reported.sort(), markers.sort(), `${reported.length} of ${markers.length} markers`);
}
