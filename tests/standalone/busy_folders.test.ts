/** Tests listings of a large, flat served folder while other programs change it. */

import { execFileSync } from "node:child_process";
import { mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { assert, assertEquals } from "@std/assert";
import { diskFiles } from "../../src/base/disk/files.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { SCAN_WINDOWS } from "../../src/standalone/objects/directory_scan.ts";
import { compareUtf8 } from "../../src/store/names.ts";
import { LINUX_ONLY } from "../support/platform.ts";
import { withSeed } from "../support/seed.ts";
import { runJob } from "../support/stores/run_job.ts";
import { TempDir } from "../support/temp_dir.ts";

const FOLDER = "camera/all/";
const PAGE = { prefix: FOLDER, delimiter: "", after: { kind: "start" }, limit: 10 };
const nameOf = (n) => `${1000 + n}.jpg`;

/** Serves a folder of files, and counts the entries that the store reads or looks up. */
async function openWith(count) {
  const stack = new AsyncDisposableStack();
  stack.adopt({ ...SCAN_WINDOWS }, (usual) => void Object.assign(SCAN_WINDOWS, usual));
  // Small windows make a directory of a few files behave like a huge one.
  Object.assign(SCAN_WINDOWS, { listing: 12, indexing: 100 });
  const { path: dir } = stack.use(await TempDir.make());
  const root = `${dir}/photos`;
  const path = (name) => `${root}/${FOLDER}${name}`;
  mkdirSync(path(""), { recursive: true });
  for (let n = 0; n < count; n++) writeFileSync(path(nameOf(n)), "");
  mkdirSync(`${dir}/data`);
  const disk = { operations: 0 };
  const counting = (call) => (...values) => (disk.operations++, call(...values));
  const files = {
    ...diskFiles,
    stat: counting(diskFiles.stat),
    statExpected: counting(diskFiles.statExpected),
    async *readDirectory(folder) {
      for await (const entry of diskFiles.readDirectory(folder)) yield (disk.operations++, entry);
    },
  };
  const folders = new Map([["photos", { path: root, isReadOnly: false }]]);
  const options = { dataDir: `${dir}/data`, durability: "relaxed", files, folders };
  const store = stack.use(await openFileStore(options));
  if (await store.findBucket("photos") === undefined) await store.createBucket("photos");
  const list = async (query = {}) => {
    const { entries } = await store.list("photos", { ...PAGE, ...query });
    return entries.map(({ object }) => object.key.slice(FOLDER.length));
  };
  await list();
  await runJob(store.index.indexer, store);
  await list();
  return Object.assign(stack, { store, root, path, disk, list });
}

Deno.test(
  "a page costs the same in any size of folder while files come and go",
  LINUX_ONLY,
  async () => {
    const costs = [];
    for (const count of [60, 600]) {
      await using world = await openWith(count);
      const { path, disk, list } = world;
      disk.operations = 0;
      for (const n of [0, 20, 45]) {
        const added = `${nameOf(n)}.new`;
        writeFileSync(path(added), "");
        rmSync(path(nameOf(n + 1)));
        const page = await list({ after: { kind: "key", key: FOLDER + nameOf(n) } });
        assertEquals(page.slice(0, 2), [added, nameOf(n + 2)]);
      }
      costs.push(disk.operations);
    }
    assert(costs[1] < 1.2 * costs[0] && costs[1] < 600, `disk operations: ${costs}`);
  },
);

Deno.test(
  "a listing has a file that arrives after more changes than the kernel queues",
  LINUX_ONLY,
  async () => {
    await using world = await openWith(40);
    const { path, list } = world;
    const queued = Number(Deno.readTextFileSync("/proc/sys/fs/inotify/max_queued_events"));
    for (let events = 0; events <= Math.min(queued, 100_000); events += 4) {
      renameSync(path(nameOf(30)), path("other"));
      renameSync(path("other"), path(nameOf(30)));
    }
    writeFileSync(path("0.jpg"), "");
    assertEquals(await list({ limit: 2 }), ["0.jpg", nameOf(0)]);
  },
);

Deno.test(
  "a listing has the files of a folder that was away, or that replaces another",
  LINUX_ONLY,
  async () => {
    await using world = await openWith(40);
    const { store, root, path, list } = world;
    renameSync(`${root}/camera`, `${root}/away`);
    await store.head({ bucket: "photos", key: FOLDER + nameOf(0) }).catch(() => {});
    renameSync(`${root}/away`, `${root}/camera`);
    assertEquals(await list({ limit: 2 }), [nameOf(0), nameOf(1)]);

    renameSync(`${root}/camera`, `${root}/away`);
    mkdirSync(path(""), { recursive: true });
    writeFileSync(path("0.jpg"), "");
    assertEquals(await list(), ["0.jpg"]);
  },
);

Deno.test("a link is listed as soon as its target arrives", LINUX_ONLY, async () => {
  await using world = await openWith(40);
  const { path, list } = world;
  symlinkSync("next.jpg", path("0-latest"));
  assertEquals(await list({ limit: 1 }), [nameOf(0)]);
  writeFileSync(path("next.jpg"), "");
  assertEquals(await list({ limit: 1 }), ["0-latest"]);
});

Deno.test(
  "concurrent listings show every earlier change of files and subfolders",
  LINUX_ONLY,
  () =>
    withSeed(import.meta.url, async (random) => {
      await using world = await openWith(40);
      const { store, path, list } = world;
      const keys = new Set(Array.from({ length: 40 }, (_, n) => nameOf(n)));
      for (let step = 0; step < 40; step++) {
        const name = random.pick(["", "", "\ufeff", "é"]) + nameOf(random.below(50));
        const change = random.pick(["file", "file", "folder", "remove", "delete"]);
        if (change === "delete") await store.delete({ bucket: "photos", key: FOLDER + name });
        else {
          rmSync(path(name), { recursive: true, force: true });
          keys.delete(`${name}/inner`);
        }
        keys.delete(name);
        if (change === "folder") mkdirSync(path(name));
        const added = { file: name, folder: `${name}/inner` }[change];
        if (added !== undefined) writeFileSync(path(added), "");
        if (added !== undefined) keys.add(added);
        const sorted = [...keys].sort(compareUtf8);
        await Promise.all([0, 1, 2].map(async () => {
          const at = random.below(sorted.length);
          const page = await list({ after: { kind: "key", key: FOLDER + sorted[at] }, limit: 20 });
          assertEquals(page, sorted.slice(at + 1, at + 21));
        }));
      }
    }),
);

Deno.test("a followed folder reports a name that is not UTF-8", LINUX_ONLY, async () => {
  // The folder is too large for the walk of the status.
  await using world = await openWith(1100);
  const { store, path, list } = world;
  const isReported = async () =>
    (await store.index.listProblems()).some(({ message }) => /not valid UTF-8/.test(message));
  const run = (command) =>
    execFileSync("sh", ["-c", `${command} "$(printf 'caf\\351')"`], { cwd: path("") });
  for (const [command, isThere] of [["touch", true], ["rm", false]]) {
    run(command);
    await list();
    assertEquals(await isReported(), isThere);
  }
});
