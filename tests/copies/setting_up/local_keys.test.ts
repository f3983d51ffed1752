/** Tests the listing that spares the lookups of a target's keys. */

import { assertEquals } from "@std/assert";
import { BucketDestination } from "../../../src/copies/replication/bucket/bucket_destination.ts";
import { withoutListed } from "../../../src/copies/replication/format/local_keys.ts";
import { MirrorContents } from "../../../src/copies/replication/mirror/mirror_contents.ts";
import { MirrorDestination } from "../../../src/copies/replication/mirror/mirror_destination.ts";
import { openLocalBucket } from "../../support/stores/local_bucket.ts";
import { openTemporaryStore } from "../../support/stores/temporary_store.ts";

Deno.test("a listing dismisses existing keys in any order, but no key without a file", async () => {
  let folder = "";
  await using temporary = await openTemporaryStore((dataDir) => {
    Deno.mkdirSync(folder = `${dataDir}/photos`);
    for (const key of "abcde") Deno.writeTextFileSync(`${folder}/${key}`, key);
    return {};
  });
  const remaining = (...keys: string[]) => withoutListed(temporary.store, "photos", "", keys);
  // The first key only marks the start of the listing.
  assertEquals(await remaining("e", "bb", "c", "a", "", "b"), ["bb", "a", ""]);
  Deno.removeSync(`${folder}/c`);
  assertEquals(await remaining("a", "b", "c", "d", "e"), ["a", "c"]);
  assertEquals(await remaining(), []);
});

Deno.test("a listing that omits a key does not make its copy extra", async () => {
  await using source = await openLocalBucket();
  await using copy = await openLocalBucket();
  const { store, bucket } = source;
  const keys = ["a", "b", "extra"];
  for (const key of keys) await copy.put(key, key);
  for (const key of ["a", "b"]) await source.put(key, key);
  store.list = () => Promise.resolve({ entries: [] });
  const remote = { listPage: () => ({ objects: keys.map((key) => ({ key })) }), head: () => ({}) };
  const mirror = { syncBucket() {}, disk: { use: (work) => work(new MirrorContents(copy, "")) } };
  const destinations = [
    new BucketDestination(store, { bucket }, remote),
    new MirrorDestination({ store, mirror, bucket }),
  ];
  for (const it of destinations) {
    assertEquals((await it.findExtras({ prefix: "", covers: () => true })).keys, ["extra"]);
  }
});
