import { assertEquals, assertRejects } from "@std/assert";
import { nextTurn } from "../../../src/base/async/concurrency.ts";
import { encodeDocument } from "../../../src/copies/replication/format/reserved_objects.ts";
import { pastNameOf } from "../../../src/copies/replication/past/key_past.ts";
import {
  entryOf,
  findChangedKeys,
  findLosses,
  PastManifest,
} from "../../../src/copies/replication/past/past_manifest.ts";
import { Source } from "../../../src/copies/restore/sources/source.ts";

const origin = "origin";

function openStorage() {
  const objects = new Map<string, Uint8Array>();
  const storage = {
    objects,
    origin,
    onListed: () => {},
    read: (name: string) => Promise.resolve(objects.get(name)),
    write: (name: string, bytes: Uint8Array) => Promise.resolve(void objects.set(name, bytes)),
    delete: (name: string) => Promise.resolve(void objects.delete(name)),
    async *listNames(start: string) {
      await storage.onListed();
      yield* objects.keys().filter((name) => name.startsWith(start));
    },
    add(manifest: PastManifest, key: string, fromMs = 10, serial = 1, after = () => {}) {
      const past = { origin, key, serial, states: [{ fromMs }] };
      const write = () => storage.write(pastNameOf(key), encodeDocument(past)).then(after);
      return manifest.add(entryOf(past), write);
    },
    setHorizon: (horizonMs: number) =>
      storage.write("folders", encodeDocument({ origin, sinceMs: 0, horizonMs })),
    listPages: () => [...objects.keys().filter((name) => name.startsWith("past-manifest."))],
    listLost: async (prefix = "") =>
      (await findLosses(storage, prefix))?.records.map(([key]) => key),
  };
  return storage;
}

async function openListed(keys = ["a", "b"]) {
  const storage = openStorage();
  const state = {};
  const manifest = new PastManifest(state);
  await manifest.save(storage, 5);
  await storage.setHorizon(0);
  for (const key of keys) await storage.add(manifest, key);
  await manifest.save(storage, 10);
  return { storage, manifest, state };
}

const MANY = Array.from({ length: 2500 }, (_, at) => `many/${at}`);

Deno.test("a lost record is named until its last change expires", async () => {
  const { storage, manifest } = await openListed();
  assertEquals(await storage.listLost(), []);
  storage.objects.delete(pastNameOf("a"));
  assertEquals([await storage.listLost(), await storage.listLost("b")], [["a"], []]);
  // Neither a successor of the record, a compaction nor a scan hides the loss.
  await storage.add(manifest, "a", 20, 2);
  await manifest.save(storage, 20, true);
  await new PastManifest().save(storage, 30);
  assertEquals(await storage.listLost(), ["a"]);
  await storage.setHorizon(10);
  assertEquals(await storage.listLost(), []);
});

Deno.test("a change writes no page, and a compaction drops the expired pages", async () => {
  const { storage, manifest } = await openListed(MANY);
  const pages = storage.listPages();
  await storage.add(manifest, "many/2499", 20);
  await manifest.save(storage, 20);
  assertEquals([pages.length, storage.listPages()], [2, pages]);
  assertEquals(await findChangedKeys(storage, "many/", 15), new Set(["many/2499"]));
  assertEquals([(await findChangedKeys(storage, "", 5)).size, await storage.listLost()], [
    2500,
    [],
  ]);
  await storage.setHorizon(10);
  await manifest.save(storage, 30, true);
  assertEquals([(await findChangedKeys(storage, "", 5)).size, storage.listPages()], [1, []]);
});

Deno.test("an expiry during a check is no loss", async () => {
  const { storage, manifest } = await openListed(MANY);
  storage.onListed = async () => {
    storage.onListed = () => {};
    await storage.setHorizon(10);
    for (const key of MANY) storage.objects.delete(pastNameOf(key));
    await manifest.save(storage, 20, true);
  };
  assertEquals(await storage.listLost(), []);
});

Deno.test("the records of a crash and of a failed write are listed", async () => {
  const { storage, state } = await openListed();
  const saved = {};
  const crashed = new PastManifest(state, () => Promise.resolve(void Object.assign(saved, state)));
  await storage.add(crashed, "crash");
  const manifest = new PastManifest(saved);
  await manifest.save(storage, 20);
  await assertRejects(() => storage.add(manifest, "timeout", 20, 1, () => Promise.reject("late")));
  await assertRejects(() => manifest.add(["refused", 20, 1], () => Promise.reject("denied")));
  await manifest.save(storage, 20);
  for (const key of ["crash", "timeout"]) storage.objects.delete(pastNameOf(key));
  assertEquals([await storage.listLost(), saved], [["timeout", "crash"], { manifest: "current" }]);
});

for (const part of ["root", "page"]) {
  Deno.test(`a manifest that has lost its ${part} proves only later times`, async () => {
    const { storage, manifest } = await openListed(MANY);
    storage.objects.delete(part === "root" ? "past-manifest" : storage.listPages()[0]);
    assertEquals(await findLosses(storage), undefined);
    await manifest.save(storage, 20, true);
    const { sinceMs, followsLoss, records } = await findLosses(storage);
    assertEquals([sinceMs, followsLoss, records], [20, true, []]);
  });
}

Deno.test("the numbers of release 0.6.0 prove its past, or name the folders that lack records", async () => {
  // An odd generation means that an expiry was deleting records.
  for (const [records, generation, folders] of [[1, 0], [2, 0, ["a/"]], [2, 1]]) {
    const { storage } = await openListed(["a/1", "b/1", "b/2"]);
    storage.objects.delete("past-manifest");
    const counts = { "past/612f": records, "past/622f": 1 };
    const census = { origin, sinceMs: 3, orphansMs: 0, generation, records: counts };
    await storage.write("census", encodeDocument(census));
    const before = await findLosses(storage);
    assertEquals(before?.sinceMs, generation ? undefined : 3);
    assertEquals(before?.shortfall, folders && { folders, untilMs: Infinity });
    await new PastManifest().save(storage, 20);
    const after = await findLosses(storage);
    assertEquals(after.sinceMs, generation ? 20 : 3);
    assertEquals(after.shortfall, folders && { folders, untilMs: 20 });
    assertEquals(storage.objects.has("census"), false);
  }
});

Deno.test("a restore fails for the selected folders that lacked records at its time", async () => {
  const losses = { sinceMs: 0, records: [], shortfall: { folders: ["a/", "b/c/"], untilMs: 20 } };
  const check = async (path: string, atMs = 10) => {
    const source = new Source({ url: "/mirror" }, { bucket: "photos", path, atMs });
    source.reader = { record: { keepMs: 1 }, findLosses: () => losses };
    return (await source.checkRecords(atMs)).map((it) => `${it.outcome} ${it.subject}`).join();
  };
  assertEquals(await check(""), "failed photos/a/,failed photos/b/c/");
  assertEquals(await check("a/file"), "failed photos/a/");
  for (const path of ["b", "b/c/d/e"]) assertEquals(await check(path), "failed photos/b/c/");
  assertEquals([await check("a/x/"), await check("other"), await check("", 20)], ["", "", ""]);
});

Deno.test("a record is written only after the manifest has been stored as stale", async () => {
  const order = [];
  const save = () => nextTurn().then(() => order.push("state"));
  await new PastManifest({ manifest: "current" }, save).add(["a"], () => order.push("record"));
  assertEquals(order, ["state", "record"]);
});
