// Tags: own-process
/** Tests what the status says about a disk that is missing or full. */

import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { expectFaults } from "../../../support/internal_errors.ts";
import { change, findOutage, testHome } from "./mirrored_home.ts";

for (const place of ["a served disk", "a bucket's disk"]) {
  testHome(`the loss of ${place} names the copy, and then the restore`, place, async (home) => {
    await change(home, "echo 1 >1");
    await home.disks.unplug("photos");
    for (const isRestarted of [false, true]) {
      if (isRestarted) await home.restart();
      const { actions } = await findOutage(home);
      const { text } = await home.command("status");
      assertMatch(text, /^! .* The copy in \S+\/mirror has all the files .*`zs3 restore photos/m);
      const commands = actions.flatMap(({ command }) => command ?? []);
      assertMatch(commands.join("\n"), /^zs3 restore photos\nmkdir /);
    }
  });
}

testHome("a full data disk is not blamed on a folder's disk", "a served folder", async (home) => {
  expectFaults(/No space left|disk is full|StorageFull/);
  await change(home, "echo 1 >1");
  await home.restart();
  // ext4 refuses a large write while it still has room for small files.
  await home.shell(`cd ${home.dataDir}/..; mkdir filler; cat /dev/zero >filler/0 || sync -f .
    n=0; while echo >filler/$((++n)); do sync -f .; done; rm -r "$PHOTOS"/%~tmp`);
  assertEquals(await home.client.put("photos", "2", "2"), "StorageFull");
  const { text } = await home.command("status");
  assertMatch(text, /^! the disk is full/m);
  assertNotMatch(text, /the disk of (the|a) bucket.* is full/);
  assertEquals([...Deno.readDirSync(home.folder)].filter(({ name }) => /try/.test(name)), []);
  await home.shell(`rm -r ${home.dataDir}/../filler`);
  assertEquals(await home.client.put("photos", "2", "2"), "ok");
});
