/** Steps from the open object to the previous and the next one, in the order of the list. */

import { useEffect, useMemo } from "preact/hooks";
import type { Entry } from "../../api/objects.ts";
import { Button } from "../../parts/button.tsx";
import { useWindowEvent } from "../../parts/use_window_event.ts";
import type { Entries } from "./use_entries.ts";

interface NeighborsProps {
  readonly openKey: string;
  /** The entries as they are shown, after searching and sorting. */
  readonly entries: readonly Entry[];
  /** Loads the next list page. Undefined while a scan controls the loading. */
  readonly loadMore: Entries["loadMore"] | undefined;
  readonly onOpen: (key: string) => void;
}

/** The number of entries up to which a folder is listed to find an object that a link opened. */
const SEARCHED_ENTRIES_MAX = 20_000;
/** The elements that use the arrow keys themselves, or hold changes that a step would discard. */
const USES_ARROWS = "input:not([type=checkbox]), textarea, select, audio, video, pre, form";

export function Neighbors({ openKey, entries, loadMore, onOpen }: NeighborsProps) {
  const keys = useMemo(() => entries.filter((it) => !it.isFolder).map((it) => it.key), [entries]);
  const index = keys.indexOf(openKey);
  const [previous, next] = index < 0 ? [] : [keys[index - 1], keys[index + 1]];
  const buttonTo = (key: string | undefined, icon: "previous" | "next", label: string) => (
    <Button
      {...{ icon, label }}
      isDisabled={!key}
      onPress={() => key && onOpen(key)}
    />
  );
  useEffect(() => {
    if (next === undefined && (index >= 0 || entries.length < SEARCHED_ENTRIES_MAX)) loadMore?.();
  }, [next, entries]);
  useWindowEvent("keydown", (event) => {
    const key = { ArrowLeft: previous, ArrowRight: next }[event.key];
    if (key === undefined || isTaken(event)) return;
    event.preventDefault();
    onOpen(key);
  });
  return (
    <>
      {buttonTo(previous, "previous", "Previous object")}
      {buttonTo(next, "next", "Next object")}
    </>
  );
}

function isTaken({ altKey, ctrlKey, metaKey, shiftKey, target }: KeyboardEvent): boolean {
  return altKey || ctrlKey || metaKey || shiftKey ||
    document.querySelector("dialog[open], :popover-open") !== null ||
    (target instanceof Element && target.closest(USES_ARROWS) !== null);
}
