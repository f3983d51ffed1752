/**
 * Measures the peak memory of servers with the appliance's settings while hundreds of clients use
 * them. With `--cgroup`, each server runs under a real memory limit, and the run fails if the
 * kernel kills one.
 */

import { MiB } from "../src/base/limits.ts";
import { limitMemory } from "./crowds/cgroup.ts";
import { type Crowd, LOADS, prepare } from "./crowds/loads.ts";
import { type Build, BUILD_FLAGS } from "./harness/builds.ts";
import { clientOf } from "./harness/client.ts";
import { requireProgram } from "./harness/peers.ts";
import { medianOf, type Results, type Sample } from "./harness/results.ts";
import type { Benchmark, Run } from "./harness/run.ts";
import { BUCKET, startCluster, startZs3 } from "./harness/subject.ts";
import { caption, markdownTable } from "./harness/tables.ts";
import { memoryMb, resetPeakMemory } from "./harness/usage.ts";

const SMALL = ["--threads=1", "--max-body-memory=32M"];
const SERVERS = [
  { name: "plain", title: "Plain", flags: SMALL, limitMib: 256, start: "single" },
  { name: "sse", title: "SSE-S3", flags: SMALL, limitMib: 256, start: "encrypted" },
  { name: "node", title: "Cluster node", flags: SMALL, limitMib: 256, start: "cluster" },
  { name: "default", title: "Default node", flags: [], limitMib: 512, start: "cluster" },
] as const;
const PUBLISHED = ["upload", "download", "fast", "slow"];
const ENCRYPTION = "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>" +
  "<SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule>" +
  "</ServerSideEncryptionConfiguration>";

export const benchmark: Benchmark = {
  // `cgroup` is a directory of the memory controller, in which the run creates its groups.
  flags: {
    ...BUILD_FLAGS,
    only: PUBLISHED.join("|"),
    servers: SERVERS.map(({ name }) => name).join(),
    rounds: 1,
    cgroup: "",
    warm: false,
  },
  pages: { "bench/README.md": [caption, peakTable] },
  async measure(run): Promise<void> {
    const s5cmd = await requireProgram("s5cmd");
    const wanted = run.flags.string("servers").split(",");
    for (const server of SERVERS.filter(({ name }) => wanted.includes(name))) {
      const start = (build: Build, stack: AsyncDisposableStack): Promise<Crowd> =>
        startCrowd(run, server, build, s5cmd, stack);
      await using running = new AsyncDisposableStack();
      const warm = new Map<Build, Crowd>();
      if (run.flags.isOn("warm")) {
        for (const build of run.builds) warm.set(build, await start(build, running));
      }
      await run.rounds(run.builds, async (ordered) => {
        for (const build of ordered) {
          await using stack = new AsyncDisposableStack();
          const crowd = warm.get(build) ?? await start(build, stack);
          for (const load of run.flags.select(LOADS)) {
            const sample = await measureLoad(crowd, load.run);
            run.report(build.name, `${server.name}: ${load.name}`, sample);
          }
        }
      });
    }
  },
};

/** Starts a prepared server, which runs until `stack` is disposed. */
async function startCrowd(
  run: Run,
  server: typeof SERVERS[number],
  build: Build,
  s5cmd: Crowd["s5cmd"],
  stack: AsyncDisposableStack,
): Promise<Crowd> {
  const dir = await run.makeDir(stack);
  const limit = stack.use(limitMemory(run.flags.string("cgroup"), server.limitMib * MiB));
  const arenas = server.flags === SMALL ? ["env", "MALLOC_ARENA_MAX=1"] : [];
  const words = [...limit.words, ...arenas, ...build.command, ...server.flags];
  const subject = stack.use(
    server.start === "cluster"
      ? await startCluster(words, dir)
      : await startZs3(server.name, words, dir),
  );
  await subject.makeBucket();
  if (server.start === "encrypted") {
    await clientOf(subject)("PUT", `/${BUCKET}?encryption`, ENCRYPTION);
  }
  const crowd = { subject, s5cmd, dir };
  await prepare(crowd);
  return crowd;
}

async function measureLoad(crowd: Crowd, load: (crowd: Crowd) => Promise<void>): Promise<Sample> {
  const { subject } = crowd;
  subject.pids.forEach(resetPeakMemory);
  const startMs = performance.now();
  const startCpuMs = subject.cpuMs();
  await load(crowd);
  return {
    peakMb: Math.max(...subject.pids.map((pid) => memoryMb(pid, "VmHWM"))),
    seconds: (performance.now() - startMs) / 1000,
    cpuSeconds: (subject.cpuMs() - startCpuMs) / 1000,
  };
}

function peakTable(results: Results): string {
  const peakOf = (server: string, load: string): string =>
    medianOf(results, "zs3", `${server}: ${load}`, "peakMb").toFixed(0);
  return markdownTable([
    ["Peak memory in MB", ...SERVERS.map(({ title }) => title)],
    ...LOADS.filter(({ name }) => PUBLISHED.includes(name)).map((
      load,
    ) => [load.title, ...SERVERS.map(({ name }) => peakOf(name, load.name))]),
    ["The limit", ...SERVERS.map(({ limitMib }) => (limitMib * MiB / 1e6).toFixed(0))],
  ]);
}
