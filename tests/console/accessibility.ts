/** Tests accessibility, small screens, and a folder with a million keys. */

import { CreateBucketCommand, PutObjectCommand } from "@aws-sdk/client-s3";
import { assert, assertEquals } from "@std/assert";
import { AwsClient } from "../support/aws_client.ts";
import { findAccessFaults } from "../support/access_faults.ts";
import { ConsoleVisit, DESKTOP, PHONE, stepsOf } from "../support/console_visit.ts";

const Bucket = "photos";
const PAGES = [
  "#/",
  `#/objects/${Bucket}/`,
  `#/objects/${Bucket}/?key=hello.txt`,
  `#/settings/${Bucket}`,
  "#/status",
  "#/users",
];
/** The page size of the mocked endless listing. */
const KEYS_PER_PAGE = 1000;
const DATE = "2026-01-02T03:04:05.000Z";

export async function checkAccessibility(t: Deno.TestContext): Promise<void> {
  const step = stepsOf(t);
  await using visit = await ConsoleVisit.start();
  const { page } = visit;
  using client = new AwsClient(visit.program);
  await client.send(new CreateBucketCommand({ Bucket }));
  await client.send(new PutObjectCommand({ Bucket, Key: "hello.txt", Body: "hello" }));

  await step("sign-in works with the keyboard alone", async () => {
    await page.goto(visit.url);
    assertEquals(await findAccessFaults(page), []);
    await page.waitForSelector("input:focus");
    await page.keyboard.type("minioadmin");
    await page.keyboard.press("Tab");
    await page.keyboard.type("minioadmin");
    await page.keyboard.press("Enter");
    await visit.sees(Bucket);
  });

  await step("a dialog focuses its field, and returns the focus when it closes", async () => {
    await visit.press("Create bucket");
    await page.waitForSelector("dialog input:focus");
    await page.keyboard.type("My Photos");
    assertEquals(await visit.valueOf("Name"), "My Photos");
    await page.keyboard.press("Escape");
    await page.waitForSelector("button:focus::-p-text(Create bucket)");
  });

  await step("opening a bucket moves the focus to the title of the screen", async () => {
    await page.focus("tbody a");
    await page.keyboard.press("Enter");
    await page.waitForSelector(`h1:focus::-p-text(${Bucket})`);
  });

  for (const [form, viewport] of Object.entries({ DESKTOP, PHONE })) {
    for (const scheme of ["light", "dark"]) {
      await step(`every screen is accessible: ${form.toLowerCase()}, ${scheme}`, async () => {
        await page.setViewport(viewport);
        await page.emulateMediaFeatures([
          { name: "prefers-color-scheme", value: scheme },
          { name: "prefers-reduced-motion", value: "reduce" },
        ]);
        for (const hash of PAGES) {
          await visit.open(hash);
          await page.waitForSelector("main h1, main h2");
          assertEquals(await findAccessFaults(page), [], hash);
          const isTooWide = await page.evaluate("document.body.scrollWidth > innerWidth");
          assertEquals(isTooWide, false, hash);
        }
      });
    }
  }

  await step("a huge folder renders only the visible rows", async () => {
    await page.setViewport(DESKTOP);
    await page.setRequestInterception(true);
    page.on("request", (request) => {
      const { searchParams, pathname } = new URL(request.url());
      if (pathname !== "/endless" || !searchParams.has("list-type")) return void request.continue();
      const first = Number(searchParams.get("continuation-token") ?? 0);
      const headers = { "access-control-allow-origin": "*" };
      return void request.respond({
        headers,
        contentType: "application/xml",
        body: listingFrom(first),
      });
    });
    await visit.open("#/objects/endless/");
    await visit.sees("key-0000000");
    for (let last = KEYS_PER_PAGE - 1; last < 20 * KEYS_PER_PAGE; last += KEYS_PER_PAGE) {
      const key = `key-${String(last).padStart(7, "0")}`;
      // Scroll again on each poll, because the list keeps growing.
      await page.waitForFunction(`(() => {
        document.querySelector(".scroll").scrollTop = 1e9;
        return document.body.innerText.includes("${key}");
      })()`);
    }
    const rows = await page.evaluate("document.querySelectorAll('tbody tr').length") as number;
    assert(rows < 100, `${rows} rows`);
  });

  assertEquals(visit.faults, []);
}

function listingFrom(first: number): string {
  const keys = Array.from({ length: KEYS_PER_PAGE }, (_, at) => {
    const key = `key-${String(first + at).padStart(7, "0")}`;
    return `<Contents><Key>${key}</Key><Size>1</Size><LastModified>${DATE}</LastModified></Contents>`;
  });
  const next = `<NextContinuationToken>${first + KEYS_PER_PAGE}</NextContinuationToken>`;
  return `<ListBucketResult>${keys.join("")}${next}</ListBucketResult>`;
}
