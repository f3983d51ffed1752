/** Tests ZIP downloads, and reads the files with Python's `zipfile`. */

import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { HeadObjectCommand, PutBucketPolicyCommand } from "@aws-sdk/client-s3";
import { assertEquals, assertStringIncludes } from "@std/assert";
import { existsSync, readFileSync, statSync } from "node:fs";
import { findTool, runTool } from "../../support/clients/tools.ts";
import { untilFinished } from "../../support/until.ts";
import { type FileVisit, MARKUP } from "./file_visit.ts";

const python = findTool("python3");
/** Verifies all checksums, and prints each entry's text, or its size if it is large. */
const READ_ZIP = `import json, sys, zipfile
z = zipfile.ZipFile(sys.argv[1])
assert z.testzip() is None
print(json.dumps({i.filename: z.read(i).decode() if i.file_size < 1e6 else i.file_size for i in z.infolist()}))`;
/** More than both the 32-bit fields of ZIP and one CopyObject request allow. */
const HUGE_BYTES = 5 * 2 ** 30 + 1;

export async function testZips(files: FileVisit): Promise<void> {
  if (python === undefined) return;
  const { step, visit, page, temp, client } = files;
  const session = await page.createCDPSession();
  await session.send("Browser.setDownloadBehavior", { behavior: "allow", downloadPath: temp.path });
  const downloaded = async (name: string) => {
    const path = `${temp.path}/${name}`;
    const partialBytes = () => statSync(`${path}.crdownload`, { throwIfNoEntry: false })?.size ?? 0;
    await untilFinished(() => existsSync(path), partialBytes, `the download of ${name}`);
    const { stdout } = await runTool(python, ["-c", READ_ZIP, path]);
    await Deno.remove(path);
    return JSON.parse(stdout);
  };
  const Bucket = "zips";
  const objects = { "empty/": "", "sub/a b+ü%.txt": "a", [MARKUP]: "markup", "none": "" };
  const inFolder = Object.entries(objects).map(([key, body]) => [`trip's/${key}`, body]);
  await files.fill(Bucket, { ...Object.fromEntries(inFolder), "secret": "s", "top": "t" });

  await step("a folder is downloaded as a ZIP file", async () => {
    await files.open(`objects/${Bucket}/trip's/`, "trip");
    assertEquals(await page.evaluate("isSecureContext"), false);
    await visit.press("More actions");
    await visit.press("Download as ZIP");
    assertEquals(await downloaded("trip's.zip"), objects);
  });

  await step("no entry of a ZIP file can leave its folder", async () => {
    await files.fill("names", { "/root": "1", "..\\..\\up": "2", "C:/drive": "3", ".. /up": "4" });
    await files.open("objects/names/", "names");
    await visit.toggle("Select all");
    await visit.press("Download ZIP");
    const expected = { "_/root": "1", ".._.._up": "2", "C_/drive": "3", "_/up": "4" };
    assertEquals(await downloaded("names.zip"), expected);
  });

  if (IS_EXHAUSTIVE) await testHugeObject(files, downloaded);

  await step("a ZIP file omits and names the objects that the user may not read", async () => {
    const allow = (Action: string, path: string) => ({
      Effect: "Allow",
      Principal: "*",
      Action,
      Resource: `arn:aws:s3:::${Bucket}${path}`,
    });
    const Statement = [allow("s3:ListBucket", ""), allow("s3:GetObject", "/top")];
    const Policy = JSON.stringify({ Version: "2012-10-17", Statement });
    await client.send(new PutBucketPolicyCommand({ Bucket, Policy }));
    await visit.press("Sign out");
    await visit.sees("Sign in to zs3");
    await visit.signIn("guest", "guest-secret", files.url);
    await files.open(`objects/${Bucket}/`, Bucket);
    await visit.toggle("Select secret");
    await visit.toggle("Select top");
    await visit.press("Download ZIP");
    const { "_MISSING_FILES.txt": missing, ...rest } = await downloaded("zips.zip");
    assertEquals(rest, { top: "t" });
    assertStringIncludes(missing, '"secret": AccessDenied');
  });
}

async function testHugeObject(files: FileVisit, downloaded: (name: string) => Promise<unknown>) {
  const { step, visit, client } = files;
  const Bucket = "huge";
  await files.fill(Bucket, { "z.txt": "after the large entry" });
  const path = `${visit.program.dataDir}/${Bucket}/huge.bin`;
  await Deno.writeTextFile(path, "");
  await Deno.truncate(path, HUGE_BYTES);
  await client.send(new HeadObjectCommand({ Bucket, Key: "huge.bin" }));
  await files.open(`objects/${Bucket}/`, Bucket);

  await step("a ZIP file of 5 GiB is streamed with bounded memory", async () => {
    await visit.toggle("Select all");
    await visit.press("Download ZIP");
    const expected = { "huge.bin": HUGE_BYTES, "z.txt": "after the large entry" };
    assertEquals(await downloaded("huge.zip"), expected);
    const status = await Deno.readTextFile(`/proc/${visit.program.pid}/status`);
    const peakKib = Number(/VmHWM:\s*(\d+)/.exec(status)[1]);
    assertEquals(peakKib < 600 * 1024, true, `the server used ${peakKib} KiB`);
  });

  await step("an object of more than 5 GiB is copied", async () => {
    await visit.toggle("Select z.txt");
    await visit.press("Copy");
    await visit.press("New folder");
    await visit.fill("Name of the new folder", "copy");
    await files.confirm("Copy");
    // An idle server also writes a little, so only large steps count as progress.
    const writtenSteps = () => {
      const io = readFileSync(`/proc/${visit.program.pid}/io`, "utf8");
      return Math.floor(Number(/wchar: (\d+)/.exec(io)[1]) / 2 ** 26);
    };
    const copy = path.replace("huge.bin", "copy/huge.bin");
    await untilFinished(() => existsSync(copy), writtenSteps, "the copy");
    await files.seesRows("copy/", "huge.bin", "z.txt");
    const { ContentLength } = await client.send(
      new HeadObjectCommand({ Bucket, Key: "copy/huge.bin" }),
    );
    assertEquals(ContentLength, HUGE_BYTES);
  });
}
