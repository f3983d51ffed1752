/** Closes the browser during a restore. Skipped without Chromium. */

import { assertEquals } from "@std/assert";
import puppeteer from "puppeteer-core";
import { Store } from "../../../src/store/store.ts";
import { chromium, launchOptions } from "../../support/clients/browser.ts";
import { ConsoleVisit, PHONE } from "../../support/clients/console_visit.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { ADMIN, clientOf, startSource } from "../../support/copies/whole_server.ts";

const SHOTS = Deno.env.get("ZS3_TEST_SCREENSHOTS");
const KEYS = ["beach", "cake", "dog"];

Deno.test("console: a restore outlives its browser", { ignore: !chromium }, async () => {
  await using stack = new AsyncDisposableStack();
  const { path: dataDir } = stack.use(await TempDir.make());
  // The target runs in this process, so that the test can delay its responses.
  const target = stack.use(await startSource({ dataDir, buckets: ["copy"] }));
  const { accessKeyId: accessKey, secretAccessKey: secretKey } = ADMIN;
  const flags = [`--access-key=${accessKey}`, `--secret-key=${secretKey}`, "--buckets=photos"];
  flags.push("--threads=2");
  const visit = stack.use(await ConsoleVisit.start({ flags }));
  const server = clientOf(visit.program.url);
  for (const key of KEYS) await server.must("PUT", `/photos/${key}`, key);
  await server.replication({ accessKey, secretKey }, "add", "--all", `--to=${target.url}/copy`);
  await server.settle();
  for (const key of KEYS) await server.must("DELETE", `/photos/${key}`);
  await server.settle();

  await visit.signIn(accessKey, secretKey);
  await visit.open("#/objects/photos/");
  await visit.toggle("Show deleted");
  for (const key of KEYS) await visit.toggle(`Select ${key}`);
  await visit.press("Restore…");
  await visit.sees("adds 3 files");
  const { open } = Store.prototype;
  const released = Promise.withResolvers<void>();
  Store.prototype.open = async function (address, ...rest) {
    if (address.key.includes("dog")) await released.promise;
    return await open.call(this, address, ...rest);
  };
  stack.defer(() => {
    Store.prototype.open = open;
    released.resolve();
  });
  await visit.page.locator('dialog footer ::-p-aria([name="Restore"][role="button"])').click();
  await visit.sees("2 of 3 files");
  if (SHOTS) await visit.page.screenshot({ path: `${SHOTS}/restore-dialog.png` });
  const session = await visit.page.evaluate(() => sessionStorage.getItem("zs3-session"));
  await visit.page.browser().close();

  const browser = await puppeteer.launch({ ...launchOptions(), defaultViewport: PHONE });
  stack.defer(() => browser.close());
  const page = await browser.newPage();
  page.setDefaultTimeout(120_000);
  await page.evaluateOnNewDocument((it) => sessionStorage.setItem("zs3-session", it), session);
  await page.goto(visit.url);
  await page.waitForSelector(".banner.running ::-p-text(2 files changed)");
  if (SHOTS) await page.screenshot({ path: `${SHOTS}/restore-banner.png` });
  released.resolve();
  await page.waitForSelector(".banner.done ::-p-text(3 files changed)");
  for (const key of KEYS) assertEquals((await server.must("GET", `/photos/${key}`)).text, key);
  await page.locator("::-p-aria(Dismiss)").click();
  await until(async () => (await server.status()).restores[0].isSeen, "the dismissal");
  assertEquals(visit.faults, []);
});
