// Tags: slow

/** Tests the return of the noncurrent versions that a program has removed from a served folder. */

import { assertEquals, assertMatch } from "@std/assert";
import * as s3 from "@aws-sdk/client-s3";
import { lacksPrograms, Neighborhood } from "../../support/disks/neighborhood.ts";

function test(name: string, run: (it: Neighborhood) => Promise<void>): void {
  Deno.test(name, { ignore: lacksPrograms }, async () => {
    await using it = new Neighborhood({ kind: "a served folder", disk: "ext4" });
    await it.open();
    await run(it);
  });
}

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
