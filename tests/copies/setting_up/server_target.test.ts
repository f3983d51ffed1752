import { assertEquals } from "@std/assert";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { silentLog } from "../../../src/base/log.ts";
import { Replication } from "../../../src/copies/replication/replication.ts";
import { openLocalBucket } from "../../support/stores/local_bucket.ts";

const SPEC = {
  url: "http://127.0.0.1:1/backup",
  accessKeyId: "key",
  secretKey: "secret",
  rules: [{ prefix: "", copiesDeletions: false }],
};
const cipher = {
  encrypt: (text: string) => Promise.resolve(text),
  decrypt: (text: string) => Promise.resolve({ text, isOutdated: false }),
};

Deno.test("a bucket is guarded and behind before the job has given it the server's target", async () => {
  await using local = await openLocalBucket();
  const { store } = local;
  await local.put("k", new Uint8Array(1));
  const [{ name: bucket }] = await store.listBuckets();
  const options = { store, cipher, timers: systemTimers, log: silentLog, isAlone: true };
  const findHold = async (job: Replication) => {
    await using check = await job.copies.open(bucket);
    return await check.findHold(await store.head({ bucket, key: "k" }));
  };
  await using configured = new Replication({ ...options, declared: [{ ...SPEC, bucket: "*" }] });
  assertEquals(await findHold(configured), "its replication has not started yet");

  await using job = new Replication({ ...options, declared: [], isOwn: () => true });
  await job.serverTargets.add(SPEC);
  assertEquals(await findHold(job), "its replication has not started yet");
  assertEquals((await job.report(bucket)).map(({ state }) => state), ["behind"]);
  await job.serverTargets.add({ ...SPEC, excluded: [bucket] });
  assertEquals([await findHold(job), await job.report(bucket)], [undefined, []]);
});
