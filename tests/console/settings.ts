/** Changes every bucket setting in the browser, and verifies the result with the AWS SDK. */

import {
  CreateBucketCommand,
  GetBucketCorsCommand,
  GetBucketEncryptionCommand,
  GetBucketLifecycleConfigurationCommand,
  GetBucketNotificationConfigurationCommand,
  GetBucketPolicyCommand,
  GetBucketVersioningCommand,
  GetBucketWebsiteCommand,
  GetObjectLockConfigurationCommand,
  HeadBucketCommand,
  PutObjectCommand,
} from "@aws-sdk/client-s3";
import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { AwsClient } from "../support/clients/aws_client.ts";
import { ConsoleVisit, stepsOf } from "../support/clients/console_visit.ts";

const Bucket = "site";

export async function changeSettings(t: Deno.TestContext): Promise<void> {
  const step = stepsOf(t);
  await using visit = await ConsoleVisit.start({
    flags: ["--webhooks=thumbs=http://127.0.0.1:9/"],
  });
  using client = new AwsClient(visit.program);
  await client.send(new CreateBucketCommand({ Bucket }));
  await client.send(new PutObjectCommand({ Bucket, Key: "index.html", Body: "hello" }));
  const status = async () => {
    const reply = await fetch(`${visit.program.url}/site/index.html`);
    await reply.body?.cancel();
    return reply.status;
  };
  await visit.signIn();
  await visit.open(`#/settings/${Bucket}`);

  await step("a bucket becomes public, and private again", async () => {
    assertEquals(await status(), 403);
    await visit.press("Change Public access");
    await visit.choose("Who can read", "read");
    await visit.press("Save");
    await visit.sees("Anyone can read site/, because of the bucket policy.");
    assertEquals(await status(), 200);
    await visit.press("Change Public access");
    await visit.choose("Who can read", "private");
    await visit.press("Save");
    await visit.seesNo("Public\n");
    assertEquals(await status(), 403);
  });

  await step("policy errors are explained, and a valid policy is saved", async () => {
    await visit.press("Edit Policy");
    await visit.fill("Policy", '{ "Version": "2012-10-17",\n "Statement": [}');
    await visit.sees("Line 2 is not valid JSON");
    const statement = {
      Effect: "Allow",
      Principal: "*",
      Action: "s3:GetObject",
      Resource: `arn:aws:s3:::${Bucket}`,
    };
    const policyOf = (...statements: readonly unknown[]) =>
      JSON.stringify({ Version: "2012-10-17", Statement: statements });
    await visit.fill("Policy", policyOf(statement));
    await visit.sees(`s3:GetObject applies to objects: add "arn:aws:s3:::${Bucket}/*".`);
    await visit.fill("Policy", policyOf({ ...statement, Effect: "Deny", Action: "s3:NoSuch" }));
    await visit.press("Save");
    await visit.page.waitForSelector("dialog [role=alert]");
    const good = policyOf({ ...statement, Resource: `arn:aws:s3:::${Bucket}/*` });
    await visit.fill("Policy", good);
    await visit.press("Save");
    await visit.sees("Anyone can read site/");
    const { Policy } = await client.send(new GetBucketPolicyCommand({ Bucket }));
    assertEquals(JSON.parse(Policy ?? ""), JSON.parse(good));
  });

  await step("versioning and Object Lock can be enabled", async () => {
    await visit.press("Change Versioning");
    await visit.press("Enable versioning");
    await visit.sees("Enabled");
    const { Status } = await client.send(new GetBucketVersioningCommand({ Bucket }));
    assertEquals(Status, "Enabled");
    await visit.press("Change Object lock");
    await visit.choose("New versions", "GOVERNANCE");
    await visit.fill("Period", "2");
    await visit.press("Turn on object lock");
    await visit.sees("2 days (governance)");
    const { ObjectLockConfiguration } = await client.send(
      new GetObjectLockConfigurationCommand({ Bucket }),
    );
    assertEquals(ObjectLockConfiguration?.Rule?.DefaultRetention?.Days, 2);
    await visit.press("Change Object lock");
    await visit.choose("New versions", "");
    await visit.press("Save");
    await visit.sees("On, no default retention");
  });

  await step("lifecycle rules can be added and removed individually", async () => {
    const rules = async () => {
      const { Rules = [] } = await client.send(
        new GetBucketLifecycleConfigurationCommand({ Bucket }),
      );
      return Rules.map((
        { Expiration, NoncurrentVersionExpiration, Filter },
      ) => [Expiration?.Days ?? NoncurrentVersionExpiration?.NoncurrentDays, Filter?.Prefix ?? ""]);
    };
    await visit.press("Change Lifecycle");
    await visit.press("Add a rule");
    await visit.fill("Key prefix", "logs/");
    await visit.press("Add rule");
    await visit.press("Save this rule");
    await visit.page.waitForSelector("dialog dialog", { hidden: true });
    await visit.press("Add a rule");
    await visit.page.waitForSelector("dialog dialog input:focus");
    await visit.page.keyboard.press("Backspace"); // The suggested number of days is selected.
    await visit.fill("Delete noncurrent versions after days", "7");
    await visit.press("Add rule");
    await visit.press("Save this rule");
    await visit.page.waitForSelector("dialog dialog", { hidden: true });
    assertEquals(await rules(), [[30, "logs/"], [7, ""]]);
    await visit.press("Remove: Objects after 30 days, in logs/");
    await visit.seesNo("Objects after 30 days");
    assertEquals(await rules(), [[7, ""]]);
    await visit.press("Close");
  });

  await step("a size limit is enforced", async () => {
    await visit.press("Change Size limit");
    await visit.fill("GB", "0.000001");
    await visit.press("Save");
    await visit.sees("1.0 KB");
    const put = () =>
      client.send(new PutObjectCommand({ Bucket, Key: "large", Body: "x".repeat(2000) }));
    await assertRejects(put, Error, "quota exceeded");
    await visit.press("Change Size limit");
    await visit.fill("GB", "0");
    await visit.press("Save");
    await visit.seesNo("1.0 KB");
    await put();
  });

  await step("new objects are encrypted", async () => {
    await visit.press("Change Encryption");
    await visit.choose("Encrypt", "AES256");
    await visit.press("Save");
    await visit.sees("All new objects (AES256)");
    const reply = await client.send(new GetBucketEncryptionCommand({ Bucket }));
    assertMatch(JSON.stringify(reply.ServerSideEncryptionConfiguration), /AES256/);
  });

  await step("website hosting and CORS can be configured", async () => {
    await visit.press("Change Website");
    await visit.fill("Error document", "404.html");
    await visit.press("Save");
    await visit.page.waitForFunction("document.querySelector('dialog') === null");
    const { ErrorDocument } = await client.send(new GetBucketWebsiteCommand({ Bucket }));
    assertEquals(ErrorDocument?.Key, "404.html");
    await visit.press("Change CORS");
    await visit.press("Add a rule");
    await visit.fill("Allowed origins", "https://app.example.com");
    await visit.fill("Allowed methods", "get, put");
    await visit.press("Add rule");
    await visit.sees("https://app.example.com: GET, PUT");
    const { CORSRules } = await client.send(new GetBucketCorsCommand({ Bucket }));
    assertEquals(CORSRules?.[0]?.AllowedOrigins, ["https://app.example.com"]);
    await visit.press("Close");
  });

  await step("a webhook notification rule can be added", async () => {
    await visit.press("Change Events");
    await visit.press("Add a rule");
    await visit.press("Add rule");
    await visit.sees("Fill in “Webhook” with the name of the webhook to notify.");
    await visit.fill("Webhook", "thumbs");
    await visit.fill("Key suffix", ".jpg");
    await visit.press("Add rule");
    await visit.sees("thumbs is notified of new and changed objects, for ….jpg");
    const { QueueConfigurations = [] } = await client.send(
      new GetBucketNotificationConfigurationCommand({ Bucket }),
    );
    assertEquals(QueueConfigurations.map(({ Events }) => Events), [["s3:ObjectCreated:*"]]);
    await visit.press("Close");
  });

  await step("the bucket and all versions are deleted after confirmation", async () => {
    await visit.press("Delete");
    await visit.fill("Type the bucket name to confirm", "sit");
    await visit.page.locator("dialog button.danger").click();
    await visit.sees(`Type ${Bucket} to delete it.`);
    await visit.fill("Type the bucket name to confirm", Bucket);
    await visit.page.locator("dialog button.danger").click();
    await visit.sees("No buckets yet");
    await assertRejects(() => client.send(new HeadBucketCommand({ Bucket })));
  });

  assertEquals(visit.faults, []);
}
