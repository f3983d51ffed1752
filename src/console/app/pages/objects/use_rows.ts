/**
 * A virtualized table with keyboard navigation. Only the visible rows are rendered, so a million
 * rows stay responsive. Only the current row is in the tab order, so Tab leaves a list of any
 * length, and the arrow keys reach rows that are not rendered yet.
 */

import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";

/** The row height. It must match `--row` in style/1_base.css. */
export const ROW_PIXELS = 40;
/** The difference between a row's index and its `aria-rowindex`, which counts the header as 1. */
export const ROW_INDEX_OFFSET = 2;
/** The number of extra rows above and below the viewport, so that scrolling shows no gaps. */
const SPARE_ROWS = 12;

/**
 * Returns the ref for the scrolling element, the range of rows from `first` up to `end` to render,
 * and the `current` one among them.
 */
export function useRows(count: number) {
  const ref = useRef<HTMLDivElement>(null);
  const [seen, setSeen] = useState({ first: 0, end: 60 });
  const [current, setCurrent] = useState(0);
  const [target, setTarget] = useState<{ index: number; selector: string }>();
  const measure = () => {
    const { scrollTop = 0, clientHeight = 0 } = ref.current ?? {};
    const first = Math.floor(scrollTop / ROW_PIXELS) - SPARE_ROWS;
    const end = Math.ceil((scrollTop + clientHeight) / ROW_PIXELS) + SPARE_ROWS;
    setSeen((before) => before.first === first && before.end === end ? before : { first, end });
  };
  /** Scrolls to a row, and focuses the first element in it that matches `selector`. */
  const moveTo = (index: number, selector: string) => {
    const element = ref.current;
    if (element === null) return;
    const top = index * ROW_PIXELS;
    const margin = SPARE_ROWS * ROW_PIXELS / 2;
    const distance = top - element.scrollTop;
    if (distance < -margin || distance > element.clientHeight + margin) element.scrollTop = top;
    measure();
    setTarget({ index, selector });
  };
  useLayoutEffect(() => {
    if (target === undefined) return;
    const row = `[aria-rowindex="${target.index + ROW_INDEX_OFFSET}"]`;
    ref.current?.querySelector<HTMLElement>(`${row} ${target.selector}`)?.focus();
  }, [target]);
  useEffect(() => {
    const element = ref.current;
    if (element === null) return;
    const resized = new ResizeObserver(measure);
    resized.observe(element);
    element.addEventListener("scroll", measure, { passive: true });
    return () => {
      resized.disconnect();
      element.removeEventListener("scroll", measure);
    };
  }, [count === 0]);
  // The header and a partly visible row at each edge do not count.
  const pageRows = Math.max(1, seen.end - seen.first - 2 * SPARE_ROWS - 3);
  /** Handles a navigation key that was pressed in the row at `index`. */
  const onKeyDown = (event: KeyboardEvent, index: number) => {
    const next = {
      ArrowUp: index - 1,
      ArrowDown: index + 1,
      PageUp: index - pageRows,
      PageDown: index + pageRows,
      Home: 0,
      End: count - 1,
    }[event.key];
    if (next === undefined || event.altKey || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    moveTo(Math.max(0, Math.min(next, count - 1)), (event.target as Element).localName);
  };
  const [first, end] = [Math.max(0, Math.min(seen.first, count)), Math.min(seen.end, count)];
  const rendered = Math.max(first, Math.min(current, end - 1));
  return { ref, first, end, current: rendered, setCurrent, moveTo, onKeyDown };
}
