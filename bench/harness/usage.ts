/** Reads the memory use and the CPU time of a process from /proc. */

const MB = 1e6;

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
  const fields = Deno.readTextFileSync(`/proc/${pid}/stat`).replace(/^.*\) /s, "").split(" ");
  return 10 * (Number(fields[11]) + Number(fields[12]));
}

/** Resets `VmHWM` to the current size. See proc_pid_clear_refs(5). */
export function resetPeakMemory(pid: number): void {
  Deno.writeTextFileSync(`/proc/${pid}/clear_refs`, "5");
}
