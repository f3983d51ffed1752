// Tags: soak

/** A member browses photos and videos in Chromium, and in the soak tier also in Firefox. */

import { assert, assertEquals } from "@std/assert";
import { Buffer } from "node:buffer";
import { gzipSync } from "node:zlib";
import { AwsClient } from "aws4fetch";
import puppeteer, { type Page } from "puppeteer-core";
import { findViolations, isTooWide } from "../../console/access/axe.ts";
import { chromium, findFirefoxOptions, launchOptions } from "../../support/clients/browser.ts";
import { DESKTOP, PHONE, stepsOf } from "../../support/clients/console_visit.ts";
import { withPreview } from "../../support/clients/exif.ts";
import { runTool } from "../../support/clients/tools.ts";
import { HomeLine } from "../../support/copies/home_line.ts";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { Program, programCommand } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const BROWSERS = {
  Chromium: chromium && launchOptions(),
  ...IS_EXHAUSTIVE && { Firefox: findFirefoxOptions() },
};
const ROOT = { ZS3_ACCESS_KEY: "root", ZS3_SECRET_KEY: "root-secret" };
const ADMIN = new AwsClient({ accessKeyId: "root", secretAccessKey: "root-secret", service: "s3" });
const SECRET_KEY = "the-secret-key-of-ann";
const ORIENTATIONS = [1, 2, 3, 4, 5, 6, 7, 8];
const PHOTO_BYTES = 1e6;
const VIDEO_BYTES = 64e6;
/**
 * Two seconds of VP9 with the index at the end. After a black frame, the left is red and the rest
 * is green. As in a phone's portrait video, the header turns the picture clockwise.
 */
const VIDEO = new URL("../../fixtures/inputs/portrait.mp4", import.meta.url);
/** The colors of a tile's corners and of its center, which is white only in a preview. */
const FROM_PREVIEW = "f00 0f0 00f ff0 fff";
const FROM_PHOTO = "f00 0f0 00f ff0 000";

for (const [name, options] of Object.entries(BROWSERS)) {
  Deno.test(`console: photos in ${name}`, { ignore: !options }, async (t) => {
    const step = stepsOf(t);
    await using folder = await TempDir.make();
    await using browser = await puppeteer.launch({ ...options, defaultViewport: DESKTOP });
    const page = await browser.newPage();
    page.setDefaultTimeout(60_000);
    await writeFiles(page, folder.path);
    await using stack = new AsyncDisposableStack();
    const { url, s3Url, line, reads } = await startServer(folder.path, stack);
    const click = (selector) => page.locator(selector).click();
    const open = (path) =>
      page.evaluate((path) => location.hash = `#/objects/family/${path}`, path);
    const colorsOf = async (name) =>
      await (await page.waitForSelector(`.tiles [title="${name}"] img`)).evaluate(readColors);
    const countReads = (name) => reads.filter(({ pathname }) => pathname.endsWith(name)).length;

    await step("the list has icons and, on a phone, dates, and loads no worker", async () => {
      await page.goto(`${url}/#/objects/family/mixed/`);
      await page.locator("input").fill("phone");
      await page.locator("[type=password]").fill(SECRET_KEY);
      await page.keyboard.press("Enter");
      await page.waitForSelector("tbody a");
      const icons = await page.$$eval("tbody path", (all) => all.map((it) => it.outerHTML));
      assertEquals([new Set(icons).size, page.workers().length], [4, 0]);
      await page.setViewport({ width: PHONE.width, height: PHONE.height });
      assert((await page.$eval("tbody", (it) => it.innerText)).includes("14 Jul 2019"));
      await page.setViewport(DESKTOP);
    });

    await step("a video's tile shows a frame from a part of the file", async () => {
      line.conditions.bytesPerSecond = 5e6;
      await click('[aria-label="Show as a grid"]');
      assertEquals(await colorsOf("film.mp4"), "f00 f00 0f0 0f0 0f0");
      assert(line.down.bytes < VIDEO_BYTES / 2, `${line.down.bytes} bytes`);
    });

    await step("the grid can be sorted", async () => {
      for (const [order, first] of [["Largest first", "film.mp4"], ["Oldest first", "old.zip"]]) {
        await click('[aria-label^="Sort"]');
        await click(`.menu ::-p-text(${order})`);
        await page.waitForSelector(`.tiles li:first-child [title="${first}"]`);
      }
      if (name === "Chromium") assertEquals(await findViolations(page), []);
      assert(!await isTooWide(page));
    });

    await step("videos and PDFs open large, and stay out of the HTTP cache", async () => {
      await click('[title="film.mp4"]');
      await page.waitForFunction(`document.querySelector("video")?.clientWidth > 600`);
      await click('[aria-label="Next object"]');
      await page.waitForFunction(`document.querySelector(".preview iframe")?.clientHeight > 600`);
      assert(reads.every((it) => it.searchParams.get("response-cache-control") === "no-store"));
    });

    await step("a preview takes one short request, and is oriented like its photo", async () => {
      line.conditions.bytesPerSecond = Infinity;
      await page.evaluate(() => localStorage.removeItem("zs3-order"));
      await open("small/");
      const expected = await Promise.all(ORIENTATIONS.map((n) => colorsOf(`small${n}.jpg`)));
      assertEquals(new Set(expected).size, ORIENTATIONS.length);
      const before = line.down.bytes;
      await open("previews/");
      for (const n of ORIENTATIONS) {
        assertEquals(await colorsOf(`${n}.jpg`), expected[n - 1].replace(/000$/, "fff"), `${n}`);
        assertEquals(countReads(`/${n}.jpg`), 1);
      }
      assertEquals(await colorsOf("bars.jpg"), FROM_PREVIEW);
      assert(line.down.bytes - before < PHOTO_BYTES, `${line.down.bytes - before} bytes`);
    });

    await step("the photo replaces a missing, damaged, outdated or tiny preview", async () => {
      const body = gzipSync(Deno.readFileSync(`${folder.path}/unusable/missing.jpg`), { level: 0 });
      const headers = { "content-encoding": "gzip", "content-type": "image/jpeg" };
      const upload = await ADMIN.fetch(`${s3Url}/family/unusable/gzipped.jpg`, {
        method: "PUT",
        headers,
        body,
      });
      assertEquals([upload.status, await upload.text()], [200, ""]);
      await open("unusable/");
      for (const name of ["missing", "truncated", "garbled", "cropped", "rotated", "gzipped"]) {
        assertEquals(await colorsOf(`${name}.jpg`), FROM_PHOTO, name);
      }
      await until(async () => await colorsOf("tiny.jpg") === FROM_PHOTO);
    });

    await step("a reload downloads no picture again", async () => {
      const before = reads.length;
      await page.reload();
      for (const name of ["missing", "tiny"]) {
        assertEquals(await colorsOf(`${name}.jpg`), FROM_PHOTO);
      }
      await open("previews/");
      assertEquals(await colorsOf("bars.jpg"), FROM_PREVIEW);
      assertEquals(reads.length, before);
    });

    await step("a slow connection shows tiny previews, and pauses between photos", async () => {
      line.conditions.bytesPerSecond = PHOTO_BYTES;
      await open("slow/");
      const both = async () => [await colorsOf("a-slow.jpg"), await colorsOf("b-slow.jpg")].sort();
      await until(async () => (await both()).includes(FROM_PHOTO));
      assertEquals([await both(), countReads("slow.jpg")], [[FROM_PHOTO, FROM_PREVIEW], 3]);
    });

    await step("signing out discards the thumbnails", async () => {
      const src = await page.$eval(".tiles img", (it) => it.src);
      await click('[aria-label="Sign out"]');
      await page.waitForSelector(".sign-in");
      const isKept = (src) =>
        Object.assign(new Image(), { src }).decode().then(() => true, () => false);
      assertEquals(await page.evaluate(isKept, src), false);
      assertEquals(await page.evaluate("Object.keys(sessionStorage)"), []);
    });
  });
}

/** Serves `folder` to a member through a proxy, which records the reads and their preflights. */
async function startServer(folder: string, stack: AsyncDisposableStack) {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const { port } = listener.addr;
  const reads: URL[] = [];
  const line = stack.use(
    new HomeLine(`http://127.0.0.1:${port}`, {
      faultOf({ method, url }) {
        const isContent = method !== "HEAD" && !url.searchParams.has("tagging");
        if (isContent && /\.\w+$/.test(url.pathname)) reads.push(url);
      },
    }),
  );
  listener.close();
  const flags = [`--port=${port}`, "--console-port=0", `--server-url=${line.url}`];
  const environment = { ...ROOT, ZS3_BUCKETS: `family:dir=${folder}` };
  const program = stack.use(await Program.start({ flags, environment }));
  const [path, ...words] = programCommand();
  for (const command of ["user add ann --can-read=family", `key add ann phone ${SECRET_KEY}`]) {
    const all = [...words, ...command.split(" "), `--port=${port}`];
    await runTool({ path, version: "" }, all, { environment: ROOT });
  }
  return { url: /^ {2}console +(\S+)$/m.exec(program.stdout)[1], s3Url: program.url, line, reads };
}

async function writeFiles(page: Page, root: string): Promise<void> {
  const draw = async (...options) => Uint8Array.fromBase64(await page.evaluate(drawJpeg, options));
  const write = (path, bytes, size = PHOTO_BYTES) => {
    Deno.mkdirSync(`${root}/${path.split("/")[0]}`, { recursive: true });
    Deno.writeFileSync(`${root}/${path}`, Buffer.concat([bytes], Math.max(size, bytes.length)));
  };
  const photo = await draw(600, 400, "#000");
  const preview = await draw(512, 341, "#fff");
  for (const n of ORIENTATIONS) {
    write(`previews/${n}.jpg`, withPreview(photo, preview, n));
    // A small file is read whole, so the browser applies the orientation itself.
    write(`small/small${n}.jpg`, withPreview(photo, preview, n), 0);
  }
  const tiny = await draw(160, 107, "#fff");
  const previews = {
    "previews/bars": await draw(512, 384, "#fff", 21),
    "unusable/truncated": preview.subarray(0, -500),
    "unusable/garbled": preview.slice().fill(7, 2, -2),
    "unusable/cropped": await draw(512, 384, "#fff"),
    "unusable/rotated": await draw(341, 512, "#fff"),
    "unusable/tiny": tiny,
    "slow/a-slow": tiny,
    "slow/b-slow": tiny,
  };
  for (const [name, it] of Object.entries(previews)) write(`${name}.jpg`, withPreview(photo, it));
  write("unusable/missing.jpg", photo);

  const video = Buffer.from(Deno.readFileSync(VIDEO));
  const data = video.indexOf("mdat") - 4;
  const index = video.indexOf("moov") - 4;
  video.writeUInt32BE(VIDEO_BYTES - data, data);
  write("mixed/film.mp4", video.subarray(0, index), VIDEO_BYTES);
  Deno.writeFileSync(`${root}/mixed/film.mp4`, video.subarray(index), { append: true });
  for (const name of ["a.txt", "letter.pdf", "old.zip"]) write(`mixed/${name}`, Buffer.of(1), 0);
  const old = new Date(2019, 6, 14, 12);
  Deno.utimeSync(`${root}/mixed/old.zip`, old, old);
}

/** Runs in the page. Draws four colored quarters and a center, between optional black bars. */
function drawJpeg([width, height, center, bar = 0]): string {
  const canvas = Object.assign(document.createElement("canvas"), { width, height });
  const context = canvas.getContext("2d");
  for (const [at, color] of ["#f00", "#0f0", "#00f", "#ff0"].entries()) {
    context.fillStyle = color;
    context.fillRect(at % 2 * width / 2, at < 2 ? bar : height / 2, width / 2, height / 2 - bar);
  }
  context.fillStyle = center;
  context.fillRect(0.4 * width, 0.4 * height, 0.2 * width, 0.2 * height);
  return canvas.toDataURL("image/jpeg", 1).split(",")[1];
}

/** Runs in the page. Returns the colors of an image's corners and center. */
async function readColors(image): Promise<string> {
  await image.decode().catch(() => image.decode()); // A sharper thumbnail may replace the first.
  const context = new OffscreenCanvas(100, 100).getContext("2d");
  context.drawImage(image, 0, 0, 100, 100);
  return [[1, 1], [98, 1], [1, 98], [98, 98], [50, 50]].map(([x, y]) =>
    [...context.getImageData(x, y, 1, 1).data.slice(0, 3)].map((it) => it > 127 ? "f" : "0").join(
      "",
    )
  ).join(" ");
}
