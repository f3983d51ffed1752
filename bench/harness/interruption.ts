/** Turns SIGINT and SIGTERM into an error, so that a run stops its servers and removes its data. */

const SIGNALS = ["SIGINT", "SIGTERM"] as const;
const controller = new AbortController();

export const interruption: AbortSignal = controller.signal;

/** Handles the next signal. A second one ends the process immediately. Idempotent. */
export function catchSignals(): void {
  for (const signal of SIGNALS) Deno.addSignalListener(signal, interrupt);
}

function interrupt(): void {
  for (const signal of SIGNALS) Deno.removeSignalListener(signal, interrupt);
  controller.abort();
}
