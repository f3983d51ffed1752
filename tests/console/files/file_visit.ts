/** The browser, server and helpers that the tests of the console's file operations share. */

import {
  CreateBucketCommand,
  GetObjectCommand,
  paginateListObjectsV2,
  PutObjectCommand,
} from "@aws-sdk/client-s3";
import { assert } from "@std/assert";
import type { HTTPRequest } from "puppeteer-core";
import { AwsClient } from "../../support/clients/aws_client.ts";
import {
  type ConsoleOptions,
  ConsoleVisit,
  DESKTOP,
  PHONE,
  stepsOf,
} from "../../support/clients/console_visit.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

export const ROOT = { accessKeyId: "root", secretAccessKey: "root-secret" };
export const MARKUP = '<img src=x onerror="document.title=1">';
const SHOTS = Deno.env.get("ZS3_TEST_SCREENSHOTS");

export type FileVisit = Awaited<ReturnType<typeof startFileVisit>>;

/** Signs in over plain HTTP with a host name, where the page is not a secure context. */
export async function startFileVisit(
  t: Deno.TestContext,
  resources: AsyncDisposableStack,
  { flags = [], environment = {}, profile }: ConsoleOptions = {},
) {
  const temp = resources.use(await TempDir.make());
  const visit = resources.use(
    await ConsoleVisit.start({
      flags: [`--access-key=${ROOT.accessKeyId}`, `--secret-key=${ROOT.secretAccessKey}`, ...flags],
      environment: { ZS3_ACL: "user:guest:guest-secret", ...environment },
      browserFlags: ["--host-resolver-rules=MAP nas.local 127.0.0.1"],
      watchesNetwork: true,
      profile,
    }),
  );
  const { page } = visit;
  const client = resources.use(new AwsClient(visit.program, { credentials: ROOT }));
  const url = visit.url.replace("127.0.0.1", "nas.local");
  await visit.signIn(ROOT.accessKeyId, ROOT.secretAccessKey, url);

  const put = (Bucket: string, Key: string, Body: string, more = {}) =>
    client.send(new PutObjectCommand({ Bucket, Key, Body, ...more }));
  const keys = async (Bucket: string) => {
    const pages = await Array.fromAsync(paginateListObjectsV2({ client }, { Bucket }));
    return pages.flatMap(({ Contents = [] }) => Contents.map(({ Key }) => Key));
  };
  const read = async (Bucket: string, Key: string) =>
    await (await client.send(new GetObjectCommand({ Bucket, Key }))).Body.transformToString();
  return {
    step: stepsOf(t),
    visit,
    page,
    client,
    temp,
    url,
    put,
    keys,
    read,

    /** Creates a bucket with objects. */
    async fill(Bucket: string, objects: Record<string, string> = {}) {
      await client.send(new CreateBucketCommand({ Bucket }));
      await Promise.all(Object.entries(objects).map(([key, body]) => put(Bucket, key, body)));
    },

    async contents(bucket: string) {
      const pairs = (await keys(bucket)).map(async (key) => [key, await read(bucket, key)]);
      return Object.fromEntries(await Promise.all(pairs));
    },

    /** Opens a screen, and waits for its title. */
    async open(hash: string, title: string) {
      await visit.page.goto(`${url}/#/${hash}`);
      await visit.page.waitForSelector(`h1::-p-text(${title})`);
    },

    /** Reloads the screen as another user. */
    async switchTo({ accessKeyId, secretAccessKey }: typeof ROOT) {
      const session = JSON.stringify({ accessKeyId, secretAccessKey });
      await page.evaluate((text) => sessionStorage.setItem("zs3-session", text), session);
      await page.reload();
    },

    /** Checks that the screen fits its viewport, and saves a screenshot if that was asked for. */
    async look(name: string) {
      if (SHOTS) await visit.page.screenshot({ path: `${SHOTS}/${name}.png` });
      const width = await visit.page.evaluate("document.documentElement.scrollWidth");
      assert(width <= visit.page.viewport().width, `${name} is too wide`);
    },

    /** Works like `look` at a phone's size, and then at a desktop's. */
    async lookAtBothSizes(name: string) {
      // A change of `isMobile` would reload the page.
      for (const { width, height } of [PHONE, DESKTOP]) {
        await visit.page.setViewport({ width, height });
        await this.look(`${name}-${width}`);
      }
    },

    /** Presses a button of the topmost dialog. */
    async confirm(name: string) {
      // The buttons move when the dialog's content arrives.
      await visit.page.waitForSelector(".dialog-body > .loading", { hidden: true });
      await visit.page.locator(`dialog footer ::-p-aria([name="${name}"][role="button"])`).click();
    },

    async closed() {
      await visit.page.waitForSelector("dialog", { hidden: true });
    },

    /** Waits until the rows of the listing are exactly `names`. */
    async seesRows(...names: string[]) {
      let shown;
      await until(async () => {
        shown = await visit.page.$$eval(
          "tbody a",
          (links) => links.map((link) => link.textContent),
        );
        return JSON.stringify(shown) === JSON.stringify(names);
      }, () => `the rows ${names}, but saw ${shown}`);
    },

    /**
     * Lets `handle` answer or delay the page's requests until disposal. It returns true for those.
     */
    async intercept(handle: (request: HTTPRequest) => unknown) {
      const listener = async (request: HTTPRequest) => {
        // A request can be reported just before interception starts, or just after it ends.
        if (request.interceptResolutionState().action === "disabled") return;
        if (await handle(request) !== true) await request.continue();
      };
      page.on("request", listener);
      await page.setRequestInterception(true);
      return {
        async [Symbol.asyncDispose]() {
          await page.setRequestInterception(false);
          page.off("request", listener);
        },
      };
    },
  };
}
