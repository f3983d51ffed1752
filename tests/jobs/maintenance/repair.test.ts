import { assertMatch } from "@std/assert";
import { S3Error } from "../../../src/base/errors.ts";
import { silentLog } from "../../../src/base/log.ts";
import type { Pass } from "../../../src/jobs/scheduler.ts";
import { DamagedObjects, WRONG_HASH } from "../../../src/store/damaged_objects.ts";
import { Repair, type RepairOptions } from "../../../src/jobs/maintenance/repair.ts";
import { BucketDestination } from "../../../src/jobs/replication/bucket/bucket_destination.ts";
import { openLocalBucket } from "../../support/local_bucket.ts";
import { StepTimers } from "../../support/step_timers.ts";

/** Runs the repair of one encrypted object, and returns the log. */
async function repairSecret({ hasPeer }: { hasPeer: boolean }): Promise<string> {
  await using local = await openLocalBucket();
  const damaged = new DamagedObjects(local.dataDir);
  damaged.add(await local.put("secret", "x", {}, { kind: "AES256" }), WRONG_HASH);
  // The stand-in has no connection, so the repair cannot send anything.
  const remote = { client: { origin: "http://backup.test" }, [Symbol.dispose]() {} };
  const copy = new BucketDestination(
    local.store,
    { target: { url: remote.client.origin } },
    remote,
  );
  const verifyStored = () =>
    hasPeer ? Promise.resolve() : Promise.reject(new S3Error("InternalError"));
  const lines: string[] = [];
  const repair = new Repair({
    store: { index: local.store.index, verifyStored, knownSettings: () => ({}) },
    integrity: { damaged, repairFromPeers: () => Promise.resolve(hasPeer) },
    sites: { openCopies: () => Promise.resolve([copy]) },
    createPace: () => () => Promise.resolve(),
    timers: new StepTimers(),
    log: { ...silentLog, notice: (line: string) => lines.push(line) },
  } as unknown as RepairOptions);
  await repair.run({ signal: new AbortController().signal } as Pass);
  return lines.join("\n");
}

Deno.test("a repair does not read an encrypted object over plain http", async () => {
  assertMatch(await repairSecret({ hasPeer: false }), /cannot be repaired.* over plain http/);
});

Deno.test("the log names a peer as the source of a repair", async () => {
  assertMatch(await repairSecret({ hasPeer: true }), /was repaired from another node$/);
});
