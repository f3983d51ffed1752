/** Reads the memory use and the CPU time of a process from /proc. */

const MB = 1e6;
/** The error of `cpuMsOf`, whose user and system times are each rounded down to 10 ms. */
const TOTAL_ERROR_MS = 20;

export function memoryMb(pid: number, field: "VmRSS" | "VmHWM" | "RssAnon"): number {
  const status = Deno.readTextFileSync(`/proc/${pid}/status`);
  const kib = new RegExp(`^${field}:\\s+(\\d+) kB$`, "m").exec(status)?.[1];
  if (kib === undefined) throw new Error(`/proc/${pid}/status has no ${field}`);
  return Number(kib) * 1024 / MB;
}

/** Returns the CPU time that the main thread of a process has used. */
export function mainThreadSeconds(pid: number): number {
  return parseInt(Deno.readTextFileSync(`/proc/${pid}/task/${pid}/schedstat`)) / 1e9;
}

/** Returns the CPU time of a process, in steps of 10 ms. */
export function cpuMsOf({ pid }: { readonly pid: number }): number {
  return sumTicksMs(pid, 11);
}

/** Returns the CPU time of all commands that this process has run, in steps of 10 ms. */
export function endedChildrenCpuMs(): number {
  return sumTicksMs(Deno.pid, 13);
}

/** Adds a user time and the system time that follows it. See proc_pid_stat(5). */
function sumTicksMs(pid: number, userField: number): number {
  const fields = Deno.readTextFileSync(`/proc/${pid}/stat`).replace(/^.*\) /s, "").split(" ");
  return 10 * (Number(fields[userField]) + Number(fields[userField + 1]));
}

/**
 * Returns a function that reads the CPU time which a process has used since this call. The times
 * of its threads are exact, but vanish with a thread, so the coarse total is the lower bound.
 */
export function startCpuClock(pid: number): () => number {
  const totalBeforeMs = cpuMsOf({ pid });
  const before = threadTimesMs(pid);
  return () => {
    const exactMs = threadTimesMs(pid).entries()
      .reduce((sum, [thread, ms]) => sum + ms - (before.get(thread) ?? 0), 0);
    return Math.max(exactMs, cpuMsOf({ pid }) - totalBeforeMs - TOTAL_ERROR_MS);
  };
}

function threadTimesMs(pid: number): Map<string, number> {
  const times = new Map<string, number>();
  for (const { name } of Deno.readDirSync(`/proc/${pid}/task`)) {
    try {
      times.set(name, parseInt(Deno.readTextFileSync(`/proc/${pid}/task/${name}/schedstat`)) / 1e6);
    } catch {
      // The thread has just ended.
    }
  }
  return times;
}

/** Resets `VmHWM` to the current size. See proc_pid_clear_refs(5). */
export function resetPeakMemory(pid: number): void {
  Deno.writeTextFileSync(`/proc/${pid}/clear_refs`, "5");
}
