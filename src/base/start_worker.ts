/**
 * Starts a worker. Throws if too few file descriptors are free, because Deno 2.9.6 aborts the whole
 * process when it runs out of them while starting a worker.
 */

import { devNull } from "node:os";

const WORKER_FILES = 32; // free descriptors needed to start a worker; an idle one holds 9

/** Returns the URL of a worker's own bundle. Only the built program defines it (see bundle.ts). */
declare const zs3FindWorker: (name: string) => string | undefined;

export function startWorker(url: string, name: string): Worker {
  {
    using files = new DisposableStack();
    for (let n = 0; n < WORKER_FILES; n++) files.use(Deno.openSync(devNull));
  }
  const own = typeof zs3FindWorker === "function" ? zs3FindWorker(name) : undefined;
  return new Worker(own ?? url, { type: "module", name });
}

/** Starts a worker that runs `program`, which is JavaScript without imports. */
export function startProgram(program: string, name: string): Worker {
  const url = URL.createObjectURL(new Blob([program], { type: "text/javascript" }));
  try {
    return startWorker(url, name);
  } finally {
    URL.revokeObjectURL(url);
  }
}
