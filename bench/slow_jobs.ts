/** Runs the jobs on cold, slow disks, while a second client reads one cached object. */

import { clientOf, runCommand } from "./harness/client.ts";
import { delay } from "./harness/delay.ts";
import { type Peer, requireProgram } from "./harness/peers.ts";
import { medianOf, type Results, type Sample } from "./harness/results.ts";
import type { Benchmark, Run } from "./harness/run.ts";
import { findServers } from "./harness/servers.ts";
import type { Subject } from "./harness/subject.ts";
import { formatNumber, markdownTable, titleOf } from "./harness/tables.ts";
import { memoryMb } from "./harness/usage.ts";
import { benchmark as warm } from "./jobs.ts";
import { type Job, JOBS, withUploads, writeFiles } from "./jobs/jobs.ts";
import { runJob, verifyDownload, type Workload } from "./jobs/run_jobs.ts";
import { DISK_MODELS, type DiskModel, mountSlowDisk } from "./jobs/slow_disk.ts";
import { untilCurrent } from "./replication/setup.ts";

const SLOW_JOBS = JOBS.filter(({ files }) => files.name !== "large");
/** The share of the warm jobs' files, which keeps a run within ten minutes. */
const SCALE = 0.2;
const MIXED = { name: "mixed", title: "Upload and download during a mirror's first copy" };
const MIXED_JOBS = JOBS.filter(({ name }) => name === "small-down" || name === "medium-up");
const MIRRORING_SERVERS = ["zs3", "before", "small"];
const CACHED_OBJECT = "/second/object";
const SECOND_CLIENT_PAUSE_MS = 10;

export const benchmark: Benchmark = {
  flags: {
    ...warm.flags,
    servers: "zs3,minio,versitygw",
    disks: "network|hard",
    rounds: 1,
    scale: SCALE,
  },
  statesSizes: true,
  async measure(run): Promise<string> {
    const jobs = withUploads(run.flags.select(SLOW_JOBS));
    const scale = run.flags.positive("scale");
    const workload = { jobs, scale, s5cmd: await requireProgram("s5cmd") };
    for (const files of new Set(jobs.map(({ files }) => files))) {
      await writeFiles(run.dir, files, scale);
    }
    for (const model of run.flags.select(DISK_MODELS, new RegExp(run.flags.string("disks")))) {
      await run.interleave(
        await findServers(run),
        (server) => runCold(run, model, server, workload),
      );
    }
    return slowTable(run.results);
  },
};

/** Restarts the server and remounts its disk before each job. */
async function runCold(
  run: Run,
  model: DiskModel,
  server: Peer,
  { jobs, scale, s5cmd }: Workload,
): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const dir = await run.makeDir(stack);
  const disk = await mountSlowDisk(model, dir, stack);
  {
    await using subject = await server.start(dir);
    await subject.makeBucket();
    await clientOf(subject)("PUT", "/second");
    await clientOf(subject)("PUT", CACHED_OBJECT, "cached");
    await subject.stop();
  }
  const perform = async (job: Job, subject: Subject): Promise<void> => {
    const sets = new Set((job.action === "delete" ? jobs : [job]).map(({ files }) => files));
    const expected = [...sets].flatMap((files) => files.list(scale)).length;
    const { lineCount } = await runJob(job, subject, s5cmd, run.dir);
    if (lineCount === expected) return;
    throw new Error(`${server.name} handled ${lineCount} of ${expected} files in ${job.name}`);
  };
  const measure = async (name: string, parts: readonly Job[], mirror?: string): Promise<void> => {
    await disk.remount();
    await using subject = await server.start(dir);
    const sample = await withSecondClient(subject, () =>
      Promise.all([
        ...parts.map((job) => perform(job, subject)),
        mirror && copyToMirror(run, subject, mirror),
      ]));
    run.report(server.name, `${model.name}-${name}`, sample);
    if (mirror) {
      await runCommand(
        run.builds[0].command,
        subject,
        "replication",
        "remove",
        "--all",
        `--to=${mirror}`,
      );
    }
    await subject.stop();
    for (const job of parts) if (job.action === "download") await verifyDownload(job, run.dir);
  };
  for (const job of jobs) {
    await measure(job.name, [job]);
    const isMixed = MIRRORING_SERVERS.includes(server.name) &&
      MIXED_JOBS.every((one) => jobs.includes(one));
    if (job.name !== "medium-up" || !isMixed) continue;
    const mirror = await mountSlowDisk(model, await run.makeDir(stack), stack);
    await measure(MIXED.name, MIXED_JOBS, `${mirror.path}/mirror`);
  }
}

async function copyToMirror(run: Run, subject: Subject, path: string): Promise<void> {
  await runCommand(run.builds[0].command, subject, "replication", "add", "--all", `--to=${path}`);
  await untilCurrent(subject);
}

async function withSecondClient(subject: Subject, work: () => Promise<unknown>): Promise<Sample> {
  const send = clientOf(subject);
  // Some servers listen before they are ready.
  for (let tries = 0; tries < 200 && !await send("GET", CACHED_OBJECT).catch(() => ""); tries++) {
    await delay(100);
  }
  await send("GET", CACHED_OBJECT);
  const latenciesMs: number[] = [];
  const startMs = performance.now();
  let seconds = NaN;
  const poll = async (): Promise<void> => {
    while (Number.isNaN(seconds)) {
      const sentMs = performance.now();
      await send("GET", CACHED_OBJECT);
      latenciesMs.push(performance.now() - sentMs);
      await delay(SECOND_CLIENT_PAUSE_MS);
    }
  };
  await Promise.all([work().finally(() => seconds = (performance.now() - startMs) / 1000), poll()]);
  latenciesMs.sort((a, b) => a - b);
  const rank = (share: number) => latenciesMs[Math.ceil(share * latenciesMs.length) - 1] ?? NaN;
  return { seconds, p99Ms: rank(0.99), maxMs: rank(1), peakMb: memoryMb(subject.pid, "VmHWM") };
}

function slowTable(results: Results): string {
  const servers = Object.keys(results.rounds);
  const cell = (server: string, name: string): string => {
    const [seconds, ms] = ["seconds", "p99Ms"].map((field) =>
      formatNumber(medianOf(results, server, name, field))
    );
    return seconds ? `${seconds} (${ms})` : "";
  };
  const scale = Number(results.flags["scale"] ?? SCALE);
  const scaled = (count: string) => formatNumber(Math.ceil(scale * Number(count.replace(",", ""))));
  const rows = DISK_MODELS.flatMap((model) =>
    [...SLOW_JOBS, MIXED].map(({ name, title }) => [
      `${model.title}: ${title.replace(/\d[\d,]*/, scaled)}`,
      ...servers.map((server) => cell(server, `${model.name}-${name}`)),
    ])
  );
  return markdownTable([
    ["Seconds (second client's ms)", ...servers.map((server) => titleOf(results, server))],
    ...rows.filter((row) => row.slice(1).some(Boolean)),
  ]);
}
