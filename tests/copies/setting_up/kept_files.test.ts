// Tags: slow

/** Tests the files in a backup's `.missing`. backup_room.test.ts has the disks that fill up. */

import { assert, assertEquals, assertMatch, assertNotMatch, assertRejects } from "@std/assert";
import { execFileSync } from "node:child_process";
import { existsSync, globSync, readdirSync } from "node:fs";
import { basename } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { catalogPath } from "../../../src/base/disk/data_dir.ts";
import { diskFiles } from "../../../src/base/disk/files.ts";
import { MiB } from "../../../src/base/limits.ts";
import { DAY_MS } from "../../../src/base/quantities.ts";
import { stampOf } from "../../../src/standalone/maintenance/kept_folder.ts";
import { ADMIN, startSource } from "../../support/copies/whole_server.ts";
import { type DiskKind, isMountable, SmallDisk } from "../../support/disks/small_disk.ts";
import { runProgram } from "../../support/programs/program.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const NEEDS = {
  tmpfs: { ignore: !await isMountable("tmpfs") },
  exfat: { ignore: !await isMountable("exfat") },
};
const KEYS = { ZS3_ACCESS_KEY: ADMIN.accessKeyId, ZS3_SECRET_KEY: ADMIN.secretAccessKey };

/** Starts a server, whose backup goes to a small disk if its kind is given. */
async function open(kind?: DiskKind, flags: string[] = []) {
  await using stack = new AsyncDisposableStack();
  const { path: root } = stack.use(await TempDir.make());
  const disk = kind ? stack.use(await SmallDisk.mount(kind, 16)).path : root;
  const dataDir = `${root}/data`;
  const to = `${disk}/backup`;
  const { must, url } = stack.use(await startSource({ dataDir, buckets: ["photos"], flags }));
  const held = stack.move();
  let uploads = 0;
  return {
    root,
    disk,
    dataDir,
    to,
    must,
    port: new URL(url).port,
    put: (key: string, sizeMiB = 0.1) =>
      must("PUT", `/photos/${key}`, new Uint8Array(Math.round(sizeMiB * MiB)).fill(++uploads)),
    remove: (...keys: string[]) => Promise.all(keys.map((it) => must("DELETE", `/photos/${it}`))),
    async backUp(...flags: string[]): Promise<string> {
      const run = await runInProcess(["backup", `--data-dir=${dataDir}`, `--to=${to}`, ...flags]);
      assertEquals(run.code, 0, run.output);
      return run.output;
    },
    kept: () => globSync(`${to}/.missing/*/photos/*`).map((path) => basename(path)).sort(),
    [Symbol.asyncDispose]: () => held.disposeAsync(),
  };
}

/** Leaves a backup that keeps the file `a`. */
async function keepOne({ put, remove, backUp, kept }, sizeMiB?: number): Promise<void> {
  await put("a", sizeMiB);
  await backUp();
  await remove("a");
  await backUp();
  assertEquals(kept(), ["a"]);
}

Deno.test("an unfinished copy loses nothing on a nearly full disk", NEEDS.tmpfs, async () => {
  await using world = await open("tmpfs");
  const { put, remove, backUp, kept, must, to, dataDir } = world;
  const keys = ["a", "b", "c", "d"];
  for (const key of keys) await put(key, 3.3);
  await backUp();
  await remove(...keys);
  await untilJournalIsEmpty(dataDir);
  await backUp();
  for (const [index, key] of keys.entries()) {
    const [path = ""] = globSync(`${to}/.missing/*/photos/${key}`);
    execFileSync("cp", ["-a", path, `${dataDir}/photos`]);
    await backUp();
    // A request gives the file a record that the earlier backup lacks.
    if (key === "b") await must("HEAD", `/photos/${key}`);
    await backUp();
    assertEquals(kept(), keys.slice(index + 1));
    assertEquals(globSync("*", { cwd: `${to}/photos` }).sort(), keys.slice(0, index + 1));
  }
});

Deno.test(
  "a file without a record is shared only if its bytes are equal",
  NEEDS.tmpfs,
  async () => {
    await using world = await open("tmpfs");
    const { backUp, to, dataDir } = world;
    const write = (key: string, lastByte: number): void => {
      const path = `${dataDir}/photos/${key}`;
      Deno.writeFileSync(path, new Uint8Array(2 * MiB + 1).fill(lastByte, -1));
      Deno.utimeSync(path, 1e9, 1e9);
    };
    const keys = ["same", "edited", "damaged"];
    for (const key of keys) write(key, 1);
    await backUp();
    write("edited", 2);
    Deno.writeFileSync(`${to}/photos/damaged`, new Uint8Array(2 * MiB + 1));
    Deno.utimeSync(`${to}/photos/damaged`, 1e9, 1e9);
    assertMatch(await backUp(), /2 files copied, 1 shared/);
    assertEquals(keys.map((key) => Deno.readFileSync(`${to}/photos/${key}`).at(-1)), [1, 2, 1]);
  },
);

Deno.test("a backup without room for its records leaves the earlier one", async () => {
  await using world = await open();
  await world.put("a");
  await world.backUp();
  await world.remove("a");
  using _fault = failRename(/\.record\.json$/, "ENOSPC");
  await assertRejects(world.backUp, Error, "is full");
  assert(existsSync(`${world.to}/photos/a`));
});

Deno.test("the next backup finishes an interrupted move of kept files", async () => {
  await using world = await open();
  for (const key of ["b", "c"]) await world.put(key);
  await keepOne(world);
  for (const [removed, failing] of [["b", "a"], ["c", "c"]]) {
    await world.remove(removed);
    using _fault = failRename(new RegExp(`missing/.*/photos/${failing}$`), "EIO");
    await assertRejects(world.backUp, Error, "EIO");
  }
  await world.backUp();
  assertEquals([world.kept(), existsSync(`${world.to}.zs3-replaced`)], [["a", "b", "c"], false]);
});

Deno.test("the next backup finishes an interrupted removal of the earlier one", async () => {
  await using world = await open();
  await world.put("b");
  await keepOne(world);
  const { remove } = Deno;
  const old = `${world.to}.zs3-replaced`;
  Deno.remove = async (path, options) => {
    if (!String(path).startsWith(old)) return await remove(path, options);
    await remove(`${old}/.index`, { recursive: true });
    throw new Error("interrupted");
  };
  await assertRejects(world.backUp, Error, "interrupted").finally(() => Deno.remove = remove);
  await world.backUp();
  assertEquals([world.kept(), existsSync(old)], [["a"], false]);

  Deno.mkdirSync(`${old}/foreign`, { recursive: true });
  await assertRejects(world.backUp, Error, ".zs3-replaced exists and is not an unfinished backup");
  assert(existsSync(`${old}/foreign`));
});

Deno.test("a backup leaves the user's own backups and folders beside it", async () => {
  await using world = await open();
  const { to, backUp } = world;
  await world.put("a");
  await backUp();
  const setUps = [
    (own: string) => execFileSync("cp", ["-a", to, own]),
    (own: string) => Deno.renameSync(to, own),
    (own: string) => Deno.mkdirSync(own),
    (own: string) => Deno.mkdirSync(`${own}/letters`, { recursive: true }),
  ];
  for (const own of [`${to}.old`, `${to}.partial`]) {
    for (const setUp of setUps) {
      setUp(own);
      const list = () => readdirSync(own, { recursive: true }).sort();
      const before = list();
      await backUp();
      assertEquals(list(), before);
      Deno.removeSync(own, { recursive: true });
    }
  }
});

Deno.test("a kept file is not lost if a full disk refuses renames", async () => {
  await using world = await open();
  for (const key of "ab") await world.put(key);
  await world.backUp();
  await world.remove("a", "b");
  const full = Object.assign(new Error("No space left on device"), { code: "ENOSPC" });
  using stubs = new DisposableStack();
  for (const owner of [diskFiles, Deno]) {
    const rename = stubs.adopt(owner.rename, (original) => owner.rename = original);
    owner.rename = (from, to) => {
      if (!/\.zs3-replaced\/(photos\/a|\.index\/backup\.json)$/.test(from)) return rename(from, to);
      if (owner === Deno) return Promise.reject(full);
      throw full;
    };
  }
  await assertRejects(world.backUp, Error, "free some space, and the next backup moves them");
  stubs.dispose();
  await world.backUp();
  assertEquals([world.kept(), existsSync(`${world.to}.zs3-replaced`)], [["a", "b"], false]);
});

Deno.test("kept files are synced in their new place before the old backup goes", async () => {
  await using world = await open();
  const { sync } = diskFiles;
  const synced = [] as string[];
  diskFiles.sync = (path) => {
    if (existsSync(`${world.to}.zs3-replaced`) && existsSync(`${path}/a`)) synced.push(path);
    return sync(path);
  };
  await keepOne(world).finally(() => diskFiles.sync = sync);
  assertEquals(synced, globSync(`${world.to}/.missing/*/photos`));
});

Deno.test("--keep sets how long files are kept", async () => {
  await using world = await open();
  const { backUp, kept, to } = world;
  await keepOne(world);
  const [time = ""] = globSync(`${to}/.missing/*`);
  Deno.renameSync(time, `${to}/.missing/${stampOf(Date.now() - 50 * DAY_MS)}`);
  await assertRejects(() => backUp("--keep=long"), Error, "--keep must be a duration");
  for (const keep of ["forever", "51d"]) await backUp(`--keep=${keep}`);
  assertEquals(kept(), ["a"]);
  await backUp("--keep=49d");
  assertEquals(kept(), []);
  await world.put("b");
  await keepOne(world);
  await world.remove("b");
  assertNotMatch(await backUp("--keep=off"), /\.missing/);
  assert(!existsSync(`${to}/.missing`));
});

Deno.test("only an explicit --keep shortens the time of kept files", async () => {
  await using world = await open();
  const { backUp, kept, to } = world;
  const folder = () => globSync(`${to}/.missing/*`)[0];
  async function keptAtAge(days: number): Promise<string[]> {
    Deno.renameSync(folder(), `${to}/.missing/${stampOf(Date.now() - days * DAY_MS)}`);
    await backUp();
    return kept();
  }
  await keepOne(world);
  await backUp("--keep=365d");
  for (const days of [100, 364]) assertEquals(await keptAtAge(days), ["a"]);
  assertEquals(await keptAtAge(366), []);

  await keepOne(world);
  await backUp("--keep=1d");
  assertEquals([await keptAtAge(29), await keptAtAge(31)], [["a"], []]);

  // Releases up to 1.0.0-rc.1 recorded no period.
  await keepOne(world);
  const path = `${folder()}/.record.json`;
  const { keepMs: _, ...record } = JSON.parse(Deno.readTextFileSync(path));
  Deno.writeTextFileSync(path, JSON.stringify(record));
  for (const days of [100, 129]) assertEquals(await keptAtAge(days), ["a"]);
  assertEquals(await keptAtAge(131), []);
});

Deno.test("symbolic links that become files take one line, and no verdict", async () => {
  await using world = await open();
  await world.put("a");
  for (const name of "bc") Deno.symlinkSync("a", `${world.dataDir}/photos/${name}`);
  assertMatch(await world.backUp(), /^the backup has 2 files in place of 2 symbolic links$/m);
  await world.must("GET", "/photos/b");
  assertEquals(JSON.parse(await world.backUp("--json")).summary.symlinks, 2);
});

/** Restores the backup's bucket as plain files, and checks the mode of the file `a`. */
async function restoreFiles({ root, to, dataDir }): Promise<string> {
  const flags = [`--from=${to}`, `--to=${root}/files`, "--port=0"];
  const { code, output } = await runInProcess(["restore", "photos", ...flags]);
  assertEquals(code, 0, output);
  assertEquals(Deno.statSync(`${root}/files/a`).mode, Deno.statSync(`${dataDir}/photos/a`).mode);
  return output;
}

Deno.test("a restore from a backup ignores the modes of exFAT", NEEDS.exfat, async () => {
  await using world = await open("exfat");
  await world.put("a");
  await world.backUp();
  await restoreFiles(world);
});

Deno.test("a restore from a backup ignores the modes of a mount with umask=077", async () => {
  await using world = await open();
  await world.put("a");
  await world.backUp();
  const to = `${world.root}/mounted`;
  execFileSync("cp", ["-a", world.to, to]);
  execFileSync("chmod", ["-R", "700", to]);
  await restoreFiles({ ...world, to });
});

// The server was 1500:1500, and shared its folder with Ann, who is 1601:1600. Root restores.
const BACKUPS = [
  ["the server's backup", "1500:1500", false, 0],
  ["root's backup of a server with users", "0:0", true, 0],
  ["root's backup of a server without users", "0:0", false, 1500],
];

for (const [name, maker, hasUsers, gid] of BACKUPS) {
  Deno.test(`only private entries in ${name} keep their owner`, NEEDS.tmpfs, async () => {
    await using world = await open();
    for (const key of ["a", "folder/b", "ann/c"]) await world.put(key);
    if (hasUsers) await runProgram(["user", "add", "ann", `--port=${world.port}`], KEYS);
    await world.backUp();
    assertEquals(existsSync(`${world.to}/.zs3`), hasUsers);
    execFileSync("chown", ["-R", "1500:1500", world.to]);
    execFileSync("chown", ["-R", maker, `${world.to}/.index`]);
    execFileSync("chown", ["1601", `${world.to}/photos`]);
    execFileSync("chown", ["-R", "1601:1600", `${world.to}/photos/ann`]);
    Deno.chmodSync(`${world.to}/photos/ann/c`, 0o600);
    const flags = [`--from=${world.to}`, `--data-dir=${world.root}/new`, "--detached", "--yes"];
    const { code, output } = await runInProcess(["restore", "--all", ...flags], KEYS);
    assertEquals(code, 0, output);
    const owners = ["", "a", "folder", "ann", "ann/c"]
      .map((path) => Deno.statSync(`${world.root}/new/photos/${path}`))
      .map(({ uid, gid }) => [uid, gid]);
    assertEquals(owners, [[0, gid], [0, gid], [0, gid], [0, 1600], [1601, 1600]]);
  });
}

Deno.test("a restore does not report how the backup's disk stores the files", async () => {
  await using world = await open();
  await world.put("a");
  await world.backUp();
  Deno.linkSync(`${world.to}/photos/a`, `${world.to}/photos/b`);
  assertMatch(await restoreFiles(world), /no problems \(2 verified/);
});

Deno.test("access that cannot be kept takes one line, and no verdict", NEEDS.exfat, async () => {
  await using world = await open("exfat");
  for (let n = 0; n < 30; n++) await world.put(`${n}.jpg`);
  const lines = (await world.backUp()).split("\n").filter((it) => !/other users can/.test(it));
  assertEquals(lines.length, 2, lines.join("\n"));
  assertMatch(lines[0], /cannot keep the access of 3\d files and folders, such as .*its mode/);
  assertMatch(lines[1], /no problems \(30 verified, 0 not verified/);
  assertMatch(await world.backUp("--json"), /"lostAccess":\{"count":3\d,/);
});

Deno.test("a node's backup says that it keeps nothing", async () => {
  await using world = await open(undefined, ["--distributed", "--discovery=off"]);
  await world.put("a");
  await assertRejects(() => world.backUp("--keep=30d"), Error, "--keep needs a single server");
  await world.backUp();
  assertMatch(await world.backUp(), /keeps no deleted or replaced objects: .*off-site copy/);
  assertNotMatch(await world.backUp("--keep=off"), /off-site/);
});

Deno.test("a restore to a time names the kept files of a backup", async () => {
  await using world = await open();
  await world.put("b");
  await keepOne(world);
  for (const path of ["photos", "photos/a", "photos/b"]) {
    const flags = [`--from=${world.to}`, "--at=yesterday", `--to=${world.root}/restored`];
    const { code, stdout } = await runProgram(["restore", path, ...flags]);
    assertEquals(code, 1, stdout);
    assertMatch(stdout, /backup\/\.missing\/TIME\/photos/);
    assertNotMatch(stdout, /no past|no longer kept/);
  }
});

/** Waits until backups no longer see the recent changes as pending, as on any later night. */
async function untilJournalIsEmpty(dataDir: string): Promise<void> {
  using catalog = new DatabaseSync(catalogPath(dataDir), { readOnly: true });
  await until(() => !catalog.prepare("SELECT 1 FROM journal").get(), "an empty journal");
}

function failRename(target: RegExp, code: string): Disposable {
  const { rename } = diskFiles;
  diskFiles.rename = (from, to) => {
    if (target.test(to)) throw Object.assign(new Error(code), { code });
    rename(from, to);
  };
  return { [Symbol.dispose]: () => void (diskFiles.rename = rename) };
}
