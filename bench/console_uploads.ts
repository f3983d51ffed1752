/**
 * Uploads a folder of small files through the console in Chromium and with `aws s3 sync`, and
 * compares the times. The target is at most three times as long as the AWS CLI.
 *
 * Usage: deno run -A bench/console_uploads.ts [FILES] [ROUNDS]
 */

import { printOut } from "../src/cli/print.ts";
import { chromium } from "../tests/support/browser.ts";
import { ConsoleVisit } from "../tests/support/console_visit.ts";
import { TempDir } from "../tests/support/temp_dir.ts";
import { findTool, runTool } from "../tests/support/tools.ts";
import { median } from "./speed/median.ts";

const FILE_BYTES = 4096;
const RATIO_MAX = 3;
const AWS_ENVIRONMENT = {
  AWS_ACCESS_KEY_ID: "minioadmin",
  AWS_SECRET_ACCESS_KEY: "minioadmin",
  AWS_DEFAULT_REGION: "us-east-1",
  AWS_EC2_METADATA_DISABLED: "true",
};

async function main(count: number, rounds: number): Promise<void> {
  if (![count, rounds].every((value) => Number.isInteger(value) && value > 0)) {
    throw new Error("FILES and ROUNDS must be positive integers");
  }
  const aws = findTool("aws");
  if (aws === undefined || chromium === undefined) throw new Error("install aws and chromium");
  await using folder = await TempDir.make();
  for (let at = 0; at < count; at++) {
    const bytes = crypto.getRandomValues(new Uint8Array(FILE_BYTES));
    await Deno.writeFile(`${folder.path}/${at}.bin`, bytes);
  }
  await using visit = await ConsoleVisit.start({
    flags: ["--buckets=bench", "--log-level=error"],
    watchesNetwork: false,
  });
  await visit.signIn();
  const s3 = (...words: string[]) =>
    runTool(aws, [`--endpoint-url=${visit.program.url}`, "s3", ...words], {
      environment: AWS_ENVIRONMENT,
    });

  const consoleSeconds: number[] = [];
  const syncSeconds: number[] = [];
  for (let round = 0; round < rounds; round++) {
    syncSeconds.push(
      await time(() => s3("sync", "--quiet", folder.path, `s3://bench/sync-${round}/`)),
    );
    await visit.open(`#/objects/bench/console-${round}/`);
    await visit.sees("This folder is empty");
    consoleSeconds.push(await time(() => dropFolder(visit, folder.path)));
    await visit.press("Close uploads");
  }
  const stored = (await s3("ls", "--recursive", "s3://bench")).stdout.trim().split("\n").length;
  if (stored !== 2 * rounds * count) throw new Error(`only ${stored} objects were stored`);

  const [inConsole, withSync] = [median(consoleSeconds), median(syncSeconds)];
  printOut(`${count} files of ${FILE_BYTES} bytes, median of ${rounds} rounds`);
  printOut(`console: ${inConsole.toFixed(1)} s, aws s3 sync: ${withSync.toFixed(1)} s`);
  printOut(`ratio: ${(inConsole / withSync).toFixed(2)} (target: at most ${RATIO_MAX})`);
}

/** Drops a folder on the page, and waits until its uploads have finished. */
async function dropFolder({ page }: ConsoleVisit, path: string): Promise<void> {
  const data = { items: [], files: [path], dragOperationsMask: 1 };
  const at = { x: 640, y: 400 };
  await page.mouse.dragEnter(at, data);
  await page.mouse.dragOver(at, data);
  await page.mouse.drop(at, data);
  // An interval costs less CPU time than a check after each change of the page.
  const isFinished = `document.querySelector('[aria-label="Close uploads"]') !== null`;
  await page.waitForFunction(isFinished, { polling: 50 });
}

/** Returns the duration of `work` in seconds. */
async function time(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return (performance.now() - startMs) / 1000;
}

await main(Number(Deno.args[0] ?? 2000), Number(Deno.args[1] ?? 3));
