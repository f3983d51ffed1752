import { assertEquals, assertRejects } from "@std/assert";
import { storeSource } from "../../src/jobs/import/store_sink.ts";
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
