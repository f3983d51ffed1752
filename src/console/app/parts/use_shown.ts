/** A hook for the state of the server that a dialog shows, and on which its action is based. */

import { useState } from "preact/hooks";
import { isSame } from "../forms/form.ts";
import { useLoad } from "./use_load.ts";

export interface Shown<State> {
  /** The state, or undefined until it has been loaded. */
  readonly state: State | undefined;
  readonly error: unknown;
  /** The state that was shown until the last `confirm`, if that found a change. */
  readonly outdated: State | undefined;
  /** Reads the state again, and returns it. If it has changed, shows the new state and throws. */
  readonly confirm: () => Promise<State>;
  /** Reads the state again, after the dialog's own change. */
  readonly refresh: () => Promise<void>;
}

export const CHANGED = "This was changed elsewhere in the meantime, so nothing was done. " +
  "Check the current state, and then try again.";

/**
 * Calls `read` on mount, and whenever `revision` changes. `essenceOf` returns the part of the state
 * that must not change before the action.
 */
export function useShown<State>(
  read: (signal?: AbortSignal) => Promise<State>,
  revision = 0,
  essenceOf: (state: State) => unknown = (state) => state,
): Shown<State> {
  const [{ state, outdated }, show] = useState<{ state?: State; outdated?: State | undefined }>({});
  const refresh = async (signal?: AbortSignal) => show({ state: await read(signal) });
  const { error } = useLoad(refresh, [], revision);
  const confirm = async () => {
    const current = await read();
    const hasChanged = state === undefined || !isSame(essenceOf(current), essenceOf(state));
    show({ state: current, outdated: hasChanged ? state : undefined });
    if (hasChanged) throw new Error(CHANGED);
    return current;
  };
  return { state, error, outdated, confirm, refresh };
}

/**
 * Works like `useShown`, but starts with a state that the user has already seen, if there is one.
 */
export function useShownAs<State>(
  seen: State | undefined,
  read: () => Promise<State>,
): Shown<State> {
  const [earlier] = useState(seen === undefined ? [] : [seen]);
  return useShown(async () => earlier.pop() ?? await read());
}
