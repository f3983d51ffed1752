/** Tests what the console's file list needs from the server: Undo, and the dates of files. */

import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { existsSync } from "node:fs";
import { startSource } from "../support/copies/whole_server.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";
import { untilCopied } from "../support/copies/until_copied.ts";

Deno.test("undeletes returns only the named keys, with their last content", async (t) => {
  await using temp = await TempDir.make();
  const folder = `${temp.path}/home`;
  Deno.mkdirSync(folder);
  const buckets = [`home:dir=${folder}`];
  await using server = await startSource({ dataDir: `${temp.path}/data`, buckets });
  const post = (order) =>
    server.send("POST", "/_zs3/restore", JSON.stringify({ bucket: "home", path: "", ...order }), {
      "x-zs3-command": "1",
    });
  const undelete = async (atMs, undeletes) =>
    JSON.parse((await post({ atMs, undeletes })).text.trim().split("\n").at(-1)).report;
  const now = async () =>
    JSON.parse((await server.must("GET", "/_zs3/restore/reach?bucket=home")).text).nowMs;
  const names = () => ["a", "b", "c", "link", "sub"].filter((it) => existsSync(`${folder}/${it}`));
  await server.must("PUT", "/home/a", "a", { "x-zs3-file-time": "1500000000" });
  for (const key of ["b", "c", "sub/d"]) await server.must("PUT", `/home/${key}`, key);
  Deno.symlinkSync("c", `${folder}/link`);
  await server.replication({}, "add", "home", `--to=${temp.path}/mirror`, "--keep=90d");
  const settle = () => untilCopied(server);
  await settle();

  await t.step("only a listing that asks for it has dates and marks links", async () => {
    const list = async (query) => (await server.must("GET", `/home?list-type=2${query}`)).text;
    const element = "<FileTime>2017-07-14T02:40:00.000Z</FileTime>";
    const dated = await list("&x-zs3-file-time=true");
    const mark = "<Symlink>c</Symlink>";
    for (const part of [element, mark]) assertStringIncludes(dated, part);
    assertEquals(dated.replace(element, "").replace(mark, ""), await list(""));
  });

  await t.step("other deletions and a file that was copied in by hand stay", async () => {
    const atMs = await now();
    await until(() => Date.now() > atMs);
    for (const key of ["a", "b", "sub/d", "link"]) await server.must("DELETE", `/home/${key}`);
    await settle();
    Deno.writeTextFileSync(`${folder}/b`, "by hand");
    Deno.utimeSync(`${folder}/b`, 1e9, 1e9);
    const report = await undelete(atMs, ["a", "b", "link"]);
    const { added, replaced, newer } = report;
    assertEquals({ added, replaced, newer }, { added: 1, replaced: 0, newer: 1 });
    assertEquals(names(), ["a", "b", "c", "link"]);
    assertEquals(Deno.readTextFileSync(`${folder}/b`), "by hand");
    assertEquals(Deno.statSync(`${folder}/a`).mtime, new Date(1.5e12));
  });

  await t.step("an outdated copy does not stand in for the deleted content", async () => {
    await settle();
    Deno.renameSync(`${temp.path}/mirror`, `${temp.path}/unplugged`);
    await server.must("PUT", "/home/c", "edited");
    const atMs = await now();
    await until(() => Date.now() > atMs);
    await server.must("DELETE", "/home/c");
    Deno.renameSync(`${temp.path}/unplugged`, `${temp.path}/mirror`);
    for (const wait of [() => {}, settle]) {
      await wait();
      const report = await undelete(atMs, ["c"]);
      assertEquals(report.added, 0);
      assert(!names().includes("c"));
    }
  });

  await t.step("a malformed order is refused", async () => {
    const orders = [{ undeletes: ["a"] }, { atMs: 1, undeletes: [1] }, { atMs: 1, undeletes: "a" }];
    for (const order of [...orders, { atMs: 1, undeletes: ["a"], removes: true }]) {
      assertEquals((await post(order)).status, 400, JSON.stringify(order));
    }
  });
});
