/** Tests restoring overwritten and deleted objects. */

import {
  CreateBucketCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListObjectVersionsCommand,
  PutBucketVersioningCommand,
  PutObjectCommand,
} from "@aws-sdk/client-s3";
import { assertEquals } from "@std/assert";
import { AwsClient } from "../support/clients/aws_client.ts";
import { ConsoleVisit, stepsOf } from "../support/clients/console_visit.ts";

const Bucket = "texts";
const Key = "story.txt";

export async function restoreVersions(t: Deno.TestContext): Promise<void> {
  const step = stepsOf(t);
  await using visit = await ConsoleVisit.start();
  using client = new AwsClient(visit.program);
  await client.send(new CreateBucketCommand({ Bucket }));
  const VersioningConfiguration = { Status: "Enabled" } as const;
  await client.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration }));
  for (const Body of ["first", "second"]) {
    await client.send(new PutObjectCommand({ Bucket, Key, Body, StorageClass: "STANDARD_IA" }));
  }
  const text = async () =>
    await (await client.send(new GetObjectCommand({ Bucket, Key }))).Body?.transformToString();
  const count = async () => {
    const { Versions = [], DeleteMarkers = [] } = await client.send(
      new ListObjectVersionsCommand({ Bucket }),
    );
    return [Versions.length, DeleteMarkers.length];
  };
  await visit.signIn();
  await visit.open(`#/objects/${Bucket}/?key=${Key}`);

  await step("a noncurrent version can be restored", async () => {
    await visit.sees("second");
    await visit.press("Restore");
    await visit.sees("Version restored");
    await visit.sees("first");
    assertEquals([await text(), await count()], ["first", [3, 0]]);
    const restored = await client.send(new HeadObjectCommand({ Bucket, Key }));
    assertEquals(restored.StorageClass, "STANDARD_IA");
  });

  await step("a deletion is undone", async () => {
    await client.send(new DeleteObjectCommand({ Bucket, Key }));
    await visit.open(`#/objects/${Bucket}/`);
    await visit.page.reload();
    await visit.sees("This bucket is empty");
    await visit.toggle("Show deleted");
    await visit.follow(Key);
    await visit.sees("This object is deleted.");
    await visit.press("Restore");
    await visit.sees("Object restored");
    assertEquals([await text(), await count()], ["first", [3, 0]]);
  });

  await step("a version can be permanently deleted", async () => {
    await visit.press("Permanently delete this version");
    await visit.sees("This cannot be undone.");
    const button = await visit.page.locator("dialog button.danger").waitHandle();
    assertEquals(await button.evaluate((element) => element.textContent), "Delete");
    await button.click();
    await visit.seesNo("This cannot be undone.");
    assertEquals((await count())[0], 2);
  });

  assertEquals(visit.faults, []);
}
