import { assertEquals, assertRejects } from "@std/assert";
import { mirrorKey } from "../../../src/copies/replication/mirror/mirror_key.ts";
import { readVersions } from "../../../src/copies/replication/format/local_keys.ts";
import { flipByte } from "../../support/disks/flip_byte.ts";
import { openLocalBucket } from "../../support/stores/local_bucket.ts";

const refuse = () => Promise.reject(new Error("refused"));

/** Returns a key with two versions, and a mirror of it that only records its changes. */
async function openKey() {
  const local = await openLocalBucket({ versioning: "Enabled" });
  const { store: source, bucket } = local;
  const changes = [];
  const address = { bucket, key: "a" };
  const old = await local.put("a", "old");
  const current = await local.put("a", "current");
  const copies = new Map(await readVersions(source, address, true));
  const mirror = {
    readVersions: () => copies,
    addObject: ({ versionId }) => changes.push(["add", versionId]),
    applyChange: (_, { remove }) => changes.push(["remove", remove]),
  };
  const options = { source, mirror, isVersioned: true, read: () => [] };
  const run = (more = {}) => mirrorKey(address, { ...options, ...more });
  return { ...local, old, current, copies, changes, mirror, run };
}

Deno.test("a mirror drops an absent version only if a deletion names it", async () => {
  await using key = await openKey();
  await key.store.delete(key.old);
  await key.run();
  assertEquals(key.changes, []);
  await key.run({ isDeleted: () => true });
  assertEquals(key.changes, [["remove", key.old.versionId]]);
});

Deno.test("a mirror writes its past first, then adds versions, and deletes last", async () => {
  await using key = await openKey();
  await key.store.delete(key.old);
  await key.put("a", "new");
  await assertRejects(() => key.run({ isDeleted: () => true, keep: refuse }), Error, "refused");
  key.mirror.addObject = refuse;
  await assertRejects(() => key.run({ isDeleted: () => true }), Error, "refused");
  assertEquals(key.changes, []);
});

Deno.test("a mirror keeps its copy of a later version whose original is damaged", async () => {
  await using key = await openKey();
  key.copies.delete(key.old.versionId);
  await key.store.index.tree.flush();
  await flipByte(`${key.dataDir}/${key.bucket}/a`, 0);
  await key.store.index.integrity.uncache(key.current);
  await assertRejects(() => key.run(), Error, "do not match");
  assertEquals(key.changes, []);
});
