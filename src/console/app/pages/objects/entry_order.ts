/**
 * Sorts the entries of a folder. S3 lists only by name, so other orders need the complete listing.
 */

import { dateOf, type Entry } from "../../api/objects.ts";

export type SortedBy = "name" | "size" | "time";

export interface EntryOrder {
  readonly by: SortedBy;
  readonly isDescending: boolean;
}

const VALUES = {
  name: ({ key }) => key,
  size: ({ sizeBytes }) => sizeBytes,
  time: (entry) => dateOf(entry)?.getTime() ?? 0,
} satisfies Record<SortedBy, (entry: Entry) => string | number>;

/** Sorts entries, always with folders before objects. */
export function sortEntries(
  entries: readonly Entry[],
  { by, isDescending }: EntryOrder,
): readonly Entry[] {
  const value = VALUES[by];
  const sign = isDescending ? -1 : 1;
  return entries.toSorted((a, b) => {
    if (a.isFolder !== b.isFolder) return a.isFolder ? -1 : 1;
    const left = value(a);
    const right = value(b);
    return left === right ? 0 : left < right ? -sign : sign;
  });
}

/**
 * Returns the order after a click on a column heading. Sizes and times start in descending order.
 */
export function nextOrder({ by, isDescending }: EntryOrder, pressed: SortedBy): EntryOrder {
  return { by: pressed, isDescending: by === pressed ? !isDescending : pressed !== "name" };
}
