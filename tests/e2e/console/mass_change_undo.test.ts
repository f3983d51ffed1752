/**
 * Undoes the two bursts of a mass change in the console and on a terminal. Needs Chromium.
 */

import { assert, assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { shell } from "../../../src/base/shell.ts";
import { ROOT, startFileVisit } from "../../console/files/file_visit.ts";
import { chromium } from "../../support/clients/browser.ts";
import { DESKTOP, PHONE } from "../../support/clients/console_visit.ts";
import { clientOf } from "../../support/copies/whole_server.ts";
import { programCommand } from "../../support/programs/program.ts";
import { until } from "../../support/until.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";

/** The pause that separates two bursts, with a margin. */
const PAUSE_MS = 10_500;
const ORIGINALS = Object.fromEntries(Array.from({ length: 102 }, (_, n) => [`${n}.jpg`, `${n}`]));

/** Runs in the page, and delays the next restore's response until a poll has changed the card. */
function delayResultUntil(title: string): void {
  const original = fetch;
  globalThis.fetch = async (url, init) => {
    if (!init.body?.includes('"isDryRun":false')) return await original(url, init);
    globalThis.fetch = original;
    const body = await (await original(url, init)).text();
    while (!document.querySelector(".problems")?.textContent.includes(title)) {
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
    init.signal.throwIfAborted();
    return new Response(body);
  };
}

Deno.test("each burst of a mass change has its undo", { ignore: !chromium }, async (t) => {
  await using resources = new AsyncDisposableStack();
  const files = await startFileVisit(t, resources);
  const { visit, page, step } = files;
  const server = clientOf(visit.program.url, ROOT);
  const onTerminal = async (command: string) => {
    const line = command.replace(/^zs3/, () => shell`${programCommand()}`) + " </dev/null";
    const { stdout } = await new Deno.Command("script", {
      args: ["-qec", line, "/dev/null"],
      stdin: "null",
      env: {
        TZ: "Asia/Kolkata",
        ZS3_PORT: new URL(visit.program.url).port,
        ZS3_ACCESS_KEY: ROOT.accessKeyId,
        ZS3_SECRET_KEY: ROOT.secretAccessKey,
      },
    }).output();
    return new TextDecoder().decode(stdout).replaceAll("\r", "");
  };
  const buckets = ["photos", "papers"];
  for (const bucket of buckets) await files.fill(bucket, ORIGINALS);

  await step("a bucket without versions needs no note on deleted files", async () => {
    const output = await onTerminal("zs3 user add ann --can-read=photos");
    assertMatch(output, /created user ann/);
    assertNotMatch(output, /erase|deleted/);
  });

  await server.replication({}, "add", "--all", `--to=${files.temp.path}/disk`, "--keep=30d");
  await server.settle();
  await step("a healthy status has one name for a copy, and one for its past", async () => {
    const output = await onTerminal("zs3 status");
    assertMatch(output, /the copy of the server in \S+: current[^]*nothing has failed/);
    assertNotMatch(output, /replication|earlier object/);
  });

  const keys = Object.keys(ORIGINALS);
  for (const bucket of buckets) {
    for (const key of keys.slice(0, 2)) await server.must("DELETE", `/${bucket}/${key}`);
  }
  await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  for (const key of keys.slice(2)) {
    await Promise.all([server.must("DELETE", `/photos/${key}`), files.put("papers", key, "junk")]);
  }
  await until(
    async () => (await server.status()).problems.filter((it) => /^102 /.test(it)).length === 2,
    "both reports",
  );
  await untilCopied(server);

  await step("the printed commands undo it", async () => {
    const output = await onTerminal("zs3 status");
    assertMatch(output, /^! Many objects in papers were overwritten or deleted$/m);
    assertMatch(output, /Undo the changes to 100 objects since \S+ \d\d:\d\d:\d\d:\n/);
    assertNotMatch(output, /TIME| \d{4}-\S+Z/);
    const [latest, all] = output.match(/(?<=^ +)zs3 restore papers --at=\S+$/gm);
    await onTerminal(`${latest} --yes`);
    assertEquals(
      await files.contents("papers"),
      Object.fromEntries(Object.entries(ORIGINALS).slice(2)),
    );
    assertMatch(await onTerminal("zs3 replication status"), /papers was partly undone/);
    await onTerminal(`${all} --yes`);
    assertEquals(await files.contents("papers"), ORIGINALS);
    await untilCopied(server);
    assertMatch(await onTerminal("zs3 status"), /papers was undone: only accepting remains/);
    await onTerminal("zs3 replication accept papers --only=mass-change");
  });

  await step("the console's buttons undo it", async () => {
    await page.reload();
    await page.waitForSelector(".banner ::-p-text(Many objects in photos were overwritten)");
    await files.open("status", "Status");
    for (const [name, viewport] of Object.entries({ phone: PHONE, desktop: DESKTOP })) {
      await page.setViewport(viewport);
      await visit.sees("Undo 102 changes…");
      await files.look(`bursts-${name}`);
    }
    assertNotMatch(await page.$eval(".problems", (it) => it.innerText), /TIME|\d\.\d{3}/);
    const commands = await page.$$eval(".problems textarea", (all) => all.map((it) => it.value));
    assert(commands.length === 3 && commands.every((it) => it.startsWith("zs3 ")), `${commands}`);
    const port = `--port=${new URL(visit.program.url).port}`;
    assert(commands.every((it) => it.endsWith(` ${port}`)), `${commands}`);
    const textOfDialog = () => page.$eval("dialog", (it) => it.innerText);
    for (const [count, title] of [[100, "was partly undone"], [2, "only accepting remains"]]) {
      await visit.press(`Undo ${count} changes…`);
      await visit.sees(`adds ${count} files`);
      assertMatch(await textOfDialog(), /Returning to \w+, \d\d:\d\d:\d\d adds/);
      await page.evaluate(delayResultUntil, title);
      await files.confirm("Restore");
      await visit.sees(title);
      await visit.sees(`${count} files restored`);
      await files.closed();
      await files.look(`undone-${count}`);
    }
    assertEquals(await files.contents("photos"), ORIGINALS);
    await visit.press("Accept…");
    await page.waitForSelector("dialog .warning");
    assertMatch(await textOfDialog(), /\d{4}, \d\d:\d\d:\d\d/);
    assertNotMatch(await textOfDialog(), /\d{4}-\S+Z/);
    await files.look("accept");
    await files.confirm("Accept");
    await visit.sees("Nothing needs attention");
  });
  assertEquals(visit.faults, []);
});
