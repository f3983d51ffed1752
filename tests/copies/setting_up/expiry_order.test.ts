/** Tests that an expiry announces its deletions to concurrent readers. */

import { assertEquals, equal } from "@std/assert";
import { PastUpkeep } from "../../../src/copies/replication/sync/past_upkeep.ts";
import { COUNTED_QUEUE } from "../../../src/store/rules/replication_queue.ts";
import { queueOf } from "../../../src/store/rules/replication_queue.ts";
import { openMemoryStore } from "../../support/stores/memory_store.ts";
import { DeletedBuckets } from "../../../src/copies/replication/upkeep/deleted_buckets.ts";
import {
  decodeDocument,
  encodeDocument,
} from "../../../src/copies/replication/format/reserved_objects.ts";
import { BUCKET_PAST } from "../../../src/copies/replication/past/bucket_past.ts";
import { PAST_MANIFEST } from "../../../src/copies/replication/past/past_manifest.ts";
import { systemTimers } from "../../../src/base/async/timers.ts";

/** Returns the steps of an expiry up to `expiredMs`, for a bucket that was deleted at 100 ms. */
async function listSteps(expiredMs: number): Promise<string[]> {
  const steps = [];
  const done = Promise.withResolvers();
  const storage = {
    holdsPaths: true,
    read: () => encodeDocument({ sinceMs: 1, keepMs: 50 }),
    write: (name) => Promise.resolve(steps.push(`write ${name}`)),
    delete: (name) => steps.push(`delete ${name}`),
    remove: () => steps.push("remove all"),
    listNames: () => (steps.push("expire keys"), []),
    findUndeleted() {},
    measure: () => 0,
  };
  const site = {
    listDeleted: () => [{ name: "photos", createdMs: 1 }],
    usePast: (_bucket, use) => use(storage),
    forget: done.resolve,
  };
  await using deleted = new DeletedBuckets({
    store: await openMemoryStore(),
    sites: { directories: ["/mirror"], ofServer: () => site },
    holds: { clock: { nowMs: 100 }, horizonOf: () => ({ expiredMs }) },
    log: { fault: (_id, error) => done.reject(error) },
    timers: systemTimers,
    isOwn: () => true,
  });
  deleted.update([], []);
  await done.promise;
  return steps;
}

Deno.test("a deleted bucket's horizon and manifest change before its records do", async () => {
  assertEquals(await listSteps(50), [`write ${BUCKET_PAST}`, "expire keys"]);
  assertEquals(await listSteps(100), [`delete ${PAST_MANIFEST}`, "remove all"]);
});

/** Returns the horizon that the copy has when an expiry up to 50 ms begins to list its keys. */
async function findHorizonMs(uncounted: { text: string }[], outage?: string): Promise<number> {
  let record = encodeDocument({ sinceMs: 1, keepMs: 50, horizonMs: 1 });
  let horizonMs = undefined;
  const storage = {
    read: () => record,
    write: (_name, bytes) => record = bytes,
    listNames: () => (horizonMs ??= decodeDocument(record).horizonMs, []),
    measure: () => 0,
  };
  const past = { keepMs: 50, sinceMs: 1, manifest: "current" };
  const listEvents = (queue) => equal(queue, queueOf("photos", COUNTED_QUEUE.id)) ? uncounted : [];
  await new PastUpkeep({
    past,
    bucket: "photos",
    target: { id: "id" },
    progress: { past, isBehind: true, outage },
    store: { findBucket() {}, index: { listEvents } },
    destination: { kind: "mirror", usePast: (use) => use(storage), makeRoom: storage.listNames },
    holds: { clock: { nowMs: 100 }, horizonOf: () => ({ expiredMs: 50 }) },
    save: () => Promise.resolve(),
    counter: { settle() {} },
    copier: { keepingOf() {}, loadCoverage() {}, pauseIfDown() {}, manifest: { save() {} } },
    timers: systemTimers,
    signal: new AbortController().signal,
  }).run();
  assertEquals(past.error, undefined);
  return horizonMs;
}

Deno.test("an expiry first stores its horizon, which precedes every uncounted change", async () => {
  assertEquals(await findHorizonMs([]), 50);
  assertEquals(await findHorizonMs([{ text: "delete 20 0 1" }]), 19);
});

Deno.test("an outage that leaves the mirror writable does not change that order", async () => {
  assertEquals(await findHorizonMs([], "the source's disk was missing"), 50);
});
