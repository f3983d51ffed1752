/** Tests adding and removing replication rules, and the lag, backlog and failures of a target. */

import { assert, assertEquals } from "@std/assert";
import { createHash } from "node:crypto";
import { allow, policy } from "../../support/clients/actions.ts";
import { startZs3 } from "../../support/copies/remote_targets.ts";
import { until } from "../../support/until.ts";
import { type AdminVisit, MARKUP } from "./admin_visit.ts";

const CUSTOMER_KEY = "k".repeat(32);
/** Objects with a customer's key cannot be replicated, and are reported as failed. */
const SSE_C = {
  "x-amz-server-side-encryption-customer-algorithm": "AES256",
  "x-amz-server-side-encryption-customer-key": btoa(CUSTOMER_KEY),
  "x-amz-server-side-encryption-customer-key-md5": createHash("md5").update(CUSTOMER_KEY)
    .digest("base64"),
};

export async function testReplication(screens: AdminVisit): Promise<void> {
  const { step, visit, page, admin, press, type } = screens;
  const { keys: { accessKeyId, secretKey } } = await screens.makeUser("copier");
  const PolicyDocument = policy(allow("s3:*"));
  await admin.do("PutUserPolicy", { UserName: "copier", PolicyName: "all", PolicyDocument });
  const url = `${visit.program.url}/copy`;
  const listTargets = async () =>
    JSON.parse((await admin.s3("GET", "/_zs3/replication")).text).targets;
  const fillIn = async (secret: string, prefix: string) => {
    await press("Add rule");
    await type("Source bucket", "photos", "combobox");
    await type("Target URL", url);
    await type("Target access key", accessKeyId);
    await type("Target secret key", secret);
    await type("Key prefix", prefix);
  };
  const submit = async () => {
    await press("Add");
    await screens.seesDialogs(0);
  };

  await step("a target is added only if it works, and its secret key is not shown", async () => {
    await admin.s3("PUT", "/photos/logs/a", "a");
    await admin.s3("PUT", `/photos/logs/${encodeURIComponent(MARKUP)}`, "x", SSE_C);
    await screens.follow("Replication");
    await visit.sees("No replication rules yet");
    await fillIn("wrong-secret", "logs/");
    await press("Add");
    await visit.sees("The target cannot be used");
    assertEquals(await listTargets(), []);
    await type("Target secret key", secretKey);
    await submit();
    await visit.sees("Keys that start with logs/, without deletions");
    await until(async () => (await admin.s3("GET", "/copy/logs/a")).text === "a");
    assert(!(await page.content()).includes(secretKey));
  });

  await step("failed objects are named as text", async () => {
    await page.waitForSelector("summary");
    await screens.tabTo("DisclosureTriangle", "Failed objects");
    await page.keyboard.press("Enter");
    await visit.sees(`logs/${MARKUP}`);
    await visit.sees("Failed\n1 object");
  });

  await step("a second rule is added, and the first one is removed", async () => {
    await fillIn(secretKey, "<b>");
    await type("Limit in MB/s", "2.5");
    await visit.choose("When an object is deleted", "true");
    await submit();
    await visit.sees("Keys that start with <b>, with deletions");
    await press("Remove the rule: Keys that start with logs/, without deletions");
    await visit.sees("Remove the rule?");
    const { text } = await admin.s3("GET", "/photos?replication");
    await admin.s3("PUT", "/photos?replication", text.replace("logs/", "logs/vital/"));
    await press("Remove");
    await visit.sees("This was changed elsewhere in the meantime");
    assertEquals((await listTargets())[0].rules.length, 2);
    await press("Remove");
    await visit.seesNo("Keys that start with logs/");
    const [{ rules, bytesPerSecond }] = await listTargets();
    const kept = rules.map(({ prefix, copiesDeletions }) => [prefix, copiesDeletions]);
    assertEquals([kept, bytesPerSecond], [[["<b>", true]], 2_500_000]);
  });

  await step("adding a target again keeps its deletions and its limit", async () => {
    await fillIn(secretKey, "");
    await submit();
    const [{ rules, bytesPerSecond }] = await listTargets();
    assertEquals([rules.map((it) => it.copiesDeletions), bytesPerSecond], [[true], 2_500_000]);
  });

  await step("an outage shows the backlog and a growing lag without a reload", async () => {
    const key = { UserName: "copier", AccessKeyId: accessKeyId };
    await admin.do("UpdateAccessKey", { ...key, Status: "Inactive" });
    await admin.s3("PUT", "/photos/%3Cb%3E", "b");
    await visit.sees("Interrupted");
    await visit.sees("Backlog\n1 change");
    await page.waitForFunction(String.raw`/Lag\n[1-9]/.test(document.body.innerText)`);
  });

  await step("a target is removed after a confirmation, and its objects remain", async () => {
    await press(`Remove the target ${url} of photos`);
    await press("Remove");
    await visit.sees("No replication rules yet");
    assertEquals(await listTargets(), []);
    assertEquals((await admin.s3("GET", "/copy/logs/a")).text, "a");
  });

  await step("the whole server is copied, and buckets without a target are named", async () => {
    await using target = await startZs3({ buckets: ["backup", "sealed"] });
    const backup = `${target.url}/backup`;
    const fillInServer = async (url: string) => {
      await press("Copy the server");
      await visit.sees("the administrator's credentials");
      await type("Target URL", url);
      await type("Target access key", target.accessKey);
      await type("Target secret key", target.secretKey);
    };
    await fillInServer(backup);
    await type("Excluded buckets", "copy");
    await submit();
    await visit.sees("Buckets without a target: copy");
    await visit.sees("State\nUp to date");
    await visit.sees("Keeps states for\n30 days");

    await fillInServer(`${backup}/`);
    await visit.choose("Keep earlier states for", "7d");
    await press("Add");
    await visit.sees("This permanently deletes the states older than 7 days.");
    await press("Continue");
    await visit.sees("Keeps states for\n7 days");
    await visit.sees("Buckets without a target: copy");
    await press(`Remove the target ${backup} of the server`);
    await press("Remove");
    await visit.sees("No replication rules yet");

    await fillInServer(`${target.url}/sealed`);
    await screens.toggle("Encrypt the copy");
    await press("Add");
    await visit.sees("zs3 restore --all --from=");
    await screens.seesDialogs(1);
    await page.keyboard.press("Escape");
    await screens.seesDialogs(0);
    await press("Recovery sheet");
    await visit.sees("ZS3_RECOVERY_KEY=");
    await page.emulateMediaType("print");
    const [printed, sheet] = await page.$eval(
      ".sheet",
      (it) => [document.body.innerText, it.innerText],
    );
    assertEquals(printed.trim(), sheet);
    await page.emulateMediaType();
    await page.keyboard.press("Escape");
    await screens.seesDialogs(0);
    await press(`Remove the target ${target.url}/sealed of the server`);
    await press("Remove");
    await visit.sees("No replication rules yet");
  });
}
