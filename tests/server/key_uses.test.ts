/** The rules for the last uses of access keys, on a simulated clock. */

import { assertEquals, assertNotMatch, assertStringIncludes } from "@std/assert";
import { existsSync } from "node:fs";
import { noIdentities } from "../../src/api/access/identities/identities.ts";
import { LoopRecords } from "../../src/base/async/run_record.ts";
import { silentLog } from "../../src/base/log.ts";
import { KeyUses } from "../../src/server/metrics/key_uses.ts";
import { ServerMetrics } from "../../src/server/metrics/server_metrics.ts";
import { StepTimers } from "../support/step_timers.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

const MINUTE = 60_000;
const DAY = 24 * 60 * MINUTE;
const PUT = { method: "PUT", operation: "PutObject" };

async function openWorld(boxes = 1) {
  const temp = await TempDir.make();
  await Deno.mkdir(`${temp.path}/.index`);
  const file = `${temp.path}/.index/key_uses.json`;
  const timers = new StepTimers();
  timers.pause(DAY);
  const users = Array.from({ length: boxes }, (_, n) => ({
    name: `user-${n}`,
    keys: [{ id: `box-${n}`, createdMs: 0, isActive: true }],
  }));
  const metrics = new ServerMetrics();
  const log = metrics.counting(silentLog);
  const collect = () => Promise.resolve().then(() => uses.add(metrics.measure().usage.keyUses));
  const open = () =>
    new KeyUses({
      dataDir: temp.path,
      identities: { known: { etag: "1", identities: { ...noIdentities(), users } } },
      listConfigured: () => [],
      isStarted: () => true,
      collect,
      timers,
      loops: new LoopRecords(timers),
    });
  let uses = open();
  await timers.pass(0);
  const recordOf = (fields) => ({
    accessKeyId: "box-0",
    method: "GET",
    operation: "ListObjectsV2",
    status: 200,
    timeMs: timers.now(),
    durationMs: 0,
    sentBytes: 0,
    ...fields,
  });
  return {
    timers,
    users,
    file,
    log,
    recordOf,
    metrics,
    request: (fields = {}) => log.request(recordOf(fields)),
    /** Runs one round of the loop, and waits for its end. */
    async update() {
      await collect();
      await timers.pass(MINUTE);
      await until(() => timers.waiting === 1, "the next round");
    },
    async find(n = 0) {
      const use = (await uses.read())(users[n].keys[0]);
      return [use?.usedMs, use?.wroteMs];
    },
    expose() {
      const gauges = {};
      uses.expose({ gauge: (name, _, samples) => gauges[name] = samples });
      return gauges;
    },
    async restart(meanwhile = () => {}) {
      await uses[Symbol.asyncDispose]();
      meanwhile();
      uses = open();
    },
    async [Symbol.asyncDispose]() {
      await uses[Symbol.asyncDispose]();
      await temp[Symbol.asyncDispose]();
    },
  };
}

Deno.test("each of 2,000 access keys has its times, also after a restart", async () => {
  await using world = await openWorld(2000);
  for (let n = 0; n < 2000; n++) world.request({ ...PUT, accessKeyId: `box-${n}` });
  await world.restart();
  assertEquals(await world.find(1999), [DAY, DAY]);
  world.users[0].keys[0].isActive = false;
  const writes = world.expose().zs3_access_key_last_write_time_seconds;
  assertEquals(writes.length, 1999);
  assertEquals(writes[0], [{ access_key: "box-1", user: "user-1" }, DAY / 1000]);
});

Deno.test("only a stored object counts as a write", async () => {
  await using world = await openWorld();
  assertEquals(await world.find(), [undefined, undefined]);
  const slow = { method: "POST", operation: "CompleteMultipartUpload", sentBytes: undefined };
  world.request({ ...PUT, status: 507 });
  world.request({ ...PUT, operation: "UploadPart" });
  world.request({ method: "DELETE", operation: "DeleteObject", status: 204 });
  world.request(slow);
  assertEquals(await world.find(), [DAY, undefined]);
  world.log.lateSuccess(world.recordOf(slow));
  assertEquals(await world.find(), [DAY, DAY]);
});

Deno.test("unverified access keys and sessions take no memory", async () => {
  await using world = await openWorld();
  world.request({ accessKeyId: undefined, claimedKeyId: "invented", status: 403 });
  world.request({ accessKeyId: "ASIA1", keyGroup: "(temporary)" });
  assertEquals(world.metrics.measure().usage.keyUses, []);
});

Deno.test("a polling client causes one save a day, and a write one within a minute", async () => {
  await using world = await openWorld();
  const isSaved = async (fields = {}) => {
    world.request(fields);
    await world.update();
    if (!existsSync(world.file)) return false;
    await Deno.remove(world.file);
    return true;
  };
  assertEquals([await isSaved(), await isSaved(), await isSaved()], [true, false, false]);
  assertEquals([await isSaved(PUT), await isSaved()], [true, false]);
  world.timers.pause(DAY);
  assertEquals([await isSaved(), await isSaved()], [true, false]);
});

Deno.test("a removed access key is forgotten, and a new one of its name starts unknown", async () => {
  await using world = await openWorld(2);
  for (const accessKeyId of ["box-0", "box-1"]) world.request({ ...PUT, accessKeyId });
  world.users.pop();
  await world.update();
  assertStringIncludes(await Deno.readTextFile(world.file), "box-0");
  assertNotMatch(await Deno.readTextFile(world.file), /box-1/);
  world.users[0].keys[0].createdMs = world.timers.now();
  assertEquals(await world.find(), [undefined, undefined]);
  world.request();
  assertEquals(await world.find(), [DAY + MINUTE, undefined]);
});

Deno.test("a time from a clock that was ahead does not hide a silent box", async () => {
  await using world = await openWorld();
  world.request({ ...PUT, timeMs: 400 * DAY });
  assertEquals(await world.find(), [undefined, undefined]);
  world.request(PUT);
  assertEquals(await world.find(), [DAY, DAY]);
});

Deno.test("a damaged file makes the times unknown, and does not stop the start", async () => {
  await using world = await openWorld();
  for (const text of ["", "[[", "{}", '[null, ["box-0", {"usedMs": "x"}]]']) {
    await world.restart(() => Deno.writeTextFileSync(world.file, text));
    assertEquals(await world.find(), [undefined, undefined]);
  }
});
