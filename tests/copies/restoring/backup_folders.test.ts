// Tags: slow

/** Tests that a backup has the empty folders that programs such as Git and mail servers need. */

import { assertEquals, assertMatch } from "@std/assert";
import { existsSync, readdirSync } from "node:fs";
import { startSource } from "../../support/copies/whole_server.ts";
import { isMountable, SmallDisk } from "../../support/disks/small_disk.ts";
import { runProgram } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";

async function backUp(dataDir: string, to: string): Promise<void> {
  const { code, stdout, stderr } = await runProgram([
    "backup",
    `--data-dir=${dataDir}`,
    `--to=${to}`,
  ]);
  assertEquals(code, 0, stdout + stderr);
  assertMatch(stdout, /0 left out, 0 failed/);
}

/** Creates folders, whose paths end with "/", and files. */
function fill(root: string, paths: string[]): void {
  for (const path of paths) {
    Deno.mkdirSync(`${root}/${path.replace(/[^/]*$/, "")}`, { recursive: true });
    if (!path.endsWith("/")) Deno.writeTextFileSync(`${root}/${path}`, path);
  }
}

function listTree(root: string): string[] {
  return readdirSync(root, { recursive: true, encoding: "utf8" }).sort();
}

Deno.test("a backup follows the empty folders of a served folder", async () => {
  await using temp = await TempDir.make();
  const [dataDir, share, to] = ["data", "share", "backup"].map((name) => `${temp.path}/${name}`);
  fill(share, ["mail/cur/1", "mail/new/", "mail/tmp/", "repo/refs/heads/", "album/@eaDir/icon"]);
  Deno.chmodSync(`${share}/mail/tmp`, 0o710);
  await using _source = await startSource({ dataDir, buckets: [`share:dir=${share}`] });
  await backUp(dataDir, to);
  const mail = ["mail", "mail/cur", "mail/cur/1", "mail/new", "mail/tmp"];
  assertEquals(listTree(`${to}/share`), ["album", ...mail, "repo", "repo/refs", "repo/refs/heads"]);
  assertEquals(Deno.statSync(`${to}/share/mail/tmp`).mode & 0o777, 0o710);

  Deno.removeSync(`${share}/repo`, { recursive: true });
  await backUp(dataDir, to);
  assertEquals(listTree(`${to}/share`), ["album", ...mail]);
  assertEquals(existsSync(`${to}/.missing`), false);

  await using restored = await startSource({ dataDir: to, buckets: [] });
  await restored.must("GET", "/share?list-type=2");
  fill(`${to}/share`, ["mail/new/2"]);
  assertMatch((await restored.must("GET", "/share?list-type=2")).text, /<Key>mail\/new\/2</);
});

Deno.test("a backup omits the lost+found of a bucket's disk", async () => {
  await using temp = await TempDir.make();
  const dataDir = `${temp.path}/data`;
  const to = `${temp.path}/backup`;
  await using _source = await startSource({ dataDir, buckets: ["photos"] });
  fill(`${dataDir}/photos`, ["lost+found/", "empty/"]);
  await backUp(dataDir, to);
  assertEquals(listTree(`${to}/photos`), ["empty"]);
});

Deno.test("empty folders take no name from a file on exFAT", {
  ignore: !await isMountable("exfat"),
}, async () => {
  await using temp = await TempDir.make();
  await using disk = await SmallDisk.mount("exfat", 16);
  const dataDir = `${temp.path}/data`;
  const to = `${disk.path}/backup`;
  await using _source = await startSource({ dataDir, buckets: ["photos"] });
  fill(`${dataDir}/photos`, ["trip/", "Trip/a", "notes/", "Notes", "12:30/", "empty/"]);
  for (let night = 0; night < 2; night++) {
    await backUp(dataDir, to);
    const escaped = ["%~@", "%~@/12%3A30", "%~@/notes", "%~@/trip"];
    assertEquals(listTree(`${to}/photos`), [...escaped, "Notes", "Trip", "Trip/a", "empty"]);
  }
  await backUp(to, `${temp.path}/again`);
  const plain = ["12:30", "Notes", "Trip", "Trip/a", "empty", "notes", "trip"];
  assertEquals(listTree(`${temp.path}/again/photos`), plain);
});
