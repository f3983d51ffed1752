/** Steps from the open object to the previous and the next one, by button, arrow key or swipe. */

import { useEffect, useMemo, useRef } from "preact/hooks";
import type { Entry } from "../../api/objects.ts";
import { Button } from "../../parts/button.tsx";
import { useWindowEvent } from "../../parts/use_window_event.ts";
import { opensLarge } from "./file_kinds.ts";
import type { Entries } from "./use_entries.ts";

interface NeighborsProps {
  readonly openKey: string;
  /** The entries as they are shown, after searching and sorting. */
  readonly entries: readonly Entry[];
  /** Whether the steps skip the objects that do not open in the large viewer. */
  readonly isLargeOnly: boolean;
  /** Loads the next list page. Undefined while a scan controls the loading. */
  readonly loadMore: Entries["loadMore"] | undefined;
  readonly onOpen: (key: string) => void;
}

/** The number of entries up to which a folder is listed to find an object that a link opened. */
const SEARCHED_ENTRIES_MAX = 20_000;
/** The elements that use the arrow keys themselves, or hold changes that a step would discard. */
const USES_ARROWS = "input:not([type=checkbox]), textarea, select, audio, video, pre, form";
const SWIPE_PIXELS_MIN = 50;
/** The height of a video's controls, where a horizontal drag seeks. */
const CONTROLS_PIXELS = 80;

export function Neighbors({ openKey, entries, isLargeOnly, loadMore, onOpen }: NeighborsProps) {
  const keys = useMemo(
    () =>
      entries.filter((it) => isLargeOnly ? opensLarge(it.key) : !it.isFolder).map((it) => it.key),
    [entries, isLargeOnly],
  );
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
  useSwipe((isLeftward) => {
    const key = isLeftward ? next : previous;
    if (key !== undefined) onOpen(key);
  });
  return (
    <>
      {buttonTo(previous, "previous", "Previous object")}
      {buttonTo(next, "next", "Next object")}
    </>
  );
}

/** Reports horizontal swipes over a previewed picture or video, unless the user has zoomed in. */
function useSwipe(onSwipe: (isLeftward: boolean) => void): void {
  const start = useRef<Touch | undefined>(undefined);
  useWindowEvent("touchstart", ({ touches, target }) => {
    const isOnPicture = target instanceof Element &&
      target.closest(".preview.image, .preview.video") !== null;
    const isZoomed = (visualViewport?.scale ?? 1) > 1.01;
    const isOnControls = target instanceof HTMLVideoElement &&
      target.getBoundingClientRect().bottom - (touches[0]?.clientY ?? 0) < CONTROLS_PIXELS;
    start.current = isOnPicture && !isOnControls && !isZoomed && touches.length === 1
      ? touches[0]
      : undefined;
  });
  useWindowEvent("touchend", ({ changedTouches }) => {
    const from = start.current;
    const to = changedTouches[0];
    if (from === undefined || to === undefined) return;
    const right = to.clientX - from.clientX;
    const down = to.clientY - from.clientY;
    if (Math.abs(right) > Math.max(SWIPE_PIXELS_MIN, Math.abs(down))) onSwipe(right < 0);
  });
}

function isTaken(event: KeyboardEvent): boolean {
  const { defaultPrevented, altKey, ctrlKey, metaKey, shiftKey, target } = event;
  return defaultPrevented || altKey || ctrlKey || metaKey || shiftKey ||
    document.querySelector("dialog[open], :popover-open") !== null ||
    (target instanceof Element && target.closest(USES_ARROWS) !== null);
}
