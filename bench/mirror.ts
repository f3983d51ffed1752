/**
 * Measures the first copy to a mirror against `rsync -a --fsync` of the same files, and the
 * server's peak memory. Both directories are in TMPDIR, which must be on a real disk.
 */

import { parseArgs } from "@std/cli/parse-args";
import { eachLimited } from "../src/base/async/concurrency.ts";
import { KiB, MiB } from "../src/base/limits.ts";
import { formatBytes } from "../src/base/quantities.ts";
import { printOut as print } from "../src/cli/print.ts";
import type { TargetReport } from "../src/jobs/replication/target_report.ts";
import { patternBytes } from "../tests/support/bytes.ts";
import { openLocalBucket } from "../tests/support/local_bucket.ts";
import { Program } from "../tests/support/program.ts";
import { runInProcess } from "../tests/support/run_in_process.ts";
import { TempDir } from "../tests/support/temp_dir.ts";
import { delay } from "./speed/delay.ts";
import { memoryMb } from "./speed/processes.ts";
import { cpuMsOf } from "./speed/subject.ts";

interface DataSet {
  readonly objects: number;
  /** The size of an object, or of each part. */
  readonly bytes: number;
  readonly parts?: number;
}

const DATA_SETS: Readonly<Record<string, DataSet>> = {
  small: { objects: 20_000, bytes: 4 * KiB },
  photos: { objects: 500, bytes: 2 * MiB },
  large: { objects: 8, bytes: 8 * MiB, parts: 16 },
};
const flags = parseArgs(Deno.args, {
  string: ["only", "scale"],
  default: { only: Object.keys(DATA_SETS).join(), scale: "1" },
});

async function fill(dataDir: string, { objects, bytes, parts }: DataSet): Promise<void> {
  await using local = await openLocalBucket({}, dataDir);
  const content = patternBytes(bytes);
  await eachLimited(Array.from({ length: objects }, (_, index) => index), 16, async (index) => {
    const key = `${Math.floor(index / 1000)}/${index}`;
    if (parts === undefined) await local.put(key, content);
    else await local.putParts(key, Array(parts).fill(content), "CRC32");
  });
}

async function run(program: string, ...args: string[]): Promise<void> {
  const { success } = await new Deno.Command(program, { args, stderr: "inherit" }).output();
  if (!success) throw new Error(`${program} failed`);
}

async function timeSeconds(work: () => Promise<void>): Promise<number> {
  await run("sync");
  const startMs = performance.now();
  await work();
  return (performance.now() - startMs) / 1000;
}

/** Includes stopping the server, which writes and syncs the files that are still in the journal. */
async function timeMirror(dataDir: string, mirror: string) {
  await using server = await Program.start({ dataDir, flags: ["--log=off"] });
  const command = async (...words: string[]): Promise<string> =>
    (await runInProcess(["replication", ...words, `--port=${new URL(server.url).port}`])).output;
  let [peakMb, cpuMs] = [0, -cpuMsOf(server)];
  const seconds = await timeSeconds(async () => {
    await command("add", "photos", `--to=${mirror}`);
    for (;; await delay(50)) {
      const [report]: [TargetReport] = JSON.parse(await command("status", "--json"));
      if (report.state === "down" || report.failedObjects > 0) throw new Error(report.problems[0]);
      if (report.state === "current") break;
    }
    peakMb = memoryMb(server.pid, "VmHWM");
    cpuMs += cpuMsOf(server);
    await server.stop();
  });
  return { seconds, peakMb, cpuMs };
}

for (const name of flags.only.split(",")) {
  const base = DATA_SETS[name];
  if (base === undefined) throw new Error(`there is no data set named ${name}`);
  const set = { ...base, objects: Math.ceil(base.objects * Number(flags.scale)) };
  await using temp = await TempDir.make();
  const [dataDir = "", mirror = "", copy = ""] = ["data", "mirror", "copy"]
    .map((folder) => `${temp.path}/${folder}`);
  await fill(dataDir, set);
  const rsync = await timeSeconds(() => run("rsync", "-a", "--fsync", `${dataDir}/photos/`, copy));
  const { seconds, peakMb, cpuMs } = await timeMirror(dataDir, mirror);
  await run("diff", "-r", copy, `${mirror}/photos`);
  print(
    `${name}, ${set.objects} objects of ${formatBytes(set.bytes * (set.parts ?? 1))}: ` +
      `${seconds.toFixed(1)} s against ${rsync.toFixed(1)} s for rsync, a ratio of ` +
      `${(seconds / rsync).toFixed(2)} (target: at most 1.5), with ${
        (cpuMs / 1000).toFixed(1)
      } s ` +
      `of CPU time and ${peakMb.toFixed(0)} MB (target: under 250)`,
  );
}
