/** Copies and restores a folder over a line that disconnects, with zs3, restic and rclone. */

import { createHash, randomFillSync } from "node:crypto";
import { createReadStream, readdirSync } from "node:fs";
import { MiB } from "../src/base/limits.ts";
import type { ReplicationOverview } from "../src/copies/replication/reports.ts";
import { ENVIRONMENT } from "../tests/support/clients/tools.ts";
import { HomeLine } from "../tests/support/copies/home_line.ts";
import { type Build, BUILD_FLAGS } from "./harness/builds.ts";
import { clientOf, REMOTE_ENVIRONMENT, runCommand } from "./harness/client.ts";
import { delay } from "./harness/delay.ts";
import { syncDisks } from "./harness/disk.ts";
import { requireProgram } from "./harness/peers.ts";
import { medianOf, type Results } from "./harness/results.ts";
import type { Benchmark, Run } from "./harness/run.ts";
import { BUCKET, startZs3, type Subject } from "./harness/subject.ts";
import { formatNumber, markdownTable } from "./harness/tables.ts";
import { memoryMb } from "./harness/usage.ts";
import { rcloneRemote, startQuiet } from "./replication/setup.ts";

const PHOTO_MIB = 2;
const POLL_MS = 250;
const COPY_MS_MAX = 3_600_000;
const STEPS = ["first copy", "restore"] as const;
const UNITS = { seconds: "seconds", traffic: "bytes on the line per byte", peakMb: "peak MB" };

interface Places {
  readonly dir: string;
  readonly folder: string;
  /** The directory in which a restore must create the folder's files. */
  readonly restored: string;
  /** The target, with the URL of the line. */
  readonly target: Pick<Subject, "url" | "credentials">;
}

/** Each step resolves to its peak memory in MB. */
type Copier = Record<(typeof STEPS)[number], () => Promise<number>>;

interface Contestant {
  readonly name: string;
  open(places: Places, stack: AsyncDisposableStack): Promise<Copier>;
}

export const benchmark: Benchmark = {
  flags: {
    ...BUILD_FLAGS,
    only: "",
    rounds: 1,
    photos: 500,
    mebibytes: 1024,
    // `disconnect` is the interval in seconds, or 0 for a line that stays up.
    megabits: 300,
    delay: 80,
    disconnect: 60,
  },
  async measure(run): Promise<string> {
    const contestants = run.flags.select<Contestant>([
      ...run.builds.flatMap((build) =>
        ["plain", "encrypted"].map((kind) => ({
          name: build.name === "before" ? `${kind} before` : kind,
          open: openZs3.bind(null, build, kind === "encrypted"),
        }))
      ),
      { name: "restic", open: openRestic },
      { name: "rclone", open: openRclone },
    ]);
    const original = `${run.dir}/original`;
    const sizes = [
      ...Array(run.flags.count("photos")).fill(PHOTO_MIB),
      run.flags.count("mebibytes"),
    ];
    writeFiles(original, sizes);
    const data = {
      original,
      bytes: sizes.reduce((a, b) => a + b) * MiB,
      digest: await hashFiles(original),
    };
    await run.interleave(contestants, (it, dir) => measureCopier(run, it, dir, data));
    return comparisonTable(run.results);
  },
};

async function measureCopier(
  run: Run,
  { name, open }: Contestant,
  dir: string,
  data: { readonly original: string; readonly bytes: number; readonly digest: string },
): Promise<void> {
  await using stack = new AsyncDisposableStack();
  // The provider's fsyncs would compete with the client's, as they do not on a real line.
  const server = stack.use(
    await startQuiet(run.builds[0], await run.makeDir(stack), "--durability=relaxed"),
  );
  const bytesPerSecond = run.flags.positive("megabits") * 1e6 / 8;
  const line = stack.use(
    new HomeLine(server.url, { delayMs: run.flags.nonNegative("delay"), bytesPerSecond }),
  );
  const folder = `${dir}/folder`;
  const restored = `${dir}/restored/${BUCKET}`;
  Deno.mkdirSync(folder);
  for (const file of readdirSync(data.original)) {
    Deno.linkSync(`${data.original}/${file}`, `${folder}/${file}`);
  }
  const copier = await open({
    dir,
    folder,
    restored,
    target: { credentials: server.credentials, url: line.url },
  }, stack);
  for (const step of STEPS) {
    await syncDisks();
    using _disconnections = disconnectEvery(line, run.flags.nonNegative("disconnect") * 1000);
    const direction = step === "restore" ? line.down : line.up;
    const startMs = performance.now();
    const bytes = direction.bytes;
    const { disconnections } = line.counts;
    const peakMb = await copier[step]();
    run.report(name, step, {
      seconds: (performance.now() - startMs) / 1000,
      traffic: (direction.bytes - bytes) / data.bytes,
      disconnections: line.counts.disconnections - disconnections,
      peakMb,
    });
  }
  if (await hashFiles(restored) !== data.digest) throw new Error(`${name} restored other files`);
}

/** Starts after half an interval, so that a short run gets its share too. */
function disconnectEvery(line: HomeLine, intervalMs: number): Disposable {
  const disconnect = (): void => {
    line.disconnect();
    timer = setTimeout(disconnect, intervalMs);
  };
  let timer = intervalMs > 0 ? setTimeout(disconnect, intervalMs / 2) : undefined;
  return { [Symbol.dispose]: () => clearTimeout(timer) };
}

async function openZs3(
  { name, command }: Build,
  encrypts: boolean,
  { dir, folder, target }: Places,
  stack: AsyncDisposableStack,
): Promise<Copier> {
  const url = `${target.url}/${BUCKET}`;
  const flags = [`--buckets=${BUCKET}:dir=${folder}`, "--log=off"];
  const source = stack.use(await startZs3(name, [...command, ...flags], dir));
  let added = "";
  return {
    async "first copy"() {
      const add = ["replication", "add", "--all", `--to=${url}`, ...encrypts ? ["--encrypt"] : []];
      added = await runCommand(command, source, ...add);
      for (
        const endMs = performance.now() + COPY_MS_MAX;
        !await isCurrent(source);
        await delay(POLL_MS)
      ) {
        if (performance.now() > endMs) throw new Error("the first copy has not finished");
      }
      return memoryMb(source.pid, "VmHWM");
    },
    restore() {
      const [, key] = /^recovery key +(\S+)/m.exec(added) ?? [];
      const { accessKey, secretKey } = source.credentials;
      const words = ["restore", BUCKET, `--from=${url}`, `--to=${dir}/restored/${BUCKET}`];
      return runMeasured([...command, ...words], {
        ...REMOTE_ENVIRONMENT,
        ZS3_ACCESS_KEY: accessKey,
        ZS3_SECRET_KEY: secretKey,
        ...(key && { ZS3_RECOVERY_KEY: key }),
      });
    },
  };
}

/** A disconnection may cause an outage or a failure in between, which zs3 must overcome itself. */
async function isCurrent(source: Subject): Promise<boolean> {
  const { targets, serverTargets }: ReplicationOverview = JSON.parse(
    await clientOf(source)("GET", "/_zs3/replication"),
  );
  return serverTargets[0]?.state === "current" && targets.every((it) => it.failedObjects === 0);
}

/** The first copy includes `init`, as that of zs3 includes `add`. */
async function openRestic({ dir, folder, restored, target }: Places): Promise<Copier> {
  const { path } = await requireProgram("restic");
  const environment = {
    RESTIC_REPOSITORY: `s3:${target.url}/${BUCKET}`,
    RESTIC_PASSWORD: "benchmark",
    RESTIC_CACHE_DIR: `${dir}/cache`,
    AWS_ACCESS_KEY_ID: target.credentials.accessKey,
    AWS_SECRET_ACCESS_KEY: target.credentials.secretKey,
  };
  const restic = (...words: string[]) => runMeasured([path, ...words], environment, folder);
  return {
    "first copy": () => restic("init").then(() => restic("backup", ".")),
    restore: () => restic("restore", "latest", `--target=${restored}`, "--no-cache"),
  };
}

async function openRclone({ folder, restored, target }: Places): Promise<Copier> {
  const { path } = await requireProgram("rclone");
  const remote = rcloneRemote(target);
  const copy = (from: string, to: string) => runMeasured([path, "copy", "--config=", from, to], {});
  return { "first copy": () => copy(folder, remote), restore: () => copy(remote, restored) };
}

/** Runs a program, and returns its peak memory in MB. Throws if it fails. */
async function runMeasured(
  [path = "", ...args]: readonly string[],
  environment: Record<string, string>,
  cwd = Deno.cwd(),
): Promise<number> {
  const options = { args, cwd, env: { ...ENVIRONMENT, ...environment }, clearEnv: true };
  const child = new Deno.Command(path, {
    ...options,
    stdin: "null",
    stdout: "piped",
    stderr: "piped",
  }).spawn();
  let peakMb = 0;
  const timer = setInterval(() => {
    try {
      peakMb = memoryMb(child.pid, "VmHWM");
    } catch {
      // The process has just ended.
    }
  }, POLL_MS);
  const { success, stdout, stderr } = await child.output().finally(() => clearInterval(timer));
  if (success) return peakMb;
  throw new Error(`${path} ${args.join(" ")} failed: ${await new Blob([stdout, stderr]).text()}`);
}

/** Writes incompressible files, whose names sort in the order of `mebibytes`. */
function writeFiles(folder: string, mebibytes: readonly number[]): void {
  const bytes = new Uint8Array(MiB);
  Deno.mkdirSync(folder);
  for (const [index, size] of mebibytes.entries()) {
    for (let written = 0; written < size; written++) {
      Deno.writeFileSync(`${folder}/${1e6 + index}`, randomFillSync(bytes), { append: true });
    }
  }
}

async function hashFiles(folder: string): Promise<string> {
  const hash = createHash("sha1");
  for (const name of readdirSync(folder).sort()) {
    hash.update(name);
    for await (const bytes of createReadStream(`${folder}/${name}`, { highWaterMark: MiB })) {
      hash.update(bytes);
    }
  }
  return hash.digest("hex");
}

function comparisonTable(results: Results): string {
  const names = Object.keys(results.rounds);
  const rows = STEPS.flatMap((step) =>
    Object.entries(UNITS).map(([field, unit]) => [
      `${step}: ${unit}`,
      ...names.map((name) => formatNumber(medianOf(results, name, step, field))),
    ])
  );
  return markdownTable([["Measurement", ...names], ...rows]);
}
