/** Tests that neither a race nor a wrong clock hides a target's state from the status. */

import { assertEquals } from "@std/assert";
import { SecretCipher } from "../../../src/api/access/identities/secret_cipher.ts";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { silentLog } from "../../../src/base/log.ts";
import { DAY_MS } from "../../../src/base/quantities.ts";
import { Replication } from "../../../src/copies/replication/replication.ts";
import { startZs3 } from "../../support/copies/remote_targets.ts";
import { openLocalBucket } from "../../support/stores/local_bucket.ts";
import { changedStore } from "../../support/stores/memory_store.ts";
import { runJob } from "../../support/stores/run_job.ts";

const ADMIN = { accessKeyId: "admin", secretKey: "admin-secret", role: "admin" };

/** The job owns no bucket, so it copies nothing. */
function openJob(store, timers = systemTimers) {
  const cipher = new SecretCipher([ADMIN], undefined);
  const options = { log: silentLog, declared: [], isOwn: () => false, isAlone: true };
  return new Replication({ ...options, store, timers, cipher });
}

async function addTarget(job, bucket: string, { url, accessKey: accessKeyId, secretKey }) {
  const rules = [{ prefix: "", copiesDeletions: false }];
  await job.targets.add(bucket, { url: `${url}/copy`, accessKeyId, secretKey, rules });
  await job.refresh();
}

Deno.test("status lists a target that is added at any moment of the job's run", async () => {
  await using target = await startZs3({ buckets: ["copy"] });
  for (let moment = 0, isReached = true; isReached; moment++) {
    await using local = await openLocalBucket();
    let lookups = 0;
    isReached = false;
    const store = changedStore(local.store, {
      async findBucket(name) {
        const found = await local.store.findBucket(name);
        if (lookups++ === moment) await add();
        return found;
      },
    });
    await using job = openJob(store);
    const add = async () => {
      isReached = true;
      await addTarget(job, local.bucket, target);
    };
    await runJob(job, local.store);
    lookups = Infinity;
    assertEquals((await job.status()).replication?.length, isReached ? 1 : undefined, `${moment}`);
  }
});

Deno.test("a queued change that is dated in the future does not hide the lag", async () => {
  await using target = await startZs3({ buckets: ["copy"] });
  await using local = await openLocalBucket();
  const timers = { ...systemTimers, now: () => Date.now() - DAY_MS };
  await using job = openJob(local.store, timers);
  await addTarget(job, local.bucket, target);
  await local.put("a", "a");
  const [{ lagSeconds }] = await job.report();
  assertEquals(Math.round(lagSeconds / 3600), 24);
});
