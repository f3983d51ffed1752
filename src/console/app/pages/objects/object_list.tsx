/** The table of a folder's entries. */

import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import type { Entry } from "../../api/objects.ts";
import { formatBytes, formatDate, formatMoment } from "../../parts/format.ts";
import { Icon } from "../../parts/icon.tsx";
import { linkTo } from "../../parts/route.ts";
import type { EntryOrder, SortedBy } from "./entry_order.ts";
import type { Folder } from "./selection.ts";
import { ROW_INDEX_OFFSET, ROW_PIXELS, useRows } from "./use_rows.ts";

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

export function ObjectList(props: ObjectListProps) {
  const { entries, isComplete, selected, onSelect, onEnd, openKey } = props;
  const rows = useRows(entries.length);
  const { ref, first, end } = rows;
  // The focus returns to an object's row when its details panel closes.
  const lastKey = useRef(openKey);
  useLayoutEffect(() => {
    const closedKey = openKey === undefined ? lastKey.current : undefined;
    const index = entries.findIndex(({ key }) => key === closedKey);
    if (index >= 0) rows.moveTo(index, "a");
    lastKey.current = openKey;
  }, [openKey]);
  useEffect(() => {
    if (end >= entries.length && !isComplete) onEnd?.();
  }, [end, entries, isComplete, onEnd === undefined]);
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
            <Row key={entry.key} {...props} {...{ entry, rows }} index={first + at} />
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
  readonly rows: ReturnType<typeof useRows>;
}

function Row({ bucket, prefix, at, openKey, selected, onSelect, entry, index, rows }: RowProps) {
  const { key, isFolder, sizeBytes, modified, isDeleted } = entry;
  const name = key.slice(prefix.length);
  const place = isFolder ? { prefix: key } : { prefix, key };
  const href = linkTo({ page: "objects", bucket, at, ...place });
  const isSelected = selected.has(key);
  const toggle = () => {
    const next = new Set(selected);
    if (!next.delete(key)) next.add(key);
    onSelect(next);
  };
  const tabIndex = index === rows.current ? 0 : -1;
  const selectOnSpace = (event: KeyboardEvent) => {
    if (event.key !== " ") return;
    event.preventDefault();
    toggle();
  };
  return (
    <tr
      aria-rowindex={index + ROW_INDEX_OFFSET}
      class={key === openKey ? "open" : isSelected ? "selected" : ""}
      onFocusIn={() => rows.setCurrent(index)}
      onKeyDown={(event) => rows.onKeyDown(event, index)}
    >
      <td class="check">
        <input
          type="checkbox"
          aria-label={`Select ${name}`}
          checked={isSelected}
          tabIndex={tabIndex}
          onChange={toggle}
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
