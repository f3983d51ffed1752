/** Tests legal holds and retentions in the console. Skipped without Chromium. */

import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { findViolations } from "../../console/access/axe.ts";
import { ROOT, startFileVisit } from "../../console/files/file_visit.ts";
import { allow, endpointOf, makeUserAs, TestUser } from "../../support/clients/actions.ts";
import { chromium } from "../../support/clients/browser.ts";
import { clientOf } from "../../support/copies/whole_server.ts";

const YEAR = new Date().getFullYear() + 5;

Deno.test("console: locks", { ignore: !chromium }, async (t) => {
  await using resources = new AsyncDisposableStack();
  const files = await startFileVisit(t, resources);
  const { visit, page, step } = files;
  const server = clientOf(visit.program.url, ROOT);
  await page.emulateTimezone("Asia/Kolkata");
  await server.must("PUT", "/legal", "", { "x-amz-bucket-object-lock-enabled": "true" });
  const put = async (body: string) =>
    (await server.must("PUT", "/legal/deed.txt", body)).headers.get("x-amz-version-id");
  const older = await put("draft");
  const newer = await put("signed");
  const lockOf = async (versionId: string) => {
    const { headers } = await server.must("HEAD", `/legal/deed.txt?versionId=${versionId}`);
    return ["legal-hold", "mode", "retain-until-date"]
      .map((name) => headers.get(`x-amz-object-lock-${name}`)).filter(Boolean).join(" ");
  };
  const textOf = (selector: string) => page.$eval(selector, (it) => it.innerText);
  const keepUntil = async (day: string) => {
    await page.waitForSelector("[type=date]");
    await page.$eval("[type=date]", (field, day) => {
      field.value = day;
      field.dispatchEvent(new Event("input", { bubbles: true }));
    }, day);
  };
  const save = () => files.confirm("Save").then(files.closed);
  const editInRow = (row: string) =>
    page.locator(`.versions li:${row} [aria-label="Edit the lock of this version"]`).click();

  await step("a file's details set a legal hold and a retention", async () => {
    await files.open("objects/legal/?key=deed.txt", "legal");
    await visit.press("Edit lock");
    await visit.toggle("Legal hold");
    await visit.choose("Retention", "GOVERNANCE");
    await files.confirm("Save");
    await visit.sees("“Keep until” must be a day within the next 100 years.");
    assertEquals(await lockOf(newer), "");
    await keepUntil(`${YEAR}-03-01`);
    assertEquals(await findViolations(page), []);
    await files.lookAtBothSizes("lock-dialog");
    await save();
    // The day ends in the browser's time zone.
    assertEquals(await lockOf(newer), `ON GOVERNANCE ${YEAR}-03-01T18:29:59.000Z`);
    assertEquals(await lockOf(older), "");
  });

  await step("the list of versions shows both", async () => {
    await visit.sees(`Locked by a legal hold and governance retention until 1 Mar ${YEAR}, 23:59`);
    await visit.sees("Not locked");
    assertMatch(await textOf(".versions li:last-child"), /Not locked/);
    await files.lookAtBothSizes("lock-details");
  });

  await step("a retention is extended, and never shortened", async () => {
    await visit.press("Edit lock");
    await keepUntil(`${YEAR}-02-28`);
    await files.confirm("Save");
    await visit.sees(`The retention lasts until 1 Mar ${YEAR}, 23:59. Choose a later day.`);
    await keepUntil(`${YEAR}-06-30`);
    await save();
    assertEquals(await lockOf(newer), `ON GOVERNANCE ${YEAR}-06-30T18:29:59.000Z`);
  });

  await step("compliance mode asks first, for a version and for the bucket", async () => {
    const answer = (name: string) =>
      page.locator(`dialog dialog footer ::-p-text(${name})`).click();
    await visit.press("Edit lock");
    await visit.choose("Retention", "COMPLIANCE");
    await files.confirm("Save");
    await visit.sees(`This version of deed.txt cannot be deleted until 30 Jun ${YEAR}, 23:59.`);
    await files.lookAtBothSizes("compliance");
    await answer("Cancel");
    await page.waitForSelector("dialog dialog", { hidden: true });
    assertMatch(await lockOf(newer), /GOVERNANCE/);
    await files.confirm("Save");
    await answer("Use compliance mode");
    await files.closed();
    assertEquals(await lockOf(newer), `ON COMPLIANCE ${YEAR}-06-30T18:29:59.000Z`);

    await page.goto(`${files.url}/#/settings/legal`);
    await visit.sees("On, no default retention");
    await visit.press("Change Object lock");
    await visit.choose("New versions", "COMPLIANCE");
    await files.confirm("Save");
    await visit.sees("No new version in legal can be deleted for 30 days.");
    assertNotMatch((await server.must("GET", "/legal?object-lock")).text, /COMPLIANCE/);
    await answer("Use compliance mode");
    await visit.sees("30 days (compliance)");
  });

  await step("a dialog changes nothing once another version has become current", async () => {
    await files.open("objects/legal/?key=deed.txt", "legal");
    await visit.press("Edit lock");
    await visit.toggle("Legal hold");
    const hold = { "x-amz-object-lock-legal-hold": "ON" };
    const { headers } = await server.must("PUT", "/legal/deed.txt", "amended", hold);
    await files.confirm("Save");
    await visit.sees("This was changed elsewhere in the meantime");
    await files.confirm("Cancel");
    for (const id of [newer, headers.get("x-amz-version-id")]) assertMatch(await lockOf(id), /^ON/);
  });

  await step("a deletion says that a locked version stays, and is only hidden", async () => {
    await server.must("PUT", "/legal/cases/a.txt", "a");
    await files.open("objects/legal/", "legal");
    await visit.press("Refresh");
    await visit.toggle("Select cases/");
    await visit.press("Delete");
    await visit.sees("Deleting a locked file only hides it: its version stays");
    await files.confirm("Cancel");
    await visit.press("Clear");
    await visit.toggle("Select deed.txt");
    await visit.press("Delete");
    await visit.sees("This file is locked by a legal hold and compliance retention until");
    await visit.sees("Deleting only hides it: its version stays");
    await files.lookAtBothSizes("delete-locked");
    await files.confirm("Delete");
    await visit.sees("Deleted 1 object");
    assertEquals((await server.must("GET", `/legal/deed.txt?versionId=${newer}`)).text, "signed");
  });

  await step("the hold of a deleted file's version is lifted, by a user who may", async () => {
    const root = new TestUser(endpointOf(visit.program), {
      ...ROOT,
      secretKey: ROOT.secretAccessKey,
    });
    const rights = allow(["s3:Get*", "s3:List*", "s3:PutObjectLegalHold"]);
    const { keys } = await makeUserAs(root, endpointOf(visit.program), "clerk", rights);
    await files.open("objects/legal/?key=deed.txt", "legal");
    await files.switchTo({ accessKeyId: keys.accessKeyId, secretAccessKey: keys.secretKey });
    await editInRow("nth-last-child(2)");
    await visit.toggle("Legal hold");
    assertNotMatch(await textOf("dialog"), /Retention/);
    await save();
    assertEquals(await lockOf(newer), `OFF COMPLIANCE ${YEAR}-06-30T18:29:59.000Z`);
    await visit.sees(`Locked by compliance retention until 30 Jun ${YEAR}`);
  });
  assertEquals(visit.faults, []);
});
