import { assertEquals } from "@std/assert";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { S3Error } from "../../../src/base/errors.ts";
import { loadProgress, ProgressWriter } from "../../../src/copies/replication/targets/progress.ts";
import { Replicators } from "../../../src/copies/replication/upkeep/replicators.ts";
import { deriveTarget } from "../../../src/copies/replication/targets/server_target.ts";
import { openFileStore } from "../../../src/standalone/file_store.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

Deno.test("files found before a restart wake a replicator, even after an idle search", async () => {
  await using temp = await TempDir.make();
  await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed" });
  const bucket = "photos";
  await store.createBucket(bucket, { owner: undefined, acl: "private" });
  const target = deriveTarget({ id: "late", url: "/mirror", addedMs: 1 }, bucket, 1);
  await new ProgressWriter(store, bucket, target.id).save({
    ...await loadProgress(store, bucket, target),
    isBehind: false,
    comparedMs: Date.now(),
    hasFoundFiles: true,
  });
  await using replicators = new Replicators({
    store,
    timers: systemTimers,
    log: { notice() {}, fault() {} },
    isAlone: true,
    sites: { open: () => Promise.reject(new S3Error("InvalidRequest")) },
  });
  const places = [{ bucket, target }];
  await replicators.update(places, places, [{ id: "other" }]);
  const replica = replicators.find(places[0]);
  await until(() => replica.scan.hasScanned, "the idle search");
  assertEquals(replica.progress.hasFoundFiles, true);

  await replicators.update(places, places, [{ id: "other" }, { id: "late" }]);
  await until(() => replica.startError !== undefined, "the attempt to start a replicator");
});
