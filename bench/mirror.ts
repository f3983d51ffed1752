/**
 * Measures the first copy to a mirror against `rsync -a --fsync` of the same files, and the
 * server's peak memory. Both directories are in TMPDIR, which must be on a real disk. The
 * mirror's time includes checking every object against its recorded hash.
 */

import { eachLimited } from "../src/base/async/concurrency.ts";
import { KiB, MiB } from "../src/base/limits.ts";
import { patternBytes } from "../tests/support/bytes.ts";
import { openLocalBucket } from "../tests/support/stores/local_bucket.ts";
import { runInProcess } from "../tests/support/programs/run_in_process.ts";
import { runTool } from "../tests/support/clients/tools.ts";
import type { Build } from "./harness/builds.ts";
import { requireProgram } from "./harness/peers.ts";
import type { Sample } from "./harness/results.ts";
import type { Benchmark } from "./harness/run.ts";
import { startZs3 } from "./harness/subject.ts";
import { timeSeconds } from "./harness/time.ts";
import { memoryMb } from "./harness/usage.ts";
import { untilCurrent } from "./replication/setup.ts";

interface DataSet {
  readonly name: string;
  readonly objects: number;
  /** The size of an object, or of each part. */
  readonly bytes: number;
  readonly parts?: number;
}

const DATA_SETS: readonly DataSet[] = [
  { name: "small", objects: 20_000, bytes: 4 * KiB },
  { name: "photos", objects: 500, bytes: 2 * MiB },
  { name: "large", objects: 8, bytes: 8 * MiB, parts: 16 },
];

export const benchmark: Benchmark = {
  flags: { zs3: "", only: "", rounds: 1, scale: 1 },
  async measure(run): Promise<void> {
    const scale = run.flags.positive("scale");
    const rsync = await requireProgram("rsync");
    const diff = await requireProgram("diff");
    for (const set of run.flags.select(DATA_SETS)) {
      await run.interleave(["rsync", "zs3"], async (copier, dir) => {
        await fill(`${dir}/data`, { ...set, objects: Math.ceil(set.objects * scale) });
        const files = `${dir}/data/photos`;
        const mirror = `${dir}/mirror`;
        const sample = copier === "zs3"
          ? await timeMirror(run.builds[0], dir, mirror)
          : { seconds: await timeSeconds(() => runTool(rsync, ["-a", "--fsync", files, mirror])) };
        await runTool(diff, ["-r", files, `${mirror}/photos`]);
        run.report(copier, set.name, sample);
      });
    }
  },
};

async function fill(dataDir: string, { objects, bytes, parts }: DataSet): Promise<void> {
  await using local = await openLocalBucket({}, dataDir);
  const content = patternBytes(bytes);
  await eachLimited(Array.from({ length: objects }, (_, index) => index), 16, async (index) => {
    const key = `${Math.floor(index / 1000)}/${index}`;
    if (parts === undefined) await local.put(key, content);
    else await local.putParts(key, Array(parts).fill(content), "CRC32");
  });
}

/** Includes stopping the server, which writes and syncs the files that are still in the journal. */
async function timeMirror({ name, command }: Build, dir: string, mirror: string): Promise<Sample> {
  await using server = await startZs3(name, [...command, "--log=off"], dir);
  let peakMb = 0;
  let cpuMs = -server.cpuMs();
  const seconds = await timeSeconds(async () => {
    // Starting a process for the command would be a noticeable part of the time.
    const { code, output } = await runInProcess([
      "replication",
      "add",
      "photos",
      `--to=${mirror}`,
      `--port=${server.port}`,
    ]);
    if (code !== 0) throw new Error(output);
    await untilCurrent(server);
    peakMb = memoryMb(server.pid, "VmHWM");
    cpuMs += server.cpuMs();
    await server.stop();
  });
  return { seconds, peakMb, cpuMs };
}
