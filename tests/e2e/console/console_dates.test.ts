// Tags: soak

/**
 * Follows the dates and names of a served folder's files through the console's actions. The soak
 * tier adds Firefox.
 */

import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { existsSync, readFileSync, statSync } from "node:fs";
import puppeteer from "puppeteer-core";
import { BROWSERS, ENVIRONMENT, ROOT, visit } from "../../support/clients/console_browsers.ts";
import { DESKTOP, stepsOf } from "../../support/clients/console_visit.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { clientOf } from "../../support/copies/whole_server.ts";
import { Program } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

/** In the browser's time zone, this is on the next day. */
const TAKEN = new Date("2019-07-14T20:20:30Z");
const DATED = { "x-zs3-file-time": String(TAKEN.getTime() / 1000) };
const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

for (const [name, options] of Object.entries(BROWSERS)) {
  Deno.test(`console: a photo keeps its date in ${name}`, { ignore: !options }, async (t) => {
    const step = stepsOf(t);
    await using temp = await TempDir.make();
    for (const it of ["photos", "mirrored", "downloads"]) Deno.mkdirSync(`${temp.path}/${it}`);
    const buckets = ["photos", "mirrored"].map((it) => `${it}:dir=${temp.path}/${it}`);
    await using program = await Program.start({
      flags: ["--console-port=0", "--durability=relaxed"],
      environment: { ...ENVIRONMENT, TZ: "UTC", ZS3_BUCKETS: buckets.join() },
    });
    const server = clientOf(program.url, ROOT);
    await server.must("PUT", "/photos?versioning", VERSIONING);
    await server.replication({}, "add", "mirrored", `--to=${temp.path}/mirror`, "--keep=90d");
    const downloads = `${temp.path}/downloads`;
    await using browser = await puppeteer.launch({
      ...options,
      defaultViewport: DESKTOP,
      env: { ...options.env ?? Deno.env.toObject(), TZ: "Asia/Tokyo" },
      extraPrefsFirefox: {
        ...options.extraPrefsFirefox,
        "browser.download.folderList": 2,
        "browser.download.dir": downloads,
        "browser.download.alwaysOpenPanel": false,
      },
      ...name === "Chromium" && { downloadBehavior: { policy: "allow", downloadPath: downloads } },
    });
    const user = await visit(browser, program, name);
    const { page, click, sees } = user;
    await user.signIn(ROOT.accessKeyId, ROOT.secretAccessKey);

    const upload = async (key) => {
      await server.must("PUT", `/photos/${key}`, "photo", DATED);
      await user.open("photos/", key);
    };
    const assertDated = async (key) => {
      const path = `${temp.path}/photos/${key}`;
      await until(() => statSync(path, { throwIfNoEntry: false })?.size === "photo".length);
      assertEquals(statSync(path).mtime, TAKEN);
      const { headers } = await server.must("HEAD", `/photos/${key}`);
      assert(new Date(headers.get("last-modified")) > TAKEN);
      const slash = key.lastIndexOf("/") + 1;
      await user.open(`photos/${key.slice(0, slash)}`, key.slice(slash));
      const row = await page.$eval(`tr:has(a[title="${key.slice(slash)}"])`, (it) => it.innerText);
      assertStringIncludes(row, "15 Jul 2019");
    };
    /** Downloads the open folder, and returns the local time of the first entry. */
    const downloadZip = async (file) => {
      await click('[aria-label="More actions"]');
      await click(".menu ::-p-text(Download as ZIP)");
      const path = `${downloads}/${file}`;
      await until(() => statSync(path, { throwIfNoEntry: false })?.size > 0, file);
      const header = new DataView(Deno.readFileSync(path).buffer);
      const time = header.getUint16(10, true);
      const date = header.getUint16(12, true);
      return [1980 + (date >> 9), date >> 5 & 15, date & 31, time >> 11, time >> 5 & 63];
    };

    await step("a ZIP file has the date, in the browser's time zone", async () => {
      await upload("a.txt");
      assertEquals(await downloadZip("photos.zip"), [2019, 7, 15, 5, 20]);
    });

    await step("a ZIP file of a state that only the mirror has", async () => {
      await server.must("PUT", "/mirrored/a.txt", "photo", DATED);
      await untilCopied(server);
      const at = new Date();
      await until(() => Date.now() > at.getTime());
      await server.must("DELETE", "/mirrored/a.txt");
      await untilCopied(server);
      await page.goto(`${user.url}/#/objects/mirrored/?at=${at.toISOString()}`);
      await sees("This is the state of");
      assertEquals(await downloadZip("mirrored.zip"), [2019, 7, 15, 5, 20]);
    });

    await step("Undo of a deletion", async () => {
      await upload("undone.txt");
      await user.select("undone.txt");
      await user.remove();
      await click(".notice .undo");
      await sees("1 file restored");
      await assertDated("undone.txt");
    });

    await step("Restore of a version", async () => {
      await upload("edited.txt");
      await server.must("PUT", "/photos/edited.txt", "an edited photo");
      await click('a[title="edited.txt"]');
      await click('.versions [aria-label="Restore"]');
      await sees("Version restored");
      await assertDated("edited.txt");
    });

    await step("a copy", async () => {
      await upload("copied.txt");
      await user.select("copied.txt");
      await click(".selection ::-p-text(Copy)");
      await click("dialog ::-p-text(New folder)");
      await page.locator("dialog input").fill("album");
      await click("dialog [type=submit]");
      await sees("1 object copied");
      await assertDated("album/copied.txt");
    });

    await step("a change of metadata", async () => {
      await upload("described.txt");
      await click('a[title="described.txt"]');
      await click('[aria-label="Edit metadata"]');
      await page.locator('[aria-label="Value 1"]').fill("text/x-photo");
      await user.press("Enter");
      await page.waitForSelector("dialog", { hidden: true });
      await sees("text/x-photo");
      await sees("15 Jul 2019, 05:20:30");
      await assertDated("described.txt");
    });

    await step("Undo returns subfolders that nobody has opened", async () => {
      const keys = ["trip/a", "trip/b/c", "trip/b/d/e"];
      Deno.mkdirSync(`${temp.path}/photos/trip/b/d`, { recursive: true });
      for (const key of keys) Deno.writeTextFileSync(`${temp.path}/photos/${key}`, key);
      await user.open("photos/", "trip/");
      await user.select("trip/");
      await user.remove();
      await click(".notice .undo");
      await sees("3 files restored");
      assertEquals(keys.map((key) => readFileSync(`${temp.path}/photos/${key}`, "utf8")), keys);
    });

    await step("a folder cannot take the name of the owner's file", async () => {
      Deno.writeTextFileSync(`${temp.path}/photos/notes`, "mine");
      await user.open("photos/", "notes");
      await user.select("trip/");
      await click(".selection ::-p-text(Rename)");
      await page.locator("dialog input").fill("notes");
      await click("dialog [type=submit]");
      await sees("The name notes is taken");
      assertEquals(readFileSync(`${temp.path}/photos/notes`, "utf8"), "mine");
      assert(existsSync(`${temp.path}/photos/trip/a`));
    });

    await step("the question before a replacement", async () => {
      await user.open("photos/", "a.txt");
      Deno.writeTextFileSync(`${temp.path}/a.txt`, "another photo");
      await (await page.$("input[aria-label=Files]")).uploadFile(`${temp.path}/a.txt`);
      await sees("was modified on 15 Jul 2019, 05:20:30");
    });
    assertEquals(user.faults, []);
  });
}
