/** Tests that changes by other programs reach the mirror, whatever else is in the folder. */

import { assertEquals, assertThrows } from "@std/assert";
import { constants, openSync } from "node:fs";
import { ChildOutput, killChild, scriptOptions } from "../support/child.ts";
import { ObjectClient } from "../support/object_client.ts";
import { Program, runProgram } from "../support/program.ts";
import { TempDir } from "../support/temp_dir.ts";
import { findTool, runTool } from "../support/tools.ts";
import { canRunUnprivileged } from "../support/unprivileged.ts";
import { until } from "../support/until.ts";

const ignore = Deno.uid() !== 0 || !canRunUnprivileged();
const SERVER = import.meta.resolve("../support/hurried_server.ts");

/**
 * Serves and mirrors `ROOT/photos` as an ordinary user, in a namespace with its own watch limit.
 */
async function serve(root: string, watchesMax: number) {
  const options = scriptOptions(SERVER, [
    ...["--host=127.0.0.1", "--port=0", "--threads=1", "--disk-alert=100"],
    `--data-dir=${root}/data`,
    `--buckets=photos:dir=${root}/photos`,
    `--replicate=*=${root}/mirror`,
  ], {});
  const script = `echo ${watchesMax} >/proc/sys/user/max_inotify_watches &&
    exec unshare --user --map-user=1000 --map-group=1000 "$@"`;
  const args = ["-Ur", "/bin/sh", "-c", script, "sh", Deno.execPath(), ...options.args];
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

Deno.test("only served folders are watched, and pipes and unreadable ones do no harm", {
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
  await using server = await serve(temp.path, 1000);
  const watches = (count: number) =>
    until(async () => await server.countWatches() === count, `${count} watches`);
  await watches(2);

  await runTool(findTool("mkfifo"), [`${photos}/album/pipe`]);
  await Deno.symlink("album/pipe", `${photos}/link to pipe`);
  await server.expectCopy("album/new", "new");
  // Opening a pipe like this fails unless it has a reader.
  assertThrows(() => openSync(`${photos}/album/pipe`, constants.O_WRONLY | constants.O_NONBLOCK));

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

Deno.test(
  "a watcher that is stuck on a pipe delays neither requests nor SIGTERM",
  { ignore },
  async () => {
    await using temp = await TempDir.make();
    const photos = `${temp.path}/photos`;
    makeFolders(photos, 500);
    await Deno.mkdir(`${photos}/not padded`);
    const flags = [`--buckets=photos:dir=${photos}`, `--replicate=photos=${temp.path}/mirror`];
    await using program = await Program.start({ flags });
    await until(async () => await countWatches(program.pid) === 502, "the watches");
    await runTool(findTool("mkfifo"), [`${photos}/not padded/pipe`]);
    using client = new ObjectClient(program);
    assertEquals(await client.put("photos", "key", "This write closes the watch."), "ok");
    assertEquals(await client.list("photos"), ["key"]);
    assertEquals((await program.stop()).code, 0);
  },
);
