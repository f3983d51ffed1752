/** Exposes SIGTERM and SIGINT as a promise. */

const SIGNALS: readonly Deno.Signal[] = Deno.build.os === "windows"
  ? ["SIGINT", "SIGBREAK"]
  : ["SIGTERM", "SIGINT"];

/** Disposing restores the default signal handling. */
export interface StopSignal extends Disposable {
  /** Resolves at the first signal. */
  readonly received: Promise<void>;
  /** Aborts at the first signal. */
  readonly signal: AbortSignal;
}

/** Listens for stop signals. `onSecond` is called on a repeated signal, to force an exit. */
export function openStopSignal(onSecond: () => void): StopSignal {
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
