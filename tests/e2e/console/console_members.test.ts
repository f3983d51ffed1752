/**
 * Adds two members in a browser, and uses the console as each of them. Skipped without Chromium.
 */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { findViolations } from "../../console/access/axe.ts";
import { ROOT, startFileVisit } from "../../console/files/file_visit.ts";
import { endpointOf, TestUser } from "../../support/clients/actions.ts";
import { chromium } from "../../support/clients/browser.ts";
import { DESKTOP, PHONE } from "../../support/clients/console_visit.ts";
import { clientOf } from "../../support/copies/whole_server.ts";

const HEIC = ["a", "b", "c", "d", "e", "f", "g", "h"].map((name) => `shared/${name}.heic`);

Deno.test("console: members", { ignore: chromium === undefined }, async (t) => {
  await using resources = new AsyncDisposableStack();
  const files = await startFileVisit(t, resources);
  const { step, visit, page, temp, confirm } = files;
  const server = clientOf(visit.program.url, ROOT);
  const photo = await page.screenshot({ clip: { x: 0, y: 0, width: 300, height: 200 } });
  await files.fill("family", Object.fromEntries(HEIC.map((key) => [key, "not decodable"])));
  await files.fill("taxes", { "2025.txt": "private" });
  await server.replication({}, "add", "--all", `--to=${temp.path}/mirror`);
  const members = new Map<string, typeof ROOT>();

  const texts = (selector: string) =>
    page.$$eval(
      selector,
      (all) => all.filter((it) => it.checkVisibility()).map((it) => it.ariaLabel ?? it.textContent),
    );
  const confirmNested = async (name: string) => {
    await page.locator(`dialog dialog footer ::-p-aria([name="${name}"][role="button"])`).click();
    await page.waitForSelector("dialog dialog", { hidden: true });
  };
  const addReadOnly = async (...path: string[]) => {
    await visit.press("Add folder");
    for (const name of path) await visit.press(name);
    await visit.choose("Access", "read");
    await confirmNested("Choose");
  };
  const signIn = async (name: string) => {
    await visit.press("Sign out");
    await visit.sees("Sign in to zs3");
    const { accessKeyId, secretAccessKey } = members.get(name) ?? ROOT;
    await visit.signIn(accessKeyId, secretAccessKey, files.url);
  };

  for (const [name, viewport] of [["ann", DESKTOP], ["bob", PHONE]]) {
    await step(`the administrator adds ${name} without seeing JSON`, async () => {
      await page.setViewport(viewport);
      await files.open("users", "Users");
      await visit.press("Add member");
      await visit.fill("Name", name);
      await visit.press("Add folder");
      await visit.press("family/");
      await visit.press("New folder");
      await visit.fill("Name of the new folder", name);
      await files.look(`member-${name}-picker`);
      await confirmNested("Choose");
      await addReadOnly("family/", "shared/");
      await files.look(`member-${name}-form`);
      if (name === "ann") assertEquals(await findViolations(page), []);
      await confirm("Add");
      await visit.sees("Save the secret key now");
      await files.look(`member-${name}-added`);
      const [accessKeyId, secretAccessKey] = await page.$$eval(
        ".new-key input",
        (fields) => fields.map(({ value }) => value),
      );
      assertEquals(accessKeyId, name);
      members.set(name, { accessKeyId, secretAccessKey });
      await confirm("Done");
      await visit.press(name);
      await visit.sees("Add inline policy");
      await visit.sees("family/shared/\nRead only");
      assertEquals(await page.$("textarea"), null);
      await files.look(`member-${name}-details`);
      await page.keyboard.press("Escape");
    });
  }

  for (const name of members.keys()) {
    const file = `${name}-beach.png`;
    await step(`${name} sees only what a member can use`, async () => {
      await signIn(name);
      await files.seesRows(`family/${name}/`, "family/shared/");
      assertEquals(await texts(".frame > nav a, main button"), ["Buckets"]);
      await files.look(`member-${name}-home`);
    });

    await step(`${name} uploads, deletes and restores a photo on a phone`, async () => {
      await visit.follow(`family/${name}/`);
      await visit.sees("Drop files");
      await Deno.writeFile(`${temp.path}/${file}`, photo);
      await (await page.$("input[type=file]")).uploadFile(`${temp.path}/${file}`);
      await files.seesRows(file);
      await server.settle();
      await files.look(`member-${name}-folder`);
      await visit.press("Close uploads");
      await visit.toggle(`Select ${file}`);
      await visit.press("Delete");
      await confirm("Delete");
      await visit.sees("This folder is empty");
      await server.settle();
      await visit.toggle("Show deleted");
      // This hint moves the list down when it arrives.
      await visit.sees("You see the past only of files whose versions you may read.");
      await visit.follow(file);
      await page.waitForFunction(`document.querySelector(".preview img")?.naturalWidth === 300`);
      await visit.press("Restore this file");
      await visit.sees(`${file} will be added`);
      await files.look(`member-${name}-restore`);
      await confirm("Restore");
      await files.closed();
      const { bytes } = await server.must("GET", `/family/${name}/${file}`);
      assertEquals(bytes, new Uint8Array(photo));
    });
  }

  await step("the restore dialog shows a local time without milliseconds", async () => {
    await page.emulateTimezone("Asia/Tokyo");
    await files.open("objects/family/bob/", "bob");
    await visit.press("View at an earlier time");
    await visit.press("After");
    await visit.press("Restore this folder");
    await visit.sees("Returning to");
    assertMatch((await texts("dialog [role=status]"))[0], /^Returning to \w+, \d\d:\d\d:\d\d adds/);
    await confirm("Cancel");
    await visit.follow("Back to the present");
    await visit.toggle("Show deleted");
  });

  await step(
    "the picker offers only permitted folders, and moves only to writable ones",
    async () => {
      await visit.toggle("Select bob-beach.png");
      await visit.press("Move");
      await visit.press("Parent folder");
      await page.waitForSelector(".picker li button");
      assertEquals(await texts(".picker li button"), ["family/bob/", "family/shared/"]);
      await visit.press("family/shared/");
      await visit.sees("No folders here");
      assert(await page.$eval("dialog [type=submit]", (it) => it.disabled));
      await visit.press("Parent folder");
      await visit.press("family/bob/");
      await visit.press("New folder");
      await visit.fill("Name of the new folder", "2026");
      await visit.sees("Move to family/bob/2026/");
      await files.look("member-move");
      await confirm("Move");
      await files.seesRows("2026/");
    },
  );

  await step("neither member can learn anything about the other's folder", async () => {
    for (const path of ["family/", "family/ann/", "taxes/"]) {
      await page.goto(`${files.url}/#/objects/${path}`);
      await visit.sees(path === "taxes/" ? "Access denied" : "limited to some of its folders");
      await visit.seesNo("ann-beach");
      await files.look(`member-closed-${path.replaceAll("/", "-")}`);
    }
    for (const [name, other] of [["ann", "bob/2026/bob"], ["bob", "ann/ann"]]) {
      const { accessKeyId, secretAccessKey: secretKey } = members.get(name);
      const user = new TestUser(endpointOf(visit.program), { accessKeyId, secretKey });
      const key = `${other}-beach.png`;
      const folder = other.slice(0, 4);
      const past = (route: string, path: string) =>
        user.s3("POST", `/_zs3/${route}`, JSON.stringify({ bucket: "family", path }), {
          "x-zs3-command": "1",
        });
      const replies = await Promise.all([
        ...[`/family/${key}`, `/family/${folder}missing`, "/family", "/family?uploads"]
          .concat(`/family?prefix=${folder}`, `/family?versions&prefix=${folder}`)
          .concat(`/_zs3/restore/reach?bucket=family&path=${folder}`)
          .map((path) => user.s3("GET", path)),
        user.s3("PUT", `/family/${name}/x`, "", { "x-amz-copy-source": `family/${key}` }),
        user.s3("DELETE", `/family/${key}`),
        ...["restore", "restore/moments"].flatMap((it) => [past(it, folder), past(it, "")]),
      ]);
      assertEquals(replies.map(({ status }) => status), replies.map(() => 403));
    }
  });

  await step("a read-only folder offers no changes", async () => {
    await files.open("objects/family/shared/", "shared");
    await visit.sees("Show deleted");
    await visit.toggle("Select a.heic");
    await visit.sees("1 selected");
    assertEquals(await texts(".page-head .button, .toolbar .button"), [
      ...["Refresh", "More actions"],
      ...["Download", "Share", "Copy", "Clear"],
    ]);
    await visit.press("Clear");
  });

  await step(
    "photos that cannot be decoded get a placeholder, and one download at most",
    async () => {
      const downloads = [];
      page.on("request", (it) =>
        /\.heic\?/.test(it.url()) && it.method() === "GET" &&
        !it.url().includes("tagging") && downloads.push(new URL(it.url()).pathname));
      const showGrid = async () => {
        await visit.press("Show as a grid");
        await page.waitForFunction(`document.querySelectorAll(".tiles .placeholder").length === 8`);
      };
      await showGrid();
      await files.look("member-heic-grid");
      await visit.press("Show as a list");
      await showGrid();
      await visit.follow("a.heic");
      await visit.sees("This browser cannot show this picture.");
      await files.look("member-heic");
      assertEquals(downloads, [...new Set(downloads)]);
      assert(downloads.length > 0 && downloads.length < HEIC.length, `${downloads}`);
      await page.setViewport(DESKTOP);
      await visit.sees("This browser cannot show this picture.");
      await files.look("member-heic-desktop");
    },
  );

  await step("the administrator changes a member's folders", async () => {
    await signIn("root");
    await files.open("users", "Users");
    await visit.press("ann");
    // Each section of the dialog moves the buttons when it arrives.
    await visit.sees("Add inline policy");
    await visit.idle();
    await addReadOnly("taxes/");
    await visit.press("Remove family/shared/");
    await visit.seesNo("family/shared/");
    const { accessKeyId, secretAccessKey: secretKey } = members.get("ann");
    const ann = new TestUser(endpointOf(visit.program), { accessKeyId, secretKey });
    const read = async (path: string) => (await ann.s3("GET", path)).status;
    assertEquals([await read("/taxes/2025.txt"), await read(`/family/${HEIC[0]}`)], [200, 403]);
  });

  assertEquals(visit.faults, []);
});
