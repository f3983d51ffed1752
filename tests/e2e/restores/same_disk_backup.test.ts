/** Tests backups on the disk that also holds the server's files. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { execFileSync } from "node:child_process";
import { globSync, readdirSync, statfsSync } from "node:fs";
import { basename } from "node:path";
import { MiB } from "../../../src/base/limits.ts";
import { StartError } from "../../../src/base/start_error.ts";
import { startSource } from "../../support/copies/whole_server.ts";
import { isMountable, SmallDisk } from "../../support/disks/small_disk.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";

const DISK_MIB = 64;
const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const options = { ignore: !await isMountable("tmpfs") };
const KINDS = ["a served folder", "an ordinary bucket"] as const;

async function open(kind: typeof KINDS[number]) {
  await using stack = new AsyncDisposableStack();
  const { path: disk } = stack.use(await SmallDisk.mount("tmpfs", DISK_MIB));
  const dataDir = `${disk}/data`;
  const to = `${disk}/backup`;
  const isServed = kind === "a served folder";
  const folder = isServed ? `${disk}/photos` : `${dataDir}/photos`;
  if (isServed) Deno.mkdirSync(folder);
  const buckets = [isServed ? `photos:dir=${folder}` : "photos", "dumps"];
  const { must } = stack.use(await startSource({ dataDir, buckets }));
  const held = stack.move();
  let files = 0;
  const bytesOf = (sizeMiB: number) => new Uint8Array(sizeMiB * MiB).fill(++files);
  return {
    disk,
    folder,
    to,
    must,
    /** Adds files by hand, which the catalog does not know. */
    add(keys: readonly string[], sizeMiB: number): void {
      for (const key of keys) Deno.writeFileSync(`${folder}/${key}`, bytesOf(sizeMiB));
    },
    remove: (keys: readonly string[]) => keys.forEach((key) => Deno.removeSync(`${folder}/${key}`)),
    async upload(keys: readonly string[], sizeMiB: number): Promise<void> {
      for (const key of keys) await must("PUT", `/photos/${key}`, bytesOf(sizeMiB));
    },
    async backUp(...flags: string[]) {
      const words = ["backup", `--data-dir=${dataDir}`, `--to=${to}`, "--json", ...flags];
      const { code, output } = await runInProcess(words);
      assertEquals(code, 0, output);
      return JSON.parse(/^\{.*/m.exec(output)[0]);
    },
    saved: () => readdirSync(`${to}/photos`).sort(),
    kept: () => globSync(`${to}/.missing/*/photos/*`).map((path) => basename(path)).sort(),
    [Symbol.asyncDispose]: () => held.disposeAsync(),
  };
}

const keysOf = (count: number) => Array.from({ length: count }, (_, at) => `${10 + at}`);
const editInPlace = (path: string) => Deno.writeTextFileSync(path, "edited");

Deno.test("an edit in a served folder does not change its backup", options, async () => {
  await using it = await open("a served folder");
  await it.upload(["uploaded"], 1);
  it.add(["added"], 1);
  await it.backUp();
  const { summary, account } = await it.backUp();
  assertEquals([summary.copied, account.items.filter((item) => /link/.test(item.reason))], [0, []]);

  for (const key of it.saved()) editInPlace(`${it.folder}/${key}`);
  const sizes = (pattern: string) => globSync(pattern).map((path) => Deno.statSync(path).size);
  assertEquals(sizes(`${it.to}/photos/*`), [MiB, MiB]);
  await it.backUp();
  assertEquals(sizes(`${it.to}/.missing/*/photos/*`), [MiB, MiB]);
});

Deno.test("an edit of a version that has returned does not change a backup", options, async () => {
  await using it = await open("a served folder");
  await it.must("PUT", "/photos?versioning", VERSIONING);
  await it.must("PUT", "/photos/a", "first");
  const { headers } = await it.must("PUT", "/photos/a", "second");
  await it.backUp();
  await it.must("DELETE", `/photos/a?versionId=${headers.get("x-amz-version-id")}`);
  editInPlace(`${it.folder}/a`);
  const versions = globSync(`${it.to}/.versions/photos/*/*`);
  assertEquals(versions.map((path) => Deno.readTextFileSync(path)), ["first"]);
});

Deno.test("a folder without room for copies is linked until there is room", options, async () => {
  await using it = await open("a served folder");
  const keys = keysOf(4);
  await it.upload(keys, 4);
  Deno.writeFileSync(`${it.disk}/other`, new Uint8Array(28 * MiB));
  for (const _night of [1, 2]) {
    const { account } = await it.backUp();
    assertEquals(account.items.map(({ subject }) => subject), keys.map((key) => `photos/${key}`));
    assertEquals([account.notVerified, it.saved()], [4, keys]);
    assertMatch(account.items[0].reason, /no room for a copy.*hard link/);
    const { bavail, bsize } = statfsSync(it.disk);
    assert(bavail * bsize > 10 * MiB, "the backup has taken the room for uploads");
  }

  // A backup of 1.0.0-rc.3 has the same links.
  Deno.removeSync(`${it.disk}/other`);
  assertEquals((await it.backUp()).account.notVerified, 0);
  editInPlace(`${it.folder}/10`);
  assertEquals(Deno.statSync(`${it.to}/photos/10`).size, 4 * MiB);
});

Deno.test("the copy of a sparse file keeps its holes", options, async () => {
  await using it = await open("a served folder");
  const sizes = { "ends-in-data": 20 * MiB + 5, "ends-in-hole": 2 * DISK_MIB * MiB + 5 };
  for (const [key, size] of Object.entries(sizes)) {
    using file = Deno.createSync(`${it.folder}/${key}`);
    file.truncateSync(size);
    for (let at = 0; at <= 20 * MiB; at += MiB / 4) {
      file.seekSync(Math.max(0, at - 2), Deno.SeekMode.Start);
      file.writeSync(new Uint8Array(7).fill(1));
    }
  }
  for (const _night of [1, 2]) {
    const { account } = await it.backUp();
    assertEquals(account.items.filter(({ reason }) => /hard link/.test(reason)), []);
    for (const key of Object.keys(sizes)) {
      execFileSync("cmp", [`${it.folder}/${key}`, `${it.to}/photos/${key}`]);
      assert(Deno.statSync(`${it.to}/photos/${key}`).blocks * 512 < MiB, `${key} was expanded`);
    }
  }
});

Deno.test("only the first backup after a removal by hand reports it", options, async () => {
  await using it = await open("a served folder");
  const listDeleted = async () =>
    (await it.backUp()).account.items.filter(({ reason }) => /deleted outside/.test(reason))
      .map(({ subject }) => subject);
  await it.upload(["a", "b", "dump"], 1);
  await it.backUp();
  for (const _removal of [1, 2]) {
    it.remove(["dump"]);
    assertEquals(await listDeleted(), ["photos/dump"]);
    assertEquals([await listDeleted(), await listDeleted()], [[], []]);
    await it.upload(["dump"], 1);
  }
});

Deno.test("a new file that does not fit leaves the earlier copies alone", options, async () => {
  await using it = await open("a served folder");
  it.add(["letter"], 1);
  await it.backUp();
  await it.upload(["video"], 36);
  const { account } = await it.backUp();
  const linked = account.items.filter(({ reason }) => /hard link/.test(reason));
  assertEquals(linked.map(({ subject }) => subject), ["photos/video"]);
  editInPlace(`${it.folder}/letter`);
  assertEquals(Deno.statSync(`${it.to}/photos/letter`).size, MiB);
});

Deno.test("a growing folder gets the space of its copies", options, async () => {
  await using it = await open("a served folder");
  const keys = keysOf(14);
  it.add(keys.slice(0, 1), 4);
  for (const night of [keys.slice(1, 6), keys.slice(6, 9)]) {
    await it.upload(night, 4);
    await it.backUp();
  }
  await it.upload(keys.slice(9), 4);
  const { account } = await it.backUp();
  const linked = account.items.filter(({ reason }) => /hard link/.test(reason));
  assertEquals([linked.length, it.saved()], [keys.length, keys]);
});

Deno.test("the only intact copy does not give way to uploads", options, async () => {
  await using it = await open("a served folder");
  await it.must("PUT", "/photos?versioning", VERSIONING);
  await it.upload(["a", "a", "a"], 6);
  await it.backUp();
  const [damaged] = globSync(`${it.folder}/%~versions/**/*`).filter((path) =>
    Deno.statSync(path).isFile
  );
  const { mtime, size } = Deno.statSync(damaged);
  Deno.writeFileSync(damaged, new Uint8Array(size));
  Deno.utimeSync(damaged, mtime, mtime);
  Deno.writeFileSync(`${it.disk}/other`, new Uint8Array(22 * MiB));
  const { account } = await it.backUp();
  const versions = globSync(`${it.to}/.versions/photos/*/*`);
  assertEquals(versions.map((path) => Deno.readFileSync(path)[0]).sort(), [1, 2]);
  assertEquals(account.notVerified, 2, "the intact files have kept their copies");
});

Deno.test("a backup keeps an emptied bucket that .missing cannot hold", options, async () => {
  await using it = await open("an ordinary bucket");
  const keys = keysOf(19);
  it.add(keys, 2);
  await it.must("GET", "/photos?list-type=2");
  await it.backUp();
  it.remove(keys);
  await assertRejects(it.backUp, StartError);
  await it.must("GET", "/photos?list-type=2");
  const { message } = await assertRejects(it.backUp, StartError);
  assertMatch(message, /^no bucket was saved: photos has lost 19 of the 19 files.* has no room/);
  const later = keys.slice(0, 10).map((key) => `later${key}`);
  it.add(later, 2);
  await assertRejects(it.backUp, StartError, "has no room");
  it.remove(later);
  assertEquals(it.saved(), keys);

  execFileSync("sh", ["-c", /`(cp .*)`/.exec(message)[1]]);
  await it.backUp();
  assertEquals(it.saved(), keys);
  it.remove(keys);
  await it.backUp(/--accept-removals=\S+/.exec(message)[0]);
  assertEquals(it.saved(), []);
});

for (const kind of KINDS) {
  Deno.test(`new files do not hide that ${kind} has lost its files`, options, async () => {
    await using it = await open(kind);
    const keys = keysOf(19);
    it.add(keys, 2);
    await it.backUp();
    it.remove(keys);
    it.add(keys.slice(0, 10).map((key) => `later${key}`), 2);
    await assertRejects(it.backUp, StartError, "has no room");
    assertEquals(it.saved(), keys);
  });

  Deno.test(`${kind} that was emptied and refilled keeps its files`, options, async () => {
    await using it = await open(kind);
    const keys = keysOf(8);
    it.add(keys, 2);
    await it.backUp();
    it.remove(keys);
    it.add(keys.map((key) => `later${key}`), 2);
    for (const _night of [1, 2]) {
      await it.backUp();
      assertEquals(it.kept(), keys);
    }
  });

  Deno.test(`${kind} that is refilled a night later keeps its files`, options, async () => {
    await using it = await open(kind);
    const keys = keysOf(8);
    it.add(keys, 2);
    await it.backUp();
    it.remove(keys);
    await it.backUp();
    it.add(["video"], 16);
    await it.backUp();
    assertEquals(it.kept(), keys);
  });

  Deno.test(`a nightly dump into ${kind} keeps the one before it`, options, async () => {
    await using it = await open(kind);
    for (const night of [1, 2, 3, 4]) {
      const earlier = night > 1 ? [`dump${night - 1}`] : [];
      it.add([`dump${night}`], 18);
      it.remove(earlier);
      await it.backUp();
      assertEquals([it.saved(), it.kept()], [[`dump${night}`], earlier]);
    }
  });

  Deno.test(`a dump that fills 40% of ${kind}'s disk needs the flag`, options, async () => {
    await using it = await open(kind);
    it.add(["dump1"], 26);
    await it.backUp();
    for (const night of [2, 3]) {
      it.add([`dump${night}`], 26);
      it.remove([`dump${night - 1}`]);
      await assertRejects(it.backUp, StartError, "add --accept-removals=photos");
      await it.backUp("--accept-removals=photos");
      assertEquals(it.saved(), [`dump${night}`]);
    }
  });
}

Deno.test("a dump does not displace the files that another bucket has lost", options, async () => {
  await using it = await open("an ordinary bucket");
  const keys = keysOf(6);
  const dumpOf = (night: number) => `${it.disk}/data/dumps/${night}`;
  it.add(keys, 2);
  Deno.writeFileSync(dumpOf(0), new Uint8Array(8 * MiB).fill(100));
  await it.backUp();
  it.remove(keys);
  it.add(["video"], 10);
  await it.backUp();
  for (const night of [1, 2]) {
    Deno.writeFileSync(dumpOf(night), new Uint8Array(8 * MiB).fill(100 + night));
    Deno.removeSync(dumpOf(night - 1));
    await it.backUp();
    assertEquals(it.kept(), keys);
  }
});

Deno.test("a clean-up through S3 does not stop the backup of a dump", options, async () => {
  await using it = await open("an ordinary bucket");
  const keys = keysOf(13);
  const dumpOf = (night: number) => `${it.disk}/data/dumps/${night}`;
  await it.upload(keys, 2);
  Deno.writeFileSync(dumpOf(0), new Uint8Array(6 * MiB).fill(100));
  await it.backUp();
  for (const key of keys) await it.must("DELETE", `/photos/${key}`);
  for (const night of [1, 2]) {
    Deno.writeFileSync(dumpOf(night), new Uint8Array(6 * MiB).fill(100 + night));
    Deno.removeSync(dumpOf(night - 1));
    await it.backUp();
    assertEquals([it.kept(), readdirSync(`${it.to}/dumps`)], [keys, [`${night}`]]);
  }
});

for (const [bucket, photosMiB, dumpMiB] of [["photos", 0, 25], ["dumps", 12, 20]] as const) {
  Deno.test(`copies leave the room to replace a large object in ${bucket}`, options, async () => {
    await using it = await open("a served folder");
    it.add(["film"], photosMiB);
    for (const night of [1, 2, 3]) {
      await it.must("PUT", `/${bucket}/dump`, new Uint8Array(dumpMiB * MiB).fill(100 + night));
      await it.backUp();
    }
    assertEquals(Deno.readFileSync(`${it.to}/${bucket}/dump`)[0], 103);
  });
}

type World = Awaited<ReturnType<typeof open>>;

/** Each change follows a backup of the files `keys`, and may return the flags for the next one. */
const ORDINARY_CHANGES = {
  "a clean-up through S3": async (it: World, keys: string[]) => {
    for (const key of keys) await it.must("DELETE", `/photos/${key}`);
  },
  "the removal of fewer than half of the files": (it: World, keys: string[]) =>
    it.remove(keys.slice(0, 4)),
  "a removal with --keep=off": (it: World, keys: string[]) => {
    it.remove(keys);
    return ["--keep=off"];
  },
};

for (const [name, change] of Object.entries(ORDINARY_CHANGES)) {
  Deno.test(`a backup on a crowded disk follows ${name}`, options, async () => {
    await using it = await open("an ordinary bucket");
    const keys = keysOf(10);
    it.add(keys, 5);
    await it.must("GET", "/photos?list-type=2");
    await it.backUp();
    const { summary } = await it.backUp(...await change(it, keys) ?? []);
    assert(summary.kept === undefined || summary.kept.evicted.length > 0, "everything has fit");
    assert(!it.saved().includes(keys[0]));
  });
}
