/** Lists the objects that a selection contains. */

import { objectPagesAt } from "../../api/history.ts";
import { SERVER } from "../../api/server.ts";
import { type Entry, entryPages, type VersionId } from "../../api/objects.ts";
import { counted } from "../../parts/format.ts";
import type { FolderPermissions } from "../../parts/permissions.ts";
import type { Task } from "../../parts/progress.tsx";

/** A folder, as it is now or as it was at the time `at`. */
export interface Folder {
  readonly bucket: string;
  readonly prefix: string;
  readonly at?: Date | undefined;
}

/** Entries of a folder or of its subfolders. The folder itself can be the only entry. */
export interface Selection extends Folder {
  readonly entries: readonly Entry[];
}

export interface SelectionDialogProps {
  readonly selection: Selection;
  /** Called after objects were modified, also if the operation failed halfway. */
  readonly onChange: () => void;
}

/** The properties that the parts of an object's details panel share. */
export interface ObjectProps {
  readonly bucket: string;
  readonly objectKey: string;
  /** The permissions in the object's folder. */
  readonly may: FolderPermissions;
  /** A counter that changes when the object may have changed. */
  readonly revision: number;
  /** Called after the object is modified. */
  readonly onChange: () => void;
}

export interface VersionProps extends ObjectProps {
  /** The version. Without an ID, it is the current one. */
  readonly version: VersionId;
}

/** Yields the objects in a folder and its subfolders, one list page at a time. */
export async function* objectPages({ bucket, prefix, at }: Folder, needsFileDates = false) {
  if (at !== undefined) return yield* objectPagesAt({ bucket, path: prefix, depth: "all" }, at);
  for await (const page of entryPages({ bucket, prefix, delimiter: "", needsFileDates })) {
    yield page.entries;
  }
}

/** Returns the selected objects and those in the selected folders. Throws beyond `countMax`. */
export async function listSelection(
  selection: Selection,
  { signal, report }: Task,
  countMax: number = SERVER.limits.consoleObjectsMax,
): Promise<readonly Entry[]> {
  // A search can find both a folder and the objects in it.
  const objects = new Map<string, Entry>();
  for (const entry of selection.entries) {
    const { key: prefix, isFolder } = entry;
    const pages = isFolder ? objectPages({ ...selection, prefix }, true) : [[entry]];
    for await (const page of pages) {
      signal.throwIfAborted();
      for (const object of page) objects.set(object.key, object);
      if (objects.size > countMax) throw tooMany(countMax);
      report({ text: `Found ${counted(objects.size, "object")}…` });
    }
  }
  return [...objects.values()];
}

export function tooMany(countMax: number): Error {
  return new Error(`The limit is ${counted(countMax, "object")} at a time. Select fewer objects.`);
}
