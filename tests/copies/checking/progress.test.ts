import { assertEquals } from "@std/assert";
import { failureOf } from "../../../src/copies/replication/sync/lost_copies.ts";
import {
  addFailures,
  loadProgress,
  ProgressWriter,
} from "../../../src/copies/replication/targets/progress.ts";
import { openFileStore } from "../../../src/standalone/file_store.ts";
import { TempDir } from "../../support/temp_dir.ts";

Deno.test("a key's earlier failure does not hide the damage that verify reports", async () => {
  await using dir = await TempDir.make();
  await using store = await openFileStore({
    dataDir: dir.path,
    durability: "relaxed",
    onFault() {},
  });
  const target = { id: "id", addedMs: 1, changedMs: 1 };
  const keys = ["waiting", "retried"];
  const progress = await loadProgress(store, "photos", target);
  const writer = new ProgressWriter(store, "photos", target.id);
  progress.failures = keys.map((key) => ({ ...failureOf(key, "busy"), attempts: 1 }));
  await writer.save(progress);
  progress.failures.pop(); // The retry has succeeded, which is not stored yet.
  await addFailures(store, "photos", target, keys.map((key) => failureOf(key, "damaged", true)));
  await writer.save(progress);
  assertEquals(
    progress.failures.filter((it) => it.isDamaged && !it.attempts).map((it) => it.key),
    keys,
  );
});
