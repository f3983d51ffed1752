import { assertMatch } from "@std/assert";
import { describeProblem } from "../../../src/base/problem.ts";
import { S3Error } from "../../../src/base/errors.ts";
import { silentLog } from "../../../src/base/log.ts";
import type { Pass } from "../../../src/jobs/scheduler.ts";
import {
  BLOCK_UNREACHABLE,
  DamagedObjects,
  WRONG_HASH,
} from "../../../src/store/damaged_objects.ts";
import { Repair, type RepairOptions } from "../../../src/jobs/maintenance/repair.ts";
import { describeRemote } from "../../../src/copies/import/remote_source.ts";
import { openLocalBucket } from "../../support/stores/local_bucket.ts";
import { StepTimers } from "../../support/step_timers.ts";

/** Runs the repair of one encrypted object, and returns the log and the remedies. */
async function repairSecret({ hasPeer, reason = WRONG_HASH }): Promise<string> {
  await using local = await openLocalBucket();
  const damaged = new DamagedObjects(local.dataDir);
  damaged.add(await local.put("secret", "x", {}, { kind: "AES256" }), reason);
  // The stand-in answers only the HEAD, so the repair cannot download anything.
  const headers = {
    "content-length": "1",
    "etag": '"x"',
    "x-amz-server-side-encryption": "AES256",
  };
  const remote = {
    client: { origin: "http://backup.test" },
    call: () =>
      Promise.resolve({ headers: { ...headers, "last-modified": new Date().toUTCString() } }),
    locate: (key) => ({ bucket: "copy", key }),
  };
  const verifyStored = () =>
    hasPeer ? Promise.resolve() : Promise.reject(new S3Error("InternalError"));
  const lines: string[] = [];
  const repair = new Repair({
    store: { index: local.store.index, verifyStored, knownSettings: () => ({}) },
    integrity: { damaged, repairFromPeers: () => Promise.resolve(hasPeer) },
    repairFromCopies: (info) => describeRemote({ remote, key: info.key }, info),
    createPace: () => () => Promise.resolve(),
    timers: new StepTimers(),
    log: { ...silentLog, notice: (line: string) => lines.push(line) },
  } as unknown as RepairOptions);
  await repair.run({ signal: new AbortController().signal } as Pass);
  return [...lines, ...repair.listProblems().map(describeProblem)].join("\n");
}

Deno.test("a repair does not read an encrypted object over plain http", async () => {
  assertMatch(await repairSecret({ hasPeer: false }), /cannot be repaired.* over plain http/);
});

Deno.test("the log names a peer as the source of a repair", async () => {
  assertMatch(await repairSecret({ hasPeer: true }), /was repaired from another node$/);
});

Deno.test("status does not advise deleting an object whose disk may return", async () => {
  const text = await repairSecret({ hasPeer: false, reason: BLOCK_UNREACHABLE });
  assertMatch(text, /Bring back every disk and node .* upload it again$/);
});
