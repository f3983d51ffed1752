// Tags: slow

/** Follows the manual's steps for moving a mirror to a new disk. */

import { assert, assertEquals } from "@std/assert";
import { findTool } from "../../support/clients/tools.ts";
import { openLineWorld } from "../../support/copies/line_world.ts";
import { isMountable, SmallDisk } from "../../support/disks/small_disk.ts";
import { patternBytes } from "../../support/bytes.ts";
import { until } from "../../support/until.ts";

const MANUAL = new URL("../../../src/manual/replication.md", import.meta.url);
const ignore = !await isMountable("ext4") || !findTool("rsync");

async function run(program: string, ...args: string[]): Promise<void> {
  const { success, stderr } = await new Deno.Command(program, { args }).output();
  assert(success, new TextDecoder().decode(stderr));
}

Deno.test("a mirror that rsync has moved to a new disk keeps its past", { ignore }, async () => {
  await using oldDisk = await SmallDisk.mount("ext4", 64);
  await using newDisk = await SmallDisk.mount("ext4", 64);
  await using world = await openLineWorld("plain");
  const mirror = `${oldDisk.path}/mirror`;
  const states = [];
  const write = async (seed: number) => {
    const bytes = patternBytes(100_000, seed);
    await world.write("report", bytes);
    assertEquals((await world.settle()).problems, []);
    const at = new Date();
    await until(() => Date.now() > at.getTime());
    states.push({ bytes, at: at.toISOString() });
  };
  await world.zs3(`replication add --all --to=${mirror}`);
  for (const seed of [1, 2]) await write(seed);
  await world.stop();

  const [, flags] = /rsync (-\w+) \/mnt\/disk2\/mirror \/mnt\/new\/$/m
    .exec(Deno.readTextFileSync(MANUAL));
  await run("rsync", flags, mirror, `${newDisk.path}/`);
  await run("mount", "--bind", newDisk.path, oldDisk.path);
  await using mounted = new AsyncDisposableStack();
  mounted.defer(() => run("umount", "-l", oldDisk.path));
  mounted.defer(world.stop);

  await world.start();
  await write(3);
  await world.verify();
  for (const [index, { bytes, at }] of states.entries()) {
    const to = `${world.path}/restored-${index}`;
    await world.zs3(`restore photos/report --from=${mirror} --at=${at} --to=${to}`);
    assertEquals(Deno.readFileSync(`${to}/report`), bytes);
  }
  assertEquals(Deno.readFileSync(`${newDisk.path}/mirror/photos/report`), states[2].bytes);
});
