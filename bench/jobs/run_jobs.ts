/** Runs one round of the jobs against new servers, and verifies their results. */

import { runTool, type Tool } from "../../tests/support/tools.ts";
import { Connection } from "../speed/connection.ts";
import { cacheFiles, syncDisks } from "../speed/disk.ts";
import type { Peer } from "../speed/peers.ts";
import { mainThreadSeconds, memoryMb } from "../speed/processes.ts";
import { BUCKET, type Subject } from "../speed/subject.ts";
import { commandOf, type Job } from "./jobs.ts";
import { touchMemory } from "./touch_memory.ts";

export interface Workload {
  readonly jobs: readonly Job[];
  readonly scale: number;
  readonly s5cmd: Tool;
  /** The directory with the input files, in which the servers also keep their data. */
  readonly dir: string;
}

export interface Sample {
  /** The running time of s5cmd. */
  readonly seconds: number;
  /** The server's CPU time from the start of the job until the server is idle again. */
  readonly cpuSeconds: number;
  /** The part of `cpuSeconds` that the server's main thread used. */
  readonly mainSeconds: number;
  /** The server's peak resident memory in the same period. */
  readonly peakMb: number;
}

/** A running server and its directory. */
interface Started {
  readonly subject: Subject;
  readonly dir: string;
}

const WORKERS = 32;
/** The memory to touch per byte of a job. The kernel returns some to the host during the job. */
const TOUCHED_PER_JOB_BYTE = 4;
/** An allowance for the memory that the client and the server allocate during a job. */
const PROCESS_BYTES = 256 * 1024 * 1024;
/** The quiet time that ends a job that writes nothing. */
const READ_REST_MS = 250;

/**
 * Starts all servers, and runs each job against them in turn while the others are paused. The
 * machine's speed drifts within a minute, so the samples of one job must be close in time.
 *
 * Returns the samples by server and job. Throws if a job fails or has a wrong result.
 */
export async function runRound(
  servers: readonly Peer[],
  workload: Workload,
): Promise<Record<string, Record<string, Sample>>> {
  await using stack = new AsyncDisposableStack();
  const started: Started[] = [];
  for (const server of servers) started.push(await startPaused(server, workload.dir, stack));
  const samples: Record<string, Record<string, Sample>> = {};
  let storedCount = 0;
  for (const job of workload.jobs) {
    const count = job.files.list(workload.scale).length;
    if (job.action === "upload") storedCount += count;
    const expected = job.action === "delete" ? storedCount : count;
    for (const { subject, dir } of started) {
      await cacheFiles(job.action === "upload" ? `${workload.dir}/in/${job.files.name}` : dir);
      subject.resume();
      const { sample, lineCount } = await measure(job, subject, workload);
      if (job.action === "delete") await verifyEmpty(subject);
      subject.pause();
      if (lineCount !== expected) {
        throw new Error(`${subject.name} handled ${lineCount} of ${expected} files in ${job.name}`);
      }
      if (job.action === "download") await verifyDownload(job, workload);
      (samples[subject.name] ??= {})[job.name] = sample;
    }
  }
  return samples;
}

/** Starts a server with an empty bucket. `stack` stops the server and removes its data. */
async function startPaused(
  server: Peer,
  parentDir: string,
  stack: AsyncDisposableStack,
): Promise<Started> {
  const dir = await Deno.makeTempDir({ dir: parentDir });
  stack.defer(() => Deno.remove(dir, { recursive: true }));
  const subject = stack.use(await server.start(dir));
  await subject.makeBucket();
  await subject.rest();
  subject.pause();
  return { subject, dir };
}

async function measure(
  job: Job,
  subject: Subject,
  { s5cmd, dir, scale }: Workload,
): Promise<{ sample: Sample; lineCount: number }> {
  const { accessKey, secretKey, region } = subject.credentials;
  const environment = {
    AWS_ACCESS_KEY_ID: accessKey,
    AWS_SECRET_ACCESS_KEY: secretKey,
    AWS_REGION: region,
    AWS_EC2_METADATA_DISABLED: "true",
  };
  const flags = [
    `--endpoint-url=http://127.0.0.1:${subject.port}`,
    `--numworkers=${WORKERS}`,
    "--retry-count=0", // s5cmd retries silently, which would hide a server's errors.
  ];
  // Keeps the work of the timers that expired during the pause out of the measurement.
  await subject.rest(READ_REST_MS);
  await syncDisks();
  const jobBytes = job.files.list(scale).reduce((sum, [, sizeBytes]) => sum + sizeBytes, 0);
  touchMemory(TOUCHED_PER_JOB_BYTE * jobBytes + PROCESS_BYTES);
  // This value resets the peak to the current size. See proc_pid_clear_refs(5).
  Deno.writeTextFileSync(`/proc/${subject.pid}/clear_refs`, "5");
  const [cpuBeforeMs, mainBefore] = [subject.cpuMs(), mainThreadSeconds(subject.pid)];
  const startMs = performance.now();
  const { stdout } = await runTool(s5cmd, [...flags, ...commandOf(job)], { environment, cwd: dir });
  const seconds = (performance.now() - startMs) / 1000;
  await subject.rest(job.action === "download" || job.action === "list" ? READ_REST_MS : undefined);
  const cpuSeconds = (subject.cpuMs() - cpuBeforeMs) / 1000;
  const mainSeconds = mainThreadSeconds(subject.pid) - mainBefore;
  const sample = { seconds, cpuSeconds, mainSeconds, peakMb: memoryMb(subject.pid, "VmHWM") };
  return { sample, lineCount: stdout.split("\n").length - 1 };
}

async function verifyEmpty(subject: Subject): Promise<void> {
  using connection = await Connection.open(subject);
  const query = [["list-type", "2"]] as const;
  const listing = await connection.ask({ method: "GET", path: `/${BUCKET}`, query });
  if (listing.includes("<Key>")) throw new Error(`${subject.name} did not delete every object`);
}

async function verifyDownload({ files: { name } }: Job, { dir }: Workload): Promise<void> {
  await runTool({ path: "diff", version: "" }, ["-rq", `in/${name}`, `out/${name}`], { cwd: dir });
  await Deno.remove(`${dir}/out`, { recursive: true });
}
