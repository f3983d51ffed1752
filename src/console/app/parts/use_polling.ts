/** A hook that keeps a value up to date. */

import { useEffect, useState } from "preact/hooks";
import { client } from "../api/client.ts";
import { hasCode } from "../api/server_error.ts";
import type { Loaded } from "./use_load.ts";

/**
 * Calls `poll` with the previous value every `everyMs` while the tab is visible. After an error,
 * the previous value stays available, and polling continues unless access was refused.
 */
export function usePolling<Value>(
  poll: (signal: AbortSignal, previous: Value | undefined) => Promise<Value>,
  everyMs: number,
): Loaded<Value> {
  const [state, setState] = useState<{ value?: Value | undefined; error?: unknown }>({});
  const [round, setRound] = useState(0);
  useEffect(() => {
    const stop = new AbortController();
    let timer: ReturnType<typeof setTimeout>;
    let { value } = state;
    const run = async () => {
      let error: unknown;
      try {
        if (value === undefined || !document.hidden) value = await poll(stop.signal, value);
      } catch (cause) {
        error = cause;
      }
      if (stop.signal.aborted) return;
      setState({ value, error });
      if (!isRefusal(error)) timer = setTimeout(run, everyMs);
    };
    void run();
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [round]);
  return { value: state.value, error: state.error, reload: () => setRound((round) => round + 1) };
}

/** Polls an endpoint below `/_zs3/`. `bucket` limits a report to one bucket. */
export function useReport<Report>(name: string, everyMs: number, bucket?: string): Loaded<Report> {
  return usePolling<Report>((signal) => client.readAdmin(name, signal, { bucket }), everyMs);
}

export function isRefusal(error: unknown): boolean {
  return hasCode(error, "AccessDenied", "InvalidAccessKeyId", "403");
}
