/**
 * Runs one tier of the tests in concurrent processes, and prints a short report.
 *
 *     deno run -A scripts/test.ts quick|all|soak [OPTION...] [PATH_PREFIX...]
 *
 * The output of a process is shown only if it fails. tests/README.md describes the options.
 */

import { existsSync, readdirSync } from "node:fs";
import { basename } from "node:path";
import { parseArgs } from "@std/cli/parse-args";
import { printLine, printOut } from "../src/cli/print.ts";
import { groupOf } from "../tests/groups.ts";
import { TempDir } from "../tests/support/temp_dir.ts";
import { planProcesses, type Tier, TIERS } from "../tests/tiers.ts";
import { takeChildCpuSeconds } from "./test_runner/cpu_time.ts";
import { busyMsPerCore, fillCores, type JobLimits } from "./test_runner/fill_cores.ts";
import { readTimes, recordTimes, splitTime } from "./test_runner/recorded_times.ts";
import { type ProcessResult, ROOT, runProcess } from "./test_runner/run_process.ts";
import { findShare } from "./test_runner/time_shares.ts";

interface Run {
  readonly tierName: string;
  readonly tier: Tier;
  readonly showsTimes: boolean;
  readonly recordsTimes: boolean;
  /** The end of a sample, on the clock of `performance.now()`. */
  readonly endMs: number | undefined;
  /** The file to which the path of each passed test file is appended. */
  readonly progressFile: string | undefined;
}

interface Result extends ProcessResult {
  readonly files: readonly string[];
}

/** A report names a larger batch after its folder. */
const NAMED_FILES_MAX = 8;
/**
 * A process that starts in a quiet moment may then run several servers for minutes. With four per
 * core, 0.2 s of work can hold up a node for longer than its peers wait for a read.
 */
const JOBS_PER_CORE_MAX = 2;

async function main(words: string[]): Promise<number> {
  const { _: [name, ...prefixes], times, record, groups, seconds, resume } = parseArgs(words, {
    boolean: ["times", "record"],
    string: ["_", "groups", "seconds", "resume"],
  });
  const tierName = String(name);
  const tier = TIERS[tierName];
  const selected = tier === undefined ? [] : listFiles(tier, prefixes.map(String))
    .filter((file) => groups?.split(",").includes(groupOf(file)) ?? true);
  if (tier === undefined || selected.length === 0) {
    printLine(Deno.stderr, `no test selected; name a tier (${Object.keys(TIERS).join(", ")})`);
    return 2;
  }
  const passed = resume !== undefined && existsSync(resume) ? Deno.readTextFileSync(resume) : "";
  const files = selected.filter((file) => !passed.split("\n").includes(file));
  if (files.length < selected.length) {
    printOut(`${selected.length - files.length} test files have passed already, by ${resume}.`);
  }
  // Downloads the dependencies once, so that the first test processes do not all download them.
  const args = ["cache", "--quiet", "--no-check", "main.ts", ...files.map((it) => `tests/${it}`)];
  const { success } = await new Deno.Command(Deno.execPath(), { args, cwd: ROOT }).spawn().status;
  if (!success) return 1;
  return runTier(files, {
    tierName,
    tier,
    showsTimes: times,
    recordsTimes: record,
    endMs: seconds === undefined ? undefined : Number(seconds) * 1000,
    progressFile: resume,
  });
}

/** Returns the paths below `tests`. */
function listFiles(tier: Tier, prefixes: readonly string[]): string[] {
  return readdirSync(`${ROOT}/tests`, { recursive: true, encoding: "utf8" })
    .map((file) => file.replaceAll("\\", "/"))
    .filter((file) =>
      prefixes.length === 0 || prefixes.some((it) => `tests/${file}`.startsWith(it))
    )
    .filter((file) => file.endsWith(".test.ts") && tier.includes(file))
    .sort();
}

async function runTier(files: readonly string[], run: Run): Promise<number> {
  takeChildCpuSeconds();
  await using shared = await TempDir.make();
  // PostgreSQL may run as another user.
  if (Deno.build.os !== "windows") await Deno.chmod(shared.path, 0o755);
  // A sample may not reach every file, so it takes them in a random order.
  const times = run.endMs === undefined
    ? readTimes(run.tier.timesSection)
    : Object.fromEntries(files.map((file) => [file, Math.random()]));
  const batches = planProcesses(files, run.tier, times);
  printOut(`Running ${files.length} test files in ${batches.length} processes.`);
  const startMs = performance.now();
  const startBusyMs = busyMsPerCore();
  const limits = findLimits();
  const results: Result[] = [];
  let waiting = batches.length;
  await fillCores(batches, limits, async (batch) => {
    const result = await runBatch(batch, run, shared.path, waiting-- / limits.jobsMin);
    if (result === undefined) return;
    results.push(result);
    saveResult(result, run);
    if (result.failed > 0) printOut(`\nFAILED ${nameOf(batch)}\n${result.output}`);
    if (run.showsTimes) printOut(`${formatTimes(result)}  ${nameOf(batch)}`);
    const folder = results.filter((other) => folderOf(other.files) === folderOf(batch));
    if (folder.length < batches.filter((it) => folderOf(it) === folderOf(batch)).length) return;
    printOut(`  ${folderOf(batch).padEnd(12)}${formatCounts(folder)}`);
  });

  printOmissions(files, results);
  const failures = results.filter(({ failed }) => failed > 0);
  for (const { files } of failures) {
    printOut(`Failed: deno run -A scripts/test.ts ${run.tierName} ${nameOf(files)}`);
  }
  const elapsedMs = performance.now() - startMs;
  printOut(`Finished in ${Math.round(elapsedMs / 1000)} s.`);
  const busyPercent = Math.round(100 * (busyMsPerCore() - startBusyMs) / elapsedMs);
  if (run.showsTimes) printOut(`The cores were busy for ${busyPercent}% of that time.`);
  printOut(formatCounts(results));
  return failures.length === 0 ? 0 : 1;
}

/**
 * Returns the number of concurrent processes, unless DENO_JOBS fixes it. It may exceed the core
 * count, because many tests wait for a disk, a timer or another process.
 */
function findLimits(): JobLimits {
  const fixed = Deno.env.get("DENO_JOBS");
  const cores = navigator.hardwareConcurrency;
  return { jobsMin: Number(fixed ?? cores), jobsMax: Number(fixed ?? JOBS_PER_CORE_MAX * cores) };
}

/** Returns undefined if a sample has no time left. `turns` counts the waiting batches per job. */
async function runBatch(
  files: readonly string[],
  { tier, endMs, recordsTimes }: Run,
  sharedDir: string,
  turns: number,
): Promise<Result | undefined> {
  const isSample = endMs !== undefined;
  const share = isSample ? findShare((endMs - performance.now()) / 1000, turns) : undefined;
  if (isSample && share === undefined) return undefined;
  const result = await runProcess(files, {
    environment: {
      ...tier.environment,
      ...share && { ZS3_TEST_SECONDS: String(share.seconds) },
      ZS3_TEST_SHARED_DIR: sharedDir,
    },
    timeoutMs: Math.ceil(1000 * (share?.timeoutSeconds ?? 60 * tier.processTimeoutMinutes)),
    mayBeCutShort: share?.mayBeCutShort ?? false,
    marksFiles: recordsTimes,
    isSample,
  });
  return { files, ...result };
}

function saveResult({ files, failed, marks, cpuSeconds }: Result, run: Run): void {
  if (failed > 0) return;
  if (run.recordsTimes && cpuSeconds !== undefined) {
    recordTimes(run.tier.timesSection, splitTime(files, marks, cpuSeconds));
  }
  if (run.progressFile !== undefined) {
    Deno.writeTextFileSync(run.progressFile, `${files.join("\n")}\n`, { append: true });
  }
}

/** Names the tests that were skipped, and what a sample has left out. */
function printOmissions(files: readonly string[], results: readonly Result[]): void {
  const skips = results.flatMap(({ output }) =>
    output.match(/SKIPPED: .*|^.* \.\.\. ignored(?= \()/gm) ?? []
  );
  for (const line of new Set(skips)) printOut(line);
  const unsampled = results.reduce((sum, result) => sum + result.unsampled, 0);
  if (unsampled > 0) printOut(`${unsampled} tests were not in this sample.`);
  const finished = results.flatMap(({ files, isCutShort }) => isCutShort ? [] : files);
  const unfinished = files.filter((file) => !finished.includes(file));
  if (unfinished.length === 0) return;
  printOut(`The time did not suffice for ${unfinished.length} files: ${unfinished.join(", ")}`);
}

/** Returns the name of a batch. A shell expands it to arguments that select the files. */
function nameOf(files: readonly string[]): string {
  const first = `tests/${files[0]}`;
  if (files.length === 1) return first;
  const folder = first.replace(/[^/]+$/, "");
  if (files.length > NAMED_FILES_MAX) return folder;
  return `${folder}{${files.map((file) => basename(file, ".test.ts")).join()}}.test.ts`;
}

function formatTimes({ seconds, cpuSeconds }: Result): string {
  const format = (value: number) => `${value.toFixed(1).padStart(6)} s`;
  return format(seconds) + (cpuSeconds === undefined ? "" : `${format(cpuSeconds)} CPU`);
}

function formatCounts(results: readonly Result[]): string {
  const sum = (name: "passed" | "failed" | "ignored") =>
    results.reduce((total, result) => total + result[name], 0);
  const skipped = sum("ignored") > 0 ? `, ${sum("ignored")} skipped` : "";
  return `${sum("passed")} passed, ${sum("failed")} failed${skipped}`;
}

function folderOf(files: readonly string[]): string {
  return files[0]?.split("/")[0] ?? "";
}

Deno.exit(await main(Deno.args));
