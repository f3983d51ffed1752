/** Tests that a node id is created once, persisted, and never derived from a damaged file. */

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { openNodeId } from "../../../src/base/disk/node_id.ts";
import { FaultyDisk } from "../../faults/faulty.ts";
import { TempDir } from "../../support/temp_dir.ts";

Deno.test("a node id is created once and persisted", async () => {
  await using temp = await TempDir.make();
  const dataDir = temp.path;
  const id = await openNodeId(dataDir);
  assertMatch(id, /^[0-9a-f]{40}$/);
  assertEquals(await Deno.readTextFile(`${dataDir}/.node_id`), `${id}\n`);
  assertEquals(await openNodeId(dataDir), id);
  await using other = await TempDir.make();
  assertEquals(await openNodeId(other.path) === id, false);
});

for (
  const text of [
    "",
    "abc",
    "g".repeat(40),
    "a".repeat(41),
    `${"a".repeat(40)}\n\n`,
    "a".repeat(500),
  ]
) {
  Deno.test(`${JSON.stringify(text)} is rejected as a node id`, async () => {
    await using temp = await TempDir.make();
    await Deno.writeTextFile(`${temp.path}/.node_id`, text);
    await assertRejects(
      () => openNodeId(temp.path),
      Error,
      "does not contain a valid node id",
    );
    assertEquals(await Deno.readTextFile(`${temp.path}/.node_id`), text);
  });
}

Deno.test("after any I/O failure the id is absent or complete, and a returned id persists", async () => {
  for (let n = 1, isDone = false; !isDone; n++) {
    await using temp = await TempDir.make();
    const disk = new FaultyDisk(n, "onwards");
    disk.arm();
    const told = await openNodeId(temp.path, disk.files).catch(() => undefined);
    isDone = !disk.hasFailed;
    const id = await openNodeId(temp.path);
    assertEquals(told ?? id, id);
    const names = Array.from(Deno.readDirSync(temp.path), ({ name }) => name);
    assertEquals(names, [".node_id"]);
    if (n < 5) assertEquals(told, undefined);
  }
});
