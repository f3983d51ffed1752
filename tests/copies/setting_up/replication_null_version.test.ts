// Tags: slow, own-process

/** Tests copies that lag behind the null version, which a write replaces under the same id. */

import { assertEquals } from "@std/assert";
import { versioningXml } from "../../contract/programs/features.ts";
import { openAgingCopies } from "../../support/copies/aging_copies.ts";
import { stallCopies } from "../../support/copies/stall_copies.ts";

Deno.test("copies drop a null version that was overwritten, and then moved or removed", async () => {
  await using world = await openAgingCopies();
  await world.start();
  const { must } = world.server;
  const keys = ["moved", "removed"];
  for (const key of keys) await must("PUT", `/photos/${key}`, "copied");
  await world.add();
  await world.settle();
  const copiedMs = world.clock.now();
  world.clock.advance(2000);
  {
    using _stall = stallCopies();
    for (const key of keys) await must("PUT", `/photos/${key}`, `later ${key}`);
    await must("PUT", "/photos/new?renameObject", "", { "x-amz-rename-source": "photos/moved" });
    // One change is queued before the bucket has versions, and the other afterwards.
    await must("PUT", "/photos?versioning", versioningXml("Suspended"));
    await Deno.remove(`${world.folder}/removed`);
    await world.notice("removed");
  }
  await world.settle();
  await world.run("verify", "--all", "--read");
  for (const from of world.copies) {
    assertEquals(await world.restore(from, "photos", world.clock.now()), { new: "later moved" });
    const earlier = await world.restore(from, "photos", copiedMs);
    assertEquals(earlier, { moved: "copied", removed: "copied" });
  }
});
