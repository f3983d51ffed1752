/**
 * Checks what a move has left readable under the old names: files that were deleted from a moved
 * folder earlier, and those in a copy that keeps no past, which cannot record a move.
 */

import { type History, historyPages, type HistoryQuery } from "../../api/history.ts";
import type { MoveOrder } from "../../api/move.ts";
import { folderOf } from "../../api/objects.ts";
import { messageOf } from "../../api/server_error.ts";
import { counted } from "../../parts/format.ts";
import type { Selection } from "./selection.ts";

/** Returns a warning, unless the old names are verified to have no readable content left. */
export async function findLeftBehind(
  { bucket, entries }: Selection,
  { action, from, toBucket, to }: MoveOrder,
  signal: AbortSignal,
): Promise<string | undefined> {
  // A search result can be in a subfolder of `from`.
  const leavesFolder = toBucket !== bucket ||
    entries.some(({ key }) => !(to + key.slice(from.length)).startsWith(folderOf(key)));
  if (action === "copy" || !leavesFolder) return undefined;
  const files = new Set(entries.flatMap(({ key, isFolder }) => isFolder ? [] : key));
  const queries: Pick<HistoryQuery, "path" | "depth">[] = [
    ...entries.flatMap(({ key, isFolder }) => isFolder ? { path: key, depth: "all" as const } : []),
    ...Map.groupBy(files, folderOf).entries()
      .map(([folder, [key = "", other]]) =>
        other ? { path: folder, depth: "level" as const } : { path: key, depth: "file" as const }
      ),
  ];
  const left = new Set<string>();
  try {
    for (const query of queries) {
      for await (const page of historyPages({ ...query, bucket, needsMoves: true })) {
        signal.throwIfAborted();
        for (const [{ key = "" } = {}] of page.filter(isLeftBehind)) {
          if (query.depth === "all" ? !key.endsWith("/") : files.has(key)) left.add(key);
        }
      }
    }
  } catch (error) {
    if (left.size === 0) {
      return "Earlier content may remain readable under the old name. The check failed: " +
        messageOf(error);
    }
  }
  const [first] = left;
  if (first === undefined) return undefined;
  const names = left.size === 1 ? first : `${first} and ${counted(left.size - 1, "other file")}`;
  return `Everyone who may read the old folder can still download ${names} with “Show deleted”. ` +
    "To prevent that, ask the administrator to delete the versions and erase the past there.";
}

/** A key that still has an object was skipped, which the result of the move already says. */
function isLeftBehind(history: History): boolean {
  const contents = history.filter(({ isDeleted }) => !isDeleted);
  return !contents.some(({ isLatest }) => isLatest) &&
    contents.some(({ movedTo }) => movedTo === undefined);
}
