import { syncDisks } from "../harness/disk.ts";
import type { Sample } from "../harness/results.ts";
import type { Subject } from "../harness/subject.ts";
import { withSystemCalls } from "../harness/system_calls.ts";
import { endedChildrenCpuMs, memoryMb, resetPeakMemory } from "../harness/usage.ts";

const REST_MS_MAX = 900_000;

/**
 * Measures work on a number of files. Its CPU time is that of the commands that it runs, and that
 * of the server until it is idle again. The system calls and the memory are the server's alone.
 */
export async function measureWork(
  files: number,
  server: Subject | undefined,
  work: () => Promise<unknown>,
): Promise<Sample> {
  await syncDisks();
  const cpuMs = (): number => endedChildrenCpuMs() + (server?.cpuMs() ?? 0);
  const measure = async (): Promise<Sample> => {
    const cpuBeforeMs = cpuMs();
    const startMs = performance.now();
    await work();
    const seconds = (performance.now() - startMs) / 1000;
    await server?.rest(undefined, REST_MS_MAX);
    return { files, seconds, cpuSeconds: (cpuMs() - cpuBeforeMs) / 1000 };
  };
  if (server === undefined) return await measure();
  resetPeakMemory(server.pid);
  return { ...await withSystemCalls(server.pid, measure), peakMb: memoryMb(server.pid, "VmHWM") };
}
