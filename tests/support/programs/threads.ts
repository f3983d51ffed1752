/** Suspends a process, and inspects its threads on Linux. */

import { until } from "../until.ts";

/** Returns the file with this name of each thread. Omits the threads that end meanwhile. */
export function readThreads(pid: number, file: "comm" | "status"): string[] {
  return [...Deno.readDirSync(`/proc/${pid}/task`)].flatMap(({ name }) => {
    try {
      return Deno.readTextFileSync(`/proc/${pid}/task/${name}/${file}`);
    } catch (error) {
      if (error.code === "ENOENT" || error.code === "ESRCH") return [];
      throw error;
    }
  });
}

/** Returns whether a signal has stopped all threads of the process. */
function isSuspended(pid: number): boolean {
  return readThreads(pid, "status").every((status) => /^State:\s+T/m.test(status));
}

/** Runs `action` while the process is suspended. On Windows, the process keeps running. */
export async function whileSuspended<T>(pid: number, action: () => T | Promise<T>): Promise<T> {
  if (Deno.build.os === "windows") return await action();
  Deno.kill(pid, "SIGSTOP");
  try {
    // Other threads continue until the thread that receives the signal is scheduled.
    if (Deno.build.os === "linux") await until(() => isSuspended(pid), "the suspension");
    return await action();
  } finally {
    Deno.kill(pid, "SIGCONT");
  }
}
