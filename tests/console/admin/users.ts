/** Tests creating an IAM user, giving it access keys and policies, and deleting it. */

import { assertEquals, assertMatch } from "@std/assert";
import { endpointOf } from "../../support/clients/actions.ts";
import { adminClient } from "../../support/clients/minio_admin.ts";
import { until } from "../../support/until.ts";
import { type AdminVisit, tryListing } from "./admin_visit.ts";

/** The lifetime of a service account, which includes the time that its creation takes. */
const EXPIRY_MS = 4_000;

/** Clicks the Users link as soon as it is in the DOM, before the browser has painted it. */
const CLICK_BEFORE_PAINT = `new MutationObserver((_, observer) => {
  const link = document.querySelector('nav a[href="#/users"]');
  if (link === null) return;
  observer.disconnect();
  link.click();
}).observe(document, { childList: true, subtree: true })`;

export async function testUsers(screens: AdminVisit): Promise<void> {
  const { step, visit, page, admin, press, type, toggle } = screens;
  let user;

  await step("a link works as soon as it is rendered", async () => {
    const { identifier } = await page.evaluateOnNewDocument(CLICK_BEFORE_PAINT);
    await visit.signIn();
    await visit.sees("No users yet");
    await page.removeScriptToEvaluateOnNewDocument(identifier);
  });

  await step("a new access key shows its secret key once", async () => {
    await press("Create user");
    await type("Name", "ci");
    await page.keyboard.press("Enter");
    await visit.sees("No access keys. This user cannot sign in yet.");
    await press("New access key");
    user = await screens.readNewKey();
    await visit.sees("Last use: unknown · Last write: unknown");
  });

  await step("an attached policy takes effect immediately", async () => {
    assertEquals(await tryListing(user), "AccessDenied");
    await toggle("AmazonS3ReadOnlyAccess");
    assertEquals(await tryListing(user), "allowed");
  });

  await step(
    "a user without an active access key looks disabled, until one is activated",
    async () => {
      await press(`Deactivate ${user.keys.accessKeyId}`);
      await visit.sees("Inactive");
      await visit.sees("Last use: today");
      assertEquals(await tryListing(user), "InvalidAccessKeyId");
      await screens.close();
      await page.waitForSelector("tr.disabled ::-p-text(Disabled)");
      await press("ci");
      await press(`Activate ${user.keys.accessKeyId}`);
      await visit.seesNo("Inactive");
    },
  );

  await step("an expired service account says so, with its date", async () => {
    const expiration = new Date(Date.now() + EXPIRY_MS);
    const account = { targetUser: "ci", accessKey: "ci-job", secretKey: "job-secret", expiration };
    await adminClient(endpointOf(visit.program), admin.keys)("PUT add-service-account", account);
    await screens.close();
    await page.waitForSelector("tr:not(.disabled) ::-p-text(Enabled)");
    await until(() => Date.now() > expiration.getTime());
    await press("ci");
    await visit.sees("ci-job");
    const row = await page.$eval(".keys li:last-child", (it) => it.innerText);
    assertMatch(row, /^ci-job .*Expired \w+, \d\d:\d\d\nService account[^\n]*\n?$/);
  });

  await step("an inline policy is saved only without its placeholders", async () => {
    await press("Add inline policy");
    await press("Save policy");
    await visit.sees("Replace the placeholder BUCKET");
    const template = await visit.valueOf("Inline policy");
    await type("Inline policy", template.replaceAll("BUCKET", "photos").replaceAll("FOLDER", "ci"));
    await press("Save policy");
    await visit.sees("Delete inline policy");
    assertEquals((await user.s3("PUT", "/photos/ci/build", "x")).status, 200);
  });

  await step("the user is deleted with all access keys, after a confirmation", async () => {
    await press("Delete user");
    await screens.seesDialogs(2);
    await page.keyboard.press("Escape");
    await screens.seesDialogs(1);
    assertEquals(await tryListing(user), "allowed");
    await press("Delete user");
    await press("Delete");
    await visit.sees("No users yet");
    assertEquals(await tryListing(user), "InvalidAccessKeyId");
    assertEquals((await admin.act("GetUser", { UserName: "ci" })).code, "NoSuchEntity");
  });
}
