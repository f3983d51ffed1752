/** Tests the state of a bucket while its disk is too busy to answer a lookup. */

import { assertEquals, assertMatch } from "@std/assert";
import { DiskThread } from "../../src/base/disk/disk_thread.ts";
import { startSource } from "../support/copies/whole_server.ts";
import { mayMount, Mount } from "../support/disks/mount.ts";
import { expectFaults } from "../support/internal_errors.ts";
import { TempDir } from "../support/temp_dir.ts";

function stallDisks() {
  const { send } = DiskThread.prototype;
  const held = [];
  DiskThread.prototype.send = function (...values) {
    held.push(() => send.apply(this, values));
  };
  return {
    [Symbol.dispose]() {
      DiskThread.prototype.send = send;
      for (const call of held) call();
    },
  };
}

Deno.test("a bucket on a stalled disk keeps its last known state", {
  ignore: !await mayMount(),
}, async () => {
  expectFaults(/directory is missing/);
  await using temp = await TempDir.make();
  const disk = `${temp.path}/disk`;
  Deno.mkdirSync(disk);
  await using _mount = await Mount.at(disk, ["-t", "tmpfs", "zs3-test"]);
  const names = ["present", "missing"];
  for (const name of names) Deno.mkdirSync(`${disk}/${name}`);
  const buckets = names.map((name) => `${name}:dir=${disk}/${name}`);
  await using server = await startSource({ dataDir: `${temp.path}/data`, buckets });
  const headAll = () =>
    Promise.all(names.map(async (name) => (await server.send("HEAD", `/${name}`)).status));
  Deno.renameSync(`${disk}/missing`, `${disk}/elsewhere`);
  assertEquals(await headAll(), [200, 503]);
  {
    using _stall = stallDisks();
    assertEquals(await headAll(), [200, 503]);
    assertMatch((await server.must("GET", "/")).text, /<Name>missing<.*<Name>present</);
  }
  Deno.renameSync(`${disk}/elsewhere`, `${disk}/missing`);
  await server.must("GET", "/missing?list-type=2");
  using _stall = stallDisks();
  assertEquals(await headAll(), [200, 200]);
});
