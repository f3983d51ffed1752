/** Sorts the entries of a folder, which S3 lists only by the bytes of their names. */

import { useState } from "preact/hooks";
import { dateOf, type Entry } from "../../api/objects.ts";

export type SortedBy = "name" | "size" | "time";

export interface EntryOrder {
  readonly by: SortedBy;
  readonly isDescending: boolean;
}

const ORDER_SETTING = "zs3-order";
const BY_NAME: EntryOrder = { by: "name", isDescending: false };

/** Compares the numbers in names by their values, so that "2.jpg" precedes "10.jpg". */
const compareNames = new Intl.Collator(undefined, { numeric: true }).compare;

const COMPARISONS = {
  name: (a, b) => compareNames(a.key, b.key),
  size: (a, b) => a.sizeBytes - b.sizeBytes,
  time: (a, b) => Number(dateOf(a) ?? 0) - Number(dateOf(b) ?? 0),
} satisfies Record<SortedBy, (a: Entry, b: Entry) => number>;

/** Returns the chosen order and its setter. The browser stores the order for all folders. */
export function useEntryOrder(): readonly [EntryOrder, (order: EntryOrder) => void] {
  const [order, setOrder] = useState(readOrder);
  const choose = (next: EntryOrder) => {
    setOrder(next);
    localStorage.setItem(ORDER_SETTING, `${next.isDescending ? "-" : ""}${next.by}`);
  };
  return [order, choose];
}

/** Sorts entries, always with folders before objects. Entries that tie are sorted by name. */
export function sortEntries(
  entries: readonly Entry[],
  { by, isDescending }: EntryOrder = BY_NAME,
): readonly Entry[] {
  const compare = COMPARISONS[by];
  const sign = isDescending ? -1 : 1;
  return entries.toSorted((a, b) => {
    if (a.isFolder !== b.isFolder) return a.isFolder ? -1 : 1;
    return sign * compare(a, b) || compareNames(a.key, b.key);
  });
}

/**
 * Returns the order after a click on a column heading. Sizes and times start in descending order.
 */
export function nextOrder({ by, isDescending }: EntryOrder, pressed: SortedBy): EntryOrder {
  return { by: pressed, isDescending: by === pressed ? !isDescending : pressed !== "name" };
}

function readOrder(): EntryOrder {
  const [, sign, by] = /^(-?)(name|size|time)$/.exec(localStorage.getItem(ORDER_SETTING) ?? "") ??
    [];
  return by === undefined ? BY_NAME : { by: by as SortedBy, isDescending: sign === "-" };
}
