/** Compares an encrypted copy with a plain one and with restic. Another zs3 is the target. */

import { hash } from "node:crypto";
import { readdirSync } from "node:fs";
import { KiB, MiB } from "../src/base/limits.ts";
import { runTool } from "../tests/support/clients/tools.ts";
import type { Build } from "./harness/builds.ts";
import { clientOf, REMOTE_ENVIRONMENT, runCommand } from "./harness/client.ts";
import { syncDisks } from "./harness/disk.ts";
import { requireProgram } from "./harness/peers.ts";
import { divideRounds, medianOf, type Results, type Sample, valuesOf } from "./harness/results.ts";
import type { Benchmark, Run } from "./harness/run.ts";
import { BUCKET, startZs3, type Subject } from "./harness/subject.ts";
import { caption, formatNumber, formatRatios, markdownTable } from "./harness/tables.ts";
import { timeSeconds } from "./harness/time.ts";
import { memoryMb } from "./harness/usage.ts";
import { startQuiet, untilCurrent } from "./replication/setup.ts";

const COPIERS = ["plain", "encrypted", "restic"] as const;
const FILES_PER_FOLDER = 100;
const LARGE_FILE_MIB = 16;
/** The load, the step, the field of its sample, and the unit. */
const TABLE_ROWS = [
  ["small", "first copy", "seconds", "seconds"],
  ["small", "first copy", "writesPerFile", "writes per file"],
  ["small", "first copy", "peakMb", "peak MB"],
  ["small", "restore", "seconds", "seconds"],
  ["large", "first copy", "seconds", "seconds"],
  ["large", "first copy", "peakMb", "peak MB"],
  ["large", "restore", "seconds", "seconds"],
  ["large", "move of a quarter", "sentMb", "MB sent"],
] as const;

interface Load {
  readonly name: string;
  readonly files: number;
  readonly fileBytes: number;
}

interface Places {
  readonly dir: string;
  readonly folder: string;
  readonly target: Subject;
}

interface Copier extends AsyncDisposable {
  /** Resolves when the copy has the folder's present state. */
  update(): Promise<unknown>;
  /** Returns the directory below `to` that has the folder's files. */
  restore(to: string): Promise<string>;
  /** The server that copies. restic has none between its runs. */
  readonly source?: Subject;
}

export const benchmark: Benchmark = {
  flags: { zs3: "", only: "", rounds: 1, files: 20_000, mebibytes: 4096, restic: true },
  pages: { "bench/README.md": [caption, comparisonTable] },
  async measure(run): Promise<string> {
    const copiers = COPIERS.filter((name) => name !== "restic" || run.flags.isOn("restic"));
    if (copiers.includes("restic")) await requireProgram("restic");
    const large = Math.ceil(run.flags.count("mebibytes") / LARGE_FILE_MIB);
    const loads = run.flags.select([
      { name: "small", files: run.flags.count("files"), fileBytes: KiB },
      { name: "large", files: large, fileBytes: LARGE_FILE_MIB * MiB },
    ]);
    for (const load of loads) {
      await run.rounds(copiers, async (names) => {
        for (const name of names) await measureCopier(run, name, load);
      });
    }
    return comparisonTable(run.results);
  },
};

async function measureCopier(run: Run, name: (typeof COPIERS)[number], load: Load): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const [build] = run.builds;
  const dir = await run.makeDir(stack);
  const places = {
    dir,
    folder: `${dir}/folder`,
    target: stack.use(await startQuiet(build, await run.makeDir(stack))),
  };
  writeFiles(places.folder, load);
  const copier = stack.use(
    name === "restic"
      ? await openRestic(places)
      : await openZs3(build, places, name === "encrypted"),
  );
  const measure = async (step: string, work: () => Promise<unknown>): Promise<void> => {
    await syncDisks();
    const source = step === "restore" ? undefined : copier.source;
    const before = await readTraffic(places.target);
    const cpuMs = source?.cpuMs() ?? 0;
    const seconds = await timeSeconds(work);
    const usage: Sample | undefined = source &&
      { cpuSeconds: (source.cpuMs() - cpuMs) / 1000, peakMb: memoryMb(source.pid, "VmHWM") };
    const after = await readTraffic(places.target);
    run.report(name, `${load.name} files, ${step}`, {
      seconds,
      writesPerFile: (after.writes - before.writes) / load.files,
      sentMb: (after.bytes - before.bytes) / 1e6,
      ...usage,
    });
  };
  let restored = "";
  await measure("first copy", () => copier.update());
  await measure("restore", async () => restored = await copier.restore(`${dir}/restored`));
  if (hashFiles(restored) !== hashFiles(places.folder)) {
    throw new Error(`the ${load.name} files differ after the restore of ${name}`);
  }
  Deno.renameSync(`${places.folder}/0`, `${places.folder}/moved`);
  await measure("move of a quarter", () => copier.update());
}

/** Returns one hash of the names and the contents of all files below a directory. */
function hashFiles(root: string): string {
  const lines = readdirSync(root, { recursive: true, encoding: "utf8" }).sort()
    .filter((name) => Deno.statSync(`${root}/${name}`).isFile)
    .map((name) => `${name} ${hash("sha256", Deno.readFileSync(`${root}/${name}`))}`);
  return hash("sha256", lines.join("\n"));
}

function comparisonTable(results: Results): string {
  const copiers = COPIERS.filter((name) => name in results.rounds);
  const rows = TABLE_ROWS.flatMap(([load, step, field, unit]) => {
    const name = `${load} files, ${step}`;
    const values = (copier: string) => valuesOf(results, copier, name, field);
    if (values("plain").length === 0) return [];
    return [[
      `${name}: ${unit}`,
      ...copiers.map((copier) => formatNumber(medianOf(results, copier, name, field))),
      formatRatios(divideRounds(values("encrypted"), values("plain"))),
    ]];
  });
  return markdownTable([["Measurement", ...copiers, "Encrypted to plain"], ...rows]);
}

/** Writes incompressible files, a quarter of them below each top folder. */
function writeFiles(root: string, { files, fileBytes }: Load): void {
  const bytes = new Uint8Array(fileBytes);
  for (let at = 0; at < files; at++) {
    const folder = `${root}/${at % 4}/${Math.floor(at / 4 / FILES_PER_FOLDER)}`;
    Deno.mkdirSync(folder, { recursive: true });
    for (let start = 0; start < fileBytes; start += 64 * KiB) {
      crypto.getRandomValues(bytes.subarray(start, start + 64 * KiB));
    }
    Deno.writeFileSync(`${folder}/${at}`, bytes);
  }
}

async function readTraffic(target: Subject): Promise<{ writes: number; bytes: number }> {
  const metrics = await clientOf(target)("GET", "/_zs3/metrics");
  const sum = (pattern: RegExp): number =>
    metrics.matchAll(pattern).reduce((total, [, value]) => total + Number(value), 0);
  return {
    writes: sum(/^zs3_requests_total\{.*"(?:PutObject|CopyObject|UploadPart\w*)".* (\d+)$/gm),
    bytes: sum(/^zs3_received_bytes_total\b.* (\d+)$/gm),
  };
}

async function openZs3(
  { name, command }: Build,
  { dir, folder, target }: Places,
  encrypts: boolean,
): Promise<Copier> {
  const url = `${target.url}/${BUCKET}`;
  const flags = [`--buckets=${BUCKET}:dir=${folder}`, "--log=off"];
  const source = await startZs3(name, [...command, ...flags], dir);
  let added: string | undefined;
  return {
    async update() {
      const add = ["replication", "add", "--all", `--to=${url}`, ...encrypts ? ["--encrypt"] : []];
      // A listing makes the server notice the move without waiting for its watcher.
      if (added !== undefined) await clientOf(source)("GET", `/${BUCKET}?delimiter=/`);
      added ??= await runCommand(command, source, ...add);
      await untilCurrent(source);
    },
    async restore(to) {
      const [path = "", ...args] = command;
      const [, key] = /^recovery key +(\S+)/m.exec(added ?? "") ?? [];
      const { accessKey, secretKey } = source.credentials;
      const environment = {
        ...REMOTE_ENVIRONMENT,
        ZS3_ACCESS_KEY: accessKey,
        ZS3_SECRET_KEY: secretKey,
        ...(key && { ZS3_RECOVERY_KEY: key }),
      };
      const words = ["restore", "--all", "--detached", `--from=${url}`, `--data-dir=${to}`];
      await runTool({ path, version: "" }, [...args, ...words], { environment });
      return `${to}/${BUCKET}`;
    },
    source,
    [Symbol.asyncDispose]: () => source[Symbol.asyncDispose](),
  };
}

async function openRestic({ dir, folder, target }: Places): Promise<Copier> {
  const tool = await requireProgram("restic");
  const environment = {
    RESTIC_REPOSITORY: `s3:${target.url}/${BUCKET}`,
    RESTIC_PASSWORD: "benchmark",
    RESTIC_CACHE_DIR: `${dir}/cache`,
    AWS_ACCESS_KEY_ID: target.credentials.accessKey,
    AWS_SECRET_ACCESS_KEY: target.credentials.secretKey,
  };
  const restic = (...words: string[]) => runTool(tool, words, { environment });
  await restic("init");
  return {
    update: () => restic("backup", folder),
    restore: (to) =>
      restic("restore", "latest", `--target=${to}`, "--no-cache").then(() => to + folder),
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
}
