import { assert, assertEquals, assertRejects } from "@std/assert";
import { diskFiles, isMissing, toDiskSpace } from "../../../src/base/disk/files.ts";
import { TempDir } from "../../support/temp_dir.ts";

Deno.test("free space is counted in fragments, not in units of the transfer size", () => {
  const stat = { bsize: 1_048_576, blocks: 1000, bavail: 10, files: 0, ffree: 0 };
  const { totalBytes, freeBytes } = toDiskSpace({ ...stat, frsize: 4096 });
  assertEquals([totalBytes, freeBytes], [4_096_000, 40_960]);
  assertEquals(toDiskSpace({ ...stat, frsize: 0 }).freeBytes, 10_485_760);
});

Deno.test("a Mac's folder in a container has blocks of 4 KiB, unlike NFS and a pool on ZFS", () => {
  const stat = { bsize: 2 ** 20, frsize: 2 ** 20, blocks: 1000, bavail: 100, files: 1e6 };
  const blockBytes = (type: number, ffree: number) =>
    toDiskSpace({ ...stat, type, ffree }).totalBytes / 1000;
  const fuse = 0x65735546;
  const fakeowner = 0x6a656a63;
  const nfs = 0x6969;
  assertEquals([blockBytes(fuse, 4000), blockBytes(fakeowner, 4000)], [4096, 4096]);
  assertEquals([blockBytes(nfs, 4000), blockBytes(fuse, 204_900)], [2 ** 20, 2 ** 20]);
});

Deno.test("the single inode of exFAT on macOS is no limit", () => {
  const space = toDiskSpace({ bsize: 131_072, blocks: 1000, bavail: 900, files: 1, ffree: 0 });
  assertEquals([space.totalFiles, space.freeFiles], [Infinity, Infinity]);
});

Deno.test("a copy reports a directory as a missing file", async () => {
  await using temp = await TempDir.make();
  assert(isMissing(await assertRejects(() => diskFiles.copy(temp.path, `${temp.path}/copy`))));
});
