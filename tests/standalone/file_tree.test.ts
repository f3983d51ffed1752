import { assertEquals, assertThrows } from "@std/assert";
import { systemClock, systemRandom } from "../../src/base/async/clock.ts";
import { openFileTree } from "../../src/standalone/files/file_tree.ts";
import { TreeWriter } from "../../src/standalone/files/tree_writer.ts";
import { diskFiles } from "../../src/base/disk/files.ts";
import { otherDisk } from "../support/disks/other_disk.ts";
import { POSIX_ONLY } from "../support/platform.ts";
import { filesBelow } from "../support/disks/tree.ts";
import { TempDir } from "../support/temp_dir.ts";

const BODY = new TextEncoder().encode("body");

Deno.test("no change follows a symlink in any component of the path", POSIX_ONLY, async () => {
  for (const linked of ["bucket", "bucket/a", "bucket/a/b"]) {
    await using temp = await TempDir.make();
    const files = diskFiles;
    const options = { dataDir: temp.path, files, clock: systemClock, random: systemRandom };
    const tree = openFileTree(options);
    const writer = new TreeWriter(tree);
    writer.makeBucket("bucket");
    writer.write("bucket", "a/b/c", BODY, 0);
    Deno.renameSync(`${temp.path}/${linked}`, `${temp.path}/Outside`);
    Deno.symlinkSync(`${temp.path}/Outside`, `${temp.path}/${linked}`);
    const before = await Array.fromAsync(filesBelow(`${temp.path}/Outside`));

    assertEquals(tree.findFile("bucket", "a/b/c"), undefined);
    assertEquals(writer.remove("bucket", "a/b/c").touched, []);
    for (const key of ["a/b/c", "a/b/new", "a/b/c/below"]) {
      assertThrows(
        () => writer.write("bucket", key, BODY, 0),
        Error,
        "expected a directory but found a symbolic link",
      );
    }
    if (linked === "bucket") writer.removeBucket("bucket");

    assertEquals(await Array.fromAsync(filesBelow(`${temp.path}/Outside`)), before);
    assertEquals(Deno.lstatSync(`${temp.path}/${linked}`).isSymlink, true);
  }
});

Deno.test("on a file system that folds names, another process's new files are found immediately", async () => {
  await using temp = await TempDir.make();
  const files = otherDisk(temp.path, "apfs");
  const options = { dataDir: temp.path, files, clock: systemClock, random: systemRandom };
  const server = openFileTree(options);
  const check = openFileTree({ ...options, isShared: true });
  const writer = new TreeWriter(server);
  writer.makeBucket("bucket");
  for (const key of ["a", "b", "folder/c", "folder/d"]) {
    assertEquals(check.findFile("bucket", key), undefined);
    writer.write("bucket", key, BODY, 0);
    assertEquals(check.findFile("bucket", key)?.stat.size, BODY.length);
  }
});
