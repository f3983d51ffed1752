/** Tests that changes by other programs reach the mirror, whatever else is in the folder. */

import { assert, assertEquals, assertThrows } from "@std/assert";
import { constants, existsSync, openSync } from "node:fs";
import { WatchThread } from "../../src/base/disk/watch_thread.ts";
import { ChildOutput, killChild, scriptOptions } from "../support/programs/child.ts";
import { mayMount } from "../support/disks/mount.ts";
import { ObjectClient } from "../support/clients/object_client.ts";
import { Program, runProgram } from "../support/programs/program.ts";
import { TempDir } from "../support/temp_dir.ts";
import { findTool, runTool } from "../support/clients/tools.ts";
import { canRunUnprivileged } from "../support/programs/unprivileged.ts";
import { until } from "../support/until.ts";
import { letCopiesRun } from "../support/copies/held_copies.ts";

const ignore = Deno.uid() !== 0 || !canRunUnprivileged();
const mergerfs = await mayMount() && findTool("mergerfs");
/** Opening a pipe like this fails unless it has a reader. */
const WRITE_NOW = constants.O_WRONLY | constants.O_NONBLOCK;
const SERVER = import.meta.resolve("../support/programs/hurried_server.ts");

/**
 * Serves and mirrors `ROOT/photos` as an ordinary user, in a namespace with its own watch limit.
 */
async function serve(root: string, watchesMax: number, ...denoFlags: string[]) {
  const options = scriptOptions(SERVER, [
    ...["--host=127.0.0.1", "--port=0", "--threads=1", "--disk-alert=100"],
    `--data-dir=${root}/data`,
    `--buckets=photos:dir=${root}/photos`,
    `--replicate=*=${root}/mirror`,
  ], {});
  const script = `echo ${watchesMax} >/proc/sys/user/max_inotify_watches &&
    exec unshare --user --map-user=1000 --map-group=1000 "$@"`;
  const denoArgs = options.args.toSpliced(1, 0, ...denoFlags);
  const args = ["-Ur", "/bin/sh", "-c", script, "sh", Deno.execPath(), ...denoArgs];
  const child = new Deno.Command("unshare", { ...options, args }).spawn();
  const output = new ChildOutput(child, /^zs3 ready (\S+)\n/m);
  const [, url] = await output.ready;
  child.kill("SIGUSR2");
  return {
    async expectStatus(pattern: RegExp) {
      const port = `--port=${new URL(url).port}`;
      let stdout = "";
      await until(async () => {
        ({ stdout } = await runProgram(["status", "--host=127.0.0.1", port]));
        return pattern.test(stdout);
      }, () => `${pattern} in ${stdout}`);
    },
    countWatches: () => countWatches(child.pid),
    async expectCopy(path: string, text: string) {
      await Deno.writeTextFile(`${root}/photos/${path}`, text);
      const copy = `${root}/mirror/photos/${path}`;
      await until(async () => await Deno.readTextFile(copy).catch(() => "") === text, copy);
    },
    async [Symbol.asyncDispose]() {
      killChild(child);
      await Promise.all([child.status, output.ended]);
    },
  };
}

async function countWatches(pid: number): Promise<number> {
  let count = 0;
  for await (const { name } of Deno.readDir(`/proc/${pid}/fdinfo`)) {
    const text = await Deno.readTextFile(`/proc/${pid}/fdinfo/${name}`).catch(() => "");
    count += text.match(/^inotify /gm)?.length ?? 0;
  }
  return count;
}

function makeFolders(parent: string, count: number): void {
  for (let n = 0; n < count; n++) Deno.mkdirSync(`${parent}/${n}`, { recursive: true });
}

Deno.test("only served folders are watched, and idle pipes and unreadable folders do no harm", {
  ignore,
}, async () => {
  await using temp = await TempDir.make();
  const photos = `${temp.path}/photos`;
  makeFolders(`${photos}/album/@eaDir`, 30);
  makeFolders(`${temp.path}/elsewhere`, 30);
  await Deno.symlink(`${temp.path}/elsewhere`, `${photos}/link`);
  for (const name of ["lost+found", "private"]) {
    await Deno.mkdir(`${photos}/${name}`);
    await Deno.chmod(`${photos}/${name}`, 0);
  }
  await runTool(findTool("mkfifo"), [`${photos}/album/pipe`]);
  await Deno.symlink("album/pipe", `${photos}/link to pipe`);
  await using server = await serve(temp.path, 1000);
  const watches = (count: number) =>
    until(async () => await server.countWatches() === count, `${count} watches`);
  await watches(2);

  await server.expectCopy("album/new", "new");
  assertThrows(() => openSync(`${photos}/album/pipe`, WRITE_NOW));

  await Deno.chmod(`${photos}/private`, 0o700);
  await watches(3);
  await Deno.mkdir(`${photos}/a/b`, { recursive: true });
  await watches(5);
  await server.expectCopy("a/b/deep", "deep");
  await server.expectCopy("private/now readable", "readable");
});

Deno.test("a folder that cannot be watched is searched, and the status says why", {
  ignore,
}, async () => {
  await using temp = await TempDir.make();
  makeFolders(`${temp.path}/photos`, 10);
  await using server = await serve(temp.path, 5);
  await server.expectCopy("1/first", "first");
  await server.expectCopy("9/second", "second");
  await server.expectCopy("9/third", "third");
  await until(async () => await server.countWatches() === 0, "the release of the watches");
  await server.expectStatus(/photos: .* every \d+ seconds, because .*max_user_watches/);
});

Deno.test("without --allow-ffi, a folder is searched, and the status says why", {
  ignore,
}, async () => {
  await using temp = await TempDir.make();
  makeFolders(`${temp.path}/photos`, 2);
  await using server = await serve(temp.path, 1000, "--deny-ffi");
  await server.expectCopy("1/file", "new");
  await server.expectCopy("1/file", "edited");
  assertEquals(await server.countWatches(), 0);
  await server.expectStatus(/photos: .* every \d+ seconds, because .*without --allow-ffi/);
});

Deno.test("a new pipe delays neither requests nor SIGTERM", { ignore }, async () => {
  using _copies = letCopiesRun();
  await using temp = await TempDir.make();
  const photos = `${temp.path}/photos`;
  makeFolders(photos, 1);
  const flags = [`--buckets=photos:dir=${photos}`, `--replicate=photos=${temp.path}/mirror`];
  await using program = await Program.start({ flags });
  await until(async () => await countWatches(program.pid) === 2, "the watches");
  await runTool(findTool("mkfifo"), [`${photos}/0/pipe`]);
  using client = new ObjectClient(program);
  assertEquals(await client.put("photos", "key", "text"), "ok");
  assertEquals(await client.list("photos"), ["key"]);
  assertEquals((await program.stop()).code, 0);
});

Deno.test(
  "the status never calls a copy current that lacks a reported file",
  { ignore },
  async () => {
    using _copies = letCopiesRun();
    await using temp = await TempDir.make();
    const photos = `${temp.path}/photos`;
    makeFolders(photos, 1);
    const flags = [`--buckets=photos:dir=${photos}`, `--replicate=photos=${temp.path}/mirror`];
    await using program = await Program.start({ flags });
    const port = `--port=${new URL(program.url).port}`;
    const report = async () => {
      const { stdout } = await runProgram(["status", "--json", "--host=127.0.0.1", port]);
      return JSON.parse(stdout).replication?.[0];
    };
    await until(async () => (await report())?.isWatched, "a watched copy");
    const writtenMs = Date.now();
    await Deno.writeTextFile(`${photos}/0/during`, "the stall");
    const { state, currentAsOf } = await report();
    const isCopied = existsSync(`${temp.path}/mirror/photos/0/during`);
    assert(isCopied || state !== "current" || Date.parse(currentAsOf) <= writtenMs, currentAsOf);
  },
);

Deno.test("new pipes neither block the watcher nor get a reader", {
  ignore,
}, async () => {
  using _copies = letCopiesRun();
  await using temp = await TempDir.make();
  const photos = `${temp.path}/photos`;
  const copies = `${temp.path}/mirror/photos`;
  makeFolders(photos, 1);
  await using server = await serve(temp.path, 1000);
  await until(async () => await server.countWatches() === 2, "the watches");
  await runTool(findTool("mkfifo"), [`${photos}/pipe`, `${photos}/0/pipe`]);
  await server.expectCopy("0/during", "the stall");
  for (const folder of ["", "0/"]) {
    await runTool(findTool("mkfifo"), [`${photos}/${folder}second pipe`]);
    await server.expectCopy(`${folder}file`, "new");
    await server.expectCopy(`${folder}file`, "edited");
    assertThrows(() => openSync(`${photos}/${folder}second pipe`, WRITE_NOW));
    Deno.removeSync(`${photos}/${folder}file`);
    await until(() => !existsSync(`${copies}/${folder}file`), "the removal");
  }
  assertEquals(await server.countWatches(), 2);
});

Deno.test("a pool is searched, because it does not report the changes on its disks", {
  ignore: ignore || !mergerfs,
}, async () => {
  using _copies = letCopiesRun();
  await using temp = await TempDir.make();
  const disk = `${temp.path}/disk`;
  const photos = `${temp.path}/photos`;
  for (const path of [disk, photos]) Deno.mkdirSync(path);
  await runTool(mergerfs, ["-o", "allow_other,use_ino,minfreespace=1M", disk, photos]);
  try {
    await using server = await serve(temp.path, 1000);
    await server.expectStatus(/not watched: .* does not report every change/);
    Deno.writeTextFileSync(`${disk}/behind`, "text");
    await until(() => existsSync(`${temp.path}/mirror/photos/behind`), "the copy");
  } finally {
    await new Deno.Command("umount", { args: ["-l", photos] }).output();
  }
});

Deno.test("the status notices removed files without a request", { ignore }, async () => {
  await using temp = await TempDir.make();
  makeFolders(`${temp.path}/photos`, 1);
  const paths = Array.from({ length: 40 }, (_, index) => `${temp.path}/photos/0/${index}.jpg`);
  for (const path of paths) Deno.writeTextFileSync(path, path);
  await using server = await serve(temp.path, 1000);
  await until(async () => await server.countWatches() === 2, "the watches");
  await server.expectStatus(/\b40 objects/);
  for (const path of paths.slice(10)) Deno.removeSync(path);
  await server.expectStatus(/\b10 objects/);
});

Deno.test("the unmount of a disk below a folder is not reported as a removal", {
  ignore: ignore || !await mayMount(),
}, async () => {
  await using temp = await TempDir.make();
  const disk = `${temp.path}/disk`;
  Deno.mkdirSync(disk);
  await using thread = new WatchThread();
  const events = [];
  const watch = thread.watch(temp.path, (event) => events.push(...event.changes ?? [event]));
  await runTool(findTool("mount"), ["-t", "tmpfs", "zs3-test", disk]);
  try {
    watch.cover([disk]);
    await until(() => events.length > 0, "the watch");
  } finally {
    await runTool(findTool("umount"), [disk]);
  }
  watch.cover([disk]);
  await until(() => events.length > 1, "the extended watch");
  Deno.mkdirSync(`${temp.path}/later`);
  await until(() => events.some(({ path }) => path === "later"), "a later change");
  assertEquals(events.map(({ kind, path }) => kind ?? path), ["covered", "covered", "later"]);
});
