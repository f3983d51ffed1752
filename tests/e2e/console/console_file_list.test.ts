// Tags: soak

/**
 * Selects, deletes and undeletes files, as a member and as the administrator. The soak tier adds
 * Firefox, a cluster, and a folder of 20,000 files.
 */

import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { existsSync } from "node:fs";
import puppeteer from "puppeteer-core";
import { findViolations } from "../../console/access/axe.ts";
import {
  addMembers,
  BROWSERS,
  ENVIRONMENT,
  ROOT,
  SECRET_KEY,
  visit,
} from "../../support/clients/console_browsers.ts";
import { DESKTOP, stepsOf } from "../../support/clients/console_visit.ts";
import { clientOf } from "../../support/copies/whole_server.ts";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { Program } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until, untilFinished } from "../../support/until.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";

const NAMES = ["a.txt", "b.txt", "c.txt", "d.txt", "e.txt"];
const TAKEN = new Date(2019, 6, 14, 12);
const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

for (const [name, options] of Object.entries(BROWSERS)) {
  Deno.test(`console: the file list in ${name}`, { ignore: !options }, async (t) => {
    const step = stepsOf(t);
    await using temp = await TempDir.make();
    const folder = `${temp.path}/family`;
    const paths = [...NAMES.map((it) => `few/${it}`), "trip/private/x.txt", "trip/old.txt"];
    const total = IS_EXHAUSTIVE && name === "Chromium" ? 20_000 : 1_100;
    const many = Array.from({ length: total }, (_, at) => `many/${at}.txt`);
    for (const path of [...paths, ...many]) {
      Deno.mkdirSync(`${folder}/${path.replace(/[^/]*$/, "")}`, { recursive: true });
      Deno.writeTextFileSync(`${folder}/${path}`, path);
    }
    Deno.chmodSync(`${folder}/trip/private`, 0o700);
    await using program = await Program.start({
      flags: ["--console-port=0", "--durability=relaxed"],
      environment: { ...ENVIRONMENT, ZS3_BUCKETS: `family:dir=${folder},plain,versions` },
    });
    const server = clientOf(program.url, ROOT);
    await addMembers(program, "family,plain,versions");
    await server.replication({}, "add", "family", `--to=${temp.path}/mirror`, "--keep=90d");
    await using browser = await puppeteer.launch({ ...options, defaultViewport: DESKTOP });
    const user = await visit(browser, program, name);
    const { page, click, press, sees } = user;
    await user.signIn("ann", SECRET_KEY);

    for (const layout of ["grid", "list"]) {
      await step(`ranges and "select all" in the ${layout}`, async () => {
        await user.open("family/few/", "a.txt");
        await click(`[aria-label="Show as a ${layout}"]`);
        await user.select("b.txt");
        await user.holding("Shift", () => user.select("e.txt"));
        await user.hasSelected(NAMES.slice(1));
        await user.holding("Shift", () => click('a[title="c.txt"]'));
        await user.hasSelected(["b.txt", "c.txt"]);
        assertEquals(await page.$(".panel"), null);
        await user.look(`range-${layout}`);
        if (name === "Chromium") assertEquals(await findViolations(page), []);
        await click('[aria-label="Select all"]');
        await user.hasSelected(NAMES);
        await click('[aria-label="Select all"]');
        await user.hasSelected([]);
        await user.holding(layout === "grid" ? "Meta" : "Control", () => press("a"));
        await user.hasSelected(NAMES);
        await click("button::-p-text(Clear)");
      });
    }

    await step("the keys leave text fields and dialogs alone", async () => {
      await page.type("[type=search]", "txt");
      await user.holding("Control", () => press("a"));
      await press("Delete");
      assertEquals(await page.$eval("[type=search]", (it) => it.value), "");
      assertEquals(await page.$("dialog, .selection"), null);
      await user.open("family/trip/", "old.txt");
      await user.select("old.txt");
      await press("Delete");
      await sees("Delete this?");
      await user.holding("Control", () => press("a"));
      await press("Enter"); // The focus starts on Cancel.
      await page.waitForSelector("dialog", { hidden: true });
      await user.hasSelected(["old.txt"]);
    });

    await step("an upload is shown and sorted by its file's date", async () => {
      Deno.writeTextFileSync(`${temp.path}/photo.txt`, "photo");
      Deno.utimeSync(`${temp.path}/photo.txt`, TAKEN, TAKEN);
      await user.open("family/few/", "a.txt");
      await (await page.$("input[aria-label=Files]")).uploadFile(`${temp.path}/photo.txt`);
      await sees("14 Jul 2019");
      await click('[aria-label^="Sort"]');
      await click(".menu ::-p-text(Oldest first)");
      await page.waitForSelector('tbody tr:first-child [title="photo.txt"]');
      await click('[aria-label^="Sort"]');
      await click(".menu ::-p-text(Name, A to Z)");
      const { text } = await server.must("GET", "/family?list-type=2&prefix=few/photo");
      assert(!/FileTime|2019-07/.test(text), text);
      const { headers } = await server.must("HEAD", "/family/few/photo.txt");
      assert(new Date(headers.get("last-modified")) > TAKEN);
    });

    await step("a member sees the ETag only on request", async () => {
      await page.reload();
      await click('a[title="photo.txt"]');
      await sees("Stored");
      const panel = () => page.$eval(".panel", (it) => it.innerText);
      assertStringIncludes(await panel(), "14 Jul 2019");
      assert(!(await panel()).includes("ETag"));
      await user.look("details");
      // A pointer could miss, because a banner about the first copy can move the panel.
      await page.$eval("summary::-p-text(Technical details)", (it) => it.click());
      await sees("ETag");
      await press("Escape");
    });

    await step("Undo returns files from the mirror, and keeps a newer one", async () => {
      await untilCopied(server);
      for (const it of ["a.txt", "b.txt", "photo.txt"]) await user.select(it);
      await user.remove();
      await page.waitForSelector(".notice .undo");
      await user.look("undo");
      await server.must("PUT", "/family/few/a.txt", "newer");
      await server.must("DELETE", "/family/few/c.txt");
      await click(".notice .undo");
      await sees("2 files restored. 1 newer file with the same name stayed unchanged.");
      await sees("14 Jul 2019");
      await user.look("undone");
      assertEquals(Deno.readTextFileSync(`${folder}/few/a.txt`), "newer");
      assertEquals(Deno.readTextFileSync(`${folder}/few/b.txt`), "few/b.txt");
      assertEquals((await server.send("HEAD", "/family/few/c.txt")).status, 404);
      await page.reload();
      await click("label::-p-text(Show deleted)");
      await page.waitForSelector('a[title="c.txt"]');
      await sees("14 Jul 2019");
    });

    await step("Undo returns a folder with its mode, but no earlier deletion", async () => {
      await server.must("DELETE", "/family/trip/old.txt");
      await user.open("family/", "trip/");
      await user.select("trip/");
      await user.remove();
      await click(".notice .undo");
      await sees("1 file restored");
      assertEquals(Deno.statSync(`${folder}/trip/private`).mode & 0o777, 0o700);
      assertEquals(Deno.readDirSync(`${folder}/trip`).map((it) => it.name).toArray(), ["private"]);
    });

    await step("an Undo that fails says why, and can be repeated", async () => {
      await user.open("family/few/", "d.txt");
      for (const it of ["d.txt", "e.txt"]) await user.select(it);
      await user.remove();
      await page.waitForSelector(".notice .undo");
      Deno.renameSync(`${temp.path}/mirror`, `${temp.path}/unplugged`);
      await click(".notice .undo");
      await sees("2 files could not be restored. family");
      Deno.renameSync(`${temp.path}/unplugged`, `${temp.path}/mirror`);
      await click(".notice.error .undo");
      await sees("2 files restored");
      assertEquals(Deno.readTextFileSync(`${folder}/few/d.txt`), "few/d.txt");
    });

    await step("Ctrl+A, Delete and Undo cover a folder with several list pages", async () => {
      const count = total.toLocaleString("en");
      await user.open("family/many/", "0.txt");
      await sees(total > 10_000 ? "The first 10,000 entries" : `${count} entries`);
      await user.holding("Control", () => press("a"));
      await sees(`${count} selected`);
      await user.look("all");
      await user.remove();
      await sees("This folder is empty");
      await click(".notice .undo");
      // This takes minutes for 20,000 files. Counting all of them at each poll would slow it down.
      const samples = many.filter((_, at) => at % 100 === 0);
      const countBack = () => samples.filter((it) => existsSync(`${folder}/${it}`)).length;
      await untilFinished(() => countBack() === samples.length, countBack, "the next files");
      await sees(`${count} files restored`);
      assertEquals(Deno.readDirSync(`${folder}/many`).toArray().length, total);
    });

    await step("a member undoes a deletion with versions", () => undoVersions(user, server));

    await step("a reader's Delete key does nothing", async () => {
      await user.signIn("bob", SECRET_KEY);
      await user.open("family/few/", "a.txt");
      await user.select("a.txt");
      await press("Delete");
      await user.select("b.txt");
      await user.hasSelected(["a.txt", "b.txt"]);
      assertEquals(await page.$("dialog"), null);
    });

    await step("there is no Undo without a version or a copy", async () => {
      await user.signIn(ROOT.accessKeyId, ROOT.secretAccessKey);
      await server.must("PUT", "/plain/a.txt", "a");
      await user.open("plain/", "a.txt");
      await click('a[title="a.txt"]');
      await sees("ETag");
      await user.remove();
      await sees("Deleted");
      await page.waitForSelector(".notice", { hidden: true });
    });

    await step("the administrator does so too", () => undoVersions(user, server));
    assertEquals(user.faults, []);
  });

  const ignore = !options || !IS_EXHAUSTIVE;
  Deno.test(`console: the file list of a cluster in ${name}`, { ignore }, async () => {
    await using stack = new AsyncDisposableStack();
    const flags = ["--distributed", "--discovery=off", "--threads=1", "--console-port=0"];
    const environment = { ...ENVIRONMENT, ZS3_CLUSTER_SECRET: crypto.randomUUID() };
    const first = stack.use(await Program.start({ flags, environment }));
    flags.push(`--bootstrap=${new URL(first.url).host}`);
    stack.use(await Program.start({ flags, environment }));
    const third = stack.use(await Program.start({ flags, environment }));
    const server = clientOf(first.url, ROOT);
    const isSettled = ({ state }) => state === "settled";
    await until(async () => (await server.status()).nodes.filter(isSettled).length === 3);
    await server.must("PUT", "/versions");
    await addMembers(third, "versions");
    await using browser = await puppeteer.launch({ ...options, defaultViewport: DESKTOP });
    const user = await visit(browser, third, `${name}-cluster`);
    for (const credentials of [["ann", SECRET_KEY], Object.values(ROOT)]) {
      await user.signIn(...credentials);
      await undoVersions(user, server);
    }
    assertEquals(user.faults, []);
  });
}

async function undoVersions(user, server): Promise<void> {
  await server.must("PUT", "/versions?versioning", VERSIONING);
  for (const name of NAMES) await server.must("PUT", `/versions/${name}`, name);
  await user.open("versions/", "e.txt");
  await user.select("a.txt");
  await user.holding("Shift", () => user.select("c.txt"));
  await user.remove();
  await user.page.waitForSelector(".notice .undo");
  await server.must("PUT", "/versions/a.txt", "newer");
  await user.click(".notice .undo");
  await user.sees("2 files restored. 1 newer file");
  const read = async (name) => (await server.must("GET", `/versions/${name}`)).text;
  assertEquals(await Promise.all(NAMES.map(read)), ["newer", ...NAMES.slice(1)]);
}
