/**
 * A virtualized table or grid with keyboard navigation. Only the visible rows are rendered, so a
 * million entries stay responsive. Only the current entry is in the tab order, so Tab leaves a list
 * of any length, and the arrow keys reach entries that are not rendered yet.
 */

import { useLayoutEffect, useRef, useState } from "preact/hooks";

export interface Layout {
  readonly columns: number;
  readonly rowPixels: number;
  /** The number of extra rows above and below the viewport, so that scrolling shows no gaps. */
  readonly spareRows: number;
}

/**
 * Returns the ref for the scrolling element, the range of entries from `first` up to `end` to
 * render, and the `current` one among them. Each entry's element needs a `data-index`.
 */
export function useRows(count: number, layoutOf: (widthPixels: number) => Layout) {
  const ref = useRef<HTMLDivElement>(null);
  const [seen, setSeen] = useState({ ...layoutOf(0), first: 0, end: 0 });
  const [current, setCurrent] = useState(0);
  const [target, setTarget] = useState<{ index: number; selector: string }>();
  const measure = () => {
    const { scrollTop = 0, clientHeight = 0, clientWidth = 0 } = ref.current ?? {};
    if (clientWidth === 0) return; // On a phone, the details panel hides the list.
    const layout = layoutOf(clientWidth);
    const { columns, rowPixels, spareRows } = layout;
    const first = (Math.floor(scrollTop / rowPixels) - spareRows) * columns;
    const end = (Math.ceil((scrollTop + clientHeight) / rowPixels) + spareRows) * columns;
    const next = { ...layout, first, end };
    setSeen((before) => JSON.stringify(before) === JSON.stringify(next) ? before : next);
  };
  /** Scrolls to an entry, and focuses the first element in it that matches `selector`. */
  const moveTo = (index: number, selector: string) => {
    const element = ref.current;
    if (element === null) return;
    const { columns, rowPixels, spareRows } = layoutOf(element.clientWidth);
    const top = Math.floor(index / columns) * rowPixels;
    const margin = spareRows * rowPixels / 2;
    const distance = top - element.scrollTop;
    if (distance < -margin || distance > element.clientHeight + margin) element.scrollTop = top;
    measure();
    setTarget({ index, selector });
  };
  useLayoutEffect(() => {
    if (target === undefined) return;
    const selector = `[data-index="${target.index}"] ${target.selector}`;
    ref.current?.querySelector<HTMLElement>(selector)?.focus();
  }, [target]);
  useLayoutEffect(() => {
    const element = ref.current;
    if (element === null) return;
    measure();
    const resized = new ResizeObserver(measure);
    resized.observe(element);
    element.addEventListener("scroll", measure, { passive: true });
    return () => {
      resized.disconnect();
      element.removeEventListener("scroll", measure);
    };
  }, []);
  const { columns, rowPixels, spareRows } = seen;
  // The header and a partly visible row at each edge do not count.
  const page = Math.max(columns, seen.end - seen.first - (2 * spareRows + 3) * columns);
  /** Handles a navigation key that was pressed in the entry at `index`. */
  const onKeyDown = (event: KeyboardEvent, index: number) => {
    const next = {
      ...(columns > 1 && { ArrowLeft: index - 1, ArrowRight: index + 1 }),
      ArrowUp: index - columns,
      ArrowDown: index + columns,
      PageUp: index - page,
      PageDown: index + page,
      Home: 0,
      End: count - 1,
    }[event.key];
    if (next === undefined || event.altKey || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    moveTo(Math.max(0, Math.min(next, count - 1)), (event.target as Element).localName);
  };
  const first = Math.max(0, Math.min(seen.first, count));
  const end = Math.min(seen.end, count);
  const rendered = Math.max(first, Math.min(current, end - 1));
  return { ref, first, end, columns, rowPixels, current: rendered, setCurrent, moveTo, onKeyDown };
}
