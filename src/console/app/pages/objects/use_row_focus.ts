/**
 * Keyboard navigation for a virtualized table. Only the current row is in the tab order, so Tab
 * leaves a list of any length, and the arrow keys reach rows that are not rendered yet.
 */

import { useLayoutEffect, useState } from "preact/hooks";
import type { ListWindow } from "../../parts/use_window.ts";

export interface RowFocus {
  /** The index of the rendered row that is in the tab order. */
  readonly current: number;
  readonly setCurrent: (index: number) => void;
  /** Scrolls to a row, and focuses the first element in it that matches `selector`. */
  readonly moveTo: (index: number, selector: string) => void;
  /** Handles a navigation key that was pressed in the row at `index`. */
  readonly onKeyDown: (event: KeyboardEvent, index: number) => void;
}

/** The difference between a row's index and its `aria-rowindex`, which counts the header as 1. */
export const ROW_INDEX_OFFSET = 2;

export function useRowFocus(list: ListWindow, count: number): RowFocus {
  const [current, setCurrent] = useState(0);
  const [target, setTarget] = useState<{ index: number; selector: string }>();
  useLayoutEffect(() => {
    if (target === undefined) return;
    const row = `[aria-rowindex="${target.index + ROW_INDEX_OFFSET}"]`;
    list.ref.current?.querySelector<HTMLElement>(`${row} ${target.selector}`)?.focus();
  }, [target]);
  const moveTo = (index: number, selector: string) => {
    list.reveal(index);
    setTarget({ index, selector });
  };
  const onKeyDown = (event: KeyboardEvent, index: number) => {
    const next = {
      ArrowUp: index - 1,
      ArrowDown: index + 1,
      PageUp: index - list.pageRows,
      PageDown: index + list.pageRows,
      Home: 0,
      End: count - 1,
    }[event.key];
    if (next === undefined || event.altKey || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    moveTo(Math.max(0, Math.min(next, count - 1)), (event.target as Element).localName);
  };
  const rendered = Math.max(list.first, Math.min(current, list.end - 1));
  return { current: rendered, setCurrent, moveTo, onKeyDown };
}
