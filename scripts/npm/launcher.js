#!/usr/bin/env node
/** The `zs3` command. It runs the bundle in Deno, and passes on streams, signals and the status. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { constants } from "node:os";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { DENO_RUN, denoEnvironment, locateDeno, requireBuild } from "./runtime.cjs";

const IS_WINDOWS = process.platform === "win32";
const PERMISSIONS = ["net", "read", "write", "env", "sys", "ffi"].map((name) => `--allow-${name}`);
/** See scripts/build/compile.ts. */
const HEAP_FLAG = "--v8-flags=--max-semi-space-size=4,--no-allocation-site-pretenuring,--expose-gc";
const FORWARDED = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGCONT"];

try {
  const watch = new URL("watch_launcher.js", import.meta.url).href;
  await requireBuild();
  const program = fileURLToPath(new URL("../../dist/npm/zs3.js", import.meta.url));
  const args = [...DENO_RUN, ...PERMISSIONS, HEAP_FLAG, `--preload=${watch}`, program];
  // In the launcher's process group, the server would get Ctrl-C twice, from the terminal and from
  // the launcher, and a second signal makes it exit without draining its requests.
  const child = spawn(locateDeno(), [...args, ...process.argv.slice(2)], {
    stdio: "inherit",
    detached: !IS_WINDOWS,
    env: {
      // See findCgroupLimit in src/base/memory.ts.
      ZS3_CGROUP_MEMORY_BYTES: String(process.constrainedMemory?.() ?? 0),
      ...denoEnvironment(),
      LAUNCHER_PID: String(process.pid),
    },
  });
  forwardSignals(child);
  const [code, signal] = await once(child, "exit");
  process.exitCode = code ?? 128 + constants.signals[signal];
  if (signal !== null) {
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
  }
} catch (error) {
  process.stderr.write(`zs3: ${error.message}\n`);
  process.exitCode = 1;
}

function forwardSignals(child) {
  if (IS_WINDOWS) {
    // The console sends these to both processes, so the launcher only has to outlive the server.
    for (const signal of ["SIGINT", "SIGBREAK"]) process.on(signal, () => {});
    return;
  }
  for (const signal of FORWARDED) process.on(signal, () => child.kill(signal));
  // The kernel discards SIGTSTP (Ctrl-Z) for a process in a session without a terminal.
  process.on("SIGTSTP", () => {
    child.kill("SIGSTOP");
    process.kill(process.pid, "SIGSTOP");
  });
}
