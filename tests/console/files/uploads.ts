/**
 * Tests that uploads replace nothing without consent, and that the upload panel counts correctly.
 */

import { HeadObjectCommand, ListMultipartUploadsCommand } from "@aws-sdk/client-s3";
import { assert, assertEquals } from "@std/assert";
import type { FileVisit } from "./file_visit.ts";

const Bucket = "uploads";
const QUESTION = "Replace the existing object?";

export async function testUploads(files: FileVisit): Promise<void> {
  const { step, visit, page, temp, confirm } = files;
  const upload = async (contents: Record<string, string>) => {
    const paths = Object.keys(contents).map((name) => `${temp.path}/${name}`);
    Object.values(contents).forEach((text, at) => Deno.writeTextFileSync(paths[at], text));
    await (await page.waitForSelector("input[aria-label=Files]")).uploadFile(...paths);
  };
  const finished = async (text: string) => {
    await page.waitForSelector('[aria-label="Close uploads"]');
    await visit.sees(text);
    // The panel closes by itself if every file was uploaded.
    await page.evaluate(`document.querySelector('[aria-label="Close uploads"]')?.click()`);
    await page.waitForSelector(".uploads", { hidden: true });
  };
  await files.fill(Bucket, { "a.txt": "old text", "b.txt": "old" });
  await files.open(`objects/${Bucket}/?key=a.txt`, Bucket);

  await step("an upload to a taken name can be skipped, or kept under another name", async () => {
    await upload({ "a.txt": "skipped" });
    await confirm("Skip");
    await finished("1 skipped");
    for (const text of ["second", "third"]) {
      await upload({ "a.txt": text });
      await confirm("Keep both");
      await finished("1 file uploaded");
    }
    assertEquals(await files.contents(Bucket), {
      "a.txt": "old text",
      "a (2).txt": "second",
      "a (3).txt": "third",
      "b.txt": "old",
    });
  });

  await step("Replace asks again if the object has changed, and updates the panel", async () => {
    await upload({ "a.txt": "new text" });
    await visit.sees("The existing object has 8 bytes");
    await files.put(Bucket, "a.txt", "from another client");
    await confirm("Replace");
    await visit.sees("The existing object has 19 bytes");
    assertEquals(await files.read(Bucket, "a.txt"), "from another client");
    await confirm("Replace");
    await page.waitForSelector("aside pre::-p-text(new text)");
    await finished("1 file uploaded");
  });

  await step("one answer resolves all conflicts of an upload", async () => {
    await upload({ "a.txt": "1", "b.txt": "2", "c.txt": "3" });
    await visit.toggle("Do the same for all other conflicts");
    await confirm("Replace");
    await finished("3 files uploaded");
    const { "a.txt": a, "b.txt": b, "c.txt": c } = await files.contents(Bucket);
    assertEquals([a, b, c], ["1", "2", "3"]);
    const head = await files.client.send(new HeadObjectCommand({ Bucket, Key: "a.txt" }));
    assertEquals([head.ContentType, head.CacheControl], ["text/plain", undefined]);
  });

  await step("a multipart upload does not replace an object that appears meanwhile", async () => {
    await using _ = await files.intercept(async (request) => {
      const isCompletion = request.method() === "POST" && request.url().includes("uploadId");
      if (isCompletion) await files.put(Bucket, "big.txt", "first");
    });
    await upload({ "big.txt": "x".repeat(17 * 2 ** 20) });
    await visit.sees(QUESTION);
    await page.keyboard.press("Escape");
    await finished("1 skipped");
    const { Uploads } = await files.client.send(new ListMultipartUploadsCommand({ Bucket }));
    assertEquals([await files.read(Bucket, "big.txt"), Uploads], ["first", undefined]);
  });

  await step("the panel shows true totals, and Cancel all stops the queue", async () => {
    // The first three files hold nearly all bytes. The requests of the others never finish.
    await using _ = await files.intercept((request) =>
      request.method() === "PUT" && request.url().includes("/small-")
    );
    const large = Array.from({ length: 3 }, (_, at) => [`large-${at}`, "x".repeat(100_000)]);
    const small = Array.from({ length: 37 }, (_, at) => [`small-${at}`, "x"]);
    await upload(Object.fromEntries([...large, ...small]));
    await visit.sees("3 of 40 files uploaded");
    await visit.sees("and 17 more to upload");
    const share = await page.$eval('[aria-label="All uploads"]', (bar) => bar.position);
    assert(share > 0 && share < 0.2, `the progress bar is at ${share}`);
    await visit.press("Cancel all");
    await visit.sees("3 files uploaded");
    await finished("37 canceled");
    assertEquals((await files.keys(Bucket)).filter((key) => key.startsWith("small-")), []);
  });
}
