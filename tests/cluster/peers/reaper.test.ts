/** Tests the evidence that the reaper needs before it removes an upload or a part. */

import { assertEquals } from "@std/assert";
import { CLUSTER_RULES } from "../../../src/cluster/peers/rules.ts";
import { Reaper } from "../../../src/cluster/peers/reaper.ts";
import {
  bucketName,
  nameKey,
  partName,
  tombstone,
  uploadName,
} from "../../../src/cluster/peers/records/record.ts";
import { versionAt } from "../../../src/cluster/peers/records/hybrid_clock.ts";

const BUCKET = bucketName("b");
const UPLOAD = uploadName("b", "k", "u");
const PART = partName("b", "k", "u", 1);
const dead = (name, ms: number, data = {}) => tombstone(name, versionAt(ms), data);
const live = (name, ms: number) => ({ ...dead(name, ms), isDeleted: false });

/** Returns the kinds of the records that a sweep at the time 100 removes. */
async function sweep(local, onQuorum = []): Promise<string[]> {
  const removed = [];
  const write = (records) => Promise.resolve(removed.push(...records.map(({ kind }) => kind)));
  const findIn = (records) => (name) => records.find((it) => nameKey(it) === nameKey(name));
  const names = (after) =>
    after.bucket ? [] : local.filter(({ kind }) => kind === after.kind).map((name) => ({ name }));
  await new Reaper({
    records: { names, find: findIn(local), apply: write },
    quorum: { find: findIn(onQuorum), write },
    clock: { next: () => versionAt(100) },
    timers: { now: () => 100 },
    tombstoneAgeMs: 50,
  }).sweep();
  return removed;
}

Deno.test("an upload is swept only after a later, final deletion of its bucket", async () => {
  const upload = live(UPLOAD, 2);
  assertEquals(await sweep([upload, dead(BUCKET, 3)]), ["upload"]);
  for (const bucket of [[], [dead(BUCKET, 1)], [dead(BUCKET, 3, { closing: "id" })]]) {
    assertEquals(await sweep([upload, ...bucket]), []);
  }
});

Deno.test("a part is swept only if its upload has ended, or it is old and a quorum has none", async () => {
  assertEquals(await sweep([live(PART, 90), dead(UPLOAD, 91)]), ["part"]);
  assertEquals(await sweep([live(PART, 2)]), ["part"]);
  assertEquals(await sweep([live(PART, 2)], [live(UPLOAD, 1)]), []);
  assertEquals(await sweep([live(PART, 90)]), []);
});

Deno.test("a tombstone is purged only when it is old and every member has pulled it", async () => {
  const asked = [];
  await new Reaper({
    records: { lastSeq: 9, tombstones: (_, seq, before) => (asked.push(seq, before), []) },
    sync: { followedUpTo: () => 7 },
    buckets: { reopen() {} },
    rules: CLUSTER_RULES,
    timers: { now: () => 100, elapsed: () => 0 },
    tombstoneAgeMs: 50,
  }).round();
  assertEquals(asked, [7, versionAt(50)]);
});
