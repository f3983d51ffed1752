// Tags: soak

/** Tests the history of a key that three peers change concurrently, with random message delays. */

import { assert, assertEquals } from "@std/assert";
import { ignoreCodes } from "../../src/base/errors.ts";
import { infoOf } from "../../src/store/all_versions.ts";
import { bodyOf, META, NodeBench } from "../cluster/peers/node_bench.ts";
import { IS_EXHAUSTIVE } from "../support/exhaustive.ts";
import { LAST_RELEASE } from "../support/releases/last_release.ts";
import { findRelease } from "../support/releases/releases.ts";
import { SeededRandom } from "../support/seed.ts";
import { loadReleasedNode } from "./released_node.ts";

const NODES = [0, 1, 2];
const KEYS = [..."abcdefghijklmnopqrst"];
const DELAYS_MS = [0, 0, 0, 0, 1, 1, 2, 5, 20, 80];
const MASTER_KEYS = ["old", "new"].map((name, at) => ({
  name,
  bytes: new Uint8Array(32).fill(at),
}));
const TAGGING = { id: "r", target: "hook", events: ["ObjectTagging:*"], prefix: "", suffix: "" };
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
  raceOnNoncurrent(30 * SEEDS, holdOrDelete));

const previous = await findRelease(LAST_RELEASE);

for (const [old, role] of [[0, "deletes"], [1, "holds"]]) {
  Deno.test(`of a legal hold and a deletion, one succeeds if the last release ${role}`, {
    ignore: previous === undefined,
  }, async () => {
    const classes = { [old]: await loadReleasedNode(previous) };
    await raceOnNoncurrent(6 * SEEDS, holdOrDelete, { classes });
  });
}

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

Deno.test("a retried release of a legal hold does not undo a later hold among other updates", () =>
  raceOnNoncurrent(2 * SEEDS, async ([first, second, third], target, pause) => {
    const hold = (store, isHeld) => store.update(target, { lock: { isHeld } });
    const isHeld = async (store) => (await store.head(target)).meta.lock?.isHeld === true;
    const holdAgain = async () => {
      while (await isHeld(second)) await pause();
      await hold(second, true);
    };
    const tag = async () => {
      for (const count of "123") {
        await pause().then(() => third.update(target, { tags: { count } }));
      }
    };
    await hold(first, true);
    await Promise.all([hold(first, false), holdAgain(), tag()]);
    const { lock, tags } = (await third.head(target)).meta;
    assertEquals([lock.isHeld, tags], [true, { count: "3" }], target.key);
  }));

Deno.test("a refused retention is never visible", () =>
  raceOnNoncurrent(4 * SEEDS, async ([first, second, third], target, pause) => {
    const short = 2 ** 45;
    const long = 2 ** 46;
    const retain = (store, untilMs) => () =>
      store.update(target, { lock: { retention: { mode: "COMPLIANCE", untilMs } } });
    const seen = new Set();
    const [isAccepted] = await observing(
      Promise.all([
        succeeds(pause, retain(first, short), "AccessDenied"),
        pause().then(retain(second, long)),
      ]),
      async () => seen.add((await third.head(target)).meta.lock?.retention.untilMs),
    );
    assert(seen.has(long) && (isAccepted || !seen.has(short)), target.key);
  }));

Deno.test("each of three racing updates queues one event", () =>
  raceOnNoncurrent(2 * SEEDS, async (stores, target, pause) => {
    await Promise.all(stores.map(async (store, node) => {
      await pause();
      await store.update(target, { tags: { node: `${node}` } });
    }));
    const [{ index }] = stores;
    const events = await index.listEvents({ bucket: "bucket", target: "hook" }, 9);
    assertEquals(events.length, stores.length, target.key);
    await index.removeEvents(events);
  }, { settings: { notification: JSON.stringify([TAGGING]) } }));

Deno.test("a version stays deleted after either of two deletions, despite an update", () =>
  raceOnNoncurrent(10 * SEEDS, async ([first, second, third], target, pause) => {
    const remove = async (store) => {
      await pause();
      await store.delete(target);
      await observing(pause().then(pause), async () => {
        assertEquals(await store.index.find(target), undefined, target.key);
      });
    };
    const tag = () => third.update(target, { tags: { a: "b" } });
    await Promise.all([remove(first), remove(second), succeeds(pause, tag, "NoSuchVersion")]);
  }));

Deno.test("of an abort and a completion that race, exactly one succeeds", () =>
  raceOnNoncurrent(2 * SEEDS, async ([first, second, third], { bucket, key }, pause) => {
    const { uploadId } = await first.createUpload({ bucket, key, meta: META });
    const upload = { bucket, key, uploadId };
    const body = bodyOf(new Uint8Array(3));
    const part = await first.putPart({ ...upload, number: 1, sizeHint: 3, body, finalize() {} });
    const complete = () => first.completeUpload({ ...upload, parts: [part] });
    const [isAborted, isCompleted] = await Promise.all([
      succeeds(() => pause().then(pause), () => second.abortUpload(upload), "NoSuchUpload"),
      succeeds(pause, complete, "NoSuchUpload"),
    ]);
    const exists = (await third.head({ bucket, key })).size === 3;
    assertEquals({ isAborted, isCompleted }, { isAborted: !exists, isCompleted: exists }, key);
  }));

Deno.test("a rekeying, an update and a promotion of one version all take effect", () =>
  raceOnNoncurrent(4 * SEEDS, async ([first, second, third], { bucket, key }, pause) => {
    const put = async (store, bytes) => {
      const content = { body: bodyOf(bytes), encryption: { kind: "AES256" }, finalize: () => META };
      await store.put({ bucket, key, ...content });
      return { bucket, key, versionId: (await store.head({ bucket, key })).versionId };
    };
    const bytes = new Uint8Array(key.length % 2 === 0 ? 9 : 5_000).fill(7);
    const target = await put(second, bytes);
    const current = await put(second, bytes.slice(1));
    await Promise.all([
      pause().then(() => first.rekey(target, "old")),
      pause().then(() => second.update(target, { tags: { a: "b" } })),
      pause().then(pause).then(() => third.delete(current)),
    ]);
    using object = await third.open(target);
    const { encryption, tags } = object.info.meta;
    assertEquals([encryption.keyId, tags], ["new", { a: "b" }], key);
    const body = object.body(undefined);
    const chunks = body instanceof Uint8Array ? [body] : await Array.fromAsync(body);
    assertEquals(chunks.flatMap((chunk) => [...chunk]), [...bytes], key);
  }));

Deno.test("the null version is always found while a write replaces it", async () => {
  await using bench = await NodeBench.open(NODES.length, { gossipIntervalMs: 30_000 });
  const random = new SeededRandom(1);
  const { store } = bench.node(1);
  const keys = Array.from({ length: 2 * SEEDS }, (_, count) => `key ${count}`);
  await bench.createBucket(0);
  for (const versioning of ["Enabled", "Suspended"]) {
    for (const key of keys) await bench.put(0, key, "an earlier version");
    await bench.drive(store.updateBucket("bucket", { versioning }));
  }
  bench.gate = async () => void await bench.loop.sleep(random.pick(DELAYS_MS));
  for (const key of keys) {
    const read = () => store.head({ bucket: "bucket", key, versionId: "null" });
    await bench.drive(observing(bench.putting(0, key, new Uint8Array(3)), read));
  }
});

async function holdOrDelete([first, second, third], target, pause): Promise<void> {
  const [isDeleted, isHeld] = await Promise.all([
    succeeds(pause, () => first.delete(target), "AccessDenied"),
    succeeds(pause, () => second.update(target, { lock: { isHeld: true } }), "NoSuchVersion"),
  ]);
  const exists = await third.index.find(target) !== undefined;
  assertEquals({ isDeleted, isHeld }, { isDeleted: !exists, isHeld: exists }, target.key);
}

function succeeds(pause, request, refusal: string): Promise<boolean> {
  return pause().then(request).then(() => true, ignoreCodes(refusal)).then(Boolean);
}

/** Repeats `observe` while the work runs, and once afterwards. */
async function observing<T>(work: Promise<T>, observe: () => Promise<unknown>): Promise<T> {
  let isOver = false;
  const repeat = async () => {
    while (!isOver) await observe();
    await observe();
  };
  const [result] = await Promise.all([work.finally(() => isOver = true), repeat()]);
  return result;
}

/**
 * Calls `run` with the three stores for each of many noncurrent versions that can be locked. The
 * second node encrypts with the old master key, and the others with the new one.
 */
async function raceOnNoncurrent(races: number, run, { settings, classes } = {}): Promise<void> {
  await using bench = new NodeBench({ gossipIntervalMs: 30_000 });
  for (const node of NODES) {
    const encryptionKeys = node === 1 ? MASTER_KEYS : MASTER_KEYS.toReversed();
    await bench.start(node, { encryptionKeys }, classes?.[node]);
  }
  await bench.ready();
  const random = new SeededRandom(1);
  const stores = NODES.map((node) => bench.node(node).store);
  const [first] = stores;
  await bench.createBucket(0);
  const locking = { versioning: "Enabled", settings: { lock: "{}", ...settings } };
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
