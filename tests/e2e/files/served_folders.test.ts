/** Tests buckets that are existing folders, as `--buckets=NAME:dir=PATH` configures them. */

import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import * as s3 from "@aws-sdk/client-s3";
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { mayMount, Mount } from "../../support/disks/mount.ts";
import { ObjectClient } from "../../support/clients/object_client.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { SmallDisk } from "../../support/disks/small_disk.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { findTool, runTool } from "../../support/clients/tools.ts";
import { until } from "../../support/until.ts";

const LARGE = "x".repeat(300_000);
const ignore = !await mayMount();
const mergerfs = findTool("mergerfs");

/** Names that owners and their systems leave in a folder, in the order of a listing. */
const SERVED = [
  ".DS_Store",
  "._beach.jpg",
  "2019 Summer/Cafe\u0301 #1 (50%).jpg",
  "2019 Summer/Thumbs.db",
  "back\\slash:colon?.txt",
  "beach.jpg",
  "desktop.ini",
  "samba\uf022name",
  "trailing dot. ",
  "~$report.docx",
];
const IGNORED = [
  "Icon\r",
  "#recycle/old.jpg",
  "2019 Summer/@eaDir/a.jpg/SYNOFILE_THUMB_M.jpg",
  "$RECYCLE.BIN/S-1-5/x",
  ".Trash-1000/files/x",
  ".Spotlight-V100/x",
];

function write(folder: string, names: readonly string[]): void {
  for (const name of names) {
    Deno.mkdirSync(dirname(`${folder}/${name}`), { recursive: true });
    Deno.writeTextFileSync(`${folder}/${name}`, name);
  }
}

/** Gives two files equal times, and waits until zs3 no longer treats them as just changed. */
async function makeTwins(a: string, b: string): Promise<void> {
  const ctimeOf = (path: string) => Deno.statSync(path).ctime.getTime();
  do for (const path of [a, b]) Deno.utimeSync(path, 1e9, 1e9); while (ctimeOf(a) !== ctimeOf(b));
  await until(() => Date.now() - ctimeOf(a) > 2_000, "the files to age");
}

/** Describes every entry with the times that any change would alter. */
function snapshot(path: string): unknown {
  const { isDirectory, mtime, ctime, size } = Deno.lstatSync(path);
  const entries = isDirectory ? [...Deno.readDirSync(path)].map(({ name }) => name).sort() : [];
  return [mtime, ctime, size, entries.map((name) => [name, snapshot(`${path}/${name}`)])];
}

const status = (program: Program) => runProgram(["status", `--port=${new URL(program.url).port}`]);

async function putInParts(client: ObjectClient, Bucket: string, Key: string): Promise<void> {
  const { UploadId } = await client.send(new s3.CreateMultipartUploadCommand({ Bucket, Key }));
  const upload = { Bucket, Key, UploadId };
  const part = new s3.UploadPartCommand({ ...upload, PartNumber: 1, Body: LARGE });
  const Parts = [{ PartNumber: 1, ETag: (await client.send(part)).ETag }];
  await client.send(
    new s3.CompleteMultipartUploadCommand({ ...upload, MultipartUpload: { Parts } }),
  );
}

/** Writes, overwrites and deletes objects in a versioned bucket, and reads every version. */
async function exercise(client: ObjectClient, Bucket: string): Promise<void> {
  const VersioningConfiguration = { Status: "Enabled" };
  await client.send(new s3.PutBucketVersioningCommand({ Bucket, VersioningConfiguration }));
  for (const body of ["small", LARGE, "last"]) {
    assertEquals(await client.put(Bucket, "new/deep/file", body), "ok");
  }
  await putInParts(client, Bucket, "new/parts");
  const copy = { Bucket, Key: "other/copy", CopySource: `${Bucket}/new/parts` };
  await client.send(new s3.CopyObjectCommand(copy));
  assertEquals(await client.delete(Bucket, "new/parts"), "ok");
  assertEquals(await client.get(Bucket, "other/copy"), LARGE);
  const { Versions } = await client.send(
    new s3.ListObjectVersionsCommand({ Bucket, Prefix: "new/" }),
  );
  const bodies = await Promise.all(
    Versions.map((one) => client.get(Bucket, one.Key, one.VersionId)),
  );
  assertEquals(bodies, ["last", LARGE, "small", LARGE]);
}

Deno.test("a folder with any name is a bucket, with versions, check and backup", async () => {
  await using temp = await TempDir.make();
  const folder = `${temp.path}/My Photos, 2019`;
  const dataDir = `${temp.path}/data`;
  write(folder, [...SERVED, ...IGNORED]);
  write(dataDir, ["notes.txt", "Old Stuff/a"]);
  const flags = [`--buckets=photos:dir=${folder.replace(",", "%2C")}`];
  {
    await using program = await Program.start({ dataDir, flags });
    assertMatch(program.stdout, /skipped +"Old Stuff", "notes.txt"\n.*\n.*--buckets=NAME:dir=/);
    for (const name of ["notes.txt", "Old Stuff"]) {
      await Deno.remove(`${dataDir}/${name}`, { recursive: true });
    }
    using client = new ObjectClient(program);
    assertEquals(await client.list("photos"), SERVED);
    for (const key of SERVED) assertEquals(await client.get("photos", key), key);
    for (const key of IGNORED) assertEquals(await client.get("photos", key), "NoSuchKey");
    assertEquals(await client.put("photos", "#recycle/old.jpg", "new"), "AccessDenied");
    await exercise(client, "photos");
    assertEquals(["photos", ".versions"].filter((name) => existsSync(`${dataDir}/${name}`)), []);
    const removal = new s3.DeleteBucketCommand({ Bucket: "photos" });
    assertEquals(await client.attempt(removal), "AccessDenied");
    assertEquals((await status(program)).code, 0);
    const backup = (to: string) => runProgram(["backup", `--data-dir=${dataDir}`, `--to=${to}`]);
    assertStringIncludes((await backup(`${folder}/backup`)).stderr, "must be separate directories");
    const { code, stdout } = await backup(`${temp.path}/backup`);
    assertEquals(code, 0, stdout);
    assertEquals(await Deno.readTextFile(`${temp.path}/backup/photos/beach.jpg`), "beach.jpg");
    assertEquals((await runProgram(["check", `--data-dir=${dataDir}`])).code, 0);
    await program.stop();
  }
  assertEquals(await Deno.readTextFile(`${folder}/new/deep/file`), "last");

  // Without its entry the bucket can be deleted, which leaves the folder as it is.
  const before = snapshot(folder);
  await using program = await Program.start({ dataDir });
  using client = new ObjectClient(program);
  assertEquals(await client.get("photos", "beach.jpg"), "ServiceUnavailable");
  assertEquals(await client.attempt(new s3.DeleteBucketCommand({ Bucket: "photos" })), "ok");
  assertEquals(snapshot(folder), before);
});

Deno.test("a readonly folder is never changed", async () => {
  await using temp = await TempDir.make();
  const folder = `${temp.path}/Photos`;
  const dataDir = `${temp.path}/data`;
  write(folder, SERVED);
  const before = snapshot(folder);
  const flags = [`--buckets=photos:dir=${folder}:readonly,other`];
  await using program = await Program.start({ dataDir, flags });
  using client = new ObjectClient(program);
  assertEquals(await client.list("photos"), SERVED);
  for (const key of SERVED) assertEquals(await client.get("photos", key), key);
  const target = { Bucket: "photos", Key: "beach.jpg" };
  const refused = [
    await client.put("photos", "beach.jpg", "small"),
    await client.put("photos", "new", LARGE),
    await client.delete("photos", "beach.jpg"),
    await client.attempt(new s3.CreateMultipartUploadCommand(target)),
    await client.attempt(new s3.CopyObjectCommand({ ...target, CopySource: "photos/desktop.ini" })),
  ];
  assertEquals(new Set(refused), new Set(["AccessDenied"]));
  const copy = { Bucket: "other", Key: "copy", CopySource: "photos/beach.jpg" };
  assertEquals(await client.attempt(new s3.CopyObjectCommand(copy)), "ok");
  assertEquals((await status(program)).code, 0);
  await program.stop();
  for (const words of [["check", "--repair"], ["backup", `--to=${temp.path}/backup`]]) {
    const { code, stdout } = await runProgram([...words, `--data-dir=${dataDir}`]);
    assertEquals(code, 0, stdout);
  }
  assertEquals(snapshot(folder), before);
});

Deno.test("links in a served folder are logged, and need no attention", async () => {
  await using temp = await TempDir.make();
  const folder = `${temp.path}/Photos`;
  const dataDir = `${temp.path}/data`;
  write(folder, ["a.jpg"]);
  for (let n = 0; n < 25; n++) await Deno.symlink(temp.path, `${folder}/link${n}`);
  const flags = [`--buckets=photos:dir=${folder}:readonly`];
  await using program = await Program.start({ dataDir, flags });
  using client = new ObjectClient(program);
  assertEquals(await client.list("photos"), ["a.jpg"]);
  const check = await runProgram(["check", `--data-dir=${dataDir}`]);
  assertMatch(check.stdout, /photos\/link\d+: it is a symbolic link/);
  const { code, stdout } = await status(program);
  assertEquals([check.code, code], [1, 0], stdout);
  await until(() => /photos\/link\d+ is not served/.test(program.stderr), "the log line");

  write(folder, ["%~ needs a new name"]);
  await client.list("photos");
  assertStringIncludes((await status(program)).stdout, "needs a new name is not served");
});

Deno.test("folders that overlap, are missing or hide a bucket are refused", async () => {
  await using temp = await TempDir.make();
  const a = `${temp.path}/a`;
  const dataDir = `${temp.path}/data`;
  write(temp.path, ["a/b/file", "data/old/file"]);
  await Deno.symlink(`${a}/b`, `${temp.path}/link`);
  const cases = [
    [[`--buckets=one:dir=${a},two:dir=${temp.path}/link`], /must be separate directories/],
    [[`--buckets=one:dir=${temp.path}`], /must be separate directories/],
    [[`--buckets=one:dir=${a}/typo`], /is not a directory that can be read/],
    [[`--buckets=old:dir=${a}`], /already has files in/],
    [[`--buckets=one:dir=${a}:readonyl`], /must be a list of/],
    [[`--buckets=one:dir=${a}`, "--testing"], /cannot be used with --testing/],
    [[`--buckets=one:dir=${a}`, "--distributed"], /cannot be used with --distributed/],
  ] as const;
  const before = snapshot(a);
  for (const [flags, message] of cases) {
    assertMatch(
      (await runProgram(["--port=0", `--data-dir=${dataDir}`, ...flags])).stderr,
      message,
    );
  }
  assertEquals(snapshot(a), before);
});

Deno.test("a file that is being appended to is served with a consistent length", async () => {
  await using temp = await TempDir.make();
  write(temp.path, ["logs/app.log"]);
  await using program = await Program.start({ dataDir: temp.path });
  using client = new ObjectClient(program);
  const path = `${temp.path}/logs/app.log`;
  const appending = setInterval(
    () => Deno.writeTextFileSync(path, "line\n".repeat(99), { append: true }),
    0,
  );
  try {
    for (let read = 0; read < 26; read++) {
      const { size } = Deno.statSync(path);
      const text = await client.get("logs", "app.log");
      assert(text.length >= size, `${text.slice(0, 40)}: ${text.length} of ${size} bytes`);
      assert(Deno.readTextFileSync(path).startsWith(text), text.slice(0, 40));
    }
    assertEquals(await client.list("logs"), ["app.log"]);
  } finally {
    clearInterval(appending);
  }
});

Deno.test("unplugged and swapped disks are outages, also at a start", { ignore }, async () => {
  await using temp = await TempDir.make();
  const at = (name: string) => `${temp.path}/${name}`;
  write(temp.path, ["disk1/same", "disk1/one", "disk2/same", "disk3/Music/song"]);
  await makeTwins(at("disk1/same"), at("disk2/same"));
  for (const name of ["m1", "m2", "m3"]) await Deno.mkdir(at(name));
  const plug = (disk: number, to: number, ...options: string[]) =>
    Mount.at(at(`m${to}`), ["--bind", ...options, at(`disk${disk}`)]);
  await using first = await plug(1, 1);
  await using second = await plug(2, 2);
  await using third = await plug(3, 3, "-o", "ro");
  const buckets = `one:dir=${at("m1")},two:dir=${at("m2")},music:dir=${at("m3/Music")}:readonly`;
  const options = { dataDir: at("data"), flags: [`--buckets=${buckets}`] };
  const read = async (client: ObjectClient) => [
    await client.get("one", "same"),
    await client.get("two", "same"),
    await client.get("music", "song"),
  ];
  const texts = ["disk1/same", "disk2/same", "disk3/Music/song"];
  const outages = Array(3).fill("ServiceUnavailable");
  {
    await using program = await Program.start(options);
    using client = new ObjectClient(program);
    assertEquals(await read(client), texts);
    await program.stop();
  }
  for (const mount of [first, second, third]) await mount.unmount();
  await using program = await Program.start(options);
  using client = new ObjectClient(program);
  assertEquals(await read(client), outages);
  assertEquals(await client.put("one", "new", "text"), "ServiceUnavailable");
  const { code, stdout } = await status(program);
  assertEquals([code, stdout.match(/until its disk is back at/g)?.length], [1, 3]);
  assertEquals(stdout.match(/zs3 restore \w+ --to=[^\s`]+/g), [
    `zs3 restore music --to=${at("m3/Music")}`,
  ]);
  assertEquals([...Deno.readDirSync(at("m1"))], []);
  {
    await using _swapped = await plug(1, 2);
    await using _other = await plug(2, 1);
    assertEquals(await read(client), outages);
  }
  for (const mount of [first, second, third]) await mount.again();
  assertEquals(await read(client), texts);
  assertEquals([await client.put("one", "new", "text"), (await status(program)).code], ["ok", 0]);
});

Deno.test("the status explains a disk that hides earlier uploads", { ignore }, async () => {
  await using temp = await TempDir.make();
  await using disk = await SmallDisk.mount("tmpfs", 16);
  write(disk.path, ["old"]);
  const folder = `${temp.path}/mount`;
  await Deno.mkdir(folder);
  const options = { dataDir: `${temp.path}/data`, flags: [`--buckets=photos:dir=${folder}`] };
  await using first = await Program.start(options);
  using early = new ObjectClient(first);
  assertEquals(await early.put("photos", "new", LARGE), "ok");
  await until(() => existsSync(`${folder}/new`), "the file");
  await using mount = await Mount.at(folder, ["--bind", disk.path]);
  assertEquals(await early.put("photos", "other", "text"), "ServiceUnavailable");
  assertStringIncludes((await status(first)).stdout, "it hides the bucket's files");
  await first.stop();
  await mount.unmount();
  await runTool(findTool("cp"), ["-a", `${folder}/.`, disk.path]);
  await mount.again();
  await using program = await Program.start(options);
  using client = new ObjectClient(program);
  assertEquals(await client.get("photos", "new"), LARGE);
  assertEquals([await client.get("photos", "old"), (await status(program)).code], ["old", 0]);
});

Deno.test("an unfinished copy of a folder is not served until it is marked", async () => {
  await using temp = await TempDir.make();
  const folder = `${temp.path}/Photos`;
  write(folder, ["a.jpg", "b.jpg"]);
  await using program = await Program.start({ flags: [`--buckets=photos:dir=${folder}`] });
  using client = new ObjectClient(program);
  assertEquals(await client.list("photos"), ["a.jpg", "b.jpg"]);
  await Deno.rename(folder, `${temp.path}/dead`);
  write(folder, ["a.jpg", "b.jpg"]);
  await Deno.truncate(`${folder}/b.jpg`, 1);
  assertEquals(await client.get("photos", "b.jpg"), "ServiceUnavailable");
  write(folder, ["b.jpg"]);
  await Deno.mkdir(`${folder}/%~tmp/bucket-photos`, { recursive: true });
  assertEquals(await client.get("photos", "b.jpg"), "b.jpg");
});

Deno.test("a start leaves the temp files of another bucket's disk alone", async () => {
  await using temp = await TempDir.make();
  const folder = `${temp.path}/mount`;
  write(folder, ["a.jpg"]);
  const options = { dataDir: `${temp.path}/data`, flags: [`--buckets=photos:dir=${folder}`] };
  await using first = await Program.start(options);
  await first.stop();
  await Deno.rename(`${folder}/%~tmp/bucket-photos`, `${folder}/%~tmp/bucket-other`);
  write(folder, ["%~tmp/part"]);
  await using _second = await Program.start(options);
  assert(existsSync(`${folder}/%~tmp/part`));
});

Deno.test("new modification times in a readonly folder prevent no start and no repair", async () => {
  await using temp = await TempDir.make();
  const folder = `${temp.path}/Music`;
  const keys = ["a.mp3", "b.mp3"];
  write(folder, keys);
  const flags = [`--buckets=music:dir=${folder}:readonly`];
  for (const seconds of [1e9, 1.1e9]) {
    for (const key of keys) await Deno.utime(`${folder}/${key}`, seconds, seconds);
    await using program = await Program.start({ dataDir: `${temp.path}/data`, flags });
    using client = new ObjectClient(program);
    for (const key of keys) assertEquals(await client.get("music", key), key);
    await program.stop();
  }
  await Deno.utime(`${folder}/a.mp3`, 1.2e9, 1.2e9);
  const before = snapshot(folder);
  const { code, stderr } = await runProgram(["check", "--repair", `--data-dir=${temp.path}/data`]);
  assertEquals([code, snapshot(folder)], [0, before], stderr);
});

Deno.test("folders that overlap through a bind mount are refused", { ignore }, async () => {
  await using temp = await TempDir.make();
  write(temp.path, ["disk/Photos/file", "alias/hidden"]);
  await using _alias = await Mount.at(`${temp.path}/alias`, ["--bind", `${temp.path}/disk`]);
  const buckets = `--buckets=one:dir=${temp.path}/disk:readonly,two:dir=${temp.path}/alias/Photos`;
  const { stderr } = await runProgram(["--port=0", `--data-dir=${temp.path}/data`, buckets]);
  assertStringIncludes(stderr, "a mount makes them overlap");
});

Deno.test("a full folder refuses writes, and other buckets go on", { ignore }, async () => {
  await using disk = await SmallDisk.mount("tmpfs", 8);
  const flags = [`--buckets=small:dir=${disk.path},other`];
  await using program = await Program.start({ flags });
  using client = new ObjectClient(program);
  const body = new Uint8Array(5_000_000);
  const results = [];
  for (const bucket of ["small", "small", "other"]) {
    results.push(await client.put(bucket, `${results.length}`, body));
  }
  assertEquals(results, ["ok", "StorageFull", "ok"]);
  assertStringIncludes((await status(program)).stdout, "the disk of the bucket small is full");
});

Deno.test(
  "a bucket on mergerfs is larger than one disk",
  { ignore: ignore || !mergerfs },
  async () => {
    await using one = await SmallDisk.mount("tmpfs", 32);
    await using two = await SmallDisk.mount("tmpfs", 32);
    await using temp = await TempDir.make();
    const manual = await Deno.readTextFile(
      new URL("../../../src/manual/files.md", import.meta.url),
    );
    const options = /fuse\.mergerfs (\S+)/.exec(manual)[1].replace(
      /minfreespace=\w+/,
      "minfreespace=6M",
    );
    await runTool(mergerfs, ["-o", options, `${one.path}:${two.path}`, temp.path]);
    try {
      await using program = await Program.start({ flags: [`--buckets=pool:dir=${temp.path}`] });
      using client = new ObjectClient(program);
      await exercise(client, "pool");
      const keys = Array.from({ length: 10 }, (_, index) => `big/${index % 3}/${index}`);
      for (const key of keys) {
        assertEquals(
          await client.put("pool", key, key.repeat(570_000)),
          "ok",
        );
      }
      for (const key of keys) assert(await client.get("pool", key) === key.repeat(570_000), key);
      write(two.path, ["big/0/by hand"]);
      assertEquals(await client.get("pool", "big/0/by hand"), "big/0/by hand");
      const { code, stdout } = await runProgram(["check", `--data-dir=${program.dataDir}`]);
      assertEquals([code, (await status(program)).code], [0, 0], stdout);
      await program.stop();
    } finally {
      await new Deno.Command("umount", { args: ["-l", temp.path] }).output();
    }
  },
);

Deno.test("a mirror on mergerfs works, or is refused with the cause", {
  ignore: ignore || !mergerfs,
}, async () => {
  await using temp = await TempDir.make();
  await using program = await Program.start({ flags: ["--buckets=photos"] });
  using client = new ObjectClient(program);
  await client.put("photos", "key", "text");
  await using mounts = new AsyncDisposableStack();
  for (const cache of ["off", "partial"]) {
    const disk = `${temp.path}/disk-${cache}`;
    const pool = `${temp.path}/${cache}`;
    for (const path of [disk, pool]) Deno.mkdirSync(path);
    await runTool(mergerfs, ["-o", `use_ino,cache.files=${cache},minfreespace=1M`, disk, pool]);
    mounts.defer(async () =>
      void await new Deno.Command("umount", { args: ["-l", pool] }).output()
    );
    const port = `--port=${new URL(program.url).port}`;
    const { code, stderr } = await runProgram([
      "replication",
      "add",
      "--all",
      `--to=${pool}`,
      port,
    ]);
    // Later releases of mergerfs can map files without the cache.
    if (code === 0) await until(() => existsSync(`${disk}/photos/key`), "the copy");
    else {
      assertMatch(stderr, /cannot hold a mirror.*cache\.files=partial/);
      assertEquals([cache, ...Deno.readDirSync(disk)], ["off"]);
    }
  }
  await program.stop();
});
