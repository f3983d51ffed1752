/** Tests search, sorting, refresh, the total size, and the view at an earlier time. */

import {
  DeleteObjectCommand,
  HeadObjectCommand,
  PutBucketVersioningCommand,
} from "@aws-sdk/client-s3";
import { assertEquals } from "@std/assert";
import { until } from "../../support/until.ts";
import { type FileVisit, MARKUP } from "./file_visit.ts";

export async function testListings(files: FileVisit): Promise<void> {
  const { step, visit, page } = files;
  await files.fill("search", { "My Report.pdf": "123", "old/2020/report.txt": "45", "x": "6" });
  await files.open("objects/search/", "search");

  await step("search finds any part of a name in any case, optionally in subfolders", async () => {
    await visit.fill("Search by name", "REPO");
    await files.seesRows("My Report.pdf");
    await visit.toggle("In subfolders");
    await files.seesRows("My Report.pdf", "old/2020/report.txt");
    await visit.fill("Search by name", MARKUP);
    await visit.sees(`contains “${MARKUP}”`);
    await visit.fill("Search by name", "x");
    await visit.toggle("In subfolders");
    await files.seesRows("x");
  });

  await step("Refresh shows new objects, and Total size includes subfolders", async () => {
    await files.put("search", "xy", "7890");
    await visit.press("Refresh");
    await files.seesRows("x", "xy");
    await visit.press("More actions");
    await visit.press("Total size");
    await visit.sees("10 bytes in 4 objects.");
    await page.keyboard.press("Escape");
    await page.waitForSelector('[aria-label="More actions"]:focus');
  });

  for (const scan of ["search", "sort"]) {
    await step(`a ${scan} of a large folder shows its progress, and can be stopped`, async () => {
      const { promise: isReleased, resolve: release } = Promise.withResolvers();
      await using _ = await files.intercept(async (request) => {
        const { pathname, searchParams } = new URL(request.url());
        if (pathname !== `/large-${scan}`) return;
        const first = Number(searchParams.get("continuation-token") ?? 0);
        if (first > 0) await isReleased;
        const headers = { "access-control-allow-origin": "*" };
        await request.respond({ headers, body: listingFrom(first) });
        return true;
      });
      const progress = (count: number) =>
        scan === "search" ? `in the first ${count} names` : `the first ${count} entries by name`;
      await files.open(`objects/large-${scan}/`, `large-${scan}`);
      if (scan === "search") await visit.fill("Search by name", "Y-299");
      else await visit.press("Size");
      await visit.sees(progress(100));
      await visit.press("Stop");
      release();
      await visit.sees(progress(200));
      await visit.press("Continue");
      await page.waitForSelector("tbody tr:first-child ::-p-text(key-299)");
      await visit.seesNo("the first");
      if (scan === "sort") await visit.press("Name"); // The order stays for the next folder.
    });
  }

  await step("a refresh keeps the position in a large folder", async () => {
    let last = "last-1";
    await using _ = await files.intercept(async (request) => {
      const { pathname, searchParams } = new URL(request.url());
      if (pathname !== "/large-refresh") return;
      const body = listingFrom(Number(searchParams.get("continuation-token") ?? 0));
      const headers = { "access-control-allow-origin": "*" };
      await request.respond({ headers, body: body.replace("key-299", last) });
      return true;
    });
    await files.open("objects/large-refresh/", "large-refresh");
    await page.waitForFunction(`document.querySelector(".scroll")?.scrollBy(0, 2000),
      document.body.innerText.includes("last-1")`);
    last = "last-2";
    await visit.press("Refresh");
    await visit.sees(last);
  });

  await testHistory(files);
}

async function testHistory(files: FileVisit): Promise<void> {
  const { step, visit, page, client, put, confirm } = files;
  const Bucket = "history";
  await files.fill(Bucket);
  const VersioningConfiguration = { Status: "Enabled" };
  await client.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration }));
  const earlier = { "changed.txt": "first text", "deleted/a": "a", "same": "same" };
  for (const [key, body] of Object.entries(earlier)) await put(Bucket, key, body);
  const { LastModified: at } = await client.send(new HeadObjectCommand({ Bucket, Key: "same" }));
  await until(() => Date.now() > at.getTime() + 1000, "the next second");
  await put(Bucket, "changed.txt", "second text");
  await put(Bucket, "newer/b", "b");
  await client.send(new DeleteObjectCommand({ Bucket, Key: "deleted/a" }));

  await step("a versioned bucket is shown as it was at a chosen time", async () => {
    await page.emulateTimezone("Asia/Tokyo");
    await files.open(`objects/${Bucket}/`, Bucket);
    await visit.press("View at an earlier time");
    const local = new Date(at.getTime() + 9 * 3_600_000).toISOString().slice(0, 19);
    await page.locator("dialog input").fill(local);
    await confirm("View");
    await files.seesRows("deleted/", "changed.txt", "same");
    await visit.follow("deleted/");
    await files.seesRows("a");
    await page.locator(`.breadcrumbs a::-p-text(${Bucket})`).click();
    await visit.follow("changed.txt");
    await visit.sees("first text");
  });

  await step("one object, and then the whole bucket, is restored to that time", async () => {
    await visit.press("Restore");
    await confirm("Restore");
    await files.closed();
    const partly = { "changed.txt": "first text", "newer/b": "b", "same": "same" };
    assertEquals(await files.contents(Bucket), partly);
    await visit.press("Restore this bucket");
    await visit.toggle("Also delete objects that did not exist then");
    await confirm("Restore");
    await visit.sees("1 newer object deleted");
    assertEquals(await files.contents(Bucket), earlier);
    await visit.follow("Back to the present");
    await visit.sees("New folder");
  });
}

/** Returns one of three list pages, in which the sizes grow with the names. */
function listingFrom(first: number): string {
  const objects = Array.from({ length: 100 }, (_, at) => first + at).map((number) =>
    `<Contents><Key>key-${number}</Key><Size>${number}</Size><LastModified>2026-01-02</LastModified></Contents>`
  );
  const next = first < 200 ? `<NextContinuationToken>${first + 100}</NextContinuationToken>` : "";
  return `<ListBucketResult>${objects.join("")}${next}</ListBucketResult>`;
}
