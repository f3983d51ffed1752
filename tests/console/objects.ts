/** Tests everyday bucket and object operations, starting from an empty server. */

import {
  DeleteObjectCommand,
  GetObjectAclCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
} from "@aws-sdk/client-s3";
import { assert, assertEquals, assertMatch } from "@std/assert";
import { existsSync } from "node:fs";
import { AwsClient } from "../support/clients/aws_client.ts";
import { ConsoleVisit, DESKTOP, stepsOf } from "../support/clients/console_visit.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

const Bucket = "photos";
const BIG_BYTES = 40 * 1024 * 1024;

export async function useObjects(t: Deno.TestContext): Promise<void> {
  const step = stepsOf(t);
  await using temp = await TempDir.make();
  await using visit = await ConsoleVisit.start({ watchesNetwork: true });
  const { page, program } = visit;
  using client = new AwsClient(program);
  const keys = async () => {
    const { Contents = [] } = await client.send(new ListObjectsV2Command({ Bucket }));
    return Contents.map(({ Key }) => Key);
  };

  await step("the S3 endpoint redirects a browser to the console", async () => {
    await page.goto(program.url);
    assertEquals(page.url(), `${visit.url}/`);
  });

  await step("wrong credentials show an error message", async () => {
    await visit.fill("User name or access key", "minioadmin");
    await visit.fill("Password or secret key", "wrong");
    await visit.press("Sign in");
    await visit.sees("The name or password is wrong.");
  });

  await step("a new user creates a bucket and uploads a file", async () => {
    await visit.signIn();
    await visit.sees("No buckets yet");
    await visit.press("Create bucket");
    await visit.fill("Name", Bucket);
    await visit.press("Create");
    await visit.sees("This bucket is empty");
    await Deno.writeTextFile(`${temp.path}/hello.txt`, "hello, world");
    await upload(`${temp.path}/hello.txt`);
    await visit.sees("1 file uploaded");
    assertEquals(await Deno.readTextFile(`${program.dataDir}/photos/hello.txt`), "hello, world");
  });

  await step("a dropped folder is uploaded recursively", async () => {
    await Deno.mkdir(`${temp.path}/holiday/greece`, { recursive: true });
    await Deno.writeTextFile(`${temp.path}/holiday/plan.md`, "# Greece");
    await Deno.writeTextFile(`${temp.path}/holiday/greece/a b+c&ü.txt`, "x");
    const data = { items: [], files: [`${temp.path}/holiday`], dragOperationsMask: 1 };
    const at = { x: 640, y: 400 };
    await page.mouse.dragEnter(at, data);
    await page.mouse.dragOver(at, data);
    await page.mouse.drop(at, data);
    await visit.sees("holiday/");
    await visit.sees("files uploaded");
    await until(async () => (await keys()).length === 3, "the uploads");
    assertEquals(await keys(), ["hello.txt", "holiday/greece/a b+c&ü.txt", "holiday/plan.md"]);
  });

  await step("a folder can be shared", async () => {
    await visit.follow("holiday/");
    // The list of uploads has the same names, but not as links.
    await page.waitForSelector('::-p-aria([name="plan.md"][role="link"])');
    await visit.press("More actions");
    await visit.press("Share");
    await visit.sees(`can read everything in ${Bucket}/holiday/`);
    const link = await visit.valueOf("Link");
    assertMatch(await (await fetch(link)).text(), /href="\.\/plan\.md"/);
    assertEquals(await (await fetch(`${link}greece/a%20b+c&ü.txt`)).text(), "x");
    await page.keyboard.press("Escape");
    await page.goBack();
    await page.waitForSelector('::-p-aria([name="hello.txt"][role="link"])');
  });

  await step("a large upload can be paused and resumed", async () => {
    const network = await page.createCDPSession();
    const speed = (bytesPerSecond: number) =>
      network.send("Network.emulateNetworkConditions", {
        offline: false,
        latency: 0,
        downloadThroughput: -1,
        uploadThroughput: bytesPerSecond,
      });
    const file = await Deno.create(`${temp.path}/big.bin`);
    await file.truncate(BIG_BYTES);
    file.close();
    // Throttle the upload, so that it is still running at the click even on a busy machine.
    await speed(1024 * 1024);
    await upload(`${temp.path}/big.bin`);
    await visit.sees(" MB of ");
    await visit.press("Pause big.bin");
    await visit.sees("Paused at");
    assertEquals((await keys()).includes("big.bin"), false);
    await speed(-1);
    await visit.press("Resume big.bin");
    await visit.sees("big.bin\n\t");
    const { ContentLength, ETag } = await client.send(
      new HeadObjectCommand({ Bucket, Key: "big.bin" }),
    );
    assertEquals(ContentLength, BIG_BYTES);
    assertMatch(ETag ?? "", /-5"$/);
  });

  await step("a text object can be previewed and shared", async () => {
    await visit.follow("hello.txt");
    await visit.sees("hello, world");
    await visit.sees("12 bytes");
    await visit.press("Share");
    const shared = await fetch(await visit.valueOf("Link"));
    assertEquals([shared.status, await shared.text()], [200, "hello, world"]);
    await visit.choose("Expires after", "31536000");
    await until(async () => (await visit.valueOf("Link")).includes("/_zs3/share/"), "a long link");
    assertEquals(await (await fetch(await visit.valueOf("Link"))).text(), "hello, world");
    await page.keyboard.press("Escape");
  });

  await step("tags and metadata can be edited", async () => {
    await visit.press("Edit tags");
    await visit.fill("Name 1", "topic");
    await visit.fill("Value 1", "first steps");
    await visit.press("Save");
    await visit.sees("first steps");
    await visit.press("Edit metadata");
    await visit.press("Add another");
    await visit.fill("Name 2", "author");
    await visit.fill("Value 2", "Zoë");
    await visit.press("Save");
    await visit.sees("Zoë");
    const { Metadata, TagCount } = await client.send(
      new GetObjectCommand({ Bucket, Key: "hello.txt" }),
    );
    // The server returns non-ASCII metadata as an RFC 2047 encoded word.
    assertEquals([Metadata?.["author"], TagCount], ["=?UTF-8?Q?Zo=C3=AB?=", 1]);
  });

  await step("the console adds no Cache-Control to an upload or an edited object", async () => {
    for (const Key of ["hello.txt", "big.bin"]) {
      const { CacheControl } = await client.send(new HeadObjectCommand({ Bucket, Key }));
      assertEquals(CacheControl, undefined, Key);
    }
  });

  await step("editing metadata preserves the other headers, the ACL and the key", async () => {
    const target = { Bucket, Key: "page.bin" };
    const properties = {
      CacheControl: "max-age=60",
      ContentEncoding: "br",
      ContentDisposition: 'attachment; filename="a b.bin"',
      ContentLanguage: "de",
      Expires: new Date("2040-01-01"),
      StorageClass: "STANDARD_IA",
      WebsiteRedirectLocation: "/elsewhere",
      ServerSideEncryption: "aws:kms",
    };
    await client.send(
      new PutObjectCommand({ ...target, ...properties, Body: "x", ACL: "public-read" }),
    );
    const describe = async () => {
      const head = await client.send(new HeadObjectCommand(target));
      const { Grants } = await client.send(new GetObjectAclCommand(target));
      return [[...Object.keys(properties), "SSEKMSKeyId"].map((name) => head[name]), Grants];
    };
    const before = await describe();
    await visit.open("#/objects/photos/?key=page.bin");
    await visit.seesNo("Zoë");
    await visit.press("Edit metadata");
    await visit.press("Add another");
    await visit.fill("Name 2", "editor");
    await visit.fill("Value 2", "Yann");
    await visit.press("Save");
    await visit.sees("Yann");
    const after = await describe();
    await client.send(new DeleteObjectCommand(target));
    assertEquals(after, before);
  });

  await step("search filters by name", async () => {
    await visit.open("#/objects/photos/");
    await page.mouse.move(0, 0);
    await page.waitForSelector(".uploads", { hidden: true }); // The finished uploads go away.
    await visit.fill("Search by name", "hol");
    await visit.seesNo("hello.txt");
    await visit.sees("holiday/");
  });

  await step("Enter moves the focus to the results of the search that was just typed", async () => {
    await page.keyboard.press("Backspace");
    await page.keyboard.press("Backspace");
    await page.keyboard.type("ello\n");
    await page.waitForSelector("tbody a[title='hello.txt']:focus");
  });

  await step("a folder and a file are selected and deleted", async () => {
    // A private directory would outlive its last file. A cluster has no directories.
    const directory = `${program.dataDir}/${Bucket}/holiday`;
    if (existsSync(directory) && Deno.build.os !== "windows") Deno.chmodSync(directory, 0o700);
    await visit.open("#/objects/photos/");
    await page.reload();
    await visit.toggle("Select holiday/");
    await visit.toggle("Select big.bin");
    await visit.press("Delete");
    await visit.sees("Delete 2 entries?");
    await page.locator("dialog button.danger").click();
    await visit.seesNo("holiday/");
    assertMatch(
      await page.locator(".notice").map((it) => it.innerText).wait(),
      /^Deleted \d+ objects/,
    );
    assertEquals(await keys(), ["hello.txt"]);
    assertEquals(existsSync(directory), false);
  });

  await step("on a phone, the uploads cover no row, and Sign out is whole", async () => {
    const boxOf = (selector: string) =>
      page.$eval(selector, (it) => it.getBoundingClientRect().toJSON());
    Deno.writeTextFileSync(`${temp.path}/phone.txt`, "a");
    await upload(`${temp.path}/phone.txt`);
    await page.locator(".uploads button").wait();
    await page.focus(".uploads button"); // The focus keeps the finished uploads on the screen.
    await visit.sees("2 entries");
    for (const width of [390, 320]) {
      await page.setViewport({ width, height: 640 });
      assert((await boxOf(".content")).bottom <= (await boxOf(".uploads")).top);
      assert((await boxOf('[aria-label="Sign out"]')).right <= width);
    }
    await page.setViewport(DESKTOP);
  });

  await step("signing out discards the credentials", async () => {
    await visit.press("Sign out");
    await visit.sees("Sign in to zs3");
    assertEquals(await page.evaluate("sessionStorage.length"), 0);
  });

  assertEquals(visit.faults, []);

  async function upload(path: string): Promise<void> {
    const input = await page.waitForSelector("input[type=file][aria-label=Files]");
    await (input as unknown as { uploadFile(path: string): Promise<void> }).uploadFile(path);
  }
}
