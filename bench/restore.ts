/**
 * Restores objects of 1 KiB from a whole-server copy on another zs3: one folder and the bucket as
 * plain files (`--to`), and the server into a new data directory (`--all`). `rclone copy` downloads
 * the same bucket with the same concurrency.
 *
 * The server that holds the copy counts the requests, and shares the cores. The benchmark counts
 * the files, and relies on each program to check their hashes. zs3 syncs every file and folder, and
 * rclone does not.
 */

import { existsSync, readdirSync, rmSync } from "node:fs";
import { IMPORT_CONCURRENCY } from "../src/jobs/import_contract.ts";
import { ENVIRONMENT } from "../tests/support/clients/tools.ts";
import { type Build, BUILD_FLAGS } from "./harness/builds.ts";
import { countRequests, REMOTE_ENVIRONMENT, runCommand } from "./harness/client.ts";
import { cacheFiles, syncDisks } from "./harness/disk.ts";
import { interruption } from "./harness/interruption.ts";
import { sendOnce } from "./harness/objects.ts";
import { requireProgram } from "./harness/peers.ts";
import { divideRounds, medianOf, type Results, type Sample, valuesOf } from "./harness/results.ts";
import type { Benchmark } from "./harness/run.ts";
import { BUCKET, type Subject } from "./harness/subject.ts";
import { formatNumber, formatRatios, markdownTable, titleOf } from "./harness/tables.ts";
import { cpuMsOf, memoryMb } from "./harness/usage.ts";
import { fill, putOf, rcloneRemote, startQuiet, untilCurrent } from "./replication/setup.ts";

interface Restore {
  readonly name: "folder" | "bucket" | "server";
  readonly program: string;
  words(target: Subject, output: string): string[];
}

/** A folder whose keys sort into the middle of the others. */
const FOLDER = "5-folder";
const FOLDER_FILES = 100;
const REST_MS = 250;
const MEMORY_POLL_MS = 50;

export const benchmark: Benchmark = {
  flags: { ...BUILD_FLAGS, only: "", rounds: 1, objects: 100_000, dir: "" },
  async measure(run): Promise<string> {
    const objects = Math.max(FOLDER_FILES, run.flags.count("objects"));
    await requireProgram("wrk");
    const restores = run.flags.select(
      listRestores(run.builds, (await requireProgram("rclone")).path),
    );
    const copyDir = `${run.flags.string("dir") || run.dir}/copy-of-${objects}`;
    if (!existsSync(`${copyDir}/complete`)) await writeCopy(run.builds[0], copyDir, objects);
    await cacheFiles(`${copyDir}/target`);
    await using target = await startQuiet(run.builds[0], `${copyDir}/target`);
    await run.rounds(restores, async (ordered) => {
      // The outputs stay until the round ends, because ext4 is slow to reuse recently freed inodes.
      await using stack = new AsyncDisposableStack();
      for (const { name, program, words } of ordered) {
        const output = `${await run.makeDir(stack)}/output`;
        await Promise.all([target.rest(REST_MS), syncDisks()]);
        const before = await countRequests(target);
        const sample = await runMeasured(words(target, output));
        const requests = await countRequests(target) - before;
        const files = countFiles(name === "server" ? `${output}/${BUCKET}` : output);
        const expected = name === "folder" ? FOLDER_FILES : objects;
        if (files !== expected) throw new Error(`${program} wrote ${files} of ${expected} files`);
        run.report(program, name, { files, requests, ...sample });
        await run.save(run.results);
      }
    });
    return restoreTable(run.results);
  },
};

/** Places rclone between the two restores that are compared with it. */
function listRestores(builds: readonly Build[], rclone: string): Restore[] {
  const withZs3 = (name: Restore["name"], args: (output: string) => string[]): Restore[] =>
    builds.map(({ name: program, command }) => ({
      name,
      program,
      words: (
        { url },
        output,
      ) => [...command, "restore", `--from=${url}/${BUCKET}`, ...args(output)],
    }));
  const copy = [rclone, "copy", "--config=/dev/null", `--transfers=${IMPORT_CONCURRENCY}`];
  return [
    ...withZs3("folder", (output) => [`${BUCKET}/${FOLDER}`, `--to=${output}`]),
    ...withZs3("bucket", (output) => [BUCKET, `--to=${output}`]),
    {
      name: "bucket",
      program: "rclone",
      words: (target, output) => [...copy, `${rcloneRemote(target)}/${BUCKET}`, output],
    },
    ...withZs3("server", (output) => ["--all", "--detached", `--data-dir=${output}`]),
  ];
}

/** Writes a whole-server copy into the data of a server in `${dir}/target`. */
async function writeCopy(build: Build, dir: string, objects: number): Promise<void> {
  rmSync(dir, { recursive: true, force: true }); // An interrupted run leaves a partial copy.
  await fill(build, `${dir}/source`, objects - FOLDER_FILES);
  await using source = await startQuiet(build, `${dir}/source`, "--durability=relaxed");
  await using target = await startQuiet(build, `${dir}/target`, "--durability=relaxed");
  await sendOnce(Array.from({ length: FOLDER_FILES }, (_, n) => putOf(`${FOLDER}/${n}`)), source);
  await runCommand(
    build.command,
    source,
    "replication",
    "add",
    "--all",
    `--to=${target.url}/${BUCKET}`,
  );
  await untilCurrent(source);
  await source.rest();
  await source.stop();
  await target.stop();
  await Deno.writeTextFile(`${dir}/complete`, "");
}

/** Runs a command, and returns its times and its peak memory with and without mapped files. */
async function runMeasured([program = "", ...args]: readonly string[]): Promise<Sample> {
  const env = { ...ENVIRONMENT, ...REMOTE_ENVIRONMENT };
  const startMs = performance.now();
  const child = new Deno.Command(program, {
    args,
    env,
    clearEnv: true,
    stdout: "piped",
    signal: interruption,
  }).spawn();
  let peakMb = 0;
  let anonymousMb = 0;
  let cpuSeconds = 0;
  const timer = setInterval(() => {
    try {
      cpuSeconds = cpuMsOf(child) / 1000;
      peakMb = memoryMb(child.pid, "VmHWM");
      anonymousMb = Math.max(anonymousMb, memoryMb(child.pid, "RssAnon"));
    } catch {
      // The process has just ended.
    }
  }, MEMORY_POLL_MS);
  const { success, stdout } = await child.output().finally(() => clearInterval(timer));
  const seconds = (performance.now() - startMs) / 1000;
  const output = new TextDecoder().decode(stdout);
  if (!success) throw new Error(`${program} failed: ${output}`);
  // The summary says whether the restore was verified against a manifest.
  Deno.stderr.writeSync(stdout);
  return { seconds, cpuSeconds, peakMb, anonymousMb };
}

function countFiles(dir: string): number {
  return readdirSync(dir, { recursive: true, withFileTypes: true }).filter((entry) =>
    entry.isFile()
  ).length;
}

function restoreTable(results: Results): string {
  const rclone = valuesOf(results, "rclone", "bucket", "seconds");
  const rows = Object.entries(results.rounds).flatMap(([program, [first = {}]]) =>
    Object.keys(first).map((name) => [
      `${titleOf(results, program)}, ${name}`,
      ...["files", "requests", "seconds", "peakMb"].map((field) =>
        formatNumber(medianOf(results, program, name, field))
      ),
      name === "folder"
        ? ""
        : formatRatios(divideRounds(valuesOf(results, program, name, "seconds"), rclone)),
    ])
  );
  return markdownTable([[
    "Restore",
    "Files",
    "Requests",
    "Seconds",
    "Peak MB",
    "Time relative to rclone",
  ], ...rows]);
}
