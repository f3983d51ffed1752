/**
 * Runs one tier of the tests in concurrent processes, and prints a short report.
 *
 *     deno run -A scripts/test.ts quick|all|node|platform|soak [--times] [PATH_PREFIX...]
 *
 * The output of a process is shown only if it fails. `--times` lists the duration of every process
 * and, on Linux, its CPU time.
 */

import { readdirSync } from "node:fs";
import { basename } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "@std/cli/parse-args";
import { printLine, printOut } from "../src/cli/print.ts";
import { TempDir } from "../tests/support/temp_dir.ts";
import { groupFiles, type Tier, TIERS } from "../tests/tiers.ts";
import { takeChildCpuSeconds } from "./child_cpu_time.ts";
import { busyMsPerCore, fillCores, type JobLimits } from "./fill_cores.ts";

/** The test files that run in one process. */
interface Group {
  /** The name in reports. A shell expands it to arguments that select the files. */
  readonly path: string;
  readonly files: readonly string[];
}

interface GroupResult {
  readonly path: string;
  readonly seconds: number;
  /** The CPU time, including that of the descendants that the process has waited for. */
  readonly cpuSeconds: number | undefined;
  readonly output: string;
  readonly passed: number;
  readonly failed: number;
  readonly ignored: number;
}

const ROOT = fileURLToPath(new URL("..", import.meta.url));
/** A report names a larger group after its folder. */
const NAMED_FILES_MAX = 8;
const DENO_TEST = [
  "test",
  "-A",
  "--no-check",
  // To save CPU time, V8 collects garbage less often and without helper threads.
  "--v8-flags=--min-semi-space-size=32,--single-threaded-gc",
  "--preload=./tests/support/internal_errors.ts",
];

async function main(words: string[]): Promise<number> {
  const { _: [name, ...prefixes], times } = parseArgs(words, { boolean: ["times"], string: ["_"] });
  const tier = TIERS[String(name)];
  const files = tier === undefined ? [] : listFiles(tier, prefixes.map(String));
  if (tier === undefined || files.length === 0) {
    printLine(Deno.stderr, `no test selected; name a tier (${Object.keys(TIERS).join(", ")})`);
    return 2;
  }
  // Downloads the dependencies once, so that the first test processes do not all download them.
  const args = ["cache", "--quiet", "--no-check", "main.ts", ...files];
  const { success } = await new Deno.Command(Deno.execPath(), { args, cwd: ROOT }).spawn().status;
  if (!success) return 1;

  takeChildCpuSeconds();
  await using shared = await TempDir.make();
  // PostgreSQL may run as another user.
  if (Deno.build.os !== "windows") await Deno.chmod(shared.path, 0o755);
  const groups = listGroups(files, tier);
  printOut(`Running ${files.length} test files in ${groups.length} processes.`);
  const [startMs, startBusyMs] = [performance.now(), busyMsPerCore()];
  const results: GroupResult[] = [];
  await fillCores(groups, limitsOf(tier), async (group) => {
    const { path } = group;
    const result = await runGroup(group, tier, shared.path);
    results.push(result);
    if (result.failed > 0) printOut(`\nFAILED ${path}\n${result.output}`);
    if (times) printOut(`${formatTimes(result)}  ${path}`);
    const isInFolder = (other: { path: string }) => folderOf(other.path) === folderOf(path);
    const folder = results.filter(isInFolder);
    if (folder.length < groups.filter(isInFolder).length) return;
    printOut(`  ${folderOf(path).padEnd(12)}${formatCounts(folder)}`);
  });

  const skips = results.flatMap(({ output }) =>
    output.match(/SKIPPED: .*|^.* \.\.\. ignored(?= \()/gm) ?? []
  );
  for (const line of new Set(skips)) printOut(line);
  const failures = results.filter(({ failed }) => failed > 0);
  for (const { path } of failures) printOut(`Failed: deno run -A scripts/test.ts ${name} ${path}`);
  const elapsedMs = performance.now() - startMs;
  printOut(`Finished in ${Math.round(elapsedMs / 1000)} s.`);
  const busyPercent = Math.round(100 * (busyMsPerCore() - startBusyMs) / elapsedMs);
  if (times) printOut(`The cores were busy for ${busyPercent}% of that time.`);
  printOut(formatCounts(results));
  return failures.length === 0 ? 0 : 1;
}

/**
 * Returns the number of concurrent processes, unless DENO_JOBS fixes it. It may exceed the core
 * count, because many tests wait for a disk, a timer or another process.
 */
function limitsOf({ jobsPerCoreMax = 4 }: Tier): JobLimits {
  const [fixed, cores] = [Deno.env.get("DENO_JOBS"), navigator.hardwareConcurrency];
  return { jobsMin: Number(fixed ?? cores), jobsMax: Number(fixed ?? jobsPerCoreMax * cores) };
}

function listFiles(tier: Tier, prefixes: readonly string[]): string[] {
  return readdirSync(`${ROOT}/tests`, { recursive: true, encoding: "utf8" })
    .map((file) => file.replaceAll("\\", "/"))
    .filter((file) => file.endsWith(".test.ts") && tier.includes(file))
    .map((file) => `tests/${file}`)
    .filter((file) => prefixes.length === 0 || prefixes.some((prefix) => file.startsWith(prefix)))
    .sort();
}

/** Returns the groups in the order in which they start. */
function listGroups(files: readonly string[], tier: Tier): Group[] {
  return groupFiles(files.map((file) => file.replace("tests/", "")), tier).map((group) => {
    const paths = group.map((file) => `tests/${file}`);
    return { path: nameOf(paths), files: paths };
  });
}

function nameOf(files: readonly string[]): string {
  const [first = ""] = files;
  if (files.length === 1) return first;
  const folder = first.replace(/[^/]+$/, "");
  if (files.length > NAMED_FILES_MAX) return folder;
  return `${folder}{${files.map((file) => basename(file, ".test.ts")).join()}}.test.ts`;
}

async function runGroup(
  { path, files }: Group,
  tier: Tier,
  sharedDir: string,
): Promise<GroupResult> {
  const startMs = performance.now();
  // `deno test` loads all modules again for each file argument, but not for a preloaded file.
  const words = files.map((file, index) => index < files.length - 1 ? `--preload=./${file}` : file);
  const { success, signal, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: [...DENO_TEST, ...words],
    cwd: ROOT,
    env: {
      ...tier.environment,
      ZS3_TEST_SHARED_DIR: sharedDir,
      NO_COLOR: "1",
      DENO_NO_UPDATE_CHECK: "1",
    },
    signal: AbortSignal.timeout(tier.processTimeoutMinutes * 60_000),
  }).output();
  const output = [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes)).join("");
  const summary = output.match(/^(?:ok|FAILED) \| \d+ passed.*/gm)?.at(-1) ?? "";
  const count = (word: string) => Number(summary.match(`(\\d+) ${word}`)?.[1] ?? 0);
  return {
    path,
    seconds: (performance.now() - startMs) / 1000,
    cpuSeconds: takeChildCpuSeconds(),
    output: output.replace(/^.* \.\.\. ok \(.*\)\n/gm, "") + (signal ? `ended by ${signal}` : ""),
    passed: count("passed"),
    // A process that crashes or hangs prints no summary.
    failed: Math.max(count("failed"), success ? 0 : 1),
    ignored: count("ignored"),
  };
}

function formatTimes({ seconds, cpuSeconds }: GroupResult): string {
  const format = (value: number) => `${value.toFixed(1).padStart(6)} s`;
  return format(seconds) + (cpuSeconds === undefined ? "" : `${format(cpuSeconds)} CPU`);
}

function formatCounts(results: readonly GroupResult[]): string {
  const sum = (name: "passed" | "failed" | "ignored") =>
    results.reduce((total, result) => total + result[name], 0);
  const skipped = sum("ignored") > 0 ? `, ${sum("ignored")} skipped` : "";
  return `${sum("passed")} passed, ${sum("failed")} failed${skipped}`;
}

function folderOf(file: string): string {
  return file.split("/")[1] ?? "";
}

Deno.exit(await main(Deno.args));
