/** A hook that loads data asynchronously for a component. */

import { useCallback, useEffect, useState } from "preact/hooks";

export interface Loaded<Value> {
  /** The loaded value. It stays available during a reload. */
  readonly value: Value | undefined;
  readonly error: unknown;
  readonly reload: () => void;
}

/**
 * Calls `load` on mount and whenever one of `inputs` or `revision` changes. A new revision keeps
 * the previous value until the new one has been loaded.
 */
export function useLoad<Value>(
  load: (signal: AbortSignal) => Promise<Value>,
  inputs: readonly unknown[],
  revision = 0,
): Loaded<Value> {
  const [state, setState] = useState<{ value?: Value; error?: unknown }>({});
  const [round, setRound] = useState(0);
  useEffect(() => setState({}), inputs);
  useEffect(() => {
    const stop = new AbortController();
    const { signal } = stop;
    const keep = (next: typeof state) => signal.aborted || setState(next);
    load(signal).then((value) => keep({ value }), (error) => keep({ error }));
    return () => stop.abort();
  }, [...inputs, round, revision]);
  const reload = useCallback(() => setRound((round) => round + 1), []);
  return { value: state.value, error: state.error, reload };
}
