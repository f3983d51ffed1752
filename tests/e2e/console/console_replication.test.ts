/** Tests the cards of replication targets. Skipped without Chromium. */

import { assert, assertEquals, assertNotMatch } from "@std/assert";
import { startFileVisit } from "../../console/files/file_visit.ts";
import { chromium } from "../../support/clients/browser.ts";
import { ENVIRONMENT, ROOT } from "../../support/clients/console_browsers.ts";
import { ConsoleVisit } from "../../support/clients/console_visit.ts";
import { remoteCredentials, startZs3 } from "../../support/copies/remote_targets.ts";
import { clientOf } from "../../support/copies/whole_server.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";

const options = { ignore: chromium === undefined };

Deno.test("console: a cache that is copied", options, async () => {
  await using temp = await TempDir.make();
  const flags = ["--buckets=builds:size=1G:evict"];
  await using visit = await ConsoleVisit.start({ environment: ENVIRONMENT, flags });
  const server = clientOf(visit.program.url, ROOT);
  await server.replication({}, "add", "--all", `--to=${temp.path}/mirror`, "--include=builds");
  await visit.signIn(ROOT.accessKeyId, ROOT.secretAccessKey);
  await visit.open("#/replication");
  await visit.sees("All buckets except caches, but including builds");
});

Deno.test("console: a failed refresh leaves a target's dialog open", options, async () => {
  await using temp = await TempDir.make();
  await using visit = await ConsoleVisit.start({ environment: ENVIRONMENT, watchesNetwork: true });
  const server = clientOf(visit.program.url, ROOT);
  await server.replication({}, "add", "--all", `--to=${temp.path}/mirror`);
  await visit.signIn(ROOT.accessKeyId, ROOT.secretAccessKey);
  await visit.open("#/replication");
  await visit.press("Verify…");
  await visit.sees("Verify this copy?");
  await visit.page.setOfflineMode(true);
  await visit.sees("This screen is out of date.");
  await visit.page.setOfflineMode(false);
  await visit.seesNo("This screen is out of date.");
  await visit.sees("Verify this copy?");
});

Deno.test("console: an encrypted off-site copy, and its sheet", options, async (t) => {
  await using resources = new AsyncDisposableStack();
  const files = await startFileVisit(t, resources);
  const { visit, page, step, temp } = files;
  const server = clientOf(visit.program.url, ROOT);
  await using target = await startZs3({ buckets: ["offsite"] });
  const offsite = clientOf(target.url, {
    accessKeyId: target.accessKey,
    secretAccessKey: target.secretKey,
  });
  await files.fill("papers", { "diary/monday.txt": "dear diary" });
  const readSheet = async () => {
    await page.waitForSelector(".sheet");
    const text = await page.$eval(".sheet", (it) => it.innerText);
    await files.lookAtBothSizes("sheet");
    await page.keyboard.press("Escape");
    await files.closed();
    return text;
  };
  let sheet = "";

  await step(
    "the page adds the copy, and shows its sheet immediately and again later",
    async () => {
      await files.open("replication", "Replication");
      await visit.press("Copy the server");
      await visit.fill("Target URL", `${target.url}/offsite`);
      await visit.fill("Target access key", target.accessKey);
      await visit.fill("Target secret key", target.secretKey);
      await visit.toggle("Encrypt the copy");
      await files.confirm("Add");
      sheet = await readSheet();
      await server.settle();
      await visit.sees("State\nUp to date");
      await visit.sees("All buckets except caches, encrypted");
      await files.lookAtBothSizes("encrypted-copy");
      await visit.press("Recovery sheet");
      assertEquals(await readSheet(), sheet);
    },
  );

  await step("the provider sees no name and no content", async () => {
    const { text } = await offsite.must("GET", "/offsite");
    const keys = text.match(/(?<=<Key>)[^<]+/g);
    assert(keys.length > 1);
    assertNotMatch(text, /papers|diary|monday/);
    for (const key of keys) {
      assertNotMatch((await offsite.must("GET", `/offsite/${key}`)).text, /papers|diary|monday/);
    }
  });

  await step("the sheet's command restores a trial server from the copy alone", async () => {
    const [, key, command] = /^ *ZS3_RECOVERY_KEY=(\S+) zs3 (restore --all .*)$/m.exec(sheet);
    const dataDir = `${temp.path}/restored`;
    const words = command.replace(/(?<=--data-dir=)\S+/, dataDir).split(" ");
    const environment = { ...remoteCredentials(target), ZS3_RECOVERY_KEY: key };
    const { code, output } = await runInProcess([...words, "--detached"], environment);
    assertEquals(code, 0, output);
    assertEquals(await Deno.readTextFile(`${dataDir}/papers/diary/monday.txt`), "dear diary");
  });

  await step("a copy that cannot be read is not said to have no past", async () => {
    await target[Symbol.asyncDispose]();
    await files.open("objects/papers/diary/", "diary");
    await visit.press("More actions");
    await page.locator(".menu ::-p-text(Erase the past)").click();
    await visit.sees("A copy could not be read, so it may still have earlier content.");
    const text = await page.$eval("dialog", (it) => it.innerText);
    assertNotMatch(text, /No earlier content|0 earlier objects/);
    await files.lookAtBothSizes("erase-unread");
  });
  assertEquals(visit.faults, []);
});
