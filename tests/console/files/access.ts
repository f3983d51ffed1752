/** Tests public folders, and the safeguards of the policy and lifecycle dialogs. */

import { GetBucketLifecycleConfigurationCommand, GetBucketPolicyCommand } from "@aws-sdk/client-s3";
import { assertEquals, assertRejects } from "@std/assert";
import type { FileVisit } from "./file_visit.ts";

const Bucket = "access";

export async function testAccess(files: FileVisit): Promise<void> {
  const { step, visit, page, client, confirm } = files;
  const statuses = () =>
    Promise.all(["a*/x", "ab/x", "?prefix=a*/"].map(async (path) => {
      const response = await fetch(`${visit.program.url}/${Bucket}/${path}`);
      await response.body?.cancel();
      return response.status;
    }));
  await files.fill(Bucket, { "a*/x": "public", "ab/x": "private" });

  await step("one folder becomes public and private again, without its neighbors", async () => {
    await files.open(`objects/${Bucket}/a*/`, "a*");
    for (const [action, status] of [["Make public", 200], ["Remove public access", 403]]) {
      await visit.press("More actions");
      await visit.press("Public access");
      await confirm(action);
      await files.closed();
      assertEquals(await statuses(), [status, 403, 403]);
    }
  });

  await step("the policy template cannot be saved with its placeholder", async () => {
    await files.open(`settings/${Bucket}`, "Settings");
    await visit.press("Edit Policy");
    await confirm("Save");
    await visit.sees("Replace the placeholder NAME");
    await assertRejects(() => client.send(new GetBucketPolicyCommand({ Bucket })));
    await page.keyboard.press("Escape");
    await page.waitForSelector("button:focus::-p-text(Edit)");
  });

  await step("a lifecycle rule states what it deletes, and Enter does not confirm it", async () => {
    const old = `${visit.program.dataDir}/${Bucket}/old.txt`;
    await Deno.writeTextFile(old, "12345");
    await Deno.utime(old, new Date("2020-01-01"), new Date("2020-01-01"));
    await files.read(Bucket, "old.txt");
    await visit.press("Change Lifecycle");
    await visit.press("Add a rule");
    await visit.press("Add rule");
    await visit.sees(`in the whole bucket ${Bucket}: Objects after 30 days`);
    await visit.sees("Nothing is old enough yet."); // The file's age starts when it arrives.
    await page.keyboard.press("Enter");
    await page.waitForSelector("dialog dialog dialog", { hidden: true });
    await assertRejects(() => client.send(new GetBucketLifecycleConfigurationCommand({ Bucket })));
    await page.keyboard.press("Escape");
    await page.waitForSelector("dialog dialog", { hidden: true });
    await page.keyboard.press("Escape");
    await files.closed();
  });
}
