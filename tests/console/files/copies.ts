/** Tests renaming, moving and copying, and that a move never loses an object. */

import {
  GetBucketPolicyCommand,
  GetObjectAclCommand,
  GetObjectCommand,
  PutBucketPolicyCommand,
} from "@aws-sdk/client-s3";
import { assertEquals } from "@std/assert";
import { withPublicFolder } from "../../../src/console/app/forms/public_folders.ts";
import { type FileVisit, MARKUP } from "./file_visit.ts";

const Bucket = "copies";

/** Answers a rename as a cluster does. */
export async function refuseRename(request): Promise<boolean> {
  if (request.method() !== "PUT" || !request.url().includes("?renameObject")) return false;
  const body = "<Error><Code>NotImplemented</Code></Error>";
  await request.respond({ status: 501, headers: { "access-control-allow-origin": "*" }, body });
  return true;
}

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

  await step("a folder is copied and deleted if the server cannot rename it", async () => {
    await using _ = await files.intercept(refuseRename);
    await moveTo("to/", "new");
    await files.seesRows("new/", "x");
    assertEquals(await files.keys("moves"), ["new/to/from/a", "new/to/from/b", "x"]);
  });

  await step("the objects move one by one if the user may not rename their folder", async () => {
    await using _ = await files.intercept(async (request) => {
      if (request.method() !== "PUT" || !request.url().includes("/?renameObject")) return false;
      const body = "<Error><Code>AccessDenied</Code></Error>";
      await request.respond({ status: 403, headers: { "access-control-allow-origin": "*" }, body });
      return true;
    });
    await moveTo("new/", "far");
    await files.seesRows("far/", "x");
    assertEquals(await files.keys("moves"), ["far/new/to/from/a", "far/new/to/from/b", "x"]);
  });

  await step("a source stays if its copy fails in the body of a 200 response", async () => {
    await using _ = await files.intercept(async (request) => {
      if (await refuseRename(request)) return true;
      if (request.method() !== "PUT") return;
      await visit.sees("0 of 1 object moved");
      const body = "<Error><Code>InternalError</Code><Message>The disk failed.</Message></Error>";
      await request.respond({ headers: { "access-control-allow-origin": "*" }, body });
      return true;
    });
    await moveTo("x", "to");
    await visit.sees("x: The disk failed.");
    await dismiss();
    assertEquals(await files.read("moves", "x"), "x");
  });

  await step("a source stays if it is overwritten after its copy", async () => {
    await using _ = await files.intercept(async (request) => {
      if (request.method() === "DELETE") await files.put("moves", "x", "newer");
      return await refuseRename(request);
    });
    await moveTo("x", "to");
    await visit.sees("x: The object was changed by another client");
    await dismiss();
    assertEquals([await files.read("moves", "x"), await files.read("moves", "to/x")], [
      "newer",
      "x",
    ]);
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

  await step("a rename asks about public names, and ends the access to the old one", async () => {
    await files.fill("shared", { "public/a": "a" });
    const other = withPublicFolder("", "shared", "public2/", true);
    const Policy = ["public/", "public/below/"]
      .reduce((policy, prefix) => withPublicFolder(policy, "shared", prefix, true), other);
    await client.send(new PutBucketPolicyCommand({ Bucket: "shared", Policy }));
    await files.open("objects/shared/", "shared");
    const renames = [
      ["public", "private", "source is public: shared/public/"],
      ["private", "public2", "destination is public: shared/public2/"],
    ];
    for (const [from, to, warning] of renames) {
      await visit.toggle(`Select ${from}/`);
      await visit.press("Rename");
      await visit.fill("New name", to);
      await confirm("Rename");
      await visit.sees(`The ${warning}.`);
      assertEquals(await files.keys("shared"), [`${from}/a`]);
      await confirm("Continue");
      await files.closed();
      await files.seesRows(`${to}/`);
      const { Policy } = await client.send(new GetBucketPolicyCommand({ Bucket: "shared" }));
      assertEquals(JSON.parse(Policy), JSON.parse(other));
    }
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
    await visit.sees("The destination may be public");
    assertEquals(await files.keys("patterns"), ["photo.raw"]);
    await confirm("Continue");
    await files.closed();
    await files.seesRows("photo.jpg");
  });
}
