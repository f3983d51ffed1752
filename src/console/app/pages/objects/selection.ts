/** Lists the objects that a selection contains, and runs an operation on each of them. */

import { objectPagesAt } from "../../api/history.ts";
import { SERVER } from "../../api/server.ts";
import { type Entry, entryPages, type VersionId } from "../../api/objects.ts";
import { messageOf } from "../../api/server_error.ts";
import { counted, formatCount } from "../../parts/format.ts";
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

/** Browsers allow six connections per server. */
const CONCURRENT_OBJECTS = 5;

/** Returns the keys of the selected folders. */
export function foldersOf({ entries }: Selection): readonly string[] {
  return entries.flatMap(({ key, isFolder }) => isFolder ? [key] : []);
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

/**
 * Runs `work` on each object, and reports the progress with the past participle `verb`. A failure
 * does not stop the other objects, and is thrown at the end. After an abort, the objects in
 * progress are finished.
 */
export async function forEachObject<Item extends { readonly key: string }>(
  objects: readonly Item[],
  verb: string,
  { signal, report }: Task,
  work: (object: Item) => Promise<void>,
): Promise<void> {
  const queue = objects.values();
  const failures: string[] = [];
  let done = 0;
  const show = () => {
    const text = `${formatCount(done)} of ${counted(objects.length, "object")} ${verb}`;
    report({ text, share: done / (objects.length || 1) });
  };
  const runQueue = async () => {
    for (const object of queue) {
      if (signal.aborted) return;
      await work(object).then(() => done++, (error) => {
        failures.push(`${object.key}: ${messageOf(error)}`);
      });
      show();
    }
  };
  show();
  await Promise.all(Array.from({ length: CONCURRENT_OBJECTS }, runQueue));
  if (signal.aborted) {
    throw new Error(`Stopped after ${formatCount(done)} of ${counted(objects.length, "object")}.`);
  }
  if (failures.length === 0) return;
  throw new Error(`${counted(failures.length, "object")} could not be ${verb}.\n${failures[0]}`);
}
