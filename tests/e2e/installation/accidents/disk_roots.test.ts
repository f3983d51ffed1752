// Tags: own-process
/** Tests a served folder that is the root of a disk, whose inode number all such roots share. */

import { existsSync } from "node:fs";
import { assertEquals, assertMatch } from "@std/assert";
import { until } from "../../../support/until.ts";
import { change, testHome } from "./mirrored_home.ts";

testHome("an older disk with an old rsync copy is refused", "a served disk", async (home) => {
  await home.shell('for n in 1 2 3; do echo old >"$PHOTOS"/$n; done; rsync -a "$PHOTOS"/ copy');
  await home.disks.unplug("photos");
  await home.disks.plug("older");
  await home.shell('rsync -a copy/ "$PHOTOS"');
  await home.disks.unplug("older");
  await home.disks.plug("photos");
  await change(home, "echo newer >1; echo newer >4");
  await home.stop();
  await home.disks.unplug("photos");
  await home.disks.plug("older");
  await home.start();
  assertEquals(await home.client.get("photos", "1"), "ServiceUnavailable");
  assertEquals(await home.client.put("photos", "stray", "stray"), "ServiceUnavailable");
  assertMatch((await home.command("status")).text, /the directory of the bucket photos is missing/);
  assertEquals(existsSync(`${home.folder}/%~tmp`), false);
  assertEquals(Deno.readTextFileSync(`${home.root}/mirror/photos/1`), "newer\n");
  await home.disks.unplug("older");
  await home.disks.plug("photos");
  assertEquals(await home.client.get("photos", "1"), "newer\n");
});

testHome("rsync --delete may replace every file", "a served disk", async (home) => {
  await change(home, "for n in 1 2 3; do echo first >$n; done");
  await home.stop();
  // Change times have whole seconds, so an earlier deployment would pass for the original files.
  const stoppedMs = Date.now();
  await until(() => Date.now() > stoppedMs + 1_100, "a later change time");
  await home.shell(`mkdir site; for n in 1 2 3; do echo second >site/$n; done
    rsync -a --delete site/ "$PHOTOS"`);
  await home.start();
  assertEquals(await home.client.get("photos", "1"), "second\n");
  assertEquals((await home.backUp()).code, 0);
});
