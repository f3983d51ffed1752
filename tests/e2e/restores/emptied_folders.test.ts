/** Tests what a restore returns to a served folder after a removal by hand. */

import { assertEquals, assertMatch } from "@std/assert";
import * as s3 from "@aws-sdk/client-s3";
import { lacksPrograms, Neighborhood } from "../../support/disks/neighborhood.ts";
import { expectFaults } from "../../support/internal_errors.ts";

function test(name: string, run: (it: Neighborhood) => Promise<void>): void {
  Deno.test(name, { ignore: lacksPrograms }, async () => {
    await using it = new Neighborhood({ kind: "a served folder", disk: "ext4" });
    await it.open();
    await run(it);
  });
}

test(
  "earlier removals return to an emptied folder, but not to a new disk",
  async (it) => {
    expectFaults(/directory is missing/);
    const restoreAfter = async (script: string) => {
      await it.shell("rm album/1");
      await it.untilConsistent("the removal");
      await it.shell(script);
      assertEquals(await it.client.get("photos", "album/3"), "ServiceUnavailable");
      const preview = await it.command("restore", "photos", "--dry-run");
      const output = await it.command("restore", "photos", "--yes");
      const { length } = await it.client.list("photos");
      assertMatch(preview, new RegExp(`would restore ${length} files`));
      assertMatch(output, new RegExp(`restored ${length} files`));
      return length;
    };
    assertEquals(await it.client.delete("photos", "album/2"), "ok");
    assertEquals(await restoreAfter("rm -rf *"), 8);
    assertEquals(await restoreAfter("cd ..; mv photos lost; mkdir photos"), 7);
  },
);

test("lost versions are named, and come back from the mirror", async (it) => {
  const Bucket = "photos";
  const VersioningConfiguration = { Status: "Enabled" };
  await it.client.send(new s3.PutBucketVersioningCommand({ Bucket, VersioningConfiguration }));
  assertEquals(await it.client.put(Bucket, "album/1", "new"), "ok");
  await it.untilConsistent("the upload");
  await it.shell("rsync -a --exclude='%~*' ./ $WORK; rsync -a --delete $WORK/ .");
  const status = await it.command("status");
  assertMatch(status, /^! the bucket photos has lost 1 noncurrent version/m);
  assertMatch(status, /run: `zs3 restore photos`/);
  const restore = async () => {
    assertMatch(await it.command("restore", "photos", "--yes"), /restored 1 file.*no problems/);
    assertEquals(await it.client.get(Bucket, "album/1", "null"), "1\n");
  };
  await restore();
  // An interrupted copy back leaves a truncated file.
  await it.shell("find %~versions -type f -exec truncate -s 1 {} +");
  assertEquals(await it.client.get(Bucket, "album/1"), "new");
  assertMatch(await it.command("status"), /has lost 1 noncurrent version/);
  await restore();
  // A mirror has the layout of a backup.
  await it.shell("rm -r %~versions");
  const [, copy] = /`(cp -an .*?)`/.exec(await it.command("status"));
  await it.shell(copy.replace("BACKUP", it.mirror));
  assertEquals(await it.client.get(Bucket, "album/1", "null"), "1\n");
  await it.untilHealthy();
});
