/** The count of dropped objects: its series, its survival of a crash, and its alert. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { DAY_MS } from "../../../src/base/quantities.ts";
import { trackProblems } from "../../../src/jobs/alerts/problem_tracker.ts";
import { DropCount } from "../../../src/jobs/quotas/drop_count.ts";
import { listQuotaProblems } from "../../../src/jobs/quotas/quota_report.ts";
import { TempDir } from "../../support/temp_dir.ts";

const START_MS = Date.parse("2026-05-01T12:00:00Z");
const removed = () => Promise.resolve(true);
const fail = () => Promise.reject(new Error("the disk has failed"));

function createWorld(folder: string) {
  const time = { elapsedMs: 0, offsetMs: START_MS };
  const timers = { now: () => time.offsetMs + time.elapsedMs, elapsed: () => time.elapsedMs };
  const onCountFault = (error) => assert(false, `${error}`);
  const open = () => new DropCount({ dropsPath: `${folder}/count`, timers, onCountFault });
  return { time, open, file: () => [{ size: 10, modifiedMs: timers.now() }] };
}

Deno.test("a drop is stored before its deletion, and taken back if that fails", async () => {
  await using temp = await TempDir.make();
  const { open, file } = createWorld(temp.path);
  const count = open();
  await count.add(file(), () => {
    assertEquals(open().drops.objects, 1);
    return removed();
  });
  await count.add(file(), () => Promise.resolve(false));
  await assertRejects(() => count.add(file(), fail, () => Promise.resolve(true)));
  assertEquals([count.drops.objects, open().drops.objects, open().drops.bytes], [1, 1, 10]);
});

Deno.test("a failed deletion stays counted unless its object is known to remain", async () => {
  await using temp = await TempDir.make();
  const { open, file } = createWorld(temp.path);
  const count = open();
  await assertRejects(() => count.add(file(), fail, () => Promise.resolve(false)));
  await assertRejects(() => count.add(file(), fail, fail));
  assertEquals([count.isRecent, open().drops.objects], [true, 2]);
});

Deno.test("drops are reported for a day, although the clock is corrected between starts", async () => {
  for (const correctionMs of [400 * DAY_MS, -400 * DAY_MS]) {
    await using temp = await TempDir.make();
    const { time, open, file } = createWorld(temp.path);
    await open().add(file(), removed);
    time.offsetMs += correctionMs;
    const reported = [];
    for (let start = 0; start < 4; start++) {
      const count = open();
      time.elapsedMs += 0.4 * DAY_MS;
      reported.push(count.isRecent);
      await count.save();
    }
    assertEquals([...reported, open().isRecent], [true, true, false, false, false]);
  }
});

Deno.test("a series of drops is announced, and ends with its total after a quiet day", async () => {
  await using temp = await TempDir.make();
  const { time, open, file } = createWorld(temp.path);
  let count = open();
  const tracked = [];
  const observe = (afterMs: number) => {
    time.elapsedMs += afterMs;
    const drops = { ...count.drops, isRecent: count.isRecent };
    return trackProblems(
      tracked,
      listQuotaProblems({ bucket: "rec", drops }),
      time.elapsedMs,
      true,
    );
  };
  await count.add(file(), removed);
  observe(0);
  assertMatch(observe(60_000).appeared.join(), /rec has dropped 1 unsent file of 10 bytes/);
  await count.add(file(), removed);
  // Neither a restart with a late clock nor the setting of that clock ends the report.
  time.offsetMs -= 400 * DAY_MS;
  count = open();
  time.offsetMs += 400 * DAY_MS;
  assertEquals(observe(DAY_MS - 1000), { appeared: [], resolved: [] });
  observe(1000);
  assertMatch(observe(60_000).resolved.join(), /2 unsent files of 20 bytes, .*12:00.* to .*12:01/);

  await count.save();
  count = open();
  await count.add(file(), removed);
  const { objects, latest } = count.drops;
  assertEquals([objects, latest.objects, latest.fromMs], [3, 1, START_MS + time.elapsedMs]);
});
