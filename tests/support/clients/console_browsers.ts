/** Drives the web console in Chromium, and in the soak tier also in Firefox. */

import { assertStringIncludes } from "@std/assert";
import { IS_EXHAUSTIVE } from "../exhaustive.ts";
import { type Program, programCommand } from "../programs/program.ts";
import { until } from "../until.ts";
import { chromium, findFirefoxOptions, launchOptions } from "./browser.ts";
import { DESKTOP, PHONE } from "./console_visit.ts";
import { runTool } from "./tools.ts";
import { letCopiesRun } from "../copies/held_copies.ts";

const TIMEOUT_MS = IS_EXHAUSTIVE ? 300_000 : 120_000;
export const BROWSERS = {
  // Puppeteer ends every call after its `protocolTimeout`, even a wait with a longer timeout.
  Chromium: chromium && { ...launchOptions(), protocolTimeout: 2 * TIMEOUT_MS },
  ...IS_EXHAUSTIVE && { Firefox: findFirefoxOptions() },
};
export const ROOT = { accessKeyId: "root", secretAccessKey: "root-secret" };
export const ENVIRONMENT = {
  ZS3_ACCESS_KEY: ROOT.accessKeyId,
  ZS3_SECRET_KEY: ROOT.secretAccessKey,
};
export const SECRET_KEY = "the-secret-key-of-a-member";
const SHOTS = Deno.env.get("ZS3_TEST_SCREENSHOTS");

/** Adds ann, who may write to the buckets, and bob, who may read them. */
export async function addMembers(program: Program, buckets: string): Promise<void> {
  const [path, ...words] = programCommand();
  const port = `--port=${new URL(program.url).port}`;
  for (const [name, right] of [["ann", "write"], ["bob", "read"]]) {
    const commands = [
      ["user", "add", name, `--can-${right}=${buckets}`],
      ["key", "add", name, `${name}-key`, SECRET_KEY],
    ];
    for (const command of commands) {
      const all = [...words, ...command, port];
      await runTool({ path, version: "" }, all, { environment: ENVIRONMENT });
    }
  }
}

/** Drives the console with CSS selectors only, because Firefox lacks the accessible ones. */
export async function visit(browser, program: Program, label: string) {
  const url = /^ {2}console +(\S+)$/m.exec(program.stdout)[1];
  const page = await browser.newPage();
  page.setDefaultTimeout(TIMEOUT_MS);
  const faults = [];
  page.on("pageerror", (error) => faults.push(String(error)));
  await page.goto(url);
  const click = (selector) => page.locator(selector).click();
  const text = () => page.$eval("body", (it) => it.innerText);
  const sees = async (wanted) => {
    using _copies = letCopiesRun();
    // A page that is reloading has no body yet.
    const isShown = (it) => document.body?.innerText.includes(it);
    await page.waitForFunction(isShown, { polling: 20 }, wanted)
      .catch(async () => assertStringIncludes(await text(), wanted));
  };
  return {
    page,
    url,
    faults,
    text,
    click,
    sees,
    press: (key) => page.keyboard.press(key),
    select: (name) => click(`[aria-label="Select ${name}"]`),
    async signIn(name, secretAccessKey) {
      const accessKeyId = name === ROOT.accessKeyId ? name : `${name}-key`;
      const session = JSON.stringify({ accessKeyId, secretAccessKey });
      await page.evaluate((it) => sessionStorage.setItem("zs3-session", it), session);
    },
    /** Loads the page again, and waits for an entry and the user's permissions. */
    async open(path, entry) {
      await page.evaluate((it) => location.hash = `#/objects/${it}`, path);
      await page.reload();
      await page.waitForSelector(`a[title="${entry}"]`);
      await sees("Show deleted");
    },
    async holding(key, action) {
      await page.keyboard.down(key);
      await action();
      await page.keyboard.up(key);
    },
    async hasSelected(names) {
      const read = (boxes) => boxes.map((it) => it.ariaLabel.replace("Select ", "")).join();
      await until(async () => await page.$$eval("[data-index] :checked", read) === names.join());
    },
    async remove() {
      await page.waitForSelector("button.danger"); // It appears with the user's permissions.
      await page.keyboard.press("Delete");
      await click("dialog [type=submit]");
      await page.waitForSelector("dialog", { hidden: true });
    },
    async look(name) {
      if (!SHOTS) return;
      for (const { width, height } of [PHONE, DESKTOP]) {
        await page.setViewport({ width, height });
        await page.evaluate(() => new Promise((it) => requestAnimationFrame(() => setTimeout(it))));
        await page.screenshot({ path: `${SHOTS}/${label}-${name}-${width}.png` });
      }
    },
  };
}
