/** Finds, previews and restores earlier states that only a mirror or MinIO has. */

import { existsSync } from "node:fs";
import { assert, assertEquals, assertMatch } from "@std/assert";
import { reportProblems } from "../../../src/base/problem.ts";
import { DESKTOP, PHONE } from "../../support/clients/console_visit.ts";
import { createRemoteBucket, findTarget } from "../../support/copies/remote_targets.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { until } from "../../support/until.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { clientOf } from "../../support/copies/whole_server.ts";
import { type FileVisit, MARKUP, ROOT } from "./file_visit.ts";
import { fillHousehold, testHousehold } from "./household.ts";

const startMinio = findTarget("MinIO");
const DRAFT = `The first draft ${MARKUP}`;

type Server = ReturnType<typeof clientOf>;

/** Needs a server without other buckets, because all of them are copied. */
export async function testHistory(files: FileVisit): Promise<void> {
  const { step, visit, page, temp } = files;
  const server = clientOf(visit.program.url, ROOT);
  const session = await page.createCDPSession();
  await session.send("Browser.setDownloadBehavior", { behavior: "allow", downloadPath: temp.path });
  await using minio = await startMinio?.();
  if (minio) await createRemoteBucket(minio, "backup");
  const urls = { mirror: `${temp.path}/disk`, ...(minio && { minio: `${minio.url}/backup` }) };
  for (const [kind, url] of Object.entries(urls)) {
    await step(`${kind}: the copy is added with a time to keep`, async () => {
      await files.fill(`${kind}-files`);
      if (kind === "mirror") await fillHousehold(files);
      if (kind === "minio") {
        await visit.press("Copy the server");
        await visit.fill("Target URL", url);
        await visit.fill("Target access key", minio.accessKey);
        await visit.fill("Target secret key", minio.secretKey);
        await visit.choose("Keep earlier states for", "90d");
        await files.confirm("Add");
        await visit.sees("Added the target");
      } else await server.replication({}, "add", "--all", `--to=${url}`, "--keep=90d");
      await server.settle();
      assertEquals((await server.status()).serverTargets[0].keepMs, 90 * 86_400_000);
    });
    await page.setViewport(kind === "mirror" ? DESKTOP : PHONE);
    const name = `${kind}: a deleted photo and an earlier draft return`;
    await step(name, () => findAndRestore(files, server, `${kind}-files`));
    await page.setViewport(DESKTOP);
    if (kind === "mirror") {
      await testHousehold(files, server);
      await step("a first copy is shown as progress", () => showProgress(files, server));
      await step("a mass change is undone", () => undo(files, server));
    }
    await step(`${kind}: the copy is verified`, async () => {
      await server.settle();
      await files.open("replication", "Replication");
      await visit.press("Verify…");
      await files.confirm("Verify");
      await files.closed();
      await visit.seesNo("Last check\nNone yet");
      assertMatch(await page.$eval("dl", (it) => it.innerText), /Reaches back to\n\d/);
      await files.look(`${kind}-replication`);
      await server.must("POST", "/_zs3/replication/remove?all=true", "", { "x-zs3-command": "1" });
    });
  }
}

export async function findAndRestore(
  files: FileVisit,
  server: Server,
  bucket: string,
): Promise<void> {
  const { visit, page } = files;
  const photo = await page.screenshot({ clip: { x: 0, y: 0, width: 300, height: 200 } });
  await server.must("PUT", `/${bucket}/trip/photo.png`, photo);
  await files.put(bucket, "draft.html", DRAFT, { ContentType: "text/html" });
  await server.settle();
  await server.must("DELETE", `/${bucket}/trip/photo.png`);
  await files.put(bucket, "draft.html", "Ruined");
  await server.settle();
  const restore = async (button: string, line: string) => {
    await visit.press(button);
    await visit.sees(line);
    await files.look(`${bucket}-dialog`);
    await files.confirm("Restore");
    await files.closed();
  };
  const download = async (button: string, name: string) => {
    const path = `${files.temp.path}/${name}`;
    await visit.press(button);
    await until(() => existsSync(path) && Deno.statSync(path).size > 0, name);
    return await Deno.readFile(path).finally(() => Deno.remove(path));
  };

  await files.open(`objects/${bucket}/`, bucket);
  await files.seesRows("draft.html");
  await visit.toggle("Show deleted");
  await files.seesRows("trip/deleted", "draft.html");
  await visit.sees("The copies reach back to");
  await visit.follow("trip/ deleted");
  await visit.follow("photo.png");
  await page.waitForFunction(`document.querySelector(".preview img")?.naturalWidth === 300`);
  await files.look(`${bucket}-photo`);
  assertEquals(await download("Download this version", "photo.png"), new Uint8Array(photo));
  await restore("Restore this file", "trip/photo.png will be added");
  assertEquals(
    (await server.must("GET", `/${bucket}/trip/photo.png`)).bytes,
    new Uint8Array(photo),
  );
  await visit.toggle("Show deleted");

  await files.open(`objects/${bucket}/`, bucket);
  await visit.follow("draft.html");
  const link = await page.waitForSelector(".versions li:nth-child(2) a");
  const printed = await link.evaluate((it) => it.title);
  await link.click();
  await visit.sees(DRAFT);
  const to = `${files.temp.path}/${bucket}`;
  const port = new URL(visit.program.url).port;
  await runInProcess(
    ["restore", `${bucket}/draft.html`, `--at=${printed}`, `--to=${to}`, "--yes", `--port=${port}`],
    { ZS3_ACCESS_KEY: ROOT.accessKeyId, ZS3_SECRET_KEY: ROOT.secretAccessKey },
  );
  assertEquals(await Deno.readTextFile(`${to}/draft.html`), DRAFT);
  await files.look(`${bucket}-draft`);
  await restore("Restore", "draft.html will be replaced");
  assertEquals(await files.read(bucket, "draft.html"), DRAFT);
  await files.seesRows("trip/", "draft.html");
  await visit.press("More actions");
  const zip = new TextDecoder().decode(await download("Download as ZIP", `${bucket}.zip`));
  assert(zip.includes(DRAFT) && zip.includes("PNG") && !zip.includes("_MISSING_FILES"));
}

/** A real first copy would end before the page has loaded. */
async function showProgress(files: FileVisit, server: Server): Promise<void> {
  const problem = {
    kind: "target-behind",
    subject: "family",
    message: "family is copied",
    actions: [{ label: "Wait" }],
    isExpected: true,
  };
  const status = { ...await server.status(), ...reportProblems([problem]) };
  await using _ = await files.intercept(async (request) => {
    if (new URL(request.url()).pathname !== "/_zs3/status") return;
    const headers = { "access-control-allow-origin": "*" };
    await request.respond({ headers, body: JSON.stringify(status) });
    return true;
  });
  await files.page.reload();
  await files.page.waitForSelector(".banner[role=status] ::-p-text(In progress)");
  await files.open("status", "Status");
  await files.visit.sees(`In progress: ${status.problemDetails[0].title}: family is copied`);
  await files.visit.sees("Nothing needs attention");
  await files.open("", "Buckets");
}

async function undo(files: FileVisit, server: Server): Promise<void> {
  const { visit } = files;
  const originals = Object.fromEntries(Array.from({ length: 20 }, (_, n) => [`f${n}`, `${n}`]));
  await files.fill("papers", originals);
  await untilCopied(server, { bucket: "papers" });
  for (const key of Object.keys(originals)) {
    await server.must("DELETE", `/papers/${key}`);
    await files.put("papers", `${key}.locked`, "garbage");
  }
  await untilCopied(server, { bucket: "papers" });
  await files.open("status", "Status");
  await visit.press("Undo 20 changes…");
  assertMatch(await files.page.$eval(".problems textarea", (it) => it.value), /--at=\d{4}-\S+Z/);
  await visit.sees("adds 20 files");
  await visit.toggle("Also delete objects that did not exist then");
  await visit.sees("It removes 20");
  await visit.sees("and 30 more");
  await files.look("undo");
  await files.confirm("Restore");
  await visit.sees("20 files restored, 20 newer objects deleted");
  assertEquals(await files.contents("papers"), originals);
  await files.look("status");
  await visit.press("Accept…");
  await files.confirm("Accept");
  await visit.seesNo("mass change in papers");
}
