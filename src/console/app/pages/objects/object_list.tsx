/** The table of a folder's entries. */

import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import type { Entry } from "../../api/objects.ts";
import { formatBytes, formatDate, formatMoment } from "../../parts/format.ts";
import { Icon } from "../../parts/icon.tsx";
import { linkTo } from "../../parts/route.ts";
import { useWindow } from "../../parts/use_window.ts";
import type { EntryOrder, SortedBy } from "./entry_order.ts";
import type { Folder } from "./selection.ts";
import { ROW_INDEX_OFFSET, type RowFocus, useRowFocus } from "./use_row_focus.ts";

export interface ObjectListProps extends Folder {
  readonly entries: readonly Entry[];
  readonly isComplete: boolean;
  readonly selected: ReadonlySet<string>;
  readonly onSelect: (selected: ReadonlySet<string>) => void;
  /** The key of the object whose details panel is open. */
  readonly openKey: string | undefined;
  /** Called when the last row of an incomplete listing becomes visible. */
  readonly onEnd: (() => void) | undefined;
  readonly order: EntryOrder;
  readonly onSort: (by: SortedBy) => void;
}

/** The row height. It must match `--row` in style/1_base.css. */
const ROW_PIXELS = 40;

export function ObjectList(props: ObjectListProps) {
  const { entries, isComplete, selected, onSelect, onEnd, openKey } = props;
  const list = useWindow(entries.length, ROW_PIXELS);
  const { ref, first, end } = list;
  const focus = useRowFocus(list, entries.length);
  // The focus returns to an object's row when its details panel closes.
  const lastKey = useRef(openKey);
  useLayoutEffect(() => {
    const closedKey = openKey === undefined ? lastKey.current : undefined;
    const index = entries.findIndex(({ key }) => key === closedKey);
    if (index >= 0) focus.moveTo(index, "a");
    lastKey.current = openKey;
  }, [openKey]);
  useEffect(() => {
    if (end >= entries.length && !isComplete) onEnd?.();
  }, [end, entries, isComplete, onEnd === undefined]);
  const toggle = (key: string) => {
    const next = new Set(selected);
    if (!next.delete(key)) next.add(key);
    onSelect(next);
  };
  const isAll = selected.size === entries.length && entries.length > 0;
  const allKeys = () => new Set(isAll ? [] : entries.map(({ key }) => key));
  return (
    <div class="scroll" ref={ref}>
      <table class="list objects" aria-rowcount={isComplete ? entries.length + 1 : -1}>
        <thead>
          <tr>
            <th class="check">
              <input
                type="checkbox"
                aria-label="Select all"
                checked={isAll}
                onChange={() => onSelect(allKeys())}
              />
            </th>
            <Heading {...props} by="name" text="Name" />
            <Heading {...props} by="size" text="Size" kind="number" />
            <Heading {...props} by="time" text="Modified" kind="wide-only" />
          </tr>
        </thead>
        <tbody>
          {first > 0 && <Gap rows={first} />}
          {entries.slice(first, end).map((entry, at) => (
            <Row
              key={entry.key}
              {...props}
              entry={entry}
              index={first + at}
              focus={focus}
              isSelected={selected.has(entry.key)}
              onToggle={toggle}
            />
          ))}
          {end < entries.length && <Gap rows={entries.length - end} />}
        </tbody>
      </table>
      {!isComplete && onEnd && <p class="hint more" role="status">Loading more…</p>}
    </div>
  );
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

interface RowProps extends ObjectListProps {
  readonly entry: Entry;
  readonly index: number;
  readonly focus: RowFocus;
  readonly isSelected: boolean;
  readonly onToggle: (key: string) => void;
}

function Row(props: RowProps) {
  const { bucket, prefix, at, openKey, entry, index, focus, isSelected, onToggle } = props;
  const { key, isFolder, sizeBytes, modified, isDeleted } = entry;
  const name = key.slice(prefix.length);
  const href = linkTo(
    isFolder
      ? { page: "objects", bucket, prefix: key, at }
      : { page: "objects", bucket, prefix, key, at },
  );
  const tabIndex = index === focus.current ? 0 : -1;
  const selectOnSpace = (event: KeyboardEvent) => {
    if (event.key !== " ") return;
    event.preventDefault();
    onToggle(key);
  };
  return (
    <tr
      aria-rowindex={index + ROW_INDEX_OFFSET}
      class={key === openKey ? "open" : isSelected ? "selected" : ""}
      onFocusIn={() => focus.setCurrent(index)}
      onKeyDown={(event) => focus.onKeyDown(event, index)}
    >
      <td class="check">
        <input
          type="checkbox"
          aria-label={`Select ${name}`}
          checked={isSelected}
          tabIndex={tabIndex}
          onChange={() => onToggle(key)}
        />
      </td>
      <td class="name">
        <a
          href={href}
          title={name}
          aria-current={key === openKey ? "true" : undefined}
          tabIndex={tabIndex}
          onKeyDown={selectOnSpace}
        >
          <Icon name={isFolder ? "folder" : "file"} />
          <span>{name}</span>
        </a>
      </td>
      <td class="number">{isFolder ? "" : isDeleted ? "deleted" : formatBytes(sizeBytes)}</td>
      <td class="wide-only" title={modified && formatMoment(new Date(entry.atMs ?? modified))}>
        {modified && formatDate(modified)}
      </td>
    </tr>
  );
}
