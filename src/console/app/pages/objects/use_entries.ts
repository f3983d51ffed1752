/** Loads the entries of a folder one list page at a time, and filters them for a search. */

import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { objectPagesAt } from "../../api/history.ts";
import { type Entry, entryPages, folderEntry } from "../../api/objects.ts";
import type { Folder } from "./selection.ts";

export interface EntryQuery extends Folder {
  /** The text that a name must contain, ignoring case. */
  readonly search: string;
  /** Whether the entries of all subfolders are listed too. */
  readonly isRecursive: boolean;
  readonly isWithDeleted: boolean;
}

interface State {
  readonly entries: readonly Entry[];
  /** The number of names that have been listed, including those that did not match. */
  readonly scanned: number;
  readonly isComplete: boolean;
  /** Whether the first page is still loading and there are no earlier results to show. */
  readonly isLoading: boolean;
  readonly error?: unknown;
  /** The first remark of the server, such as a part of a copy that could not be read. */
  readonly problem?: string;
}

export interface Entries extends State {
  /** Whether pages are being loaded without waiting for the user to scroll. */
  readonly isScanning: boolean;
  /** Requests the next page, unless there is none or a request is in flight. */
  readonly loadMore: () => void;
  /** Stops or continues a scan. */
  readonly setScanning: (isScanning: boolean) => void;
}

/** The number of entries at which a scan pauses, so that memory grows only on request. */
const SCAN_ENTRIES_MAX = 100_000;

/** The number of names that are always listed, because only a complete listing can be sorted. */
const LISTED_NAMES_MIN = 10_000;

/** The number of vanished folders in a listing whose files are read, to tell moves apart. */
const FOLDERS_EXAMINED_MAX = 20;

const INITIAL: State = { entries: [], scanned: 0, isComplete: false, isLoading: true };

/**
 * Lists the entries again whenever the query or `revision` changes. With `needsAll`, it scans the
 * whole folder. Otherwise it loads the later pages of a huge folder on demand. A new revision
 * replaces the entries only when it has caught up with them, which preserves the scroll position
 * and the focus.
 */
export function useEntries(query: EntryQuery, revision: number, needsAll: boolean): Entries {
  const [state, setState] = useState(INITIAL);
  const [entriesMax, setEntriesMax] = useState(SCAN_ENTRIES_MAX);
  const loadMore = useRef(() => {});
  const shownScanned = useRef(0);
  const queryText = JSON.stringify(query);

  useLayoutEffect(() => {
    setState(INITIAL);
    shownScanned.current = 0;
    setEntriesMax(SCAN_ENTRIES_MAX);
  }, [queryText]);
  useLayoutEffect(() => {
    const states = listStates(query);
    let isBusy = false;
    let isCurrent = true;
    loadMore.current = async () => {
      if (isBusy) return;
      isBusy = true;
      let next = (await states.next()).value;
      while (isCurrent && isBehind(next, shownScanned.current)) next = (await states.next()).value;
      isBusy = false;
      if (!isCurrent || next === undefined) return;
      shownScanned.current = next.scanned;
      setState(next);
    };
    loadMore.current();
    return () => {
      isCurrent = false;
      states.return(undefined);
    };
  }, [queryText, revision]);

  const isScanning = !state.isComplete && state.error === undefined &&
    (needsAll ? state.entries.length < entriesMax : state.scanned < LISTED_NAMES_MIN);
  useEffect(() => void (isScanning && loadMore.current()), [isScanning, state]);
  return {
    ...state,
    isScanning,
    loadMore: () => loadMore.current(),
    setScanning: (isOn) => setEntriesMax(isOn ? state.entries.length + SCAN_ENTRIES_MAX : 0),
  };
}

/** Returns whether a listing is still in progress, and has covered fewer names than `scanned`. */
function isBehind(state: State | undefined, scanned: number): boolean {
  return state?.isComplete === false && state.error === undefined && state.scanned < scanned;
}

/** Yields the state after each page. */
async function* listStates(query: EntryQuery): AsyncGenerator<State, undefined> {
  const { prefix, search, isRecursive } = query;
  const wanted = fold(search);
  let state = { ...INITIAL, isLoading: false };
  const folders = new Set([prefix]); // The marker object of the folder itself is not listed.
  const onProblem = (problem: string) => state = { problem, ...state };
  try {
    for await (const { entries, isLast } of listPages(query, onProblem)) {
      const found = entries.map((entry) => asChild(entry, prefix, isRecursive)).filter(
        ({ key, isFolder }) => {
          const isNew = !folders.has(key);
          if (isFolder) folders.add(key);
          return isNew && fold(key.slice(prefix.length)).includes(wanted);
        },
      );
      const scanned = state.scanned + entries.length;
      state = { ...state, entries: [...state.entries, ...found], scanned, isComplete: isLast };
      if (isLast && query.isWithDeleted && query.at === undefined) {
        const marked = await compareWithPresent(query, state.entries);
        state = { ...state, entries: marked };
      }
      yield state;
    }
  } catch (error) {
    yield { ...state, error };
  }
}

async function* listPages(query: EntryQuery, onProblem: (message: string) => void) {
  const { bucket, prefix, at, isRecursive, isWithDeleted } = query;
  if (at === undefined && !isWithDeleted) {
    return yield* presentPages(query);
  }
  const depth = isRecursive ? "all" : "level";
  for await (const entries of objectPagesAt({ bucket, path: prefix, depth, onProblem }, at)) {
    yield { entries, isLast: false };
  }
  yield { entries: [], isLast: true };
}

function presentPages({ bucket, prefix, isRecursive }: EntryQuery) {
  return entryPages({ bucket, prefix, delimiter: isRecursive ? "" : "/", needsFileDates: true });
}

/** Marks the subfolders that only the past has, and gives the existing files their dates. */
async function compareWithPresent(
  query: EntryQuery,
  entries: readonly Entry[],
): Promise<readonly Entry[]> {
  const { bucket, isRecursive } = query;
  const folders = isRecursive ? [] : entries.filter(({ isFolder }) => isFolder);
  const absent = new Set(folders.map(({ key }) => key));
  const present = new Map<string, Entry>();
  try {
    for await (const page of presentPages(query)) {
      for (const entry of page.entries) {
        absent.delete(entry.key);
        present.set(entry.key, entry);
      }
    }
  } catch (error) {
    // A user may be allowed to list only versions, and the dates are not worth a failure.
    if (absent.size > 0) throw error;
  }
  const moved: string[] = [];
  for (const key of [...absent].slice(0, FOLDERS_EXAMINED_MAX)) {
    if (await wasMoved(bucket, key).catch(() => false)) moved.push(key);
  }
  return entries.map((entry) =>
    absent.has(entry.key)
      ? { ...entry, isDeleted: true, ...(moved.includes(entry.key) && { movedTo: "" }) }
      : { ...entry, fileDate: present.get(entry.key)?.fileDate, present: present.get(entry.key) }
  );
}

/** Returns whether the first files of a vanished folder were all moved, rather than deleted. */
async function wasMoved(bucket: string, path: string): Promise<boolean> {
  for await (const page of objectPagesAt({ bucket, path, depth: "all" }, undefined)) {
    const files = page.filter(({ key }) => !key.endsWith("/"));
    if (files.length > 0) return files.every(({ movedTo }) => movedTo !== undefined);
  }
  return false;
}

/** Returns the row for an entry, which is its subfolder if subfolders are not expanded. */
function asChild(entry: Entry, prefix: string, isRecursive: boolean): Entry {
  const end = entry.key.indexOf("/", prefix.length) + 1;
  const key = isRecursive || end === 0 ? entry.key : entry.key.slice(0, end);
  return key.endsWith("/") ? folderEntry(key) : entry;
}

/** Folds case, and the decomposed accents in file names from macOS. */
function fold(text: string): string {
  return text.normalize().toLowerCase();
}
