// Tags: slow

/** Tests that a backup on the server's disk has its own bytes. */

import { assert, assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { Buffer } from "node:buffer";
import { execFileSync } from "node:child_process";
import { globSync, readdirSync } from "node:fs";
import { diskFiles } from "../../../src/base/disk/files.ts";
import { MiB } from "../../../src/base/limits.ts";
import { startSource } from "../../support/copies/whole_server.ts";
import {
  BTRFS_MIB_MIN,
  type DiskKind,
  isMountable,
  SmallDisk,
} from "../../support/disks/small_disk.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";

const DISK_MIB = 64;
const APPEND = { append: true };
const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const options = { ignore: !await isMountable("tmpfs") };
const KINDS = ["a served folder", "an ordinary bucket"] as const;

async function open(kind: typeof KINDS[number], diskKind: DiskKind = "tmpfs") {
  await using stack = new AsyncDisposableStack();
  const diskMiB = diskKind === "btrfs" ? BTRFS_MIB_MIN : DISK_MIB;
  const { path: disk } = stack.use(await SmallDisk.mount(diskKind, diskMiB));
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
      return { ...JSON.parse(/^\{.*/m.exec(output)[0]), output };
    },
    saved: () => readdirSync(`${to}/photos`).sort(),
    [Symbol.asyncDispose]: () => held.disposeAsync(),
  };
}

const keysOf = (count: number) => Array.from({ length: count }, (_, at) => `${10 + at}`);
const sizesOf = (pattern: string) => globSync(pattern).map((path) => Deno.statSync(path).size);
const listLinked = ({ items }) =>
  items.filter(({ reason }) => /hard link/.test(reason)).map(({ subject }) => subject);
const editInPlace = (path: string) => Deno.writeTextFileSync(path, "edited");

for (const kind of KINDS) {
  Deno.test(`an edit in ${kind} does not change its backup`, options, async () => {
    await using it = await open(kind);
    await it.upload(["uploaded"], 1);
    it.add(["added"], 1);
    await it.backUp();
    const { summary, account } = await it.backUp();
    assertEquals([summary.copied, listLinked(account)], [0, []]);

    for (const key of it.saved()) editInPlace(`${it.folder}/${key}`);
    assertEquals(sizesOf(`${it.to}/photos/*`), [MiB, MiB]);
    await it.backUp();
    assertEquals(sizesOf(`${it.to}/.missing/*/photos/*`), [MiB, MiB]);
  });

  Deno.test(`links to ${kind} are not verified, and become copies`, options, async () => {
    await using it = await open(kind);
    await it.must("PUT", "/photos?versioning", VERSIONING);
    await it.upload(["a"], 1);
    const { headers } = await it.must("PUT", "/photos/a", new Uint8Array(MiB));
    it.add(["b"], 1);
    for (const _night of [1, 2]) {
      const { account } = await it.backUp("--link");
      assertEquals([listLinked(account).length, account.verified], [3, 0]);
    }

    // The backups of earlier releases have the same links.
    const { account, output } = await it.backUp();
    assertEquals(listLinked(account), []);
    assertMatch(output, /replaces the backup's hard links with 3\.1 MB of copies.* add --link/);
    assertNotMatch((await it.backUp()).output, /add --link/);
    editInPlace(`${it.folder}/b`);
    editInPlace(`${it.folder}/a`);
    await it.must("DELETE", `/photos/a?versionId=${headers.get("x-amz-version-id")}`);
    for (const path of globSync(`${it.disk}/{data,photos}/{.,%~}versions/**/*`)) {
      if (Deno.statSync(path).isFile) editInPlace(path);
    }
    assertEquals(sizesOf(`${it.to}/{photos,.versions/photos/*}/*`), [MiB, MiB, MiB]);
  });

  Deno.test(`a log that grows in ${kind} is saved up to an earlier size`, options, async () => {
    await using it = await open(kind);
    const path = `${it.folder}/log`;
    await it.upload(["log"], 2);
    await it.must("HEAD", "/photos/log");
    using reads = changeWhileRead(path, () => Deno.writeTextFileSync(path, "line", APPEND));
    await it.backUp();
    const saved = Deno.readFileSync(`${it.to}/photos/log`);
    assert(saved.length >= 2 * MiB && reads.opened <= 3, `${reads.opened} reads`);
    assertEquals(Buffer.compare(saved, Deno.readFileSync(path).subarray(0, saved.length)), 0);
  });
}

Deno.test("a file that is rewritten while it grows is not saved torn", options, async () => {
  await using it = await open("a served folder");
  const path = `${it.folder}/database`;
  it.add(["database"], 1);
  let writes = 1;
  using _reads = changeWhileRead(path, () => {
    if (++writes < 10) Deno.writeFileSync(path, new Uint8Array(MiB + writes).fill(writes));
  });
  await it.backUp();
  const saved = Deno.readFileSync(`${it.to}/photos/database`);
  assertEquals([saved.length, [...new Set(saved)]], [MiB + 9, [9]]);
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

Deno.test("--link frees the earlier copies, except the only intact one", options, async () => {
  await using it = await open("a served folder");
  await it.must("PUT", "/photos?versioning", VERSIONING);
  await it.upload(["a", "a", "a"], 1);
  await it.backUp();
  const [damaged] = globSync(`${it.folder}/%~versions/**/*`)
    .filter((path) => Deno.statSync(path).isFile);
  const { mtime, size } = Deno.statSync(damaged);
  Deno.writeFileSync(damaged, new Uint8Array(size));
  Deno.utimeSync(damaged, mtime, mtime);
  const { freeBytes } = diskFiles.space(it.disk);
  assertEquals(listLinked((await it.backUp("--link")).account).length, 2);
  assert(diskFiles.space(it.disk).freeBytes > freeBytes + MiB);
  const versions = globSync(`${it.to}/.versions/photos/*/*`);
  assertEquals(versions.map((path) => Deno.readFileSync(path)[0]).sort(), [1, 2]);
});

Deno.test("reflinks need no room", { ignore: !await isMountable("btrfs") }, async () => {
  await using it = await open("a served folder", "btrfs");
  const sizeMiB = Math.floor(diskFiles.space(it.disk).freeBytes / MiB / 6);
  it.add(keysOf(4), sizeMiB);
  assertEquals(listLinked((await it.backUp()).account), []);
  editInPlace(`${it.folder}/10`);
  assertEquals(sizesOf(`${it.to}/photos/*`), Array(4).fill(sizeMiB * MiB));
});

/** Calls `change` after each read that the backup makes of the file. */
function changeWhileRead(path: string, change: () => void) {
  const { open } = diskFiles;
  const reads = { opened: 0, [Symbol.dispose]: () => void (diskFiles.open = open) };
  diskFiles.open = (name, toSync) => {
    const file = open(name, toSync);
    if (name !== path || file === undefined) return file;
    reads.opened++;
    const read = file.read.bind(file);
    return Object.assign(file, { read: (buffer) => read(buffer).finally(change) });
  };
  return reads;
}
