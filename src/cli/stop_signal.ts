/** Exposes SIGTERM and SIGINT as a promise. */

const SIGNALS: readonly Deno.Signal[] = Deno.build.os === "windows"
  ? ["SIGINT", "SIGBREAK"]
  : ["SIGTERM", "SIGINT"];

/**
 * Listens for stop signals until it is disposed. The first resolves `received` and aborts `signal`.
 * `onSecond` is called on a repeated signal, to force an exit.
 */
export function openStopSignal(onSecond: () => void) {
  const first = Promise.withResolvers<void>();
  const stop = new AbortController();
  stop.signal.onabort = () => first.resolve();
  const listener = () => stop.signal.aborted ? onSecond() : stop.abort();
  for (const signal of SIGNALS) Deno.addSignalListener(signal, listener);
  return {
    received: first.promise,
    signal: stop.signal,
    [Symbol.dispose]: () => {
      for (const signal of SIGNALS) Deno.removeSignalListener(signal, listener);
    },
  };
}
