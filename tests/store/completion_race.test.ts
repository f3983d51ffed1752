import { assertEquals } from "@std/assert";
import {
  assertCode,
  BUCKET,
  createBucket,
  createUpload,
  putPart,
  targetOf,
} from "../contract/object_store/support.ts";
import { openMemoryStore } from "../support/stores/memory_store.ts";

Deno.test("a completion that loses a race succeeds, even if a late part is listed", async () => {
  const store = await openMemoryStore();
  await createBucket(store, BUCKET);
  const upload = targetOf(await createUpload(store, "key"));
  const { etag } = await putPart(store, upload, 1, "first");
  await putPart(store, upload, 2, "late");
  await assertCode(
    store.completeUpload({ ...upload, parts: [{ number: 3, etag }] }),
    "InvalidPart",
  );

  const request = { ...upload, parts: [{ number: 1, etag }] };
  let winner;
  // On PostgreSQL, a part that is stored during a completion can outlive the upload's other parts.
  store.index.listParts = async () => {
    delete store.index.listParts;
    const late = await store.index.listParts(upload, 1, 1);
    winner = await store.completeUpload(request);
    return late;
  };
  const loser = await store.completeUpload(request);
  assertEquals([loser.etag, loser.modifiedMs], [winner.etag, winner.modifiedMs]);
});
