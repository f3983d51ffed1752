import { assertEquals } from "@std/assert";
import { systemTimers } from "../../src/base/async/timers.ts";
import { S3Error } from "../../src/base/errors.ts";
import { silentLog } from "../../src/base/log.ts";
import { Replication, REPLICATION_POLLED_BUCKETS } from "../../src/jobs/replication/replication.ts";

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
