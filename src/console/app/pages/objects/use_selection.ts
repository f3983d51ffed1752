/** Tracks the selected entries of a folder: single ones, ranges, and all of them. */

import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import type { Entry } from "../../api/objects.ts";
import type { Entries } from "./use_entries.ts";

export interface Selector {
  readonly keys: ReadonlySet<string>;
  /** The selected entries, in the order in which they are shown. */
  readonly chosen: readonly Entry[];
  /** How much of the folder is selected. "loaded" is all entries of an incomplete listing. */
  readonly extent: "none" | "some" | "loading" | "loaded" | "all";
  /** Toggles an entry, or with `isRange` extends the last toggle up to that entry. */
  readonly pick: (key: string, isRange: boolean) => void;
  /** Loads the rest of the folder, and selects its entries as they arrive. */
  readonly selectAll: () => void;
  readonly clear: () => void;
}

interface State {
  readonly keys: ReadonlySet<string>;
  /** The last toggled key, and the selection to which each range from that key is applied. */
  readonly anchor?: { readonly key: string; readonly keys: ReadonlySet<string> };
}

interface SelectionOptions {
  /** The entries as they are shown, after searching and sorting. */
  readonly entries: readonly Entry[];
  readonly list: Entries;
  /** The key of the open object, at which a range starts if no entry has been toggled. */
  readonly openKey: string | undefined;
  /** Whether "select all" is in progress. The caller owns it, because it makes the list scan. */
  readonly isSelectingAll: boolean;
  readonly setSelectingAll: (isOn: boolean) => void;
}

const NOTHING: State = { keys: new Set() };

export function useSelection(options: SelectionOptions): Selector {
  const { entries, list, openKey, isSelectingAll, setSelectingAll } = options;
  const [state, setState] = useState(NOTHING);
  const { keys } = state;
  const chosen = useMemo(() => entries.filter(({ key }) => keys.has(key)), [entries, keys]);
  // The selection is a set of keys, so a file that arrives after the scan is never part of it.
  useLayoutEffect(() => {
    if (!isSelectingAll) return;
    setState({ keys: new Set(entries.map(({ key }) => key)) });
    if (!list.isScanning) setSelectingAll(false);
  }, [isSelectingAll, entries, list.isScanning]);
  const change = (next: State) => {
    setSelectingAll(false);
    setState(next);
  };
  const whole = list.isComplete ? "all" : "loaded";
  const extent = chosen.length === 0 ? "none" : chosen.length < entries.length ? "some" : whole;
  return {
    keys,
    chosen,
    extent: isSelectingAll ? "loading" : extent,
    pick: (key, isRange) =>
      change(
        (isRange ? withRange(state, entries, key, openKey) : undefined) ?? toggled(state, key),
      ),
    selectAll: () => {
      if (!list.isScanning) list.setScanning(true);
      setSelectingAll(true);
    },
    clear: () => change(NOTHING),
  };
}

function toggled(state: State, key: string): State {
  const keys = new Set(state.keys);
  if (!keys.delete(key)) keys.add(key);
  return { keys, anchor: { key, keys } };
}

/** Gives a range the state of its anchor. Returns undefined if no anchor is among the entries. */
function withRange(
  state: State,
  entries: readonly Entry[],
  endKey: string,
  openKey: string | undefined,
): State | undefined {
  const opened = openKey === undefined
    ? undefined
    : { key: openKey, keys: new Set(state.keys).add(openKey) };
  const anchor = state.keys.size === 0 ? opened : state.anchor ?? opened;
  const start = entries.findIndex(({ key }) => key === anchor?.key);
  const end = entries.findIndex(({ key }) => key === endKey);
  if (anchor === undefined || start < 0) return undefined;
  const inRange = entries.slice(Math.min(start, end), Math.max(start, end) + 1);
  const range = new Set(inRange.map(({ key }) => key));
  const isAdding = anchor.keys.has(anchor.key);
  return { keys: isAdding ? anchor.keys.union(range) : anchor.keys.difference(range), anchor };
}
