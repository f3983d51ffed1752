/** The screens of zs3's console and of MinIO's, in Chromium. `bench photos` measures the grid. */

import type { Browser, Page } from "puppeteer-core";
import { requireProgram } from "../harness/peers.ts";
import { signIn } from "../harness/sign_in.ts";
import type { Subject } from "../harness/subject.ts";
import { formatNumber } from "../harness/tables.ts";
import { singleServers } from "./deployments.ts";
import type { Suite } from "./operation.ts";
import { createBuckets } from "./s3/buckets.ts";
import { storeSmall } from "./s3/transfers.ts";
import type { Session } from "./session.ts";
import { atTwoSizes } from "./sizes.ts";

interface Folder {
  readonly bucket: string;
  /** The name of the last file, without its extension. */
  readonly last: string;
}

const ZS3 = { bucketPath: (bucket: string) => `/#/objects/${bucket}/`, search: "[type=search]" };
const MINIO = { bucketPath: (bucket: string) => `/browser/${bucket}`, search: "#search-resource" };
const SCREENS = { counts: [4, 4], connections: 1, isRead: true, showsElapsed: true } as const;
const FILES = [2000, 20_000] as const;
const EXTENSION = ".dat";
const WAIT_MS_MAX = 120_000;
const POLL_MS = 10;

/** The folders of each server by nominal size. They are stored once, for all rows and rounds. */
const folders = new WeakMap<Subject, Map<number, Folder>>();

export const CONSOLE: Suite = {
  deployment: singleServers({ hasConsole: true }),
  operations: [
    ...atTwoSizes({
      name: "console-first-screen",
      title: (size) => `Console: a first visit, from the sign-in to a list of ${size} buckets`,
      ...SCREENS,
      sizes: [10, 100],
      async prepare(session, size) {
        const names = await createBuckets(session, size);
        const browser = await openBrowser(session);
        return session.repeat(async () => {
          await using context = await browser.createBrowserContext();
          await untilShown(await enter(session, await context.newPage()), names);
        });
      },
    }),
    ...atTwoSizes({
      name: "console-folder",
      title: (size) => `Console: opening a folder of ${formatNumber(size)} files`,
      ...SCREENS,
      sizes: FILES,
      async prepare(session, size) {
        const { bucket } = await storeFolder(session, size);
        const page = await enter(session, await (await openBrowser(session)).newPage());
        return session.repeat(() => openFolder(session, page, bucket));
      },
    }),
    ...atTwoSizes({
      name: "console-search",
      title: (size) => `Console: opening it and finding the last of ${formatNumber(size)} files`,
      ...SCREENS,
      sizes: FILES,
      async prepare(session, size) {
        const { bucket, last } = await storeFolder(session, size);
        const page = await enter(session, await (await openBrowser(session)).newPage());
        return session.repeat(async () => {
          await openFolder(session, page, bucket);
          await page.focus(productOf(session).search);
          await page.keyboard.sendCharacter(last);
          await untilShown(page, [last + EXTENSION]);
        });
      },
    }),
  ],
};

async function storeFolder(session: Session, size: number): Promise<Folder> {
  const stored = folders.get(session.subject) ?? new Map<number, Folder>();
  folders.set(session.subject, stored);
  const found = stored.get(size);
  if (found !== undefined) return found;
  const last = `z${session.name()}`;
  await storeSmall(session, [...session.population(size), last].map((name) => name + EXTENSION));
  const folder = { bucket: session.bucket, last };
  stored.set(size, folder);
  return folder;
}

/** Loads Puppeteer on demand, so that the other rows do not need a browser. */
async function openBrowser({ cleanup }: Session): Promise<Browser> {
  await requireProgram("chromium");
  const { default: puppeteer } = await import("puppeteer-core");
  const { launchOptions } = await import("../../tests/support/clients/browser.ts");
  const options = launchOptions(["--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]);
  const defaultViewport = { width: 1280, height: 800 };
  return cleanup.use(
    await puppeteer.launch({ ...options, defaultViewport, networkEnabled: false }),
  );
}

/** Opens the console and signs in. */
async function enter(session: Session, page: Page): Promise<Page> {
  page.setDefaultTimeout(WAIT_MS_MAX);
  await page.goto(consoleUrl(session, "/"));
  await signIn(page, session.subject.credentials);
  await page.waitForFunction(`!document.querySelector("[type=password]")`, { polling: POLL_MS });
  return page;
}

/** Loads the console again at the bucket's address, and waits for the first files. */
async function openFolder(session: Session, page: Page, bucket: string): Promise<void> {
  await page.goto("about:blank");
  await page.goto(consoleUrl(session, productOf(session).bucketPath(bucket)));
  await untilShown(page, [EXTENSION]);
}

/** Waits until the page shows any of the strings. */
async function untilShown(page: Page, texts: readonly string[]): Promise<void> {
  const isShown = `new RegExp(${JSON.stringify(texts.map(RegExp.escape).join("|"))})` +
    ".test(document.body.innerText)";
  await page.waitForFunction(isShown, { polling: POLL_MS });
}

function consoleUrl({ subject }: Session, path: string): string {
  return `http://127.0.0.1:${subject.port + 1}${path}`;
}

function productOf({ subject }: Session): typeof ZS3 {
  return subject.name === "minio" ? MINIO : ZS3;
}
