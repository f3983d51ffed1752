import { assertEquals } from "@std/assert";
import { KeyCopier } from "../../../src/copies/replication/sync/key_copier.ts";
import { loadProgress } from "../../../src/copies/replication/targets/progress.ts";
import { openLocalBucket } from "../../support/stores/local_bucket.ts";

Deno.test("a target without a past follows a deletion, but not the loss of a file", async () => {
  await using local = await openLocalBucket();
  const { store, bucket } = local;
  const target = {
    id: "id",
    addedMs: 1,
    rules: [{ isEnabled: true, prefix: "", copiesDeletions: true }],
  };
  const progress = await loadProgress(store, bucket, target);
  const deleted = [];
  const copy = (key: string, { mayDelete }) => {
    if (mayDelete) deleted.push(key);
    return { outcome: "gone", bytes: 0 };
  };
  const { signal } = new AbortController();
  const destination = { kind: "bucket", copy, sharingLookups: (_keys, work) => work() };
  const copier = new KeyCopier({ store, bucket, target, progress, signal, destination });
  for (const kind of ["missing", "delete"]) await copier.sync({ key: kind, kind, changesMs: [1] });
  assertEquals([deleted, progress.failures], [["delete"], []]);
});
