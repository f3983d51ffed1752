/** Tests creating an IAM user, giving it access keys and policies, and deleting it. */

import { ListObjectsV2Command } from "@aws-sdk/client-s3";
import { assertEquals, assertRejects } from "@std/assert";
import { AwsClient } from "../support/aws_client.ts";
import { ConsoleVisit, stepsOf } from "../support/console_visit.ts";

/** Clicks the Users link as soon as it is in the DOM, before the browser has painted it. */
const CLICK_BEFORE_PAINT = `new MutationObserver((_, observer) => {
  const link = document.querySelector('nav a[href="#/users"]');
  if (link === null) return;
  observer.disconnect();
  link.click();
}).observe(document, { childList: true, subtree: true })`;

export async function manageUsers(t: Deno.TestContext): Promise<void> {
  const step = stepsOf(t);
  await using visit = await ConsoleVisit.start({ flags: ["--buckets=photos"] });
  await visit.page.evaluateOnNewDocument(CLICK_BEFORE_PAINT);
  let credentials = { accessKeyId: "", secretAccessKey: "" };
  const list = async () => {
    using client = new AwsClient(visit.program, { credentials });
    return (await client.send(new ListObjectsV2Command({ Bucket: "photos" }))).KeyCount;
  };

  await step("a link works as soon as it is rendered", async () => {
    await visit.signIn();
    await visit.sees("No users yet");
  });

  await step("a new access key shows its secret key once", async () => {
    await visit.press("Create user");
    await visit.fill("Name", "ci");
    await visit.press("Create");
    await visit.sees("No access keys. This user cannot sign in yet.");
    await visit.press("New access key");
    await visit.sees("Save the secret key now");
    credentials = {
      accessKeyId: await visit.valueOf("Access key"),
      secretAccessKey: await visit.valueOf("Secret key"),
    };
  });

  await step("an attached policy takes effect immediately", async () => {
    await assertRejects(list);
    // The browser shows the switch as on before the server has answered.
    const attached = visit.page.waitForResponse((response) =>
      response.request().postData()?.includes("AttachUserPolicy") === true
    );
    await visit.toggle("AmazonS3ReadOnlyAccess");
    assertEquals((await attached).status(), 200);
    await visit.page.waitForSelector(".user-parts input:checked");
    assertEquals(await list(), 0);
  });

  await step("an inline policy is saved only without its placeholders", async () => {
    await visit.press("Add inline policy");
    await visit.press("Save policy");
    await visit.sees("Replace the placeholder BUCKET");
    const template = await visit.valueOf("Inline policy");
    await visit.fill(
      "Inline policy",
      template.replaceAll("BUCKET", "photos").replaceAll("FOLDER", "ci"),
    );
    await visit.press("Save policy");
    await visit.sees("Saved");
  });

  await step("the user is deleted with all access keys", async () => {
    await visit.press("Delete user");
    await visit.press("Yes, delete ci and all access keys");
    await visit.sees("No users yet");
    await assertRejects(list);
  });

  assertEquals(visit.faults, []);
}
