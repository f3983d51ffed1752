import { assertEquals, assertRejects } from "@std/assert";
import { storeSource } from "../../src/jobs/import/store_sink.ts";
import { FolderRestore } from "../../src/jobs/restore/folder_restore.ts";
import type { PastSource } from "../../src/jobs/replication/past/past_source.ts";
import { InPlace } from "../../src/jobs/restore/in_place.ts";
import { destinationOf } from "../../src/server/restore/destination.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { TempDir } from "../support/temp_dir.ts";

Deno.test("a restore in place never replaces a write that it has not seen", async () => {
  await using temp = await TempDir.make();
  const [address, path] = [{ bucket: "bkt", key: "a" }, `${temp.path}/bkt/a`];
  Deno.mkdirSync(`${temp.path}/bkt`);
  Deno.writeTextFileSync(path, "good");
  await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed" });
  await store.findBucket("bkt");
  using good = await storeSource(store).open(address);
  Deno.writeTextFileSync(path, "garbage");
  const output = new InPlace(destinationOf(store, temp.path), { bucket: "bkt", path: "", atMs: 1 });
  const step = await output.plan(good);
  Deno.writeTextFileSync(path, "a later edit");
  await assertRejects(() => step.write(new Response("good").body), Error, "changed during");
  assertEquals(await output.plan(good), undefined);
  assertEquals(Deno.readTextFileSync(path), "a later edit");
});

Deno.test("a copy with an overflowed queue replaces only what changed after the time", async () => {
  await using temp = await TempDir.make();
  const times = { good: 2000, garbage: 4000 };
  const open = async (name: string) => {
    const dataDir = `${temp.path}/${name}`;
    Deno.mkdirSync(`${dataDir}/bkt`, { recursive: true });
    for (const [key, seconds] of Object.entries(times)) {
      Deno.writeTextFileSync(`${dataDir}/bkt/${key}`, name);
      Deno.utimeSync(`${dataDir}/bkt/${key}`, seconds, seconds);
    }
    const store = await openFileStore({ dataDir, durability: "relaxed" });
    await store.findBucket("bkt");
    return store;
  };
  await using copy = await open("copy");
  await using store = await open("server");
  const source = {
    reachMs: 0,
    isComplete: true,
    listFolders: () => [],
    async *list() {
      for (const key of Object.keys(times)) {
        const info = await copy.head({ bucket: "bkt", key });
        yield { kind: "present", key, info, mtimeMs: 1, open: () => storeSource(copy).open(info) };
      }
    },
  } as unknown as PastSource;
  const request = { bucket: "bkt", path: "", atMs: 3_000_000, isDryRun: false };
  const output = new InPlace(destinationOf(store, `${temp.path}/server`), request);
  using restore = new FolderRestore({ request, output, emit: () => Promise.resolve() });
  const unsent = { keys: new Map(), hasOthers: true };
  await restore.readCopies([{ url: "copy", unsent, read: (use) => use(source) }]);
  const { replaced, account } = restore.finish();
  assertEquals([replaced, account.failed, account.notVerified], [1, 1, 1]);
  assertEquals(Deno.readTextFileSync(`${temp.path}/server/bkt/good`), "server");
});
