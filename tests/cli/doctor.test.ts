import { assert, assertEquals, assertMatch } from "@std/assert";
import { catalogPath, databaseIdPath } from "../../src/base/disk/data_dir.ts";
import { toDiskSpace } from "../../src/base/disk/files.ts";
import { examineBuckets } from "../../src/cli/doctor/buckets.ts";
import { examineDataDir, judgeClock, judgeSpace } from "../../src/cli/doctor/data_dir.ts";
import { type FileSystem, findMountOf, judgeFileSystem } from "../../src/cli/doctor/file_system.ts";
import { findingLine } from "../../src/cli/doctor/finding.ts";
import {
  judgeChain,
  judgeGlibc,
  judgeKernel,
  judgeOpenFiles,
} from "../../src/cli/doctor/machine.ts";
import { judgeSyncs, timeSyncs } from "../../src/cli/doctor/sync_speed.ts";
import { chooseNodeDir } from "../../src/cli/node_dir.ts";
import { readValidities } from "../../src/server/ports/certificate_expiry.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { TempDir } from "../support/temp_dir.ts";

const MOUNTS = [
  "21 1 254:0 / / rw,relatime - ext4 /dev/root rw,data=ordered,nobarrier",
  "30 21 0:25 / /srv rw - tmpfs tmpfs rw,size=10%",
  "31 30 0:26 / /srv/my\\040disk rw,noatime - xfs /dev/sda1 rw",
  "32 21 0:27 / /srv rw - nfs4 host:/x rw,vers=4.2",
].join("\n");

Deno.test("findMountOf picks the deepest mount, and the last of several at one mount point", () => {
  const nameOf = (path: string) => findMountOf(MOUNTS, path)?.name;
  assertEquals(nameOf("/home/x"), "ext4");
  assertEquals(nameOf("/srv"), "nfs4");
  assertEquals(nameOf("/srvx"), "ext4");
  assertEquals(nameOf("/srv/my disk/data"), "xfs");
  assertEquals(findMountOf(MOUNTS, "/")?.options, "rw,relatime,data=ordered,nobarrier");
  assertEquals(findMountOf("", "/"), undefined);
});

const PLAIN: FileSystem = {
  name: "ext4",
  options: "rw",
  isJournaled: true,
  isRotating: undefined,
};

const FILE_SYSTEMS: readonly (readonly [Partial<FileSystem>, state: string, text: RegExp])[] = [
  [{}, "ok", /ext4 \(rw\), journaled/],
  [{ isJournaled: false }, "note", /no journal/],
  [{ isJournaled: undefined }, "note", /ext4 \(rw\), journal unknown$/],
  [{ options: undefined }, "note", /journaled, mount options unknown/],
  [{ options: "rw,nobarrier" }, "bad", /without barriers/],
  [{ name: "tmpfs" }, "bad", /memory/],
  [{ name: "overlay" }, "note", /container/],
  [{ name: "nfs4" }, "note", /depend on the file server or FUSE driver/],
  [{ name: "fuse.sshfs" }, "note", /depend on the file server or FUSE driver/],
  [{ name: undefined }, "note", /not known/],
  [{ isRotating: true }, "ok", /, rotational disk/],
];

for (const [part, state, text] of FILE_SYSTEMS) {
  Deno.test(`doctor assesses the file system ${JSON.stringify(part)}`, () => {
    const finding = judgeFileSystem({ ...PLAIN, ...part });
    assertEquals(finding.state, state);
    assertMatch(finding.text, text);
  });
}

const DISK = { isInMemory: false, isRotating: undefined, isStrict: true };
const SYNCS: readonly (readonly [ms: number, Partial<typeof DISK> | object, string, RegExp])[] = [
  [0.35, { isRotating: false }, "ok", /350 µs .*plausible$/],
  [0.35, {}, "note", /rotational, which is unknown$/],
  [0.002, {}, "bad", /fsync does nothing here/],
  [0.002, { isStrict: false }, "note", /fsync does nothing here/],
  [0.002, { isInMemory: true }, "note", /no data here survives/],
  [0.3, { isRotating: true }, "note", /too fast for a rotational disk/],
  [8, { isRotating: true }, "ok", /8\.0 ms .*plausible$/],
  [120, {}, "note", /every write waits/],
];

for (const [ms, part, state, text] of SYNCS) {
  Deno.test(`doctor assesses an fsync of ${ms} ms, ${JSON.stringify(part)}`, () => {
    const finding = judgeSyncs([ms, ms, ms * 10], { ...DISK, ...part });
    assertEquals(finding.state, state);
    assertMatch(finding.text, text);
  });
}

Deno.test("doctor compares the kernel and glibc with their minimum versions", () => {
  const kernels = ["3.2.101", "3.10.108", "3.17.0", "4.4.302+", "10.1-rc1", ""].map(judgeKernel);
  assertEquals(kernels.map(({ state }) => state), ["bad", "bad", "ok", "ok", "ok", "note"]);
  const libraries = ["2.9", "2.26", "2.27", "2.41", undefined].map(judgeGlibc);
  assertEquals(libraries.map(({ state }) => state), ["bad", "bad", "ok", "ok", "note"]);
});

Deno.test("each fsync is timed separately", async () => {
  await using temp = await TempDir.make();
  const times = timeSyncs(`${temp.path}/probe`);
  assert(times.length >= 1 && times.every((time) => time > 0), times.join());
});

Deno.test("doctor reports a missing bucket directory and leaves the others unchanged", async () => {
  await using temp = await TempDir.make();
  await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed" });
  for (const name of ["kept", "removed"]) {
    await store.createBucket(name, { owner: undefined, acl: "private" });
  }
  const { mtime } = await Deno.stat(`${temp.path}/kept`);
  assertEquals(examineBuckets(temp.path).state, "ok");
  assertEquals([...Deno.readDirSync(`${temp.path}/kept`)], []);
  assertEquals((await Deno.stat(`${temp.path}/kept`)).mtime, mtime);
  await Deno.remove(`${temp.path}/removed`);
  const { state, text } = examineBuckets(temp.path);
  assertEquals([state, text], ["bad", "removed has no directory"]);
});

Deno.test("doctor assesses the clock, free space, open files and certificate expiry", () => {
  const now = Date.UTC(2026, 5, 1);
  const space = { totalBytes: 1e12, freeBytes: 5e11, totalFiles: 1e6, freeFiles: 5e5 };
  for (
    const [finding, state] of [
      [judgeClock(now, now - 1000), "ok"],
      [judgeClock(now, 0), "ok"],
      [judgeClock(now, now + 60_000), "bad"],
      [judgeClock(1000, 0), "bad"],
      [judgeSpace(space, 90), "ok"],
      [judgeSpace({ ...space, freeBytes: 1e6 }, 90), "bad"],
      [judgeSpace({ ...space, freeFiles: 10 }, 90), "bad"],
      [judgeSpace({ ...space, totalFiles: Infinity, freeFiles: Infinity }, 90), "ok"],
      [judgeSpace({ ...space, freeBytes: 5e9 }, 90), "note"],
      [judgeSpace({ ...space, freeBytes: 1e11 }, 90), "note"],
      [judgeSpace({ ...space, freeFiles: 1e5 }, 90), "note"],
      [judgeSpace(undefined, 90), "note"],
      [judgeChain([{ name: "it", fromMs: now + 1, untilMs: 2 * now }], now), "bad"],
      [
        judgeChain(readValidities("-----BEGIN CERTIFICATE-----x-----END CERTIFICATE-----"), now),
        "bad",
      ],
      [judgeOpenFiles(100, "100"), "bad"],
      [judgeOpenFiles(1024, "1024"), "note"],
      [judgeOpenFiles(65_536, "65536"), "ok"],
      [judgeChain([{ name: "it", fromMs: 0, untilMs: now - 1 }], now), "bad"],
      [judgeChain([{ name: "it", fromMs: 0, untilMs: now + 86_400_000 }], now), "note"],
      [judgeChain([{ name: "it", fromMs: 0, untilMs: now + 90 * 86_400_000 }], now), "ok"],
    ] as const
  ) {
    assertEquals(finding.state, state, finding.text);
  }
});

Deno.test("the state and the subject of a finding are aligned", () => {
  assertEquals(findingLine({ subject: "x", state: "bad", text: "a" }), "  bad   x              a");
});

Deno.test("doctor does not call the buckets writable if it cannot read the catalog", async () => {
  await using temp = await TempDir.make();
  await (await openFileStore({ dataDir: temp.path }))[Symbol.asyncDispose]();
  assertEquals(examineBuckets(temp.path).state, "ok");
  await Deno.writeTextFile(catalogPath(temp.path), "not a database".repeat(1000));
  assertMatch(examineBuckets(temp.path).text, /the catalog cannot be read/);
});

Deno.test("doctor --port gets to report a data directory that cannot be examined", async () => {
  await using temp = await TempDir.make();
  // Unlike missing permissions, a name that is too long also stops root.
  const dataDir = `${temp.path}/${"x".repeat(300)}/data`;
  assertEquals(await chooseNodeDir({ dataDir, port: 9000 }), dataDir);
});

Deno.test("doctor recognizes a PostgreSQL node, and claims nothing about its buckets", async () => {
  await using temp = await TempDir.make();
  await Deno.mkdir(`${temp.path}/.index`);
  await Deno.writeTextFile(databaseIdPath(temp.path), "id");
  const config = { dataDir: temp.path, cluster: {}, diskAlertPercent: 90 };
  const report = (await examineDataDir(config)).findings.map(findingLine).join("\n");
  assertMatch(report, /, cluster node,[^]*are not examined: run zs3 status/);
  assert(!report.includes("all writable"), report);
});

Deno.test("the disk alert leaves out reserved blocks, as df does", () => {
  const judge = (bfree: number, bavail: number) =>
    judgeSpace(toDiskSpace({ bsize: 1e9, blocks: 1000, bfree, bavail, files: 0, ffree: 0 }), 90);
  assertEquals(judge(950, 50).state, "ok");
  assertMatch(judge(525, 25).text, /\(5 %\): the disk is 95% full/);
});
