/** Measures the console's grid of photos: its first screen, and the browser while it scrolls. */

import puppeteer, { type Page } from "puppeteer-core";
import { launchOptions } from "../tests/support/clients/browser.ts";
import { withPreview } from "../tests/support/clients/exif.ts";
import { BUILD_FLAGS } from "./harness/builds.ts";
import { delay } from "./harness/delay.ts";
import type { Sample } from "./harness/results.ts";
import type { Benchmark } from "./harness/run.ts";
import { signIn } from "./harness/sign_in.ts";
import { BUCKET, startZs3, type Subject } from "./harness/subject.ts";

const ORIGINALS = 4;
const SAMPLE_MS = 250;
const WAIT_MS_MAX = 120_000;
const DESKTOP = { width: 1280, height: 800 };
const PHONE = { width: 390, height: 780, isMobile: true, hasTouch: true };
/** A connection of 20 Mbit/s with a round trip of 50 ms. */
const MOBILE_LINE = { latency: 50, downloadThroughput: 2.5e6, uploadThroughput: 2.5e6 };
/** The time after a screen has filled during which further downloads still count. */
const AFTER_FILL_MS = 1000;

/** Draws a noisy JPEG in the browser. With a width of 4,000 pixels, it has almost 4 MB. */
const DRAW_PHOTO = `(async (hue, width, quality) => {
  const canvas = new OffscreenCanvas(width, width * 0.75);
  const context = canvas.getContext("2d");
  const image = context.createImageData(width, width * 0.75);
  for (let at = 0; at < image.data.length; at += 4) {
    const noise = Math.random() * 64;
    for (let n = 0; n < 3; n++) image.data[at + n] = 60 + (hue + n) % 4 * 40 + noise;
    image.data[at + 3] = 255;
  }
  context.putImageData(image, 0, 0);
  const reader = new FileReader();
  reader.readAsDataURL(await canvas.convertToBlob({ type: "image/jpeg", quality }));
  await new Promise((resolve) => reader.onload = resolve);
  return reader.result.split(",")[1];
})`;

/** Scrolls by a distance in each frame for a time, and returns the times between the frames. */
const SCROLL = `(async (pixels, durationMs) => {
  const frame = () => new Promise(requestAnimationFrame);
  const times = [];
  for (let start = await frame(), last = start; last - start < durationMs;) {
    document.querySelector(".scroll").scrollTop += pixels;
    const now = await frame();
    times.push(now - last);
    last = now;
  }
  return times;
})`;

const SHOW_GRID = `document.querySelector('[aria-label="Show as a grid"]').click()`;
const IS_FILLED = `document.querySelector(".tiles img") && !document.querySelector(".tiles .icon")`;

export const benchmark: Benchmark = {
  // Each of the `stops` scrolls through its share of the folder, and waits for the thumbnails.
  flags: { ...BUILD_FLAGS, rounds: 1, photos: 5000, stops: 16 },
  async measure(run): Promise<void> {
    const photos = run.flags.count("photos");
    const stops = run.flags.count("stops");
    const originals = await drawPhotos();
    run.details = { photoBytes: originals[0]?.length };
    await run.interleave(run.builds, async (build, dir) => {
      const { name } = build;
      writePhotos(dir, originals, photos);
      const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
      const { port } = listener.addr;
      listener.close();
      const flags = [`--buckets=${BUCKET}:dir=${dir}/photos`, `--console-port=${port}`];
      await using subject = await startZs3(name, [...build.command, ...flags], dir);
      const measurements = [
        ["scrolling", DESKTOP, (page: Page) => measureScrolling(page, photos, stops)],
        ["desktop", DESKTOP, (page: Page) => measureFirstScreen(page)],
        ["phone", PHONE, (page: Page) => measureFirstScreen(page, MOBILE_LINE)],
      ] as const;
      for (const [measurement, defaultViewport, measure] of measurements) {
        // With network events, the browser would retain the responses for its developer tools.
        const options = { ...launchOptions(), defaultViewport, networkEnabled: false };
        await using browser = await puppeteer.launch(options);
        const page = await browser.newPage();
        await openList(page, port, subject);
        run.report(name, measurement, await measure(page));
      }
    });
  },
};

async function openList(page: Page, port: number, { credentials }: Subject): Promise<void> {
  page.setDefaultTimeout(WAIT_MS_MAX);
  await page.goto(`http://127.0.0.1:${port}/#/objects/${BUCKET}/`);
  await signIn(page, credentials);
  await page.waitForSelector("tbody a");
}

async function measureFirstScreen(page: Page, line?: typeof MOBILE_LINE): Promise<Sample> {
  const session = await page.createCDPSession();
  let bytes = 0;
  session.on("Network.loadingFinished", ({ encodedDataLength }) => bytes += encodedDataLength);
  await session.send("Network.enable", { maxTotalBufferSize: 1, maxResourceBufferSize: 1 });
  if (line) await session.send("Network.emulateNetworkConditions", { offline: false, ...line });
  const startMs = performance.now();
  await page.evaluate(SHOW_GRID);
  await page.waitForFunction(IS_FILLED, { polling: "mutation" });
  const seconds = (performance.now() - startMs) / 1000;
  await delay(AFTER_FILL_MS);
  return { downloadedMb: bytes / 1e6, seconds };
}

async function measureScrolling(page: Page, photos: number, stops: number): Promise<Sample> {
  const session = await page.browser().target().createCDPSession();
  const readMb = async (): Promise<number> => {
    const { processInfo } = await session.send("SystemInfo.getProcessInfo");
    return processInfo.reduce((sum, { id }) => sum + proportionalMb(id), 0);
  };
  const listMb = await readMb();
  await page.evaluate(SHOW_GRID);
  const work = browse(page, photos / stops, stops);
  let peakMb = 0;
  while (!await Promise.race([work, delay(SAMPLE_MS)])) peakMb = Math.max(peakMb, await readMb());
  return { listMb, peakMb, finalMb: await readMb(), ...await work };
}

/** Returns photos of 12 megapixels, each with a preview of 512 pixels. */
async function drawPhotos(): Promise<Uint8Array[]> {
  await using browser = await puppeteer.launch(launchOptions());
  const page = await browser.newPage();
  const draw = async (...options: number[]) =>
    Uint8Array.fromBase64(await page.evaluate(`${DRAW_PHOTO}(${options})`) as string);
  return await Array.fromAsync(
    { length: ORIGINALS },
    async (_, hue) => withPreview(await draw(hue, 4000, 0.75), await draw(hue, 512, 0.6)),
  );
}

/** Fills the folder with hard links to the originals. */
function writePhotos(dir: string, originals: readonly Uint8Array[], count: number): void {
  Deno.mkdirSync(`${dir}/photos`, { recursive: true });
  originals.forEach((bytes, n) => Deno.writeFileSync(`${dir}/${n}.jpg`, bytes));
  for (let n = 0; n < count; n++) {
    Deno.linkSync(`${dir}/${n % ORIGINALS}.jpg`, `${dir}/photos/IMG_${10_000 + n}.jpg`);
  }
}

/** Flings past `step` photos, scrolls slowly while thumbnails load, and waits for them. */
async function browse(page: Page, step: number, stops: number): Promise<Record<string, number>> {
  const frames: number[] = [];
  let fillMs = 0;
  for (let stop = 0; stop < stops; stop++) {
    await page.waitForSelector(".tiles li");
    await page.evaluate(`{
      const { offsetWidth, offsetHeight } = document.querySelector(".tiles li");
      const scroller = document.querySelector(".scroll");
      scroller.scrollTop += ${step} / Math.floor(scroller.clientWidth / offsetWidth) * offsetHeight;
    }`);
    const startMs = performance.now();
    frames.push(...await page.evaluate(`${SCROLL}(4, 500)`) as number[]);
    await page.waitForFunction(IS_FILLED, { polling: 100 });
    fillMs += performance.now() - startMs;
  }
  frames.sort((a, b) => a - b);
  const percentile = (share: number): number => frames[Math.floor(frames.length * share)] ?? NaN;
  return { frameMs: percentile(0.5), frameP99Ms: percentile(0.99), screenMs: fillMs / stops };
}

/** Returns a process's memory, with each shared page divided among the processes that map it. */
function proportionalMb(pid: number): number {
  const kib = /^Pss:\s+(\d+) kB$/m.exec(Deno.readTextFileSync(`/proc/${pid}/smaps_rollup`))?.[1];
  return Number(kib) * 1024 / 1e6;
}
