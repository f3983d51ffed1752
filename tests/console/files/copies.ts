/** Tests renaming, moving and copying. */

import { GetObjectAclCommand, GetObjectCommand, PutBucketPolicyCommand } from "@aws-sdk/client-s3";
import { assertEquals } from "@std/assert";
import { type FileVisit, MARKUP } from "./file_visit.ts";

const Bucket = "copies";

export async function testCopies(files: FileVisit): Promise<void> {
  const { step, visit, page, client, confirm } = files;
  /** Enters the folder as a new one, or chooses the parent for "..". */
  const moveTo = async (name: string, folder: string) => {
    await visit.toggle(`Select ${name}`);
    await visit.press("Move");
    const button = folder === ".." ? "Parent folder" : "New folder";
    await page.locator(`dialog ::-p-aria([name="${button}"][role="button"])`).click();
    if (folder !== "..") await visit.fill("Name of the new folder", folder);
    await confirm("Move");
  };
  const dismiss = async () => {
    await confirm("Cancel");
    await files.closed();
  };
  await files.fill("other");
  await files.fill(Bucket, { "docs/": "", "docs/a b+ü.txt": "a", "docs/sub/b": "b" });
  const properties = { Metadata: { author: "Ann" }, Tagging: "k=v", ContentType: "text/x-note" };
  await files.put(Bucket, "note", "note", { ...properties, ACL: "public-read" });
  await files.open(`objects/${Bucket}/`, Bucket);

  await step("a file is renamed with the keyboard alone, and keeps its properties", async () => {
    await (await page.waitForSelector('[aria-label="Select docs/"]')).focus();
    await page.keyboard.press("ArrowDown");
    await page.keyboard.press("Space");
    await visit.sees("1 selected");
    await page.keyboard.down("Shift");
    for (let tabs = 0; await page.evaluate("document.activeElement.innerText") !== "Rename";) {
      assertEquals(++tabs < 20, true, "Rename is not reachable");
      await page.keyboard.press("Tab");
    }
    await page.keyboard.up("Shift");
    await page.keyboard.press("Enter");
    await page.waitForSelector("dialog input:focus");
    await page.keyboard.press("End");
    await page.keyboard.type(" 2\n");
    await files.seesRows("docs/", "note 2");
    await page.waitForSelector("main :focus");
    const target = { Bucket, Key: "note 2" };
    const { Body, Metadata, TagCount, ContentType } = await client.send(
      new GetObjectCommand(target),
    );
    const { Grants } = await client.send(new GetObjectAclCommand(target));
    assertEquals(
      [await Body.transformToString(), Metadata, TagCount, ContentType, Grants.length],
      ["note", { author: "Ann" }, 1, "text/x-note", 2],
    );
  });

  await step("the focus returns to an object's row when its details close", async () => {
    await visit.follow("note 2");
    await visit.sees("Metadata");
    await page.keyboard.press("Escape");
    await page.waitForSelector('tbody a[title="note 2"]:focus');
  });

  await step("a folder is renamed, and markup in its name stays text", async () => {
    await visit.toggle("Select docs/");
    await visit.press("Rename");
    await visit.fill("New name", "..");
    await confirm("Rename");
    await visit.sees("A browser cannot address");
    await visit.fill("New name", MARKUP);
    await confirm("Rename");
    await files.seesRows(`${MARKUP}/`, "note 2");
    const names = ["", "a b+ü.txt", "sub/b"].map((name) => `${MARKUP}/${name}`);
    assertEquals(await files.keys(Bucket), [...names, "note 2"]);
  });

  await step("a selection is copied to another bucket", async () => {
    const before = await files.contents(Bucket);
    await visit.toggle("Select all");
    await visit.press("Copy");
    await visit.press("Parent folder");
    await visit.press("other/");
    await confirm("Copy");
    await files.closed();
    await visit.sees("4 objects copied");
    assertEquals([await files.contents("other"), await files.contents(Bucket)], [before, before]);
    assertEquals(await page.$$eval("main img, .notices img", (images) => images.length), 0);
  });

  await files.fill("moves", { "from/a": "new", "from/b": "b", "to/from/a": "old", "x": "x" });
  await files.open("objects/moves/", "moves");

  await step("a folder cannot be moved into itself", async () => {
    await moveTo("from/", "from/inner");
    await visit.sees("A folder cannot be moved into itself.");
    await dismiss();
    await visit.press("Clear");
  });

  await step("a move asks before it merges folders, and a skipped source stays", async () => {
    const before = await files.contents("moves");
    await moveTo("from/", "to");
    await visit.sees("The destination already exists: moves/to/from/.");
    await page.keyboard.press("Escape");
    await visit.sees("Nothing was moved.");
    assertEquals(await files.contents("moves"), before);
    await confirm("Move");
    await confirm("Continue");
    await visit.sees("Versioning is not enabled in this bucket");
    await confirm("Skip");
    await visit.sees("1 object moved, 1 skipped");
    const expected = { "from/a": "new", "to/from/a": "old", "to/from/b": "b", "x": "x" };
    assertEquals(await files.contents("moves"), expected);
  });

  await step("a move replaces an object only when the user says so", async () => {
    await moveTo("from/", "to");
    await confirm("Continue");
    await confirm("Replace");
    await files.seesRows("to/", "x");
    assertEquals(await files.contents("moves"), { "to/from/a": "new", "to/from/b": "b", "x": "x" });
  });

  await step("a move that would overwrite one of its own sources is refused", async () => {
    const objects = { "a/a/f": "outer", "a/a/a/f": "inner" };
    await files.fill("nested", objects);
    await files.open("objects/nested/a/", "a");
    await moveTo("a/", "..");
    await visit.sees("a/a/f is both a source and a destination.");
    await dismiss();
    assertEquals(await files.contents("nested"), objects);
  });

  await step("a rename asks if a wildcard in the policy may make the new name public", async () => {
    await files.fill("patterns", { "photo.raw": "a" });
    const Resource = "arn:aws:s3:::patterns/*.jpg";
    const Statement = [{ Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource }];
    const Policy = JSON.stringify({ Version: "2012-10-17", Statement });
    await client.send(new PutBucketPolicyCommand({ Bucket: "patterns", Policy }));
    await files.open("objects/patterns/", "patterns");
    await visit.toggle("Select photo.raw");
    await visit.press("Rename");
    await visit.fill("New name", "photo.jpg");
    await confirm("Rename");
    await visit.sees("may be able to read patterns/photo.jpg");
    assertEquals(await files.keys("patterns"), ["photo.raw"]);
    await confirm("Continue");
    await files.closed();
    await files.seesRows("photo.jpg");
  });
}
