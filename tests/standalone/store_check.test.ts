// Tags: slow

import { assertEquals, assertRejects } from "@std/assert";
import { systemClock, systemRandom } from "../../src/base/async/clock.ts";
import { CatalogView } from "../../src/standalone/catalog/catalog_view.ts";
import type { CheckPoint, CheckProblem, CheckSummary } from "../../src/jobs/maintenance/check.ts";
import { type FileStore, openFileStore } from "../../src/standalone/file_store.ts";
import { openFileTree } from "../../src/standalone/files/file_tree.ts";
import { diskFiles, type Files } from "../../src/base/disk/files.ts";
import { StoreCheck } from "../../src/standalone/maintenance/store_check.ts";
import { flipByte } from "../support/disks/flip_byte.ts";
import { otherDisk } from "../support/disks/other_disk.ts";
import { POSIX_ONLY } from "../support/platform.ts";
import { TempDir } from "../support/temp_dir.ts";
import {
  at,
  BUCKET,
  createBucket,
  pattern,
  put,
  readText,
} from "../contract/object_store/support.ts";
import { versionFile } from "../support/disks/version_file.ts";

interface Outcome {
  readonly summary: CheckSummary;
  /** The kind and subject of each problem, and whether it was repaired. */
  readonly problems: [CheckProblem["kind"], string, boolean][];
  readonly points: CheckPoint[];
}

class Stopped extends Error {
  constructor(readonly outcome: Omit<Outcome, "summary">) {
    super("stopped");
  }
}

/** Returns a watcher that stops the check after `pointsMax` checkpoints. */
function watching(pointsMax = Infinity) {
  const problems: Outcome["problems"] = [];
  const points: CheckPoint[] = [];
  const watch = {
    progress: () => {},
    verified: () => {},
    skipped: () => {},
    problem: ({ kind, subject, isRepaired }: CheckProblem) =>
      problems.push([kind, subject, isRepaired]),
    pace: () => Promise.resolve(),
    passed: (point: CheckPoint) => {
      points.push(point);
      if (points.length >= pointsMax) throw new Stopped({ problems, points });
    },
  };
  return { watch, problems, points };
}

/** Runs a read-only check as a separate process would, whether or not the store is open. */
async function check(
  dataDir: string,
  from?: CheckPoint,
  pointsMax?: number,
  files = diskFiles,
): Promise<Outcome> {
  using view = CatalogView.open(`${dataDir}/.index/catalog.db`);
  const clock = systemClock;
  const random = systemRandom;
  const tree = openFileTree({ dataDir, files, isShared: true, clock, random });
  const { watch, ...outcome } = watching(pointsMax);
  const checked = { catalog: view, tree, files };
  return { summary: await new StoreCheck(checked, watch).run(from), ...outcome };
}

async function repair(store: FileStore, acceptsDamaged = false): Promise<Outcome> {
  const { watch, ...outcome } = watching();
  return { summary: await store.index.checkAndRepair(watch, { acceptsDamaged }), ...outcome };
}

const open = (dataDir: string, files = diskFiles) =>
  openFileStore({ dataDir, durability: "relaxed", files });

/** Fills a store and closes it, so that its journal is empty. */
async function filled(dataDir: string, keys: readonly string[]): Promise<void> {
  await using store = await open(dataDir);
  await createBucket(store, BUCKET);
  for (const key of keys) await put(store, key, `the bytes of ${key}`);
}

Deno.test("a check during concurrent writes reports no problems", () =>
  checkDuringWrites(() => diskFiles));

Deno.test("a check during concurrent writes reports no problems on a file system that folds names", () =>
  checkDuringWrites((dir) => otherDisk(dir, "apfs")));

async function checkDuringWrites(filesOf: (dataDir: string) => Files): Promise<void> {
  await using temp = await TempDir.make();
  const files = filesOf(temp.path);
  await using store = await open(temp.path, files);
  await createBucket(store, BUCKET);
  let isEnding = false;
  let writes = 0;
  const write = async (n: number) => {
    for (let round = 0; !isEnding; round++) {
      const key = `${n}/${"abcdABC"[round % 7]}`;
      if (round % 5 === 4) await store.delete(at(key));
      else await put(store, key, pattern(round % 3 === 2 ? 100_000 : 100 + round, round + 1));
      writes++;
      await new Promise((resolve) => setTimeout(resolve, 1));
    }
  };
  const writers = Array.from({ length: 6 }, (_, n) => write(n));
  try {
    while (writes < 1500) {
      assertEquals((await check(temp.path, undefined, undefined, files)).problems, []);
    }
  } finally {
    isEnding = true;
    await Promise.all(writers);
  }
}

Deno.test("a check distinguishes damaged, modified and missing files without changing them", async () => {
  await using temp = await TempDir.make();
  const keys = ["edited", "gone", "other", "rotten", "sound", "truncated", "untimely"];
  await filled(temp.path, keys);
  {
    await using store = await open(temp.path);
    await createBucket(store, "vanished");
  }
  const path = (key: string) => `${temp.path}/${BUCKET}/${key}`;
  await flipByte(path("rotten"), 3);
  await Deno.writeTextFile(path("edited"), "THE BYTES OF edited");
  await Deno.truncate(path("truncated"), 4);
  await Deno.utime(path("untimely"), 1_600_000_000, 1_600_000_000);
  await Deno.remove(path("gone"));
  await Deno.remove(`${temp.path}/vanished`);
  await Deno.writeTextFile(path("dropped in"), "by hand");
  const expected: Outcome["problems"] = [
    ["changed", `${BUCKET}/edited`, false],
    ["missing", `${BUCKET}/gone`, false],
    ["damaged", `${BUCKET}/rotten`, false],
    ["changed", `${BUCKET}/truncated`, false],
    ["touched", `${BUCKET}/untimely`, false],
    ["missing", "vanished", false],
  ];
  for (let round = 0; round < 2; round++) {
    const { summary, problems } = await check(temp.path);
    assertEquals(problems, expected);
    assertEquals(summary.kind === "files" && [summary.objects, summary.unrecorded], [7, 1]);
  }

  await using store = await open(temp.path);
  const { problems } = await repair(store);
  assertEquals(
    problems,
    expected.map((
      [kind, subject],
    ) => [kind, subject, kind !== "damaged" && subject !== "vanished"]),
  );
  const { problems: rest, summary } = await check(temp.path);
  assertEquals(rest, [["damaged", `${BUCKET}/rotten`, false], ["missing", "vanished", false]]);
  assertEquals(summary.kind === "files" && [summary.objects, summary.unrecorded], [7, 0]);
});

Deno.test(
  "files behind a directory that became a symlink are missing, and a repair does not touch them",
  POSIX_ONLY,
  async () => {
    await using temp = await TempDir.make();
    await filled(temp.path, ["moved/a", "stays"]);
    await Deno.rename(`${temp.path}/${BUCKET}/moved`, `${temp.path}/Outside`);
    await Deno.symlink(`${temp.path}/Outside`, `${temp.path}/${BUCKET}/moved`);
    await Deno.utime(`${temp.path}/Outside/a`, 1, 1);
    assertEquals((await check(temp.path)).problems, [["skipped", "Outside", false], [
      "missing",
      `${BUCKET}/moved/a`,
      false,
    ], ["skipped", "bucket/moved", false]]);
    await using store = await open(temp.path);
    assertEquals((await repair(store)).problems, [["skipped", "Outside", false], [
      "missing",
      `${BUCKET}/moved/a`,
      true,
    ], ["skipped", "bucket/moved", false]]);
    assertEquals((await Deno.stat(`${temp.path}/Outside/a`)).mtime, new Date(1000));
  },
);

Deno.test("repairing an mtime preserves metadata, and damaged data is accepted only on request", async () => {
  await using temp = await TempDir.make();
  {
    await using store = await open(temp.path);
    await createBucket(store, BUCKET);
    const meta = { user: { colour: "red" } };
    await put(store, "untimely", "text", { meta });
    await put(store, "rotten", "text", { meta });
  }
  const path = (key: string) => `${temp.path}/${BUCKET}/${key}`;
  await Deno.utime(path("untimely"), 1_600_000_000, 1_600_000_000);
  await flipByte(path("rotten"), 0);
  await using store = await open(temp.path);
  await repair(store, true);
  assertEquals((await check(temp.path)).problems, []);
  for (const key of ["untimely", "rotten"]) {
    assertEquals((await store.head(at(key))).meta.user, { colour: "red" });
  }
  assertEquals(await readText(store, "untimely"), "text");
});

Deno.test("objects that are not materialized yet are verified in the journal", async () => {
  await using temp = await TempDir.make();
  const files = { ...diskFiles };
  await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed", files });
  await createBucket(store, BUCKET);
  files.rename = (from, to) => {
    if (/\/(small|large)$/.test(to)) throw new Error("not now");
    diskFiles.rename(from, to);
  };
  await put(store, "small", "text");
  await put(store, "large", pattern(100_000));
  const sound = await check(temp.path);
  assertEquals(sound.problems, []);
  assertEquals(sound.summary.kind === "files" && sound.summary.bytes, 100_004);
  for (const { name } of Deno.readDirSync(`${temp.path}/.tmp`)) {
    if (Deno.statSync(`${temp.path}/.tmp/${name}`).size === 100_000) {
      await flipByte(`${temp.path}/.tmp/${name}`, 7);
    }
  }
  assertEquals((await check(temp.path)).problems, [["damaged", `${BUCKET}/large`, false]]);
  files.rename = diskFiles.rename;
});

Deno.test("an interrupted check resumes at the next object", async () => {
  await using temp = await TempDir.make();
  await filled(temp.path, ["a", "b", "c"]);
  await Deno.writeTextFile(`${temp.path}/${BUCKET}/by hand`, "");
  await flipByte(`${temp.path}/${BUCKET}/a`, 0);
  await flipByte(`${temp.path}/${BUCKET}/c`, 0);
  const whole = await check(temp.path);
  for (let points = 1; points <= whole.points.length; points++) {
    const { outcome } = await assertRejects(() => check(temp.path, undefined, points), Stopped);
    const from: CheckPoint = JSON.parse(JSON.stringify(outcome.points.at(-1)));
    const rest = await check(temp.path, from);
    assertEquals([...outcome.problems, ...rest.problems], whole.problems);
    assertEquals([...outcome.points, ...rest.points], whole.points);
    assertEquals(rest.summary, whole.summary);
  }
});

Deno.test(
  "damaged and missing noncurrent versions are reported, and a repair removes the missing ones",
  async () => {
    await using temp = await TempDir.make();
    await using store = await open(temp.path);
    await createBucket(store, BUCKET);
    await store.updateBucket(BUCKET, { versioning: "Enabled" });
    const ids: (string | undefined)[] = [];
    for (const body of ["one", "two", "three"]) ids.push((await put(store, "k", body)).versionId);
    assertEquals((await check(temp.path)).problems, []);
    await flipByte(versionFile(temp.path, ids[0]), 0);
    await Deno.remove(versionFile(temp.path, ids[1]));
    const subjects = ids.map((id) => `${BUCKET}/k (version ${id})`);
    const found = [["missing", subjects[1], false], ["damaged", subjects[0], false]];
    assertEquals((await check(temp.path)).problems, found);
    assertEquals((await repair(store)).problems.map(([, , isRepaired]) => isRepaired), [
      true,
      false,
    ]);
    assertEquals((await check(temp.path)).problems, found.slice(1));
  },
);

Deno.test("noncurrent versions are recovered after the catalog is lost", async () => {
  await using temp = await TempDir.make();
  const ids: (string | undefined)[] = [];
  {
    await using store = await open(temp.path);
    await createBucket(store, BUCKET);
    await store.updateBucket(BUCKET, { versioning: "Enabled" });
    for (const key of ["kept", "kept", "deleted"]) {
      ids.push((await put(store, key, `${key} ${ids.length}`)).versionId);
    }
    await store.delete(at("deleted"));
  }
  await Deno.remove(`${temp.path}/.index`, { recursive: true });
  await using store = await open(temp.path);
  assertEquals((await store.findBucket(BUCKET))?.versioning, "Enabled");
  assertEquals(await readText(store, "kept"), "kept 1");
  const subjects = [`kept (version ${ids[0]})`, `deleted (version ${ids[2]})`];
  const found = (isRepaired: boolean) =>
    subjects.map((subject) => ["unrecorded", `${BUCKET}/${subject}`, isRepaired]).sort();
  assertEquals((await check(temp.path)).problems.toSorted(), found(false));
  assertEquals((await repair(store)).problems.toSorted(), found(true));
  assertEquals((await check(temp.path)).problems, []);
  for (const [key, n] of [["kept", 0], ["deleted", 2]] as const) {
    using object = await store.open({ ...at(key), versionId: ids[n] ?? "" });
    assertEquals(await new Response(await object.body() as BodyInit).text(), `${key} ${n}`);
  }
  await assertRejects(() => store.head(at("deleted")), "NoSuchKey");
});

Deno.test("a repair forgets nothing if the bucket's disk disappears during the check", async () => {
  await using temp = await TempDir.make();
  await filled(temp.path, ["a", "b"]);
  await using store = await open(temp.path);
  const here = `${temp.path}/${BUCKET}`;
  const away = `${temp.path}/.away`;
  const { watch, problems } = watching();
  const skipped: string[] = [];
  await store.index.checkAndRepair({
    ...watch,
    verified: () => Deno.renameSync(here, away),
    skipped: ({ subject }) => skipped.push(subject),
  }, { acceptsDamaged: false });
  assertEquals([problems, skipped], [[["missing", BUCKET, false]], [`${BUCKET}/b`]]);
  Deno.renameSync(away, here);
  assertEquals(await readText(store, "b"), "the bytes of b");
});

Deno.test("each of two concurrent repairs starts only after the journal has settled", async () => {
  await using temp = await TempDir.make();
  await using store = await openFileStore({ dataDir: temp.path, durability: "strict" });
  await createBucket(store, BUCKET);
  await put(store, "a", "text");
  const unsettled = new Set<number>();
  const watch = {
    ...watching().watch,
    progress: () => unsettled.add(store.index.journalLoad.entries),
  };
  await Promise.all([1, 2].map(() => store.index.checkAndRepair(watch, { acceptsDamaged: false })));
  assertEquals([...unsettled], [0]);
});
