/** The table of a folder's entries, and the parts that it shares with the grid. */

import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import { dateOf, type Entry } from "../../api/objects.ts";
import { formatBytes, formatDate, formatDateTime } from "../../parts/format.ts";
import { describeAbsence } from "../../api/history.ts";
import { Icon } from "../../parts/icon.tsx";
import { linkTo } from "../../parts/route.ts";
import type { EntryOrder, SortedBy } from "./entry_order.ts";
import { iconOf } from "./file_kinds.ts";
import type { Folder } from "./selection.ts";
import { type Layout, useRows } from "./use_rows.ts";
import type { Selector } from "./use_selection.ts";

export interface ObjectListProps extends Folder {
  readonly entries: readonly Entry[];
  readonly isComplete: boolean;
  /** Whether the first entry gets the focus as soon as there is one. */
  readonly takesFocus: boolean;
  readonly selector: Selector;
  /** The key of the object whose details panel is open. */
  readonly openKey: string | undefined;
  /** Called when the last row of an incomplete listing becomes visible. */
  readonly onEnd: (() => void) | undefined;
  /** Called by the button of a deleted folder. It is undefined if the user may not restore. */
  readonly onRestore: ((entry: Entry) => void) | undefined;
  readonly order: EntryOrder;
  readonly onSort: (by: SortedBy) => void;
}

export interface EntryProps extends ObjectListProps {
  readonly entry: Entry;
  readonly index: number;
  readonly rows: ReturnType<typeof useRows>;
}

/** The row height. It must match `--row` in style/1_base.css. */
const ROW_PIXELS = 40;
/** The difference between a row's index and its `aria-rowindex`, which counts the header as 1. */
const ROW_INDEX_OFFSET = 2;

export function ObjectList(props: ObjectListProps) {
  const { entries, isComplete, selector, onEnd } = props;
  const rows = useEntryRows(props, () => ({ columns: 1, rowPixels: ROW_PIXELS, spareRows: 12 }));
  const { ref, first, end } = rows;
  return (
    <div class="scroll" ref={ref}>
      <table class="list objects" aria-rowcount={isComplete ? entries.length + 1 : -1}>
        <thead>
          <tr>
            <th class="check">
              <SelectAll selector={selector} />
            </th>
            <Heading {...props} by="name" text="Name" />
            <Heading {...props} by="size" text="Size" kind="number" />
            <Heading {...props} by="time" text="Modified" kind="wide-only" />
          </tr>
        </thead>
        <tbody>
          {first > 0 && <Gap rows={first} />}
          {entries.slice(first, end).map((entry, at) => (
            <Row key={entry.key} {...props} {...{ entry, rows }} index={first + at} />
          ))}
          {end < entries.length && <Gap rows={entries.length - end} />}
        </tbody>
      </table>
      {!isComplete && onEnd && <p class="hint more" role="status">Loading more…</p>}
    </div>
  );
}

/** Renders the checkbox that selects the whole folder, including entries that are not loaded. */
export function SelectAll({ selector }: Pick<ObjectListProps, "selector">) {
  const { extent, selectAll, clear } = selector;
  return (
    <input
      type="checkbox"
      aria-label="Select all"
      checked={extent === "all"}
      indeterminate={extent !== "all" && extent !== "none"}
      onChange={extent === "all" || extent === "loading" ? clear : selectAll}
    />
  );
}

/** Virtualizes the entries, and requests more of them when the last one becomes visible. */
export function useEntryRows(props: ObjectListProps, layoutOf: (widthPixels: number) => Layout) {
  const { entries, isComplete, onEnd, openKey, takesFocus } = props;
  const rows = useRows(entries.length, layoutOf);
  // The focus returns to an object's entry when its details panel closes.
  const lastKey = useRef(openKey);
  useLayoutEffect(() => {
    const closedKey = openKey === undefined ? lastKey.current : undefined;
    const index = entries.findIndex(({ key }) => key === closedKey);
    if (index >= 0) rows.moveTo(index, "a");
    lastKey.current = openKey;
  }, [openKey]);
  useEffect(() => {
    if (takesFocus && entries.length > 0) rows.moveTo(0, "a");
  }, [takesFocus, entries.length > 0]);
  useEffect(() => {
    if (rows.end >= entries.length && !isComplete) onEnd?.();
  }, [rows.end, entries, isComplete, onEnd === undefined]);
  return rows;
}

interface HeadingProps extends Pick<ObjectListProps, "order" | "onSort"> {
  readonly by: SortedBy;
  readonly text: string;
  readonly kind?: string;
}

function Heading({ order, onSort, by, text, kind }: HeadingProps) {
  const direction = order.isDescending ? "descending" : "ascending";
  return (
    <th class={kind} aria-sort={order.by === by ? direction : "none"}>
      <button type="button" onClick={() => onSort(by)}>
        {text}
        {order.by === by && <span aria-hidden="true">{order.isDescending ? " ↓" : " ↑"}</span>}
      </button>
    </th>
  );
}

function Gap({ rows }: { readonly rows: number }) {
  return <tr aria-hidden="true" style={{ height: `${rows * ROW_PIXELS}px` }} />;
}

function Row(props: EntryProps) {
  const { prefix, openKey, selector, entry, index } = props;
  const { key, isFolder, sizeBytes, isDeleted } = entry;
  const modified = dateOf(entry);
  const date = modified && formatDate(modified);
  return (
    <tr
      aria-rowindex={index + ROW_INDEX_OFFSET}
      class={key === openKey ? "open" : selector.keys.has(key) ? "selected" : ""}
      {...entryAttributes(props)}
    >
      <td class="check">
        <EntrySelector {...props} />
      </td>
      <td class="name">
        <EntryLink {...props}>
          <Icon name={iconOf(entry)} />
          <span>{key.slice(prefix.length)}</span>
          {isFolder && isDeleted && <span class="badge">{describeAbsence(entry)}</span>}
        </EntryLink>
      </td>
      <td class="number">
        {isFolder
          ? <RestoreButton {...props} />
          : isDeleted
          ? describeAbsence(entry)
          : formatBytes(sizeBytes)}
        {!isFolder && date && <small class="date">{date}</small>}
      </td>
      <td class="wide-only" title={modified && formatDateTime(modified)}>
        {date}
      </td>
    </tr>
  );
}

/** Renders the button of a deleted folder. The folder's name is part of its accessible name. */
export function RestoreButton({ prefix, entry, index, rows, onRestore }: EntryProps) {
  // A moved folder has none, because it may have been moved in order to hide it.
  const isDeleted = entry.isFolder && entry.isDeleted && entry.movedTo === undefined;
  if (!isDeleted || onRestore === undefined) return null;
  return (
    <button
      type="button"
      class="button plain restore"
      aria-label={`Restore ${entry.key.slice(prefix.length)}`}
      tabIndex={index === rows.current ? 0 : -1}
      onClick={() => onRestore(entry)}
    >
      Restore
    </button>
  );
}

export function EntrySelector(props: EntryProps) {
  const { prefix, selector, entry: { key }, index, rows } = props;
  return (
    <input
      type="checkbox"
      aria-label={`Select ${key.slice(prefix.length)}`}
      checked={selector.keys.has(key)}
      tabIndex={index === rows.current ? 0 : -1}
      onClick={(event) => selector.pick(key, event.shiftKey)}
    />
  );
}

export function EntryLink(props: EntryProps & { readonly children: ComponentChildren }) {
  const { bucket, prefix, at, openKey, entry: { key, isFolder }, index, rows } = props;
  const selectOnSpace = (event: KeyboardEvent) => {
    if (event.key !== " ") return;
    event.preventDefault();
    props.selector.pick(key, event.shiftKey);
  };
  return (
    <a
      href={linkTo({
        page: "objects",
        bucket,
        at,
        ...isFolder ? { prefix: key } : { prefix, key },
      })}
      title={key.slice(prefix.length)}
      aria-current={key === openKey ? "true" : undefined}
      tabIndex={index === rows.current ? 0 : -1}
      onKeyDown={selectOnSpace}
    >
      {props.children}
    </a>
  );
}

/** Returns the attributes for an entry's keyboard navigation, and for a Shift-click on it. */
export function entryAttributes({ selector, entry: { key }, index, rows }: EntryProps) {
  return {
    "data-index": index,
    onFocusIn: () => rows.setCurrent(index),
    onKeyDown: (event: KeyboardEvent) => rows.onKeyDown(event, index),
    // The browser would otherwise select the text between the two clicks.
    onMouseDown: (event: MouseEvent) => event.shiftKey && event.preventDefault(),
    onClick: (event: MouseEvent) => {
      if (!event.shiftKey) return;
      rows.moveTo(index, "input");
      if (event.target instanceof HTMLInputElement) return; // The checkbox has its own handler.
      event.preventDefault(); // The link would open in a new window.
      selector.pick(key, true);
    },
  };
}
