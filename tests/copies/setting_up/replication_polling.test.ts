import { assertEquals } from "@std/assert";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { S3Error } from "../../../src/base/errors.ts";
import { silentLog } from "../../../src/base/log.ts";
import {
  Replication,
  REPLICATION_POLLED_BUCKETS,
} from "../../../src/copies/replication/replication.ts";
import { openLocalBucket } from "../../support/stores/local_bucket.ts";

Deno.test("a cluster without targets lists its buckets less often when it has many", async () => {
  for (const [count, expected] of [[10, 6], [2 * REPLICATION_POLLED_BUCKETS, 2]]) {
    const store = { open: () => Promise.reject(new S3Error("NoSuchBucket")) };
    const options = {
      store,
      isOwn: () => true,
      timers: systemTimers,
      log: silentLog,
      declared: [],
      isAlone: false,
    };
    await using job = new Replication(options);
    const buckets = Array.from({ length: count }, (_, number) => ({ name: `bucket-${number}` }));
    let listings = 0;
    const listBuckets = () => (listings++, Promise.resolve(buckets));
    for (let run = 0; run < 6; run++) await job.run({ listBuckets, eachBucket: async () => {} });
    assertEquals(listings, expected);
  }
});

Deno.test("the job visits no bucket while all targets are server-wide", async () => {
  await using local = await openLocalBucket();
  // Another node is responsible for everything, so this one sends no request.
  await using job = new Replication({
    store: local.store,
    isOwn: () => false,
    timers: systemTimers,
    log: silentLog,
    declared: [],
    isAlone: false,
    cipher: { encrypt: () => Promise.resolve("sealed") },
  });
  const spec = { url: "http://127.0.0.1:1/backup", rules: [] };
  let visits = 0;
  const eachBucket = () => Promise.resolve(void visits++);
  const run = () => job.run({ listBuckets: () => local.store.listBuckets(), eachBucket });
  await job.serverTargets.add({ ...spec, rules: [{ prefix: "", copiesDeletions: false }] });
  await job.refresh();
  await run();
  assertEquals(visits, 0);
  await job.targets.add(local.bucket, spec);
  await job.refresh();
  await run();
  assertEquals(visits, 1);
});
