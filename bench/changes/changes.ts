/**
 * Measures everyday changes to a served folder that has a mirror and a copy on MinIO, with the
 * default settings, and restic with a repository in both places. Only the first copy should grow
 * with the number of files.
 */

import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { runTool } from "../../tests/support/clients/tools.ts";
import { type Build, BUILD_FLAGS } from "../harness/builds.ts";
import { runCommand, untilStatus } from "../harness/client.ts";
import { delay } from "../harness/delay.ts";
import { syncDisks } from "../harness/disk.ts";
import { requireProgram } from "../harness/peers.ts";
import { medianOf, type Results, type Sample } from "../harness/results.ts";
import type { Benchmark, Run } from "../harness/run.ts";
import { findServers, startAll } from "../harness/servers.ts";
import { BUCKET, startZs3, type Subject } from "../harness/subject.ts";
import { withSystemCalls } from "../harness/system_calls.ts";
import { costRatiosTable, formatNumber, markdownTable } from "../harness/tables.ts";
import { timeSeconds } from "../harness/time.ts";
import { memoryMb } from "../harness/usage.ts";
import { untilCurrent } from "../replication/setup.ts";

/** A program that keeps two copies of the folder. */
interface Copier {
  /** Brings both copies up to date, after a change that has affected these files. */
  copy(paths: readonly string[]): Promise<void>;
  /** Returns the files to their state at a time, which directly follows a copy. */
  restore(time: string, paths: readonly string[]): Promise<unknown>;
  measure(work: () => Promise<unknown>): Promise<Sample>;
}

interface Places {
  readonly dir: string;
  readonly folder: string;
  readonly target: Subject;
}

const FILES_PER_FOLDER = 100;
/** The size of the first top-level folder, which is the one that is renamed. */
const RENAMED_FILES = 2_000;
const EDITED_FILES = 75;
/** Separates the time to restore from the changes before and after it. */
const GAP_MS = 2_000;
/**
 * The limit on the untimed work after a step. A first copy is followed by a count of both copies.
 */
const REST_MS_MAX = 900_000;

export const benchmark: Benchmark = {
  flags: { ...BUILD_FLAGS, rounds: 1, files: "20000,200000" },
  statesSizes: true,
  async measure(run): Promise<string> {
    for (const files of run.flags.string("files").split(",").map(Number)) {
      await run.rounds([...run.builds, "restic" as const], async (programs) => {
        for (const program of programs) await measureChanges(run, program, files);
      });
    }
    return changesTable(run.results) + costRatiosTable(run.results);
  },
};

async function measureChanges(run: Run, program: Build | "restic", files: number): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const dir = await run.makeDir(stack);
  const folder = `${dir}/folder`;
  const edited = writeFiles(folder, files).slice(-EDITED_FILES);
  const [target] = (await startAll(run, (await findServers(run, ["minio"])).slice(-1), stack))
    .keys();
  if (target === undefined) throw new Error("MinIO did not start");
  // A server copies from its start, so the first measurement must not wait for the disks.
  await syncDisks();
  const places = { dir, folder, target };
  const [name, copier] = program === "restic"
    ? [program, await openRestic(places)]
    : [program.name, await openZs3(program, places, stack)];
  const measure = async (step: string, work: () => Promise<unknown>): Promise<void> =>
    run.report(name, `${files} files: ${step}`, await copier.measure(work));

  await measure("first copy", () => copier.copy(edited));
  await measure("new folder", () => {
    Deno.mkdirSync(`${folder}/new`);
    Deno.writeTextFileSync(`${folder}/new/file.txt`, "new");
    return copier.copy(["new/file.txt"]);
  });
  const beforeEdits = new Date(Date.now() + GAP_MS / 2).toISOString();
  await delay(GAP_MS);
  for (const path of edited) Deno.writeTextFileSync(`${folder}/${path}`, "edited");
  await copier.copy(edited);
  await measure(`undo ${edited.length} edits`, () => copier.restore(beforeEdits, edited));
  const wrong = edited.find((it) => Deno.readTextFileSync(`${folder}/${it}`) !== originalOf(it));
  if (wrong !== undefined) throw new Error(`${name} has not restored ${wrong}`);
  await measure(`rename ${Math.min(files, RENAMED_FILES)} files`, () => {
    Deno.renameSync(`${folder}/0`, `${folder}/renamed`);
    return copier.copy(["renamed/0/0.txt"]);
  });
}

async function openZs3(
  { name, command }: Build,
  { dir, folder, target }: Places,
  stack: AsyncDisposableStack,
): Promise<Copier> {
  const { accessKey, secretKey } = target.credentials;
  const url = `${target.url.replace("//", `//${accessKey}:${secretKey}@`)}/${BUCKET}`;
  const flags = [`--buckets=${BUCKET}:dir=${folder}`, `--replicate=*=${url},*=${dir}/mirror`];
  const source = stack.use(await startZs3(name, [...command, ...flags, "--log=off"], dir));
  const isMirrored = (path: string): boolean => {
    const copy = `${dir}/mirror/${BUCKET}/${path}`;
    return existsSync(copy) &&
      Deno.readTextFileSync(copy) === Deno.readTextFileSync(`${folder}/${path}`);
  };
  /** A change is copied when the mirror shows it, and both copies are current after that. */
  const copy = async (paths: readonly string[]): Promise<void> => {
    await untilStatus(source, () => paths.every(isMirrored), "/_zs3/replication");
    await untilCurrent(source);
  };
  return {
    copy,
    async restore(time, paths) {
      await runCommand(command, source, "restore", BUCKET, `--at=${time}`, "--delete", "--yes");
      await copy(paths);
    },
    async measure(work) {
      const sample = await withSystemCalls(source.pid, async () => {
        const cpuMs = source.cpuMs();
        const seconds = await timeSeconds(work);
        return { seconds, cpuSeconds: (source.cpuMs() - cpuMs) / 1000 };
      });
      await source.rest(undefined, REST_MS_MAX);
      return { ...sample, peakMb: memoryMb(source.pid, "VmHWM") };
    },
  };
}

async function openRestic({ dir, folder, target }: Places): Promise<Copier> {
  const tool = await requireProgram("restic");
  const environment = {
    RESTIC_PASSWORD: "benchmark",
    RESTIC_CACHE_DIR: `${dir}/cache`,
    AWS_ACCESS_KEY_ID: target.credentials.accessKey,
    AWS_SECRET_ACCESS_KEY: target.credentials.secretKey,
  };
  const local = `${dir}/repository`;
  const remote = `s3:${target.url}/${BUCKET}`;
  const restic = async (repository: string, ...words: string[]): Promise<string> =>
    (await runTool(tool, [`--repo=${repository}`, ...words], { environment })).stdout;
  for (const repository of [local, remote]) await restic(repository, "init");
  const snapshots: string[] = [];
  return {
    async copy() {
      snapshots.push(/snapshot (\w+) saved/.exec(await restic(local, "backup", folder))?.[1] ?? "");
      await restic(remote, "backup", folder);
    },
    // restic is given the folders of the edits, and the snapshot that precedes them.
    restore(_time, paths) {
      const folders = new Set(paths.map((it) => `--include=${folder}/${dirname(it)}`));
      return restic(local, "restore", snapshots.at(-2) ?? "", "--target=/", ...folders);
    },
    measure: async (work) => ({ seconds: await timeSeconds(work) }),
  };
}

function changesTable(results: Results): string {
  const builds = Object.keys(results.rounds).filter((program) => program !== "restic");
  const rows = Object.keys(results.rounds["restic"]?.[0] ?? {}).map((step) => {
    const cell = (program: string, field: string): string =>
      formatNumber(medianOf(results, program, step, field));
    const own = builds.flatMap((it) => ["seconds", "cpuSeconds", "peakMb"].map((f) => cell(it, f)));
    return [step, ...own, cell("restic", "seconds")];
  });
  const titles = builds.flatMap((it) => [`${it}, seconds`, "CPU seconds", "Peak MB so far"]);
  return markdownTable([["Until both copies are current", ...titles, "restic, seconds"], ...rows]);
}

function writeFiles(root: string, files: number): string[] {
  return Array.from({ length: files }, (_, at) => {
    const folder = `${Math.floor(at / RENAMED_FILES)}/${Math.floor(at / FILES_PER_FOLDER)}`;
    if (at % FILES_PER_FOLDER === 0) Deno.mkdirSync(`${root}/${folder}`, { recursive: true });
    const path = `${folder}/${at}.txt`;
    Deno.writeTextFileSync(`${root}/${path}`, originalOf(path));
    return path;
  });
}

function originalOf(path: string): string {
  return path.padEnd(1024);
}
