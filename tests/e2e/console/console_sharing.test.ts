/** Shares a folder in the console, and opens it as a relative does. Skipped without Chromium. */

import { assertEquals, assertNotMatch } from "@std/assert";
import { existsSync } from "node:fs";
import { ROOT, startFileVisit } from "../../console/files/file_visit.ts";
import { chromium } from "../../support/clients/browser.ts";
import { clientOf } from "../../support/copies/whole_server.ts";
import { until } from "../../support/until.ts";
import { readZipEntries } from "../../support/zip_entries.ts";

const PHOTOS = {
  "IMG_1.jpg": "1",
  "IMG_10.jpg": "10",
  "IMG_2.jpg": "2",
  "day 10/ü #1?.jpg": "ten",
  "day 9/a.jpg": "nine",
};
const EXPIRY = "<LifecycleConfiguration><Rule><Status>Enabled</Status><Prefix/>" +
  "<Expiration><Days>10</Days></Expiration></Rule></LifecycleConfiguration>";

Deno.test("console: a shared folder", { ignore: !chromium }, async (t) => {
  await using resources = new AsyncDisposableStack();
  const files = await startFileVisit(t, resources);
  const { visit, page, step, temp } = files;
  const server = clientOf(visit.program.url, ROOT);
  const photos = Object.entries(PHOTOS).map(([name, body]) => [`Ann's trip/${name}`, body]);
  await files.fill("family", { ...Object.fromEntries(photos), "taxes.pdf": "secret" });
  await server.must("PUT", "/family?lifecycle", EXPIRY);
  let link = "";

  await step("a selected folder has a Share button, which tells of expiring files", async () => {
    await files.open("objects/family/", "family");
    await visit.toggle("Select Ann's trip/");
    await files.lookAtBothSizes("selected-folder");
    await visit.press("Share");
    await visit.sees("Anyone with the link can read everything in family/Ann's trip/");
    assertNotMatch(await page.$eval("dialog", (it) => it.innerText), /lifecycle/);
    await visit.choose("Expires after", "2592000");
    await visit.sees("A lifecycle rule deletes the first of these files on");
    await files.lookAtBothSizes("share-dialog");
    link = await visit.valueOf("Link");
    await page.keyboard.press("Escape");
  });

  await step("a folder that is public through its parent links to that parent", async () => {
    const openAccess = async () => {
      await visit.press("More actions");
      await page.locator(".menu ::-p-text(Public access)").click();
    };
    await files.open("objects/family/Ann's trip/", "trip");
    await openAccess();
    await files.confirm("Make public");
    await visit.sees("The folder is public");
    await files.open("objects/family/Ann's trip/day 9/", "day 9");
    await openAccess();
    await visit.sees("This folder is public because it is inside family/Ann's trip/.");
    await files.lookAtBothSizes("public-parent");
    await page.locator("dialog .warning a").click();
    await visit.sees("IMG_10.jpg");
    await openAccess();
    await files.confirm("Remove public access");
    await visit.sees("Public access removed");
  });

  await step("the link lists the folders first, and sorts numbers by their values", async () => {
    await page.goto(link);
    await files.seesRows("day 9/", "day 10/", "IMG_1.jpg", "IMG_2.jpg", "IMG_10.jpg");
    await files.lookAtBothSizes("shared-folder");
  });

  await step("the whole folder, or a subfolder, is one ZIP file", async () => {
    const session = await page.createCDPSession();
    await session.send("Browser.setDownloadBehavior", {
      behavior: "allow",
      downloadPath: temp.path,
    });
    const download = async (name: string) => {
      await visit.follow("Download all as ZIP");
      await until(() => existsSync(`${temp.path}/${name}`), `the download of ${name}`);
      return readZipEntries(await Deno.readFile(`${temp.path}/${name}`));
    };
    assertEquals(await download("Ann's trip.zip"), { ...PHOTOS, "day 9/": "", "day 10/": "" });
    await Promise.all([page.waitForNavigation(), visit.follow("day 9/")]);
    assertEquals(await download("day 9.zip"), { "a.jpg": "nine" });
  });
  assertEquals(visit.faults, []);
});
