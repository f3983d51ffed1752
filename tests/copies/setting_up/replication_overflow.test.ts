// Tags: slow

/**
 * Tests the past of both kinds of copy when changes reach them late, together, or without times.
 */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { existsSync } from "node:fs";
import { SecretCipher } from "../../../src/api/access/identities/secret_cipher.ts";
import { systemTimers, type Timers } from "../../../src/base/async/timers.ts";
import { silentLog } from "../../../src/base/log.ts";
import { verifyPastPage } from "../../../src/copies/replication/verify/verify_past.ts";
import { limitQueues } from "../../../src/copies/replication/upkeep/queue_limits.ts";
import { Replicators } from "../../../src/copies/replication/upkeep/replicators.ts";
import { ConfiguredSecrets } from "../../../src/api/access/identities/configured_secrets.ts";
import { NO_META } from "../../../src/copies/import/remote_source.ts";
import { ContentCheck } from "../../../src/copies/import/source_content.ts";
import { Replication } from "../../../src/copies/replication/replication.ts";
import { openRemotePast } from "../../../src/copies/replication/server/remote_past.ts";
import { REPLICATION_SAVE_MS } from "../../../src/copies/replication/sync/object_status.ts";
import { loadProgress } from "../../../src/copies/replication/targets/progress.ts";
import { openFileStore } from "../../../src/standalone/file_store.ts";
import { isInGap as hasGapAt } from "../../../src/copies/replication/past/bucket_past.ts";
import { readPast } from "../../support/copies/past_copies.ts";
import { createRemoteBucket, startZs3 } from "../../support/copies/remote_targets.ts";
import { runJob } from "../../support/stores/run_job.ts";
import { withSeed } from "../../support/seed.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const bucket = "photos";
const ADMIN = [{ accessKeyId: "admin", secretKey: "a secret", role: "admin" }];

/** Returns a time after all earlier changes and before all later ones. */
async function takeMoment(): Promise<number> {
  const atMs = Date.now() + 2;
  await until(() => Date.now() > atMs, "a later time");
  return atMs;
}

/** Opens the reader that a restore from this copy uses. */
function readCopy(destination, info, work): Promise<void> {
  return destination.readPast?.(Infinity, work) ??
    destination.usePast(async ({ folder, ordinary }) =>
      work(await openRemotePast(folder.place.root, ordinary, info))
    );
}

async function openWorld(keepMs = 86_400_000, kinds = ["mirror", "S3"]) {
  const stack = new AsyncDisposableStack();
  const { path } = stack.use(await TempDir.make());
  const remote = stack.use(await startZs3());
  await createRemoteBucket(remote, "copy");
  const dataDir = `${path}/data`;
  const mirror = `${path}/mirror`;
  for (const folder of [dataDir, mirror]) await Deno.mkdir(folder);
  const openStore = (dataDir, files?) =>
    openFileStore({ dataDir, ...(files && { files }), durability: "relaxed", onFault() {} });
  const store = stack.use(await openStore(dataDir));
  await store.createBucket(bucket, { owner: undefined, acl: "private" });
  const all = { bucket: "*", keepMs, rules: [{ prefix: "", copiesDeletions: true }] };
  const declared = [
    { ...all, url: mirror, accessKeyId: "", secretKey: "" },
    {
      ...all,
      url: `${remote.url}/copy`,
      accessKeyId: remote.accessKey,
      secretKey: remote.secretKey,
    },
  ].filter(({ url }) => kinds.includes(url === mirror ? "mirror" : "S3"));
  const cipher = new SecretCipher(ADMIN, undefined);
  const secrets = new ConfiguredSecrets(ADMIN, undefined);
  const timers: Timers = { ...systemTimers, after: (ms, run) => systemTimers.after(ms / 5, run) };
  const openJob = (options = {}) =>
    new Replication({
      store,
      timers,
      cipher,
      secrets,
      declared,
      log: silentLog,
      isOwn: () => true,
      isAlone: true,
      mirroring: { dataDir, folders: [], openStore },
      ...options,
    });
  async function settle(job: Replication): Promise<void> {
    let reports;
    await until(async () => {
      await runJob(job, store);
      reports = await job.report(bucket);
      return reports.filter(({ state }) => state === "current").length === kinds.length;
    }, () => `current copies: ${JSON.stringify(reports)}`);
  }
  return {
    store,
    dataDir,
    mirror,
    openJob,
    settle,
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

Deno.test("moves, overflows and a removed target never make the past wrong", () =>
  withSeed(import.meta.url, async (random) => {
    await using world = await openWorld();
    const { store } = world;
    const fileOf = (key: string) => `${world.dataDir}/${bucket}/${key}`;
    const model: Record<string, string> = {};
    const moments = [];
    const note = async (phase: string, ...keys: string[]) => {
      // A lookup makes the store notice a change by hand.
      for (const key of keys) await store.index.find({ bucket, key });
      moments.push({ phase, atMs: await takeMoment(), objects: { ...model } });
    };
    const edit = (key: string) => {
      Deno.writeTextFileSync(fileOf(key), model[key] = `${key} ${moments.length}`);
      if (random.below(2)) Deno.utimeSync(fileOf(key), 1e9, 1e9 + moments.length);
    };
    const put = (key: string) => {
      const body = ReadableStream.from([
        new TextEncoder().encode(model[key] = `${moments.length}`),
      ]);
      return store.put({ bucket, key, body, finalize: () => NO_META });
    };
    const remove = (key: string) => delete model[key] && store.delete({ bucket, key });
    const move = (key: string) => {
      const [from, to] = key in model ? [key, `${key}.moved`] : [`${key}.moved`, key];
      Deno.renameSync(fileOf(from), fileOf(to));
      model[to] = model[from];
      delete model[from];
    };
    const STORIES = {
      edit: [edit, edit],
      gone: [put, remove],
      move: [move],
      back: [move, move],
      new: [put, put],
    };
    const PHASES = ["queued", "overflow", "dropped", "removed"];
    async function change(phase: string): Promise<void> {
      const pending = Object.entries(STORIES).map(([name, steps]) => ({ name, steps: [...steps] }));
      // This file is away after one phase, and returns in the next.
      move("wanderer");
      await note(phase, "wanderer", "wanderer.moved");
      while (pending.length > 0) {
        const [story] = pending.splice(random.below(pending.length), 1);
        const key = `${phase}-${story.name}`;
        await story.steps.shift()(key);
        await note(phase, key, `${key}.moved`);
        if (story.steps.length > 0) pending.push(story);
      }
    }
    async function catchUp(): Promise<void> {
      await using job = world.openJob();
      await world.settle(job);
      // An expiry follows each comparison. Stopping it can leave saved content without its record.
      for (const target of await job.targets.list(bucket)) {
        await until(async () => {
          const { isBehind, past, comparedMs } = await loadProgress(store, bucket, target);
          return !isBehind && past.expiredMs >= comparedMs;
        }, "the end of the expiry");
      }
      await note("settled");
    }
    /** Applies a limit to the queues, but does not drain them. */
    async function limit(queueMax: number): Promise<void> {
      await using job = world.openJob();
      await using replicators = new Replicators({ store, timers: systemTimers, log: silentLog });
      const { targets } = job;
      await limitQueues(
        { store, targets, replicators, queueMax, isOwn: () => true, isStopping: () => false },
        (await targets.list(bucket)).map((target) => ({ bucket, target })),
      );
    }

    for (const phase of PHASES) {
      for (const name of ["edit", "gone", "move", "back"]) edit(`${phase}-${name}`);
    }
    for (const key of ["wanderer", "untouched"]) edit(key);
    await catchUp();
    for (const phase of PHASES) {
      if (phase === "overflow") {
        for (const key of ["first", "second"]) await put(key);
        await limit(1);
      } else if (phase === "removed") {
        await using job = world.openJob({ declared: [] });
        await runJob(job, store);
      }
      await change(phase);
      if (phase === "dropped") await limit(1);
      await catchUp();
    }

    await using job = world.openJob();
    for (const target of await job.targets.list(bucket)) {
      using destination = await job.sites.open({ bucket, target });
      await readCopy(destination, await world.store.findBucket(bucket), async (source) => {
        const uncertain = new Set();
        for (const [index, { phase, atMs, objects }] of moments.entries()) {
          const prefix = phase === "settled" ? "" : phase;
          const found = await readPast(source, prefix, atMs);
          const isInGap = hasGapAt(source.record, atMs);
          if (phase !== "settled") assertEquals(isInGap, phase !== "queued", phase);
          for (const key of Object.keys({ ...objects, ...found })) {
            if (!key.startsWith(prefix)) continue;
            if (["uncertain", "notKept"].includes(found[key])) uncertain.add(key);
            const isExact = phase === "settled" && !isInGap
              ? !key.startsWith("wanderer")
              : key === "untouched";
            if (!isExact && ["uncertain", "notKept"].includes(found[key])) continue;
            // A move that was undone within a gap leaves no trace, so only the gap is reported.
            if (isInGap && key.startsWith(`${phase}-back`)) continue;
            assertEquals(found[key], objects[key], `${key} in ${target.url} at ${index}, ${phase}`);
          }
        }
        for (const name of ["edit", "gone", "move", "move.moved", "new"]) {
          assert(uncertain.has(`overflow-${name}`), name);
        }
        assertEquals(await readPast(source, "", Date.now()), model);
      });
      await destination.usePast(async (storage) => {
        const { findings } = await verifyPastPage(storage, "");
        const first = await verifyPastPage(storage, "", { bytesMax: 1 });
        const rest = await verifyPastPage(storage, first.next);
        assertEquals(findings.filter(({ kind }) => kind !== "verified"), [], target.url);
        assert(rest.findings.length > 0);
        assertEquals([...first.findings, ...rest.findings], findings);
      });
    }
  }));

Deno.test("a mirror that is emptied before its progress was stored is filled again", async () => {
  await using world = await openWorld();
  await Deno.writeTextFile(`${world.dataDir}/${bucket}/a`, "a".repeat(100_000));
  // The stored progress stays at the start of the first copy, as it does for up to a second.
  const put = world.store.put.bind(world.store);
  world.store.put = (request) =>
    request.key.startsWith(`replication/${bucket}.`) ? Promise.resolve({ etag: "" }) : put(request);
  await using job = world.openJob();
  const isFilled = async () => {
    await runJob(job, world.store);
    return existsSync(`${world.mirror}/${bucket}/a`) &&
      (await job.report(bucket)).every((it) => !it.isBehind);
  };
  await until(isFilled, "the first copy");
  await Deno.remove(`${world.mirror}/${bucket}`, { recursive: true });
  await until(isFilled, "the second copy");
});

Deno.test("a copy without a past drops only the versions whose deletion was recorded", async () => {
  await using world = await openWorld(0);
  const { store } = world;
  const put = (key: string, size: number) =>
    store.put({
      bucket,
      key,
      body: new Blob(["x".repeat(size)]).stream(),
      finalize: () => NO_META,
      ...(key === "encrypted" && { encryption: { kind: "aws:kms" } }),
    });
  // The fates of the versions of sizes 1 and 2, and the sizes that the copies must then have.
  const cases = {
    lost: ["lost", "lost", [3, 2, 1]],
    encrypted: ["lost", "lost", [3, 2, 1]],
    pruned: ["deleted", "kept", [3, 2]],
    mixed: ["lost", "deleted", [3, 1]],
    absent: ["deleted", "lost", [2]],
  };
  const fates = new Map();
  // These objects are from before versioning, so they have no history on S3.
  const early = { early: ["lost", "", [3, 1]], earlyDeleted: ["deleted", "", [3]] };
  for (const [key, [fate]] of Object.entries(early)) {
    fates.set({ ...await put(key, 1), versionId: "null" }, fate);
  }
  {
    await using job = world.openJob();
    await world.settle(job);
  }
  await store.updateBucket(bucket, { versioning: "Enabled" });
  for (const [key, [first, second]] of Object.entries(cases)) {
    fates.set(await put(key, 1), first).set(await put(key, 2), second);
  }
  Object.assign(cases, early);
  {
    await using job = world.openJob();
    await world.settle(job);
  }
  for (const [it, fate] of fates) {
    // A direct change of the index queues nothing.
    if (fate === "lost") await store.index.change(it, () => ({ change: { remove: it.versionId } }));
    if (fate === "deleted") await store.delete(it);
  }
  for (const key of Object.keys(cases)) if (key !== "absent") await put(key, 3);
  await using job = world.openJob();
  await world.settle(job);
  for (const target of await job.targets.list(bucket)) {
    using destination = await job.sites.open({ bucket, target });
    await destination.usePast(async (storage) => {
      for (const [key, [, , sizes]] of Object.entries(cases)) {
        const { versions } = await (await storage.findKey(key)).listRestorable(0);
        assertEquals(versions.map(({ info }) => info.size), sizes, `${key} in ${target.url}`);
        for (const version of versions) {
          using object = await version.open();
          assertEquals(object.info.meta.encryption !== undefined, key === "encrypted");
          await new ContentCheck(object).drain(() => object.body());
        }
      }
    });
  }
});

Deno.test("a write ends a queued deletion, so the copies outlive the loss of its object", async () => {
  await using world = await openWorld(0);
  const { store } = world;
  const put = () =>
    store.put({ bucket, key: "a", body: new Blob(["a"]).stream(), finalize: () => NO_META });
  await put();
  {
    await using job = world.openJob();
    await world.settle(job);
  }
  await store.delete({ bucket, key: "a" });
  await store.index.change(await put(), () => ({ change: { remove: "null" } }));
  await using job = world.openJob();
  await world.settle(job);
  for (const target of await job.targets.list(bucket)) {
    using destination = await job.sites.open({ bucket, target });
    assert((await destination.usePast((storage) => storage.findKey("a"))).current, target.url);
  }
});

for (const kind of ["mirror", "S3"]) {
  Deno.test(`a lost version expires only after an answer: ${kind}`, async () => {
    await using world = await openWorld(200, [kind]);
    const { store } = world;
    await store.updateBucket(bucket, { versioning: "Enabled" });
    const put = (text: string) =>
      store.put({ bucket, key: "a", body: new Blob([text]).stream(), finalize: () => NO_META });
    const deleted = await put("1");
    const lost = await put("22");
    {
      await using job = world.openJob();
      await world.settle(job);
    }
    await store.index.change(lost, () => ({ change: { remove: lost.versionId } }));
    await store.delete(deleted);
    await using job = world.openJob();
    const [target] = await job.targets.list(bucket);
    const isKept = async () => {
      await runJob(job, store);
      using destination = await job.sites.open({ bucket, target });
      const { versions } = await destination.usePast(async (storage) =>
        (await storage.findKey("a")).listRestorable(0)
      );
      return versions.some(({ info }) => info.size === 2);
    };
    await until(async () => {
      assert(await isKept());
      return job.holds.listProblems().some(({ kind }) => kind === "unexplained-removal");
    }, "a hold");
    assert(await isKept());
    await job.holds.accept({ bucket });
    await until(async () => !await isKept(), "the expiry");
  });
}

Deno.test("accept ends a mass change that erase has found before the replicator", async () => {
  await using world = await openWorld();
  const { store } = world;
  const keys = Array.from({ length: 20 }, (_, at) => `trip/${at}`);
  for (const key of keys) {
    await store.put({ bucket, key, body: new Blob([key]).stream(), finalize: () => NO_META });
  }
  // The replicators look for a mass change on a timer, which stops before the deletions.
  let isStopped = false;
  const after = (ms, run) =>
    systemTimers.after(ms / 5, () => isStopped && ms === REPLICATION_SAVE_MS || run());
  await using job = world.openJob({ timers: { ...systemTimers, after } });
  await world.settle(job);
  isStopped = true;
  for (const key of keys) await store.delete({ bucket, key });
  await until(async () => (await job.report(bucket)).every(({ backlog }) => backlog === 0));

  const preview = () =>
    job.erase(bucket, { path: "trip", isDryRun: true }, () => Promise.resolve([]));
  assertMatch((await preview()).refusal, /20 objects in photos .*replication accept photos/);
  assertMatch((await job.accept({ bucket })).join(), /^20 objects in photos/);
  assertEquals((await preview()).refusal, undefined);
});
