/** List virtualization. Only the visible rows are rendered, so a million rows stay responsive. */

import { useEffect, useRef, useState } from "preact/hooks";

export interface ListWindow {
  /** The ref to attach to the scrolling element. */
  readonly ref: { current: HTMLDivElement | null };
  readonly first: number;
  /** The index after the last rendered row. */
  readonly end: number;
  /** The number of rows by which Page Up and Page Down move. */
  readonly pageRows: number;
  /** Scrolls to a row if it is far from the viewport, so that the next render includes it. */
  readonly reveal: (index: number) => void;
}

/** The number of extra rows above and below the viewport, so that scrolling shows no gaps. */
const SPARE_ROWS = 12;

export function useWindow(count: number, rowPixels: number): ListWindow {
  const ref = useRef<HTMLDivElement>(null);
  const [seen, setSeen] = useState({ first: 0, end: 60 });
  const measure = () => {
    const { scrollTop = 0, clientHeight = 0 } = ref.current ?? {};
    const first = Math.floor(scrollTop / rowPixels) - SPARE_ROWS;
    const end = Math.ceil((scrollTop + clientHeight) / rowPixels) + SPARE_ROWS;
    setSeen((before) => before.first === first && before.end === end ? before : { first, end });
  };
  const reveal = (index: number) => {
    const element = ref.current;
    if (element === null) return;
    const top = index * rowPixels;
    const margin = SPARE_ROWS * rowPixels / 2;
    const distance = top - element.scrollTop;
    if (distance < -margin || distance > element.clientHeight + margin) element.scrollTop = top;
    measure();
  };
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
  }, [rowPixels, count === 0]);
  const first = Math.max(0, Math.min(seen.first, count));
  // The header and a partly visible row at each edge do not count.
  const pageRows = Math.max(1, seen.end - seen.first - 2 * SPARE_ROWS - 3);
  return { ref, first, end: Math.min(seen.end, count), pageRows, reveal };
}
