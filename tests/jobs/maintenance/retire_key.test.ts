import { assertEquals } from "@std/assert";
import { retireKey } from "../../../src/jobs/maintenance/retire_key.ts";
import { BUCKET, createBucket, PLAIN_META, put } from "../../contract/object_store/support.ts";
import { changedStore, openMemoryStore } from "../../support/stores/memory_store.ts";

Deno.test("a master key stays in use while anything that may need it is left", async () => {
  const store = await openMemoryStore();
  await createBucket(store, BUCKET);
  const { meta } = await put(store, "object", "text", { encryption: { kind: "AES256" } });
  await store.createUpload({ bucket: BUCKET, key: "upload", meta: PLAIN_META }, { kind: "AES256" });
  const failing = changedStore(store, {
    masterKeys: { get: (name) => ({ name }), newest: () => ({ name: "new" }) },
    listBuckets: async () => [...await store.listBuckets(), { name: "away", isMissing: true }],
    rekey: () => Promise.reject(new Error("unreadable")),
  });
  const { left } = await retireKey(failing, meta.encryption.keyId, () => [["node", "is down"]]);
  assertEquals(left.map((line) => line.split(":")[0]), [
    "node",
    "bucket/upload",
    "bucket/object",
    "away",
  ]);
});
