// Tags: slow, soak
/** Tests ordinary users whose backup does not fit, and the commands that it prints for them. */

import { assert, assertEquals, assertMatch, assertNotMatch, assertRejects } from "@std/assert";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, globSync, readdirSync, readFileSync, statfsSync } from "node:fs";
import { DENO_FLAGS } from "../../../scripts/build/compile.ts";
import { diskFiles } from "../../../src/base/disk/files.ts";
import { MiB } from "../../../src/base/limits.ts";
import { DAY_MS } from "../../../src/base/quantities.ts";
import { StartError } from "../../../src/base/start_error.ts";
import { stampOf, timeOfStamp } from "../../../src/standalone/maintenance/kept_folder.ts";
import { findTool } from "../../support/clients/tools.ts";
import { startSource } from "../../support/copies/whole_server.ts";
import {
  BTRFS_MIB_MIN,
  type DiskKind,
  isMountable,
  SmallDisk,
} from "../../support/disks/small_disk.ts";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { scriptOptions } from "../../support/programs/child.ts";
import { MAIN } from "../../support/programs/program.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";

const NEEDS = {
  tmpfs: { ignore: !await isMountable("tmpfs") },
  exfat: { ignore: !await isMountable("exfat") },
  btrfs: { ignore: !await isMountable("btrfs") },
};
const SERVER_DISKS = { "the server's disk": "tmpfs", "the server's btrfs": "btrfs" } as const;
const NIGHTS = 10;
const LAST_YEAR = new Date(Date.now() - 365 * DAY_MS);

type World = Awaited<ReturnType<typeof open>>;

/** Makes a stopped server with the served folder `photos` and the bucket `dumps`. */
async function open(
  place: keyof typeof SERVER_DISKS | DiskKind,
  diskMiB: number,
  flags: string[] = [],
) {
  await using stack = new AsyncDisposableStack();
  const isServerDisk = place === "the server's disk" || place === "the server's btrfs";
  const kind = isServerDisk ? SERVER_DISKS[place] : place;
  const options = place === "btrfs" ? ["compress=zstd"] : [];
  const { path: disk } = stack.use(await SmallDisk.mount(kind, diskMiB, ...options));
  const root = isServerDisk ? disk : stack.use(await TempDir.make()).path;
  const folders = { photos: `${root}/photos`, dumps: `${root}/data/dumps` };
  const to = `${disk}/backup`;
  Deno.mkdirSync(folders.photos);
  const start = () =>
    startSource({ dataDir: `${root}/data`, buckets: [`photos:dir=${folders.photos}`, "dumps"] });
  await (await start())[Symbol.asyncDispose]();
  const held = stack.move();
  let writes = 0;
  const it = {
    disk,
    to,
    folders,
    start,
    /** The command in the user's crontab. */
    job: ["backup", `--data-dir=${root}/data`, `--to=${to}`, ...flags],
    run: runInProcess,
    /** Replaces a file as a careful program does, which needs the room for both. */
    write(bucket: keyof typeof folders, key: string, sizeMiB: number, time?: Date): void {
      const temp = `${root}/written`;
      Deno.writeFileSync(temp, new Uint8Array(Math.round(sizeMiB * MiB)).fill(++writes));
      const mtime = time ?? new Date(Date.now() - 60_000 + writes);
      Deno.utimeSync(temp, mtime, mtime);
      Deno.renameSync(temp, `${folders[bucket]}/${key}`);
    },
    /** Runs the job, which must save everything. A day passes. */
    async backUp(): Promise<string> {
      const { code, output } = await it.run(it.job);
      assertEquals(code, 0, output);
      for (const [bucket, folder] of Object.entries(folders)) {
        assertEquals(listKeys(`${to}/${bucket}`), listKeys(folder));
        for (const key of listKeys(folder)) {
          assert(readFileSync(`${to}/${bucket}/${key}`).equals(readFileSync(`${folder}/${key}`)));
        }
      }
      ageBackup(to, 1);
      return output;
    },
    /** Runs the job, which must stop and leave the earlier backup as it is. */
    async refuse(): Promise<string> {
      const list = () => existsSync(to) ? readdirSync(to, { recursive: true }).sort() : [];
      const before = list();
      const { message } = await assertRejects(() => it.run(it.job), StartError);
      assertEquals([list(), globSync(`${to}.*`)], [before, []]);
      return message;
    },
    kept: (key = "*") => globSync(`${to}/.missing/*/*/${key}`),
    freePercent: () => 100 * statfsSync(disk).bavail / statfsSync(disk).blocks,
    [Symbol.asyncDispose]: () => held.disposeAsync(),
  };
  return it;
}

const listKeys = (folder: string) => readdirSync(folder).filter((it) => /^\w/.test(it)).sort();
const listCommands = (message: string): string[][] =>
  [...message.matchAll(/^ {2}zs3 (.*)$/gm)].map(([, words]) => words.split(" "));
const listAdvice = (message: string) => listCommands(message).map((it) => it.slice(3).join(" "));

/** Moves every date of a backup into the past, including the one that guards against the clock. */
function ageBackup(to: string, days: number): void {
  for (const stamp of globSync("*", { cwd: `${to}/.missing` }).sort()) {
    const earlier = stampOf(timeOfStamp(stamp) - days * DAY_MS);
    Deno.renameSync(`${to}/.missing/${stamp}`, `${to}/.missing/${earlier}`);
  }
  const catalog = `${to}/.index/catalog.db`;
  diskFiles.setMtime(catalog, diskFiles.stat(catalog).mtimeMs - days * DAY_MS);
  const mark = JSON.parse(Deno.readTextFileSync(`${to}/.index/backup.json`));
  mark.database.mtimeMs = Deno.statSync(catalog).mtime.getTime();
  Deno.writeTextFileSync(`${to}/.index/backup.json`, JSON.stringify(mark));
}

/** Repeats `change` and the job until the job stops, and returns its message. */
async function runUntilFull(it: World, change: () => unknown): Promise<string> {
  for (let night = 0; night < 20; night++) {
    await change();
    const error = await it.backUp().then(() => undefined, (error) => error);
    if (error instanceof StartError) return await it.refuse();
    if (error !== undefined) throw error;
  }
  throw new Error("the disk has not filled up");
}

async function follow(it: World, command: string[], change: () => unknown, nights = NIGHTS) {
  it.job = command;
  await it.backUp();
  for (let night = 0; night < nights; night++) {
    await change();
    await it.backUp();
  }
}

Deno.test("a bug that overwrites every photo twice costs no good one", NEEDS.tmpfs, async () => {
  await using it = await open("tmpfs", 10);
  const keys = Array.from({ length: 20 }, (_, n) => `${n}.jpg`);
  const overwrite = () => keys.forEach((key) => it.write("photos", key, 0.2));
  overwrite();
  const good = keys.map((key) => readFileSync(`${it.folders.photos}/${key}`));
  const message = await it.backUp().then(() => runUntilFull(it, overwrite));
  assertMatch(message, /needs 2\.\d MB more.*gives up 40 files of 8\.4 MB in photos\./s);
  assertEquals(keys.filter((key, n) => !readFileSync(it.kept(key)[0]).equals(good[n])), []);
});

for (const kind of ["tmpfs", "exfat"] as const) {
  for (const failedNights of [0, 40]) {
    const name = `a nightly dump on a small ${kind} disk continues after ${failedNights} failures`;
    Deno.test(name, { ignore: NEEDS[kind].ignore }, async () => {
      await using it = await open(kind, kind === "exfat" ? 12 : 8);
      const dump = () => it.write("dumps", "dump", kind === "exfat" ? 1.4 : 1);
      await runUntilFull(it, dump);
      ageBackup(it.to, failedNights);
      const message = await it.refuse();
      assertEquals(listAdvice(message), ["--keep=3d"]);
      const [, lost] = /gives up (\d+) files? of .* in dumps\./.exec(message);
      if (failedNights > 0) assertEquals(Number(lost), it.kept().length);
      await follow(it, listCommands(message)[0], dump);
      assert(it.kept().length >= 3, "the promised days are kept");
    });
  }
}

Deno.test("the advice for a dump names what other buckets lose", NEEDS.tmpfs, async () => {
  await using it = await open("tmpfs", 8);
  it.write("photos", "deleted", 0.1);
  await it.backUp();
  Deno.removeSync(`${it.folders.photos}/deleted`);
  const message = await runUntilFull(it, () => it.write("dumps", "dump", 1));
  assertMatch(message, /gives up 1 file of 105 kB in photos, \d files of .* in dumps\./);
  it.job.push("--keep=off");
  it.write("dumps", "dump", 7.5);
  assertEquals(listAdvice(await it.refuse()), [], "nothing is deleted in vain");
});

Deno.test("a build folder that is cleaned daily keeps its flags", NEEDS.tmpfs, async () => {
  await using it = await open("tmpfs", 8);
  let builds = 0;
  async function build(): Promise<void> {
    await using server = await it.start();
    execFileSync("sh", ["-c", "rm -rf ./*"], { cwd: it.folders.photos });
    await server.must("GET", "/photos?list-type=2");
    for (const name of "ab") it.write("photos", `${name}${++builds}`, 0.6);
  }
  it.job.push(/--accept-removals=\S+/.exec(await runUntilFull(it, build))[0]);
  const message = await runUntilFull(it, build);
  assertEquals(listAdvice(message), ["--accept-removals=photos --keep=2d"]);
  await follow(it, listCommands(message)[0], build);
});

for (const percent of [60, 92]) {
  Deno.test(`a backup on a server's disk that is ${percent}% full`, NEEDS.tmpfs, async () => {
    await using it = await open("the server's disk", 32);
    const change = () => it.write("dumps", "dump", percent === 60 ? 0.5 : 0.05);
    change();
    for (let n = 0; it.freePercent() > 100 - percent; n++) {
      it.write("photos", `${n}.jpg`, 0.25, LAST_YEAR);
    }
    const message = await it.refuse();
    assertMatch(message, /needs \d+\.\d MB more for this backup, including a tenth of the disk/);
    assertEquals(listAdvice(message), ["--link"]);
    await follow(it, listCommands(message)[0], change);
    assert(it.freePercent() > (percent === 60 ? 10 : 4), `${it.freePercent()}% is free`);
  });
}

Deno.test("a first upload is not taken for the daily change", NEEDS.tmpfs, async () => {
  await using it = await open("the server's disk", 32);
  for (const key of "abcdef") it.write("photos", key, 3);
  const message = await it.refuse();
  assertEquals(listAdvice(message), ["--link"]);
  await follow(it, listCommands(message)[0], () => {}, 0);
  for (const key of "abcd") Deno.removeSync(`${it.folders.photos}/${key}`);
  await it.backUp();
  assertEquals(it.kept().length, 4);
});

Deno.test("one deletion is not taken for the daily change", NEEDS.tmpfs, async () => {
  await using it = await open("the server's disk", 32);
  for (const key of "abcdef") it.write("photos", key, 3, LAST_YEAR);
  const usual = it.job;
  await follow(it, [...usual, "--link"], () => {}, 0);
  Deno.removeSync(`${it.folders.photos}/a`);
  await it.backUp();
  it.job = usual;
  const message = await it.refuse();
  assertEquals(listAdvice(message), ["--link"]);
  await follow(it, listCommands(message)[0], () => {}, 1);
  assertEquals(it.kept().length, 1);
});

/** Follows the advice of a first run, and changes as much each night as that advice allows. */
async function followFirstLink(it: World, nights: number): Promise<void> {
  for (const key of "abcdef") it.write("photos", key, 3, LAST_YEAR);
  const message = await it.refuse();
  const roomMiB = Number(/room for ([\d.]+) kB of deleted/.exec(message)[1]) * 1000 / MiB;
  assert(roomMiB > 0.2, message);
  await follow(it, listCommands(message)[0], () => it.write("dumps", "dump", roomMiB), nights);
}

Deno.test("the daily room of a first --link outlasts the kept period", {
  ignore: NEEDS.tmpfs.ignore || !IS_EXHAUSTIVE,
}, async () => {
  await using it = await open("the server's disk", 32);
  await followFirstLink(it, 35);
});

Deno.test("a first --link says how much may change each day", NEEDS.tmpfs, async () => {
  await using it = await open("the server's disk", 32);
  await followFirstLink(it, NIGHTS);
  // The owner exceeds it. The job sees two such days before the disk fills, and stops only once more.
  const dump = () => it.write("dumps", "dump", 1.5);
  await follow(it, listCommands(await runUntilFull(it, dump))[0], dump);
});

Deno.test("links are not offered if they would stop the next dump", NEEDS.tmpfs, async () => {
  await using it = await open("the server's disk", 24);
  const dump = () => [..."abcd"].forEach((key) => it.write("dumps", key, 2.2));
  await follow(it, listCommands(await runUntilFull(it, dump))[0], dump, 2);
});

/** Uploads a log to a running server, and returns a function that appends one byte to it. */
async function startLog(server: Awaited<ReturnType<World["start"]>>, sizeMiB: number) {
  let size = sizeMiB * MiB;
  await server.must("PUT", "/dumps/log", new Uint8Array(size).fill(1));
  return () => server.must("PUT", "/dumps/log", "x", { "x-amz-write-offset-bytes": `${size++}` });
}

for (const [place, kind] of Object.entries(SERVER_DISKS)) {
  Deno.test(`an appended log counts as a copy on ${place}`, NEEDS[kind], async () => {
    const diskMiB = kind === "btrfs" ? BTRFS_MIB_MIN : 32;
    await using it = await open(place as keyof typeof SERVER_DISKS, diskMiB, ["--link"]);
    await using server = await it.start();
    const append = await startLog(
      server,
      Math.round(0.6 * diskFiles.space(it.disk).freeBytes / MiB),
    );
    execFileSync("sync", ["-f", it.disk]); // Btrfs reports new files only after a commit.
    await append();
    assertMatch(await it.refuse(), /needs \d+\.\d MB more for this backup, including a tenth/);
    await append();
  });
}

Deno.test("an append after a backup with --link needs no room", NEEDS.tmpfs, async () => {
  await using it = await open("the server's disk", 32, ["--link"]);
  {
    await using server = await it.start();
    await (await startLog(server, 8))();
  }
  await follow(it, it.job, () => {}, 1);
  const { freeBytes } = diskFiles.space(it.disk);
  Deno.writeFileSync(`${it.disk}/film`, new Uint8Array(freeBytes - 6 * MiB));
  await using server = await it.start();
  await server.must("PUT", "/dumps/log", "y", { "x-amz-write-offset-bytes": `${8 * MiB + 1}` });
  assertEquals(Deno.statSync(`${it.to}/dumps/log`).size, 8 * MiB + 1);
});

Deno.test("a disk that compresses is attempted, and loses nothing", NEEDS.btrfs, async () => {
  await using it = await open("btrfs", BTRFS_MIB_MIN);
  const { freeBytes } = diskFiles.space(it.disk);
  it.write("dumps", "log", freeBytes / MiB + 1);
  Deno.writeFileSync(`${it.folders.photos}/deleted`, randomBytes(12 * MiB));
  await it.backUp();
  Deno.removeSync(`${it.folders.photos}/deleted`);
  await it.backUp();
  execFileSync("sync", ["-f", it.disk]);
  Deno.writeFileSync(`${it.folders.photos}/film`, randomBytes(freeBytes - 6 * MiB));
  assertMatch(await it.refuse(), /gives up 1 file of 12\.6 MB in photos/);
  Deno.writeFileSync(`${it.folders.photos}/film`, randomBytes(8 * MiB), { append: true });
  it.job.push("--keep=off");
  assertMatch(await it.refuse(), /is full, and this backup needs .*\nThe earlier backup is intact/);
  assertEquals(it.kept().length, 1);
  Deno.removeSync(`${it.folders.photos}/film`);
  await it.backUp();
});

for (const [index, choice] of ["a shorter --keep", "--link"].entries()) {
  Deno.test(`a dump on the server's disk continues with ${choice}`, NEEDS.tmpfs, async () => {
    await using it = await open("the server's disk", 24);
    const dump = () => it.write("dumps", "dump", 2);
    const message = await runUntilFull(it, dump);
    assert(it.freePercent() >= 10, `${it.freePercent()}% is free`);
    assertEquals(listCommands(message).length, 2, message);
    await follow(it, listCommands(message)[index], dump);
  });
}

Deno.test("kept links do not fill the server's disk", NEEDS.tmpfs, async () => {
  await using it = await open("the server's disk", 24, ["--link"]);
  const dump = () => it.write("dumps", "dump", 2);
  const message = await runUntilFull(it, dump);
  await follow(it, listCommands(message)[0], dump);
});

Deno.test("a clean-up of a full server's disk is followed and kept", NEEDS.tmpfs, async () => {
  await using it = await open("the server's disk", 24);
  for (const key of "abc") it.write("photos", key, 2);
  await it.backUp();
  Deno.removeSync(`${it.folders.photos}/a`);
  Deno.writeFileSync(`${it.disk}/film`, new Uint8Array(diskFiles.space(it.disk).freeBytes - MiB));
  await it.backUp();
  assertEquals(it.kept().length, 1);
});

Deno.test("renamed files and those that are copied back need no room", NEEDS.tmpfs, async () => {
  await using it = await open("tmpfs", 8);
  const { photos } = it.folders;
  it.write("photos", "film", 6);
  await it.backUp();
  Deno.renameSync(`${photos}/film`, `${photos}/renamed`);
  await it.backUp();
  Deno.removeSync(`${photos}/renamed`);
  await it.backUp();
  execFileSync("cp", ["-a", it.kept()[0], photos]);
  await it.backUp();
  assertEquals(it.kept(), []);
});

Deno.test("expired files make room on a disk that others have filled", NEEDS.exfat, async () => {
  await using it = await open("exfat", 12);
  it.write("photos", "a", 2);
  await it.backUp();
  Deno.removeSync(`${it.folders.photos}/a`);
  await it.backUp();
  Deno.writeFileSync(`${it.disk}/film`, new Uint8Array(diskFiles.space(it.disk).freeBytes));
  await follow(it, listCommands(await it.refuse())[0], () => {}, 1);
});

Deno.test("a quota that stops a run deletes nothing, and gets advice", NEEDS.tmpfs, async () => {
  await using it = await open("tmpfs", 8);
  const dump = () => it.write("dumps", "dump", 1);
  const { space } = diskFiles;
  diskFiles.space = (path) => ({ ...space(path), totalBytes: 1e12, freeBytes: 1e12 });
  try {
    await follow(it, listCommands(await runUntilFull(it, dump))[0], dump);
  } finally {
    diskFiles.space = space;
  }
});

const canDropRights = findTool("setpriv") && !NEEDS.tmpfs.ignore &&
  readFileSync("/proc/sys/fs/protected_hardlinks", "utf8").trim() === "1";

Deno.test("a user who is not root is offered only links that work", {
  ignore: !canDropRights,
}, async () => {
  await using it = await open("the server's disk", 32);
  it.run = async (words) => {
    // Without capabilities, root is an ordinary user who can still read the source tree.
    const deno = [Deno.execPath(), "run", "--quiet", ...DENO_FLAGS, MAIN, ...words];
    const args = ["--bounding-set=-all", "--inh-caps=-all", ...deno];
    const { code, stderr } = await new Deno.Command("setpriv", {
      ...scriptOptions(MAIN, [], {}),
      args,
    }).output();
    const output = new TextDecoder().decode(stderr);
    if (code === 1) throw new StartError(output);
    return { code, output };
  };
  it.write("photos", "film", 19, LAST_YEAR);
  Deno.chownSync(`${it.folders.photos}/film`, 1234, 1234);
  assertNotMatch(await it.refuse(), /--link/);
  Deno.chownSync(`${it.folders.photos}/film`, 0, 0);
  const change = () => it.write("dumps", "dump", 0.1);
  await follow(it, listCommands(await it.refuse())[0], change, IS_EXHAUSTIVE ? NIGHTS : 1);
});

Deno.test("a node's backup says how much room it lacks", NEEDS.tmpfs, async () => {
  await using disk = await SmallDisk.mount("tmpfs", 2);
  await using temp = await TempDir.make();
  const flags = ["--distributed", "--discovery=off"];
  await using node = await startSource({ dataDir: temp.path, buckets: ["photos"], flags });
  await node.must("PUT", "/photos/a", new Uint8Array(4 * MiB).map((_, at) => at >> 18));
  const words = ["backup", `--data-dir=${temp.path}`, `--to=${disk.path}/backup`];
  const { message } = await assertRejects(() => runInProcess(words), StartError);
  assertMatch(message, /needs 2\.\d MB more/);
});
