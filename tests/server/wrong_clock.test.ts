// Tags: own-process
/** Runs a server's jobs through boots, jumps and suspensions of a simulated clock. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { diskFiles } from "../../src/base/disk/files.ts";
import { DAY_MS, HOUR_MS } from "../../src/base/quantities.ts";
import { NO_META } from "../../src/copies/import/remote_source.ts";
import { parseConfig } from "../../src/server/config/config.ts";
import { openDeployment } from "../../src/server/open_deployment.ts";
import { allUploads, allVersions, infoOf } from "../../src/store/all_versions.ts";
import { simulateClock } from "../support/simulated_clock.ts";
import { TempDir } from "../support/temp_dir.ts";

const RULE = { id: "r", isEnabled: true, filter: {} };
const EXPIRY = { expiration: { kind: "days", days: 30 } };
const BUCKETS = {
  current: { settings: { lifecycle: JSON.stringify([{ ...RULE, ...EXPIRY }]) } },
  versions: {
    versioning: "Enabled",
    settings: {
      lifecycle: JSON.stringify([{ ...RULE, noncurrent: { days: 30 }, uploadDays: 30 }]),
    },
  },
  cache: {
    settings: { quota: JSON.stringify({ bytes: 1000, whenFull: "evict", unusedMs: 30 * DAY_MS }) },
  },
  uploads: {},
  locked: {
    versioning: "Enabled",
    settings: { lock: JSON.stringify({ mode: "COMPLIANCE", days: 30 }) },
  },
};

async function openBox(...flags: string[]) {
  const stack = new AsyncDisposableStack();
  const dataDir = stack.use(await TempDir.make()).path;
  const clock = stack.use(simulateClock());
  const { osUptime } = Deno;
  let sleptMs = 0;
  Deno.osUptime = () => (clock.now() + sleptMs) / 1000;
  stack.defer(() => void (Deno.osUptime = osUptime));
  const words = [`--data-dir=${dataDir}`, "--durability=relaxed", "--upload-max-age=30d", ...flags];
  const config = parseConfig(words, {});
  let opened = await openDeployment(config);
  stack.defer(() => opened[Symbol.asyncDispose]());
  const store = () => opened.deployment.store;
  for (const [name, settings] of Object.entries(BUCKETS)) {
    await store().createBucket(name, { acl: "private" });
    await store().updateBucket(name, settings);
  }
  const box = {
    clock,
    dataDir,
    store,
    runJobs: () =>
      opened.jobs.scheduler.runNow("clock", "quotas", "lifecycle", "upload expiry", "caches"),
    async restart(wrongMs: number, offMs = 0, meanwhile = () => {}) {
      await opened[Symbol.asyncDispose]();
      await meanwhile();
      clock.wrongMs = wrongMs;
      clock.advance(offMs);
      opened = await openDeployment(config);
      await box.runJobs();
    },
    async pass(days: number) {
      clock.advance(days * DAY_MS);
      await box.runJobs();
    },
    /** Moves the clock and the uptime, but not the monotonic time. */
    sleep(days: number) {
      clock.wrongMs += days * DAY_MS;
      sleptMs += days * DAY_MS;
    },
    put: (bucket: string, key: string) =>
      store().put({ bucket, key, body: new Blob([key]).stream(), finalize: () => NO_META }),
    /** Creates one of each thing that expires after 30 days. */
    async record(key: string) {
      for (const bucket of ["current", "versions", "versions", "cache"]) await box.put(bucket, key);
      for (const bucket of ["versions", "uploads"]) {
        await store().createUpload({ bucket, key, meta: NO_META });
      }
      await box.runJobs();
    },
    /** Asserts that exactly these keys are left of each kind. */
    async assertLeft(keys: string) {
      const list = async (bucket: string, at: number) =>
        (await Array.fromAsync(allVersions(store(), bucket)))
          .flatMap((versions) => versions[at] ? infoOf(versions[at]).key : []).join("");
      const listUploads = async (bucket: string) =>
        (await Array.fromAsync(allUploads(store(), bucket), ({ key }) => key)).join("");
      const lists = [list("current", 0), list("versions", 1), list("cache", 0)];
      lists.push(listUploads("versions"), listUploads("uploads"));
      assertEquals(await Promise.all(lists), Array(5).fill(keys));
    },
    problems: () => opened.jobs.clockWatch?.listProblems() ?? [],
    kinds: () => box.problems().map(({ kind }) => kind),
    accept: async () => await (await opened.jobs.replication.load()).accept({}),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
  await box.runJobs();
  return box;
}

for (const when of ["while it runs", "at a restart"]) {
  Deno.test(`what a late boot wrote ages from the moment when the clock is set ${when}`, async () => {
    await using box = await openBox();
    await box.record("a");
    await box.pass(20);
    await box.restart(-400 * DAY_MS);
    await box.record("b");
    assertEquals(box.kinds(), ["clock-behind"]);
    if (when === "at a restart") await box.restart(0);
    else box.clock.wrongMs = 0;
    await box.runJobs();
    assertEquals(box.kinds(), []);
    await box.assertLeft("ab");
    await box.restart(0, 12 * DAY_MS);
    await box.assertLeft("b");
    await box.pass(17);
    await box.assertLeft("b");
    await box.pass(3);
    await box.assertLeft("");
  });
}

Deno.test("an offline box whose clock a power failure has set back keeps expiring", async () => {
  await using box = await openBox();
  await box.record("a");
  await box.pass(20);
  await box.restart(-HOUR_MS);
  await box.record("b");
  await box.pass(12);
  await box.assertLeft("b");
  await box.restart(-2 * HOUR_MS);
  await box.pass(17);
  await box.assertLeft("b");
  await box.pass(3);
  await box.assertLeft("");
  assertEquals(box.kinds(), ["clock-behind"]);
});

Deno.test("after a boot with a clock that was ahead, only stops after the acceptance count", async () => {
  await using box = await openBox();
  await box.restart(365 * DAY_MS);
  await box.restart(0);
  await box.record("a");
  await box.restart(0, 40 * DAY_MS);
  assertEquals(box.kinds(), ["clock-behind"]);
  await box.assertLeft("a");
  await box.accept();
  await box.restart(0, 29 * DAY_MS);
  await box.assertLeft("a");
  await box.restart(0, 3 * DAY_MS);
  await box.assertLeft("");
});

Deno.test("a clock that stays behind does not age anything by its steps forward", async () => {
  await using box = await openBox();
  await box.restart(-4000 * DAY_MS);
  await box.record("a");
  for (const days of [-3000, -2000, -1000]) {
    await box.pass(9);
    await box.restart(days * DAY_MS);
    await box.assertLeft("a");
  }
  await box.pass(5);
  await box.assertLeft("");
});

for (const [backDays, what] of [[400, "whole"], [2, "end"]]) {
  Deno.test(`a step back over the ${what} of a jump neither stops nor hastens expiry`, async () => {
    await using box = await openBox();
    await box.record("a");
    box.clock.wrongMs = 400 * DAY_MS;
    await box.runJobs();
    box.clock.wrongMs -= backDays * DAY_MS;
    await box.runJobs();
    await box.pass(29);
    await box.assertLeft("a");
    await box.pass(3);
    await box.assertLeft("");
  });
}

Deno.test("a virtual machine that is paused every weekend has its locks named once", async () => {
  await using box = await openBox();
  for (const kinds of [["misdated-locks"], [], []]) {
    await box.put("locked", "a");
    await box.pass(5);
    box.clock.wrongMs += 2 * DAY_MS;
    await box.runJobs();
    assertEquals(box.kinds(), kinds);
    for (const { actions } of box.problems()) assertMatch(actions[0].label, /right if .* paused/);
    await box.accept();
  }
});

Deno.test("a crash does not lose the record of a late boot", async () => {
  await using box = await openBox();
  await box.restart(-400 * DAY_MS);
  box.clock.advance(3 * HOUR_MS);
  await box.record("a");
  const path = `${box.dataDir}/.index/clock.json`;
  const stored = await Deno.readFile(path);
  await box.restart(0, 0, () => Deno.writeFile(path, stored));
  await box.assertLeft("a");
});

Deno.test("a box that boots at its last saved time does not age by the jump", async () => {
  await using box = await openBox();
  await box.restart(-100 * DAY_MS, 100 * DAY_MS);
  await box.record("a");
  box.clock.wrongMs = 0;
  await box.record("b");
  await box.restart(0, 29 * DAY_MS);
  assertEquals(box.kinds(), []);
  await box.assertLeft("ab");
  await box.pass(3);
  await box.assertLeft("");
});

Deno.test("a jump every week delays expiry, but does not stop it", async () => {
  await using box = await openBox();
  await box.record("a");
  for (let week = 0; week < 7; week++) {
    if (week === 5) await box.assertLeft("a");
    box.clock.wrongMs += 2 * DAY_MS;
    await box.pass(5);
  }
  await box.assertLeft("");
});

Deno.test("a laptop that sleeps over weekends expires on time, and has no problem", async () => {
  await using box = await openBox();
  await box.record("a");
  await box.put("locked", "a");
  for (let week = 0; week < 5; week++) {
    await box.assertLeft("a");
    box.sleep(2);
    await box.pass(5);
    assertEquals(box.kinds(), []);
  }
  await box.assertLeft("");
});

Deno.test("a box that was off for a year expires what is due, and has no problem", async () => {
  await using box = await openBox();
  await box.record("a");
  await box.put("locked", "a");
  await box.restart(0, 365 * DAY_MS);
  await box.assertLeft("");
  assertEquals(box.kinds(), []);
});

Deno.test("a file with an old or a future date says nothing about the clock", async () => {
  await using box = await openBox();
  for (const [name, seconds] of [["old", 1e9], ["future", 4e9]]) {
    await Deno.writeTextFile(`${box.dataDir}/current/${name}`, name);
    await Deno.utime(`${box.dataDir}/current/${name}`, seconds, seconds);
    await box.store().head({ bucket: "current", key: name });
  }
  await box.restart(0, 29 * DAY_MS);
  assertEquals([box.kinds(), [...Deno.readDirSync(`${box.dataDir}/current`)].length], [[], 2]);
  await box.pass(3);
  const keys = await Array.fromAsync(allVersions(box.store(), "current"), ([it]) => infoOf(it).key);
  assertEquals(keys, ["future"]);
});

Deno.test("a small step back needs no answer, and holds nothing", async () => {
  await using box = await openBox();
  await box.record("a");
  box.clock.advance(32 * DAY_MS);
  box.clock.wrongMs = -HOUR_MS / 3;
  await box.runJobs();
  assertEquals(box.kinds(), []);
  await box.assertLeft("");
});

Deno.test("after a clock that was ahead, expiry continues before the owner accepts", async () => {
  await using box = await openBox();
  await box.restart(400 * DAY_MS, 0);
  box.clock.advance(HOUR_MS);
  await box.put("locked", "ahead");
  await box.restart(0);
  await box.record("a");
  await box.pass(32);
  await box.assertLeft("");
  await box.record("b");
  assertMatch((await box.accept()).join(), /^the clock went back by (399|400) days/);
  await box.restart(0);
  await box.assertLeft("b");
  assertMatch(box.problems()[0].message, /1 version in locked .* "ahead"/);
});

Deno.test("a rule that only counts versions still applies while the clock is behind", async () => {
  await using box = await openBox();
  await box.restart(-400 * DAY_MS);
  const lifecycle = JSON.stringify([{ ...RULE, noncurrent: { days: 0, keep: 1 } }]);
  await box.store().updateBucket("versions", { settings: { lifecycle } });
  for (let at = 0; at < 4; at++) await box.put("versions", "a");
  await box.pass(1);
  assertEquals((await Array.fromAsync(allVersions(box.store(), "versions"))).flat().length, 2);
});

for (const offDays of [0, 400]) {
  const cause = offDays ? "before a jump" : "under a late clock";
  Deno.test(`status names the locks that were set ${cause}, and changes none`, async () => {
    await using box = await openBox();
    await box.put("locked", "before");
    await box.restart(-400 * DAY_MS, offDays * DAY_MS + HOUR_MS);
    const { modifiedMs, meta } = await box.put("locked", "misdated");
    box.clock.wrongMs = 0;
    await box.put("locked", "after");
    await box.runJobs();
    await box.restart(0);
    assertEquals(box.kinds(), ["misdated-locks"]);
    assertMatch(box.problems()[0].message, /1 version in locked .* "misdated"/);
    const found = await box.store().head({ bucket: "locked", key: "misdated" });
    assertEquals([found.modifiedMs, found.meta.lock], [modifiedMs, meta.lock]);
    assertEquals((await box.accept()).length, 1);
    await box.restart(0);
    assertEquals(box.kinds(), []);
  });
}

Deno.test("an idle server does not write the record of its clock, and a busy one does", async () => {
  await using box = await openBox();
  const read = () => Deno.readTextFileSync(`${box.dataDir}/.index/clock.json`);
  await box.pass(1);
  const stored = read();
  for (let day = 0; day < 3; day++) await box.pass(1);
  assertEquals(read(), stored);
  await box.put("current", "a");
  await box.pass(1);
  assert(read() !== stored);
});

Deno.test("a damaged record of the clock is named, and only delays expiry", async () => {
  await using box = await openBox();
  const path = `${box.dataDir}/.index/clock.json`;
  await box.restart(-400 * DAY_MS);
  await box.record("a");
  const stored = Deno.readTextFileSync(path);
  for (
    const text of ["", "null", '{"sequence":{"nowMs":1}}', stored.replace('"late":[', "$&null,")]
  ) {
    await box.restart(0, 0, () => Deno.writeTextFile(path, text));
    await box.restart(0);
    assertEquals(box.kinds(), ["clock-record-lost"]);
    assertEquals((await box.accept()).length, 1);
    assertEquals(box.kinds(), []);
  }
  await box.pass(29);
  await box.assertLeft("a");
  await box.pass(3);
  await box.assertLeft("");
});

Deno.test("a late boot is noticed although the record is damaged", async () => {
  await using box = await openBox();
  await box.restart(-400 * DAY_MS, 0, () => Deno.truncate(`${box.dataDir}/.index/clock.json`));
  await box.record("a");
  assertEquals(box.kinds(), ["clock-record-lost", "clock-behind"]);
  await box.restart(0, 40 * DAY_MS);
  await box.assertLeft("a");
});

/** Makes these methods of `diskFiles` fail for the record of the clock, as on a full disk. */
function refuseRecord(...methods: string[]) {
  const real = { ...diskFiles };
  for (const method of methods) {
    diskFiles[method] = (path, ...others) => {
      if (path.includes("clock.json")) throw new Error("no space");
      return real[method](path, ...others);
    };
  }
  return { [Symbol.dispose]: () => void Object.assign(diskFiles, real) };
}

Deno.test("a late boot is recorded without room for a new file", async () => {
  await using box = await openBox();
  using _full = refuseRecord("create");
  await box.restart(-400 * DAY_MS);
  await box.record("a");
  await box.restart(0);
  assertEquals(box.kinds(), []);
  await box.assertLeft("a");
});

Deno.test("status names a wrong clock that cannot be recorded, until it is", async () => {
  await using box = await openBox();
  {
    using _full = refuseRecord("create", "openWritable");
    await box.restart(0);
    assertEquals(box.kinds(), []);
    await box.restart(-400 * DAY_MS);
    await box.record("a");
    assertEquals(box.kinds(), ["clock-behind", "clock-record-unsaved"]);
  }
  await box.runJobs();
  assertEquals(box.kinds(), ["clock-behind"]);
  await box.restart(0);
  await box.assertLeft("a");
});

Deno.test("a server for tests follows a mocked clock", async () => {
  await using box = await openBox("--testing");
  await box.restart(-400 * DAY_MS);
  await box.record("a");
  assertEquals(box.kinds(), []);
  box.clock.wrongMs = 0;
  await box.runJobs();
  await box.assertLeft("");
});
