/**
 * Tests `zs3 import` of MinIO's "fs" format. fs_data_dir.json holds a data directory written by
 * MinIO at commit 2899cc92b45f (April 2021), except for the large file.
 */

import { assertEquals } from "@std/assert";
import { POSIX_ONLY } from "../../../support/platform.ts";
import { TempDir } from "../../../support/temp_dir.ts";
import { pattern, read, run, writeFiles } from "./support.ts";
import files from "./fs_data_dir.json" with { type: "json" };

const SYSTEM = ".minio.sys/buckets/photos";
const PARTS = [pattern(5 * 1024 * 1024), pattern(1000)];

async function makeDataDir(root: string): Promise<void> {
  await writeFiles(root, files);
  await Deno.mkdir(`${root}/photos/folder`);
  await Deno.mkdir(`${root}/plain`);
  await Deno.writeFile(`${root}/photos/parts`, new Blob(PARTS).stream());
}

Deno.test("plain files are imported with MinIO's metadata", async () => {
  await using temp = await TempDir.make();
  await makeDataDir(temp.path);
  const { store, lines, code } = await run(temp.path, "fs");
  assertEquals(lines, [
    "imported 6 objects of 5243895 bytes into 2 buckets: no problems (12 verified, 0 not verified, 0 left out, 0 failed)",
  ]);
  assertEquals(code, 0);

  const { info, bytes } = await read(store, "photos", "dir/a.txt");
  assertEquals(new TextDecoder().decode(bytes), "hello");
  assertEquals(info.meta.headers, { "content-type": "text/plain", "cache-control": "no-store" });
  assertEquals(info.meta.user["colour"], "red");
  assertEquals(info.meta.tags, { x: "1", y: "2" });
  const { mtime } = await Deno.stat(`${temp.path}/photos/dir/a.txt`);
  assertEquals(info.modifiedMs, mtime?.getTime());
  assertEquals((await read(store, "photos", "folder/")).info.size, 0);
  const target = { bucket: "photos", key: "parts" };
  assertEquals((await store.head(target)).etag, "d1e8b9840c3ab9d1d3b83be57eb44894-2");
  assertEquals((await store.findParts(target))?.map(({ size }) => size), [5_242_880, 1000]);

  const [photos, plain] = await store.listBuckets();
  assertEquals([photos?.tags, photos?.versioning], [{ team: "a" }, undefined]);
  assertEquals(JSON.parse(photos?.policy ?? "").Statement.length, 1);
  assertEquals(plain?.policy, undefined);
});

Deno.test(
  "externally added files are imported, and damaged files are reported",
  POSIX_ONLY,
  async () => {
    await using temp = await TempDir.make();
    await makeDataDir(temp.path);
    await Deno.writeTextFile(`${temp.path}/photos/own.txt`, "mine");
    await Deno.writeTextFile(`${temp.path}/photos/dir/a.txt`, "jello");
    await Deno.writeTextFile(`${temp.path}/${SYSTEM}/deep/er/k/fs.json`, "{");
    await Deno.symlink("/etc/hostname", `${temp.path}/photos/link`);
    const { store, lines } = await run(temp.path, "fs");
    // Objects are imported concurrently, so their lines have no order.
    assertEquals([...lines.slice(0, -1).sort(), lines.at(-1)], [
      "photos/deep/er/k: its fs.json is damaged",
      "photos/dir/a.txt: its content is corrupt",
      "photos/link: it is a symbolic link, and its target is not imported",
      "photos/own.txt: not verified: its ETag is not a hash of its content, and MinIO has no other hash of the whole",
      "imported 5 objects of 5243890 bytes into 2 buckets: 3 problems (10 verified, 1 not verified, 1 left out, 2 failed)",
    ]);
    const { info, bytes } = await read(store, "photos", "own.txt");
    assertEquals(new TextDecoder().decode(bytes), "mine");
    assertEquals([/^[0-9a-f]{32}-1$/.test(info.etag), info.partCount], [true, undefined]);
  },
);

Deno.test("a second import applies changed tags", async () => {
  await using temp = await TempDir.make();
  await makeDataDir(temp.path);
  const { store } = await run(temp.path, "fs");
  const path = `${temp.path}/${SYSTEM}/dir/a.txt/fs.json`;
  await Deno.writeTextFile(path, (await Deno.readTextFile(path)).replace("x=1", "x=9"));
  const { lines } = await run(temp.path, "fs", store);
  assertEquals(lines, [
    "imported 0 objects of 0 bytes into 2 buckets, 5 objects already present, " +
    "1 object with new tags, ACL or lock: no problems (12 verified, 0 not verified, 0 left out, 0 failed)",
  ]);
  assertEquals((await read(store, "photos", "dir/a.txt")).info.meta.tags, { x: "9", y: "2" });
});

Deno.test(
  "a settings file from before 2021 is reported even if it cannot be read",
  POSIX_ONLY,
  async () => {
    await using temp = await TempDir.make();
    await makeDataDir(temp.path);
    const folder = `${temp.path}/.minio.sys/buckets/plain`;
    await Deno.remove(`${folder}/.metadata.bin`);
    await Deno.symlink("policy.json", `${folder}/policy.json`); // Not even root can read a loop.
    const { lines, code } = await run(temp.path, "fs");
    assertEquals(
      [lines[0], code],
      ["plain: its policy.json is not imported, because a MinIO from before 2021 wrote it", 1],
    );
  },
);
