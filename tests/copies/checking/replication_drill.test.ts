// Tags: slow

/** Tests the restore drill and `zs3 replication verify --read`, with zs3 as the target. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { silentLog } from "../../../src/base/log.ts";
import { DAY_MS } from "../../../src/base/quantities.ts";
import { BucketDestination } from "../../../src/copies/replication/bucket/bucket_destination.ts";
import { copyObject } from "../../../src/copies/remote/copy_object.ts";
import { DRILL_OBJECTS_MAX } from "../../../src/copies/replication/verify/drill.ts";
import { DRILL_RETRY_MS, Drills } from "../../../src/copies/replication/verify/drills.ts";
import { loadProgress, ProgressWriter } from "../../../src/copies/replication/targets/progress.ts";
import { changeProof } from "../../../src/copies/replication/targets/proof.ts";
import { patternBytes } from "../../support/bytes.ts";
import { flipByte } from "../../support/disks/flip_byte.ts";
import { openLocalBucket } from "../../support/stores/local_bucket.ts";
import { Program } from "../../support/programs/program.ts";
import { openRemote, remoteCredentials, startZs3 } from "../../support/copies/remote_targets.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { startSource } from "../../support/copies/whole_server.ts";
import { findBytes } from "../../support/disks/read_file.ts";

const WEEK_MS = 7 * DAY_MS;
const META = { headers: {}, user: {}, tags: {}, acl: "private" };

Deno.test("the schedule and the budget of drills", async ({ step }) => {
  await using server = await startZs3({ buckets: ["copy"] });
  await using local = await openLocalBucket();
  const { store } = local;
  await store.createBucket("videos", { owner: undefined, acl: "private" });
  let nowMs = Date.now();
  const rules = [{ prefix: "", isEnabled: true }];
  const places = ["photos", "videos"].map((bucket) => ({
    bucket,
    target: { id: "1", url: bucket, serverTargetId: "all", rules, addedMs: nowMs, changedMs: 0 },
  }));
  for (const { bucket, target } of places) {
    using remote = openRemote(server, `copy/${bucket}`);
    for (let index = 0; index < 10; index++) {
      const key = `k${index}`;
      const body = ReadableStream.from([patternBytes(1000)]);
      await store.put({ bucket, key, body, finalize: () => META });
      await copyObject(store, { bucket, key }, remote);
    }
    const progress = await loadProgress(store, bucket, target);
    await new ProgressWriter(store, bucket, target.id)
      .save({ ...progress, isBehind: false, syncedMs: nowMs + DAY_MS });
  }
  let path = "copy";
  let proveState = () => {};
  let unverifiable = 0;
  let replacedKey;
  /** Advances the clock, and runs what is due in a new instance, as after a restart. */
  const restartAfter = async (ms: number, bytesMax = 1e6, intervalMs = WEEK_MS) => {
    nowMs += ms;
    const before = (await server.requests()).length;
    const open = (place) => {
      const remote = openRemote(server, `${path}/${place.bucket}`);
      const destination = new BucketDestination(store, place, remote);
      const inspect = destination.inspect.bind(destination);
      destination.inspect = (...args) => {
        if (args[0].key === replacedKey) return { kind: "newer", reason: "it is newer" };
        return unverifiable-- > 0
          ? { kind: "unverified", reason: "it has no hash" }
          : inspect(...args);
      };
      return Promise.resolve(destination);
    };
    await using drills = new Drills({
      store,
      sites: { open, proveState },
      log: silentLog,
      isOwn: () => true,
      timers: { ...systemTimers, now: () => nowMs },
      drill: { intervalMs, bytesMax },
    });
    await drills.update(places);
    const downloads = (await server.requests()).slice(before)
      .filter(({ operation }) => operation === "GetObject").length;
    return { downloads, ...await drills.reporter()(places[0], { problemDetails: [] }) };
  };

  await step(
    "the first drill reads one sample for all buckets of a server-wide target",
    async () => {
      assertEquals((await restartAfter(0)).provedAt, null);
      const { downloads, provedAt, problems } = await restartAfter(DRILL_RETRY_MS);
      assertEquals([downloads, Date.parse(provedAt), problems], [DRILL_OBJECTS_MAX, nowMs, []]);
    },
  );

  await step("a restart neither repeats nor postpones a drill", async () => {
    assertEquals((await restartAfter(WEEK_MS - 1)).downloads, 0);
    assertEquals((await restartAfter(1)).downloads, DRILL_OBJECTS_MAX);
    assertEquals((await restartAfter(WEEK_MS, 1e6, Infinity)).downloads, 0);
  });

  await step("a drill stays within its budget, and names what is too large", async () => {
    const { downloads, provedAt } = await restartAfter(WEEK_MS, 3500);
    assertEquals(downloads, 3);
    const small = await restartAfter(WEEK_MS, 999);
    assertEquals([small.downloads, small.provedAt], [0, provedAt]);
    assertMatch(small.drillNote, /skips 20 objects above its budget/);
  });

  await step("a drill that leaves a part of its sample unverified proves nothing", async () => {
    const before = (await restartAfter(WEEK_MS)).provedAt;
    unverifiable = 1;
    const { provedAt, drillNote, hasFailedDrill, lastCheck } = await restartAfter(WEEK_MS);
    assertEquals([provedAt, hasFailedDrill, lastCheck.result], [before, false, "incomplete"]);
    assertMatch(drillNote, /not verified: it has no hash/);
    assertEquals(Date.parse((await restartAfter(WEEK_MS)).provedAt), nowMs);
  });

  await step("a drill keeps the failure of a copy that it has not read again", async () => {
    const failures = [{ bucket: "photos", key: "large", reason: "it is damaged" }];
    const body = ReadableStream.from([patternBytes(5000)]);
    await store.put({ ...failures[0], body, finalize: () => META });
    await changeProof(store, "all", () => ({ failures }));
    const { hasFailedDrill, provedAt, lastCheck } = await restartAfter(WEEK_MS, 3500);
    assertEquals([hasFailedDrill, provedAt, lastCheck.result], [true, null, "failed"]);
    await store.delete(failures[0]);
    assertEquals((await restartAfter(WEEK_MS, 3500)).hasFailedDrill, false);
  });

  await step(
    "a loss that no drill can read is reported, and causes only one early drill",
    async () => {
      const suspects = [{ bucket: "photos", key: "k0", reason: "it is damaged" }];
      await changeProof(store, "all", () => ({ suspects }));
      assertEquals((await restartAfter(DRILL_RETRY_MS, 999)).hasFailedDrill, true);
      assertEquals((await restartAfter(DRILL_RETRY_MS)).downloads, 0);
      assertEquals((await restartAfter(WEEK_MS)).hasFailedDrill, false);
    },
  );

  await step("a copy that another writer has replaced fails each drill", async () => {
    const replaced = [{ bucket: "photos", key: "k3", reason: "it is newer" }];
    await changeProof(store, "all", () => ({ replaced }));
    replacedKey = "k3";
    for (let week = 0; week < 3; week++) {
      const { lastCheck, provedAt, problems } = await restartAfter(WEEK_MS, 1000);
      assertEquals([lastCheck.result, provedAt, problems], ["failed", null, []]);
    }
    replacedKey = undefined;
    assertEquals((await restartAfter(WEEK_MS)).lastCheck.result, "passed");
  });

  await step("a drill under a clock that was ahead postpones no later one", async () => {
    assertEquals((await restartAfter(WEEK_MS)).downloads, DRILL_OBJECTS_MAX);
    assertEquals((await restartAfter(-5 * DAY_MS)).downloads, DRILL_OBJECTS_MAX);
    assertEquals((await restartAfter(DRILL_RETRY_MS)).downloads, 0);
  });

  await step("drills that cannot run are retried, and need attention in the end", async () => {
    path = "no-such-bucket";
    const failed = await restartAfter(WEEK_MS);
    assertEquals([failed.problems, failed.lastCheck.result], [[], "unreachable"]);
    assertMatch((await restartAfter(WEEK_MS)).problems[0], /no restore drill for 14 days/);
    path = "copy";
    const { provedAt, problems } = await restartAfter(DRILL_RETRY_MS);
    assertEquals([Date.parse(provedAt), problems], [nowMs, []]);
  });

  await step("unreadable settings fail a drill, unless an outage has begun", async () => {
    for (const next of ["no-such-bucket", "copy"]) {
      path = "copy";
      proveState = () => (path = next, { kind: "different", reason: "they cannot be read" });
      assertEquals((await restartAfter(WEEK_MS)).hasFailedDrill, next === "copy");
    }
  });
});

Deno.test("a damaged copy is found and sent again", async ({ step }) => {
  await using temp = await TempDir.make();
  await using server = await startZs3({ buckets: ["copy"], dataDir: `${temp.path}/target` });
  const start = (interval: string) =>
    Program.start({
      dataDir: `${temp.path}/source`,
      flags: ["--buckets=photos", "--log-level=error", `--drill-interval=${interval}`],
    });
  const run = ({ url }: Program, ...words: string[]) =>
    runInProcess(
      ["replication", ...words, `--port=${new URL(url).port}`],
      remoteCredentials(server),
    );
  const report = async (source: Program) =>
    JSON.parse((await run(source, "status", "--json")).output)[0];
  const bytes = patternBytes(200_000);
  const path = `${temp.path}/target/copy/k`;
  const isRepaired = async (source: Program) =>
    findBytes(path)?.[0] === bytes[0] && (await report(source)).failedObjects === 0;
  await Deno.mkdir(`${temp.path}/source/photos`, { recursive: true });
  await Deno.writeFile(`${temp.path}/source/photos/k`, bytes);
  {
    await using source = await start("off");
    await run(source, "add", "photos", `--to=${server.url}/copy`);
    await untilCopied(source.url);
    await flipByte(path, 0);

    await step("by verify --read, which leaves nothing that needs attention", async () => {
      await assertRejects(() => run(source, "status", "--read"), Error, "--read is a flag of");
      assertEquals((await run(source, "verify", "photos")).code, 0);
      const { code, output } = await run(source, "verify", "photos", "--read");
      assertEquals(code, 1);
      assertMatch(output, /^different: k: its copy cannot be restored/);
      assertMatch(output, /is now intact/);
      await until(() => isRepaired(source), "the repair");
      assertMatch(
        (await run(source, "status")).output,
        /failed .* ago\n[^]*the last check of .* is now intact\nnothing needs attention/,
      );
    });
  }

  await step("by a drill", async () => {
    await flipByte(path, 0);
    await using source = await start("1s");
    await until(() => isRepaired(source), "the repair");
    await until(async () => (await report(source)).lastCheck.result === "passed", "a proof");
    assert((await report(source)).provedAt);
  });
});

Deno.test("a drill of a server-wide target reads the users and settings too", async () => {
  await using server = await startZs3({ buckets: ["copy"] });
  await using temp = await TempDir.make();
  const flags = ["--drill-interval=1s"];
  await using source = await startSource({ dataDir: temp.path, buckets: ["photos"], flags });
  await source.replication(server, "add", "--all", `--to=${server.url}/copy`);
  await source.settle();
  using remote = openRemote(server, "copy");
  const listStates = async () =>
    (await Array.fromAsync(remote.list(""))).filter(({ key }) => key.includes("/state/"));
  const states = await listStates();
  await remote.call(states.at(-1).key, { method: "PUT", body: "damaged" });
  await until(async () => (await listStates()).length > states.length, "another state");
  await until(async () => (await source.status()).serverTargets[0].provedAt !== null, "a proof");
});
