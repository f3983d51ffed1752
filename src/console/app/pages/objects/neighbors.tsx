/** Steps from the open object to the previous and the next one, in the order of the list. */

import { useEffect, useLayoutEffect, useMemo } from "preact/hooks";
import type { Entry } from "../../api/objects.ts";
import { Button } from "../../parts/button.tsx";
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
  const keys = useMemo(() => entries.flatMap(({ key, isFolder }) => isFolder ? [] : key), [
    entries,
  ]);
  const index = keys.indexOf(openKey);
  const [previous, next] = index < 0 ? [] : [keys[index - 1], keys[index + 1]];
  const open = (key: string | undefined) => key !== undefined && onOpen(key);
  useEffect(() => {
    if (next === undefined && (index >= 0 || entries.length < SEARCHED_ENTRIES_MAX)) loadMore?.();
  }, [next, entries]);
  useLayoutEffect(() => {
    const step = (event: KeyboardEvent) => {
      const key = { ArrowLeft: previous, ArrowRight: next }[event.key];
      if (key === undefined || isTaken(event)) return;
      event.preventDefault();
      onOpen(key);
    };
    addEventListener("keydown", step);
    return () => removeEventListener("keydown", step);
  }, [previous, next]);
  return (
    <>
      <Button
        kind="quiet"
        icon="previous"
        label="Previous object"
        isDisabled={previous === undefined}
        onPress={() => open(previous)}
      />
      <Button
        kind="quiet"
        icon="next"
        label="Next object"
        isDisabled={next === undefined}
        onPress={() => open(next)}
      />
    </>
  );
}

function isTaken({ altKey, ctrlKey, metaKey, shiftKey, target }: KeyboardEvent): boolean {
  return altKey || ctrlKey || metaKey || shiftKey ||
    document.querySelector("dialog[open], :popover-open") !== null ||
    (target instanceof Element && target.closest(USES_ARROWS) !== null);
}
