// Tags: slow

/** Tests the replication job with a target that is a directory. */

import { globSync } from "node:fs";
import {
  assert,
  assertEquals,
  assertMatch,
  assertNotMatch,
  assertRejects,
  assertThrows,
} from "@std/assert";
import { hash } from "node:crypto";
import { systemTimers, type Timers } from "../../../src/base/async/timers.ts";
import { lockDataDir } from "../../../src/base/disk/data_dir.ts";
import { diskFiles } from "../../../src/base/disk/files.ts";
import { silentLog } from "../../../src/base/log.ts";
import { openMirrorRequest } from "../../../src/cli/commands/mirror_command.ts";
import { findCompleteMs } from "../../../src/copies/replication/mirror/complete_times.ts";
import { overlaps } from "../../../src/copies/replication/mirror/mirror_identity.ts";
import { Replication } from "../../../src/copies/replication/replication.ts";
import { parseConfig } from "../../../src/server/config/config.ts";
import { directoryInWorker } from "../../../src/server/workers/mirror_worker.ts";
import { openFileStore } from "../../../src/standalone/file_store.ts";
import { openStoreSnapshot } from "../../../src/standalone/store_snapshot.ts";
import { allVersions, infoOf } from "../../../src/store/all_versions.ts";
import type { BucketInit } from "../../../src/store/object_store.ts";
import type { Store } from "../../../src/store/store.ts";
import { patternBytes } from "../../support/bytes.ts";
import { flipByte } from "../../support/disks/flip_byte.ts";
import { openLocalBucket } from "../../support/stores/local_bucket.ts";
import { environmentNumber, withSeed } from "../../support/seed.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { findTool, runTool } from "../../support/clients/tools.ts";
import { until } from "../../support/until.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";

const bucket = "photos";
const LARGE = patternBytes(200_000);
const FAST: Timers = {
  ...systemTimers,
  after: (ms, callback) => systemTimers.after(Math.min(ms / 20, 100), callback),
};
const CIPHER = {
  encrypt: (text: string) => Promise.resolve(text),
  decrypt: (text: string) => Promise.resolve({ text, isOutdated: false }),
};
const WORKER = { hangingMs: 60_000, probeIntervalMs: 1_000 };
const RULES = [{ prefix: "", copiesDeletions: true }];

/**
 * Opens a bucket, and a job that mirrors it to `disk/mirror` once `add` is called. With
 * `limits`, the mirror works in a worker, as it does in the program.
 */
async function openMirrored(init: Partial<BucketInit> = {}, limits?) {
  const stack = new AsyncDisposableStack();
  const root = stack.use(await TempDir.make()).path;
  const local = stack.use(await openLocalBucket(init, `${root}/data`));
  const { store, dataDir } = local;
  const disk = `${root}/disk`;
  const path = `${root}/disk/mirror`;
  await Deno.mkdir(disk);
  const counts = { opened: 0, open: 0 };
  const spec = { url: path, accessKeyId: "", secretKey: "", rules: RULES };
  const openStore = async (dataDir, files) => {
    const mirror = await openFileStore({ dataDir, files, durability: "relaxed" });
    const close = mirror[Symbol.asyncDispose].bind(mirror);
    counts.opened++;
    counts.open++;
    return Object.assign(mirror, {
      [Symbol.asyncDispose]: () => close().finally(() => counts.open--),
    });
  };
  const config = parseConfig([`--data-dir=${dataDir}`], {});
  const inWorker = limits &&
    ((place) => directoryInWorker({ config, place, log: silentLog }, limits));
  const openJob = (declared = []) =>
    new Replication({
      store,
      timers: FAST,
      log: silentLog,
      cipher: CIPHER,
      declared,
      isAlone: true,
      isOwn: () => true,
      mirroring: { dataDir, folders: [], openStore, inWorker },
    });
  let job = openJob();
  stack.defer(() => job[Symbol.asyncDispose]());
  const awaitReport = async (isWanted: (report) => boolean) => {
    let report;
    await until(async () => {
      await job.refresh();
      [report] = await job.report(bucket);
      return isWanted(report);
    }, () => `another state than ${JSON.stringify(report)}`);
    return report;
  };
  const settle = async () => {
    await untilCopied(job, { bucket });
    return (await job.report(bucket))[0];
  };
  return {
    ...local,
    root,
    disk,
    path,
    spec,
    counts,
    awaitReport,
    settle,
    job: () => job,
    async add(options = {}) {
      using _request = openMirrorRequest(path);
      await job.sites.of(spec).accept(spec, {});
      await job.targets.add(bucket, { ...spec, ...options });
      await job.refresh();
    },
    async restart(isDeclared = false) {
      await job[Symbol.asyncDispose]();
      job = openJob(isDeclared ? [{ ...spec, bucket }] : []);
    },
    /** Stops the job, and restores the mirror to a new directory. */
    async restore() {
      await this.restart();
      const to = `--data-dir=${root}/${crypto.randomUUID()}`;
      return await runInProcess(["restore", "--all", "--detached", `--from=${path}`, to]);
    },
    /** Returns the differences as "kind key". */
    async verify() {
      const [target] = await job.targets.list(bucket);
      const found: string[] = [];
      let after: string | undefined;
      do {
        const batch = await job.verify({ bucket, target }, { depth: "hash", after });
        found.push(...batch.differences.map(({ kind, key }) => `${kind} ${key}`));
        after = batch.next;
      } while (after !== undefined);
      return found;
    },
    async assertMirrored(message?: string) {
      await settle();
      await this.restart();
      await using copy = await openStoreSnapshot({ dataDir: path });
      assertEquals(await describe(copy.store), await describe(store), message);
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

/** Describes all versions in order, with their metadata and the hash of their plaintext. */
async function describe(store: Store<unknown>) {
  const described = [];
  for await (const versions of allVersions(store, bucket)) {
    for (const version of versions) {
      const { key, versionId, modifiedMs } = infoOf(version);
      described.push({ key, versionId, modifiedMs, isLatest: version.isLatest });
      if (version.kind === "marker") continue;
      using object = await store.open({ bucket, key, versionId });
      const { etag, meta } = object.info;
      const content = hash("md5", await new Response(object.body()).bytes());
      described.push({ etag, meta, content, parts: await store.findParts(version.object) });
    }
  }
  return JSON.parse(JSON.stringify(described));
}

Deno.test("a mirror follows random changes to all versions", () =>
  withSeed(import.meta.url, async (random) => {
    await using it = await openMirrored({}, random.below(2) ? WORKER : undefined);
    const { store } = it;
    const rounds = environmentNumber("ZS3_TEST_MIRROR_ROUNDS", 5);
    for (let round = 0; round < rounds; round++) {
      if (round === 1) await it.add();
      if (round > 1) {
        await store.updateBucket(bucket, { versioning: round % 2 ? "Suspended" : "Enabled" });
      }
      if (round > 0) await it.job().refresh();
      for (let step = 0; step < 40; step++) {
        const key = ["a", "a/b", "ab", "c//é"][random.below(4)];
        const versions = (await Array.fromAsync(allVersions(store, bucket))).flat();
        const chosen = versions[random.below(Math.max(1, versions.length))];
        const choice = chosen === undefined ? 0 : random.below(10);
        if (choice < 2) await it.put(key, random.bytes(random.below(3)));
        else if (choice === 2) await it.put(key, LARGE, { user: { step: `${step}` } });
        else if (choice === 3) await it.put(key, LARGE, {}, { kind: "AES256" });
        else if (choice === 4) {
          await it.putParts(key, [random.below(2) ? LARGE : random.bytes(9)], "CRC32");
        } else if (choice === 5) await store.delete({ bucket, key });
        else if (choice < 9) await store.delete(infoOf(chosen));
        else if (chosen.kind === "object") {
          await store.update(chosen.object, { tags: { step: "1" } });
        }
        if (round > 0 && random.below(20) === 0) await it.settle();
      }
      if (round === 0) continue;
      await it.settle();
      assertEquals(await it.verify(), []);
      await it.assertMirrored(`round ${round}`);
    }
  }));

Deno.test("verify has lost files copied again, and keeps the order of the versions", async () => {
  await using it = await openMirrored();
  await it.put("k", "null version");
  await it.store.updateBucket(bucket, { versioning: "Enabled" });
  for (const text of ["one", "two", "three"]) await it.put("k", text);
  await it.put("single", "text");
  await it.add();
  await it.assertMirrored();
  const folder = `${it.path}/.versions/${bucket}/%~=k`;
  for (const index of [1, 0]) {
    const names = (await Array.fromAsync(Deno.readDir(folder))).map(({ name }) => name).sort();
    await Deno.remove(`${folder}/${names[index]}`);
    await Deno.remove(`${it.path}/${bucket}/single`);
    assertEquals(await it.verify(), ["missing k", "different single"]);
    await it.assertMirrored();
  }
});

Deno.test("an object of several parts is checked against its multipart ETag", async () => {
  await using it = await openMirrored({}, WORKER);
  const parts = [patternBytes(5 * 2 ** 20 + 1), patternBytes(5 * 2 ** 20), new Uint8Array(0)];
  for (const key of ["damaged", "intact"]) await it.putParts(key, parts, "CRC32");
  const path = `${it.dataDir}/${bucket}/damaged`;
  await until(() => Deno.stat(path).then(Boolean, () => false), "the file");
  await flipByte(path, parts[0].length);
  await it.add();
  const { failures } = await it.awaitReport((it) => it.state === "current" && it.failedObjects);
  assertEquals(failures.map(({ key }) => key), ["damaged"]);
  await it.store.delete({ bucket, key: "damaged" });
  await it.assertMirrored();
});

Deno.test("damage and lost files of the source do not reach the mirror", async () => {
  await using it = await openMirrored();
  await it.put("damaged", LARGE);
  await it.put("removed", "text");
  await it.restart();
  await until(() => Deno.stat(`${it.dataDir}/${bucket}/damaged`).then(Boolean, () => false), "it");
  await flipByte(`${it.dataDir}/${bucket}/damaged`, 5);
  // A mirror from before 0.7.0 leaves a lost file in place. A later one moves it into its past.
  await it.add({ restored: {} });
  const { failures } = await it.awaitReport((it) => it.state === "current" && it.failedObjects);
  assertEquals(failures.map(({ key }) => key), ["damaged"]);
  await Deno.remove(`${it.dataDir}/${bucket}/removed`);
  await it.store.delete({ bucket, key: "damaged" });
  await it.settle();
  assertEquals(await Deno.readTextFile(`${it.path}/${bucket}/removed`), "text");
  const hasPassed = async () => (await it.verify()).length === 0;
  await until(hasPassed, "the record of the removal");
});

Deno.test("an idle mirror is closed, and is not opened by checks", async () => {
  await using it = await openMirrored();
  await it.add();
  await it.put("k", "text");
  await it.settle();
  await it.restart();
  await it.settle();
  // A drill or a save may follow the start, so the test waits for a period without any opening.
  await until(async () => {
    const { opened } = it.counts;
    for (let round = 0; round < 10; round++) await it.settle().then(() => pause(20));
    return it.counts.open === 0 && it.counts.opened === opened;
  }, "an idle mirror");
});

Deno.test("nothing is written while the mirror's disk is away or exchanged", async () => {
  await using it = await openMirrored();
  await it.add();
  for (let index = 0; index < 20; index++) await it.put(`early/${index}`, LARGE);
  await Deno.rename(it.disk, `${it.disk}.away`);
  await Deno.mkdir(it.path, { recursive: true });
  await it.put("late", "text");
  for (const isDeclared of [false, true]) {
    await it.awaitReport(({ state, reason }) => state === "down" && /mount its disk/.test(reason));
    await assertRejects(() => it.add(), Error, "mount its disk");
    await it.restart(isDeclared);
  }
  await it.awaitReport(({ state }) => state === "down");
  assertEquals(await Array.fromAsync(Deno.readDir(it.path)), []);

  await using other = await openMirrored();
  await other.add();
  await other.assertMirrored();
  await Deno.rename(other.path, it.path);
  await it.awaitReport(({ reason }) => /holds a different mirror/.test(reason));
  await Deno.rename(it.disk, `${it.disk}.other`);
  await Deno.rename(`${it.disk}.away`, it.disk);
  await it.assertMirrored();
});

Deno.test("a mirror whose worker is blocked is down, and resumes when the call returns", {
  ignore: !findTool("mkfifo"),
}, async () => {
  const limits = { ...WORKER, probeIntervalMs: 200 };
  await using it = await openMirrored({}, limits);
  await it.add();
  await it.put("before", LARGE);
  await it.settle();
  // Opening a named pipe blocks until it has a writer.
  const mark = `${it.path}/.index/mirror.json`;
  const pipe = `${it.root}/pipe`;
  await runTool(findTool("mkfifo"), [pipe]);
  await Deno.link(pipe, `${it.root}/blocker`);
  limits.hangingMs = 500;
  await Deno.rename(`${it.root}/blocker`, mark);
  await it.put("during", LARGE);
  await it.awaitReport(({ state, reason }) => state === "down" && /not responded/.test(reason));
  await until(() => it.job().sites.listDiskProblems()[0]?.kind === "disk-hanging", "the problem");
  limits.hangingMs = WORKER.hangingMs;
  // A saved mark could be stale, because an idle mirror advances its serial when it closes.
  const [grant] = globSync(`${it.dataDir}/.index/mirror-*.json`);
  const { id, serial } = JSON.parse(await Deno.readTextFile(grant));
  await Deno.writeTextFile(`${it.root}/mark`, JSON.stringify({ id, serial }));
  await Deno.rename(`${it.root}/mark`, mark);
  await until(async () => {
    Deno.openSync(pipe, { read: true, write: true }).close();
    return await it.job().sites.of(it.spec).verifyState().then(({ kind }) => kind === "verified");
  }, "the mirror's return");
  assertEquals(it.job().sites.listDiskProblems(), []);
  await it.assertMirrored();
});

Deno.test("a stored setting alone does not create a mirror", async () => {
  await using it = await openMirrored();
  await it.put("k", "text");
  await it.job().targets.add(bucket, it.spec, true);
  assertMatch((await it.awaitReport(({ state }) => state === "down")).reason, /was not set up/);
  assertEquals(await Array.fromAsync(Deno.readDir(it.disk)), []);
  await it.restart(true);
  await it.assertMirrored();
});

Deno.test("a mirror needs an empty directory that no bucket can reach", async () => {
  await using it = await openMirrored();
  await Deno.symlink(`${it.dataDir}/${bucket}`, `${it.root}/link`);
  await Deno.writeTextFile(`${it.disk}/file`, "");
  assertThrows(() => openMirrorRequest(`${it.dataDir}/new`), Error, "overlaps");
  assertThrows(() => Deno.statSync(`${it.dataDir}/new`), Deno.errors.NotFound);
  assertThrows(() => openMirrorRequest(`${it.root}/a/b`), Error, `${it.root}/a does not exist`);
  const cases = [[`${it.root}/link/m`, "overlaps"], [it.root, "overlaps"], [it.disk, "not empty"]];
  for (const [path, message] of cases) {
    using _request = openMirrorRequest(path);
    await assertRejects(() => it.job().sites.of({ url: path }).accept(it.spec, {}), Error, message);
  }
  assertEquals(await Array.fromAsync(Deno.readDir(`${it.dataDir}/${bucket}`)), []);
});

Deno.test("a relative path that does not exist yet overlaps only its own tree", () => {
  assert(!overlaps("r", `${Deno.cwd()}/mirror`));
  assert(overlaps("r", `${Deno.cwd()}/r/mirror`));
});

Deno.test("a deleted bucket leaves the mirror, unless the mirror has its only copy", async () => {
  await using it = await openMirrored();
  const create = async () => {
    await pause(2);
    await it.store.createBucket(bucket, { owner: undefined, acl: "private" });
    await it.add();
  };
  const exists = (path: string) => Deno.stat(`${it.path}/${path}`).then(Boolean, () => false);
  await it.add();
  await it.put("k", "text");
  await it.settle();
  await it.store.delete({ bucket, key: "k" });
  await it.store.deleteBucket(bucket);
  await until(() => it.job().refresh().then(async () => !await exists(bucket)), "the deletion");

  await create();
  await it.put("only", "text");
  await it.settle();
  await Deno.remove(`${it.dataDir}/${bucket}`, { recursive: true });
  await it.store.deleteBucket(bucket);
  await it.job().refresh();
  await create();
  await it.awaitReport(({ reason }) => /an earlier bucket/.test(reason));
  assert(await exists(`${bucket}/only`));
  await Deno.rename(`${it.path}/${bucket}`, `${it.root}/rescued`);
  await it.put("new", "text");
  await it.assertMirrored();
});

Deno.test("a bucket that was removed from the mirror is copied again", async () => {
  await using it = await openMirrored();
  await it.put("k", "text");
  await it.add();
  await it.assertMirrored();
  await Deno.remove(`${it.path}/${bucket}`, { recursive: true });
  await until(async () => {
    await it.job().refresh();
    return await Deno.stat(`${it.path}/${bucket}/k`).then(Boolean, () => false);
  }, "the copy");
  await it.assertMirrored();
});

Deno.test("a restore names the files that the mirror has lost", async () => {
  await using it = await openMirrored();
  for (const key of ["intact", "modified", "removed/k"]) await it.put(key, "text");
  await it.add();
  await it.assertMirrored();
  assertEquals((await it.restore()).code, 0);
  await Deno.writeTextFile(`${it.path}/${bucket}/modified`, "other text");
  await Deno.remove(`${it.path}/${bucket}/removed`, { recursive: true });
  const { code, output } = await it.restore();
  assertEquals(code, 1);
  assertEquals(output.match(/^\S+(?=: its file)/gm), ["photos/modified", "photos/removed/k"]);
  await Deno.remove(`${it.path}/${bucket}`, { recursive: true });
  assertMatch((await it.restore()).output, /^photos: its directory is missing.*: 1 problem/s);
});

Deno.test("a restore fails if the first copy to the mirror has not finished", async () => {
  await using it = await openMirrored();
  await it.put("large", patternBytes(2_000_000));
  await it.add({ bytesPerSecond: 1 });
  await until(() => Deno.stat(`${it.path}/${bucket}`).then(Boolean, () => false), "the bucket");
  const { code, output } = await it.restore();
  assertEquals(code, 1);
  assertMatch(output, /^photos: its first copy had not finished/m);
  await it.add();
  await it.settle();
  assertEquals((await it.restore()).code, 0);
});

Deno.test("a restore is complete only as of the time at which the mirror had caught up", async () => {
  await using it = await openMirrored();
  const restoreTime = async () =>
    Date.parse(/^complete as of (.*)/m.exec((await it.restore()).output)[1]);
  await it.add({ bytesPerSecond: 1000 });
  await it.settle();
  const { modifiedMs: copiedMs } = await it.put("copied", "text");
  await until(async () => {
    await it.settle();
    return findCompleteMs(it.path, bucket) >= copiedMs;
  }, "the record");
  await pause(2);
  const { modifiedMs: waitingMs } = await it.put("waiting", patternBytes(2_000_000));
  await it.put("overtaking", "");
  await until(() => Deno.stat(`${it.path}/${bucket}/overtaking`).then(Boolean, () => false), "it");
  const timeMs = await restoreTime();
  assert(timeMs >= copiedMs && timeMs <= waitingMs, `${copiedMs} ${timeMs} ${waitingMs}`);

  // Release 0.4.0 wrote no such record.
  await Deno.remove(`${it.path}/.index/complete-${bucket}.json`);
  const toFiles = ["restore", bucket, `--from=${it.path}`, `--to=${it.root}/files`];
  for (const { code, output } of [await it.restore(), await runInProcess(toFiles)]) {
    assertEquals(code, 0, output);
    assertMatch(output, /^photos: .*completeness is not verified$/m);
    assertNotMatch(output, /complete as of|no problems/);
  }
});

Deno.test("a restore waits until the mirror's server has closed it", async () => {
  await using it = await openMirrored();
  await it.put("k", "text");
  await it.add();
  await it.assertMirrored();
  const lock = lockDataDir(it.path, diskFiles);
  const [{ code, output }] = await Promise.all([
    it.restore(),
    pause(300).then(() => lock[Symbol.dispose]()),
  ]);
  assertEquals(code, 0, output);
});

Deno.test("a mirror is not current before it has the present settings", async () => {
  await using it = await openMirrored();
  const stateOf = async () => (await it.job().describe()).serverTargets[0].state;
  using _request = openMirrorRequest(it.path);
  await it.job().sites.of(it.spec).accept(it.spec, {});
  await it.job().serverTargets.add({ ...it.spec, excluded: [bucket] });
  assertEquals(await stateOf(), "copying");
  await it.job().refresh();
  await until(async () => await stateOf() === "current", "the settings");
});

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
