/**
 * Opens a shared report in Chromium, directly and behind nginx. The report loads its files in each
 * of the ways that the reports of coverage.py and Playwright use.
 */

import { assertEquals } from "@std/assert";
import puppeteer from "puppeteer-core";
import { chromium, launchOptions } from "../support/clients/browser.ts";
import { findFreePorts } from "../support/programs/free_ports.ts";
import { Program, runProgram } from "../support/programs/program.ts";
import { nginx, nginxSettings, startNginx } from "../support/services/nginx.ts";
import { administrator, endpointOf } from "../support/clients/actions.ts";

const PAGE =
  `<!doctype html><link rel="stylesheet" href="/style.css?v=1"><script src="/a.js"></script>
  <script type="module" src="/module.js"></script><img src="/dot.svg"><a href="sub/b c.html">next</a>`;
const REPORT = {
  "index.html": ["text/html", PAGE.replaceAll('="/', '="')],
  "sub/b c.html": ["text/html", PAGE.replaceAll('="/', '="../')],
  "style.css": ["text/css", "body { color: rgb(1, 2, 3) }"],
  "a.js": ["text/javascript", "var classic = 'ran';"],
  "module.js": [
    "text/javascript",
    "window.data = fetch(new URL('data.txt', import.meta.url)).then((it) => it.text());",
  ],
  "data.txt": ["text/plain", "fetched"],
  "dot.svg": ["image/svg+xml", '<svg xmlns="http://www.w3.org/2000/svg" width="7" height="7"/>'],
};

/** Describes what the page has loaded, and what it may do. */
const INSPECT = `(async () => ({
  loaded: [getComputedStyle(document.body).color, classic, await data, document.images[0].width],
  referrer: document.referrer,
  hasStorage: await Promise.try(() => localStorage.length).then(() => true, () => false),
  hasWorker: await Promise.try(() => navigator.serviceWorker.register(document.scripts[0].src))
    .then(() => true, () => false),
}))()`;

Deno.test("a shared report works in a browser", { ignore: !chromium || !nginx }, async (t) => {
  await using browser = await puppeteer.launch(launchOptions());
  const port = findFreePorts(2);
  const proxy = `http://127.0.0.1:${port}`;
  const own = { accessKeyId: "admin", secretKey: "a-long-secret" };
  const sameOrigin = [`--console-port=${port + 1}`, `--console-url=${proxy}/console`];
  const setups = {
    "with the default credentials": { flags: [], isSandboxed: true },
    "behind nginx": { keys: own, flags: [`--server-url=${proxy}`], isSandboxed: false },
    "behind nginx, in the console's origin": {
      keys: own,
      flags: [`--server-url=${proxy}`, ...sameOrigin],
      isSandboxed: true,
    },
  };
  for (const [name, { keys, flags, isSandboxed }] of Object.entries(setups)) {
    await t.step(name, async () => {
      const environment = keys &&
        { ZS3_ACCESS_KEY: own.accessKeyId, ZS3_SECRET_KEY: own.secretKey };
      await using program = await Program.start({
        flags: ["--buckets=web", ...flags],
        environment,
      });
      await using _proxy = keys && await startNginx({ [port]: nginxSettings(program.url) });
      const defaults = { accessKeyId: "minioadmin", secretKey: "minioadmin" };
      const admin = administrator(endpointOf(program), keys ?? defaults);
      for (const [key, [type, text]] of Object.entries(REPORT)) {
        await admin.s3("PUT", `/web/report/${encodeURI(key)}`, text, { "content-type": type });
      }
      const words = ["share", "web/report/", `--port=${new URL(program.url).port}`];
      const { stdout } = await runProgram(words, environment);
      assertEquals(new URL(stdout).origin, keys ? proxy : program.url);

      await using page = await browser.newPage();
      const loaded = ["rgb(1, 2, 3)", "ran", "fetched", 7];
      const expected = { loaded, referrer: "", hasStorage: !isSandboxed, hasWorker: false };
      await page.goto(stdout.trim());
      assertEquals(await page.evaluate(INSPECT), expected);
      await Promise.all([page.waitForNavigation(), page.click("a")]);
      assertEquals(decodeURI(page.url()), stdout.trim().replace("index.html", "sub/b c.html"));
      assertEquals(await page.evaluate(INSPECT), expected);
    });
  }
});
