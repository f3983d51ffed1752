/** Runs commands on a data directory whose disk is full. */

import { assertEquals, assertMatch, assertThrows } from "@std/assert";
import { startSource } from "../../support/copies/whole_server.ts";
import { isMountable, SmallDisk } from "../../support/disks/small_disk.ts";
import { runProgram } from "../../support/programs/program.ts";

const options = { ignore: !await isMountable("tmpfs") };

Deno.test("a command on a full disk names the disk and the remedy", options, async () => {
  await using disk = await SmallDisk.mount("tmpfs", 16);
  const dataDir = `${disk.path}/data`;
  await (await startSource({ dataDir, buckets: ["photos"] }))[Symbol.asyncDispose]();
  assertThrows(() => Deno.writeFileSync(`${disk.path}/filler`, new Uint8Array(16 << 20)));
  for (const words of [["check"], ["check", "--repair"]]) {
    const { code, stderr } = await runProgram([...words, `--data-dir=${dataDir}`]);
    assertEquals(code, 1);
    assertMatch(stderr, /\/disk\/data.* is full\. Free some space/);
  }
});
