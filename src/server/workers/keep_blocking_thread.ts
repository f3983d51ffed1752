/**
 * Deno runs file operations on a pool of blocking threads, which start on demand and exit after ten
 * idle seconds. If a container's thread limit prevents a start, the operation waits for an existing
 * pool thread. If the pool is empty, however, Deno aborts the process (2.9.6).
 *
 * Each server thread has its own pool. Under load, busy pools can use up the thread limit, and the
 * next request to a thread with an empty pool would then crash the server.
 */

import { Background } from "../../base/async/background.ts";
import { systemTimers } from "../../base/async/timers.ts";
import type { LoopTracker } from "../../base/async/run_record.ts";

const INTERVAL_MS = 3_000;

/** Keeps one thread in the calling thread's blocking pool alive until the result is disposed. */
export function keepBlockingThread(loops: LoopTracker): AsyncDisposable {
  // Errors are not logged, because a failed stat also keeps the pool thread alive.
  const background = new Background(systemTimers, () => {}, loops);
  background.every("keeping a thread for file operations", INTERVAL_MS, async () => {
    await Deno.stat("/");
  });
  return background;
}
