/** Measures the CPU time of child processes, which Deno's API does not report. */

const TICKS_PER_SECOND = 100;
let takenTicks = 0;

/**
 * Returns the user and system time of the children that have exited since the previous call, or
 * undefined on systems other than Linux.
 */
export function takeChildCpuSeconds(): number | undefined {
  if (Deno.build.os !== "linux") return undefined;
  // These are the fields cutime and cstime of proc_pid_stat(5), counted from the process state.
  const fields = Deno.readTextFileSync("/proc/self/stat").replace(/^.*\) /s, "").split(" ");
  const ticks = Number(fields[13]) + Number(fields[14]) - takenTicks;
  takenTicks += ticks;
  return ticks / TICKS_PER_SECOND;
}
