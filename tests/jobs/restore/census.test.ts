import { assertEquals } from "@std/assert";
import { encodeDocument } from "../../../src/jobs/replication/format/reserved_objects.ts";
import {
  acceptLoss,
  Census,
  checkCensus,
  findLoss,
} from "../../../src/jobs/replication/past/census.ts";
import { pastNameOf } from "../../../src/jobs/replication/past/key_past.ts";

function openStorage() {
  const objects = new Map<string, Uint8Array>();
  const storage = {
    objects,
    origin: "origin",
    onListed: () => {},
    read: (name: string) => Promise.resolve(objects.get(name)),
    write: (name: string, bytes: Uint8Array) => Promise.resolve(void objects.set(name, bytes)),
    delete: (name: string) => Promise.resolve(void objects.delete(name)),
    async *listNames(start: string) {
      await storage.onListed();
      yield* objects.keys().filter((name) => name.startsWith(start));
    },
    listSaved: () => objects.keys().filter((name) => name.startsWith("versions/")),
    add: (census: Census, key: string) =>
      census.add(pastNameOf(key), () => storage.write(pastNameOf(key), new Uint8Array())),
    setHorizon: (horizonMs: number) =>
      storage.write("folders", encodeDocument({ origin: "origin", horizonMs })),
  };
  return storage;
}

async function openCounted() {
  const [storage, census] = [openStorage(), new Census()];
  await census.save(storage, 10);
  await storage.setHorizon(0);
  for (const key of ["a", "b"]) await storage.add(census, key);
  await census.save(storage, 10);
  return { storage, census };
}

Deno.test("neither a new record nor a new count hides a lost record", async () => {
  const { storage, census } = await openCounted();
  assertEquals(await checkCensus(storage, "", 0), undefined);
  storage.objects.delete(pastNameOf("a"));
  await storage.add(census, "c");
  await census.save(storage, 20);
  assertEquals(await checkCensus(storage, "", 15), "short");
  await new Census().recount(storage, 30);
  assertEquals([await checkCensus(storage, "", 29), await checkCensus(storage, "", 30)], [
    "uncounted",
    undefined,
  ]);
});

Deno.test("a past that has no census is proved only from its first count", async () => {
  const { storage } = await openCounted();
  storage.objects.delete("census");
  assertEquals(await checkCensus(storage, "", 15), "uncounted");
  await new Census().save(storage, 20);
  assertEquals(await checkCensus(storage, "", 15), "uncounted");
  assertEquals(await checkCensus(storage, "", 20), undefined);
});

for (const isInterrupted of [false, true]) {
  Deno.test(`an ${isInterrupted ? "interrupted" : "entire"} expiry is no loss`, async () => {
    const { storage, census } = await openCounted();
    await census.subtract(storage, pastNameOf("a"));
    storage.objects.delete(pastNameOf("a"));
    await (isInterrupted ? new Census().save(storage, 20) : census.recount(storage, 20));
    assertEquals(await checkCensus(storage, "", 6), undefined);
    storage.objects.delete(pastNameOf("b"));
    await new Census().save(storage, 30);
    assertEquals(await checkCensus(storage, "", 6), "short");
  });
}

Deno.test("an expiry during a listing is no loss", async () => {
  const { storage, census } = await openCounted();
  storage.onListed = async () => {
    storage.onListed = () => {};
    await census.subtract(storage, pastNameOf("a"));
    storage.objects.delete(pastNameOf("a"));
    await census.recount(storage, 20);
  };
  assertEquals(await checkCensus(storage, "", 6), undefined);
  await census.subtract(storage, pastNameOf("b"));
  storage.objects.delete(pastNameOf("b"));
  assertEquals(await Promise.all([checkCensus(storage, "", 6), findLoss(storage, {})]), [
    "uncounted",
    "expiring",
  ]);
});

Deno.test("an interrupted expiry on a full target is no loss", async () => {
  const [{ storage }, state] = [await openCounted(), { records: 2 }];
  const { write } = storage;
  storage.write = () => Promise.reject(new Error("full"));
  await new Census(state).subtract(storage, pastNameOf("a"));
  storage.objects.delete(pastNameOf("a"));
  assertEquals(await findLoss(storage, state), undefined);
  storage.write = write;
  await new Census(state).save(storage, 20);
  assertEquals(await findLoss(storage, state), undefined);
});

Deno.test("a crash right after the write of a record causes a recount", async () => {
  const [{ storage }, state, saved] = [await openCounted(), {}, {}];
  await storage.add(
    new Census(state, () => Promise.resolve(void Object.assign(saved, state))),
    "c",
  );
  await new Census(saved).save(storage, 20);
  storage.objects.delete(pastNameOf("c"));
  assertEquals(await checkCensus(storage, "", 0), "short");
});

for (const isRecounted of [false, true]) {
  Deno.test(`a ${isRecounted ? "recounted" : "new"} loss lasts until it is accepted`, async () => {
    const { storage, census } = await openCounted();
    await storage.add(census, "x/y/z");
    await census.save(storage, 20);
    storage.objects.delete(pastNameOf("x/y/z"));
    if (isRecounted) await census.recount(storage, 30);
    assertEquals(await findLoss(storage, {}, 29), { records: 1, folders: ["x/y/"] });
    if (isRecounted) assertEquals(await findLoss(storage, {}, 30), undefined);
    await storage.add(census, "c");
    await acceptLoss(storage, 40);
    await census.save(storage, 50);
    assertEquals(await findLoss(storage, {}), undefined);
    assertEquals(await checkCensus(storage, "", 40), undefined);
    storage.objects.delete(pastNameOf("c"));
    assertEquals(await findLoss(storage, {}), { records: 1, folders: [""] });
  });
}

Deno.test("a count finds the records of a crash, and counts no concurrent one twice", async () => {
  const [{ storage, census: crashed }, census] = [await openCounted(), new Census()];
  await storage.add(crashed, "c");
  storage.onListed = () => storage.add(census, "d");
  await census.recount(storage, 20);
  storage.onListed = () => {};
  await census.save(storage, 20);
  assertEquals(await checkCensus(storage, "", 0), undefined);
  storage.objects.delete(pastNameOf("c"));
  assertEquals(await checkCensus(storage, "", 0), "short");
});

Deno.test("a loss concerns only the paths that are counted with the record", async () => {
  const { storage, census } = await openCounted();
  for (const key of ["x/y/z/lost", "x/y/kept", "x/other/a", "xx/a"]) await storage.add(census, key);
  await census.save(storage, 20);
  storage.objects.delete(pastNameOf("x/y/z/lost"));
  const paths = ["", "x", "x/", "x/y", "x/y/z", "x/y/z/lost", "a", "xx", "x/other", "x/file"];
  const found = await Array.fromAsync(paths, (path) => checkCensus(storage, path, 15));
  assertEquals(paths.filter((_, at) => found[at] === "short"), paths.slice(0, 6));
});
