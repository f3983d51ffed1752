/** Does the console's everyday tasks with the keyboard alone, and checks where the focus goes. */

import { GetObjectTaggingCommand, ListObjectsV2Command } from "@aws-sdk/client-s3";
import { assert, assertEquals } from "@std/assert";
import type { AwsClient } from "../../support/clients/aws_client.ts";
import { type ConsoleVisit, stepsOf } from "../../support/clients/console_visit.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { keyboardUser } from "./keyboard_user.ts";

const Bucket = "my-photos";
const KEYS_PER_PAGE = 1000;

/** Starts on the sign-in screen, and ends there. */
export async function testKeyboard(t: Deno.TestContext, visit: ConsoleVisit, client: AwsClient) {
  const step = stepsOf(t);
  const { page } = visit;
  const { type, press, isOn, tabTo, activate } = keyboardUser(page);
  const keys = async () =>
    (await client.send(new ListObjectsV2Command({ Bucket }))).Contents.map(({ Key }) => Key);
  await using temp = await TempDir.make();
  const files = ["a", "b", "c"].map((name) => `${temp.path}/${name}.txt`);
  for (const file of files) await Deno.writeTextFile(file, "hello");
  const upload = async (paths: string[]) => {
    const chooser = page.waitForFileChooser();
    await activate("Upload", "back");
    await (await chooser).accept(paths);
  };

  await step("signing in leads to the title of the first screen", async () => {
    await isOn("User name or access key");
    await type("minioadmin");
    await press("Tab");
    await type("minioadmin\n");
    await isOn("Buckets");
  });

  await step("a dialog focuses its field, and Escape returns the focus", async () => {
    await activate("Create bucket");
    await isOn("Name");
    await type("My Photos");
    assertEquals(await page.$eval("dialog input", ({ value }) => value), "My Photos");
    await press("Escape");
    await isOn("Create bucket");
    await press("Enter");
    await isOn("Name");
    await type(`${Bucket}\n`);
    await isOn(Bucket);
  });

  await step("files are uploaded, and a conflict is answered", async () => {
    await tabTo("Search by name");
    await upload(files);
    await visit.sees("3 entries");
    await upload(files.slice(0, 1));
    await isOn("Skip");
    await press("Enter");
    await isOn("Upload");
    await visit.sees("1 skipped");
    await activate("Close uploads");
    await isOn("a.txt");
  });

  await step("the details open from a row, and Escape returns to it", async () => {
    await press("ArrowDown", "Enter");
    await page.waitForSelector("aside h2:focus");
    await visit.sees("No tags");
    await activate("Edit tags");
    await isOn("Name 1");
    await type("album");
    await press("Tab");
    await type("summer\n");
    await isOn("Edit tags");
    const { TagSet } = await client.send(new GetObjectTaggingCommand({ Bucket, Key: "b.txt" }));
    assertEquals(TagSet, [{ Key: "album", Value: "summer" }]);
    await activate("Share", "back");
    await isOn("Expires after");
    await press("Escape");
    await isOn("Share");
    await press("Escape");
    await page.waitForSelector("tbody a[title='b.txt']:focus");
  });

  await step("after a row is deleted, the next row has the focus", async () => {
    await press("Space");
    await activate("Delete", "back");
    await isOn("Cancel");
    await activate("Delete");
    await isOn("c.txt");
    assertEquals(await keys(), ["a.txt", "c.txt"]);
  });

  await step("typing replaces the old name in the rename dialog", async () => {
    await press("Space");
    await activate("Rename", "back");
    await isOn("New name");
    await type("d.txt\n");
    await isOn("d.txt");
    await press("Space");
    await activate("Move", "back");
    await isOn("Move");
    await activate("New folder", "back");
    await isOn("Name of the new folder");
    await type("trip\n");
    await visit.seesNo("d.txt");
    assertEquals(await keys(), ["a.txt", "trip/d.txt"]);
  });

  await step("a search finds a folder, and opening it focuses its title", async () => {
    await press("/");
    await isOn("Search by name");
    await type("RI");
    await visit.sees("1 entry");
    await activate("trip/");
    await isOn("trip");
  });

  await step("a menu follows the arrow keys, and closes when the focus leaves", async () => {
    await activate("More actions");
    await isOn("Download as ZIP");
    await press("ArrowUp");
    await isOn("Erase the past…");
    await press("Escape");
    await isOn("More actions");
    await press("Enter", "End", "Tab");
    await isOn("Bucket settings");
    assertEquals(await page.$(":popover-open"), null);
    await activate("More actions", "back");
    await press("ArrowDown", "Enter");
    await visit.sees("5 bytes in 1 object.");
    await press("Enter");
    await isOn("More actions");
  });

  await step("a rule is added and removed through nested dialogs", async () => {
    await activate("Bucket settings");
    await isOn("Settings");
    await visit.sees("No rules");
    await activate("ChangeLifecycle");
    await activate("Add a rule");
    await isOn("Delete objects after days");
    await activate("Add rule");
    await isOn("Cancel");
    await press("Escape");
    await isOn("Delete objects after days");
    await press("Enter");
    await isOn("Cancel");
    // The wait starts first, because a notice disappears after a few seconds.
    await visit.sees("old enough");
    await Promise.all([page.waitForSelector("dialog .notice"), activate("Save this rule")]);
    await page.waitForSelector("dialog .rules li");
    await page.waitForSelector("dialog dialog", { hidden: true });
    await press("Escape");
    await isOn("ChangeLifecycle");
    // Without a field or a footer, the title has the focus, so that Space removes nothing.
    await press("Enter");
    await isOn("Lifecycle");
    await visit.idle();
    await activate("Remove: Objects after 30 days");
    await visit.sees("No rules");
    await isOn("Lifecycle");
    await press("Escape");
  });

  await step("a link in the navigation moves the focus to the new title", async () => {
    await activate("Buckets", "back");
    await page.waitForSelector("h1:focus::-p-text(Buckets)");
    await activate("Status", "back");
    await page.waitForSelector("h1:focus::-p-text(Status)");
  });

  await step("every row of a huge folder is reachable, and Tab leaves the list", async () => {
    page.on("request", answerEndlessListing);
    await page.setRequestInterception(true);
    await visit.open("#/objects/endless/");
    await visit.sees(keyAt(0));
    await tabTo(keyAt(0));
    // The console loads ten pages in a batch, so that it can sort their names.
    for (let count = 10 * KEYS_PER_PAGE; count <= 12 * KEYS_PER_PAGE; count += KEYS_PER_PAGE) {
      await visit.sees(`The first ${count.toLocaleString("en")} entries`);
      await press("End");
      await isOn(keyAt(count - 1));
    }
    const rows = await page.$$eval("tbody tr", (rows) => rows.length);
    assert(rows < 100, `${rows} rows`);
    assertEquals(await page.$$eval("tbody [tabindex='0']", (stops) => stops.length), 2);
    await press("Home");
    await isOn(keyAt(0));
    await press("PageDown");
    await page.waitForSelector("tbody tr:nth-child(n + 10) a:focus");
    await press("ArrowUp", "PageUp", "ArrowDown");
    await isOn(keyAt(1));
    await page.setRequestInterception(false);
    page.off("request", answerEndlessListing);
  });

  await step("signing out leads to the first field", async () => {
    await activate("Sign out", "back");
    await page.waitForSelector(".sign-in input:focus");
  });
}

function keyAt(index: number): string {
  return `key-${String(index).padStart(7, "0")}`;
}

function answerEndlessListing(request): void {
  if (request.interceptResolutionState().action === "disabled") return;
  const { searchParams, pathname } = new URL(request.url());
  if (pathname !== "/endless" || !searchParams.has("list-type")) {
    request.continue();
    return;
  }
  const first = Number(searchParams.get("continuation-token") ?? 0);
  const details = "<Size>1</Size><LastModified>2026-01-02T03:04:05.000Z</LastModified>";
  const keys = Array.from(
    { length: KEYS_PER_PAGE },
    (_, at) => `<Contents><Key>${keyAt(first + at)}</Key>${details}</Contents>`,
  );
  const next = `<NextContinuationToken>${first + KEYS_PER_PAGE}</NextContinuationToken>`;
  request.respond({
    headers: { "access-control-allow-origin": "*" },
    contentType: "application/xml",
    body: `<ListBucketResult>${keys.join("")}${next}</ListBucketResult>`,
  });
}
