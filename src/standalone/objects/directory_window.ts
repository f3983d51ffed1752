/**
 * Reads the entries of a directory that belong to one range of keys. A directory can only be read
 * whole and in no particular order, but the memory needed depends on the window alone. Entries
 * whose names are known can be looked up instead.
 */

import type { DirectoryEntry } from "../../base/disk/files.ts";
import { askEach, look } from "../../base/disk/lookups.ts";
import { join } from "../../base/disk/paths.ts";
import type { DirectoryRow } from "../../store/rows/catalog_rows.ts";
import { compareUtf8 } from "../../store/names.ts";
import type { FileTree } from "../files/file_tree.ts";
import { directoryToPrefix, isEscapedName, isPortablePath, pathToKey } from "../files/key_path.ts";
import { classifyEntry, hasInvalidName, isIgnored, readFolder } from "../files/tree_walk.ts";
import { ALL_KEYS, contains, type KeyRange } from "./key_ranges.ts";

export interface WindowQuery {
  readonly from: string;
  /** The window has between `size` and twice `size` entries, unless fewer follow `from`. */
  readonly size: number;
  readonly signal?: AbortSignal | undefined;
}

export interface FoundEntries {
  readonly keys: Set<string>;
  readonly folders: readonly Folder[];
  /** The paths of links and special files. A link becomes an object when its target appears. */
  readonly foreign: readonly string[];
}

/** A window has the subdirectories that may contain keys of its range. */
export interface DirectoryWindow extends FoundEntries {
  /** The range in which the window is complete. It is unbounded for a small directory. */
  readonly range: KeyRange;
}

export interface NamedEntries extends FoundEntries {
  /** The keys of the names that are not files. */
  readonly absent: readonly string[];
}

type Folder = Pick<DirectoryRow, "prefix" | "path">;

/** A file, or a subdirectory if it has a path. `place` is its key or prefix. */
interface Entry {
  readonly place: string;
  readonly path?: string;
}

/** Throws if the directory is unreadable. Notes the entries that cannot be served. */
export async function readWindow(
  tree: FileTree,
  { bucket, path, prefix: parent }: DirectoryRow,
  { from, size, signal }: WindowQuery,
): Promise<DirectoryWindow> {
  let range = ALL_KEYS;
  let entries: Entry[] = [];
  // These folders may contain keys of the range although their prefixes sort outside it.
  const enclosing: Folder[] = [];
  const foreign: string[] = [];
  const isPortable = isPortablePath(path);
  const mayBeInRange = ({ name, kind }: DirectoryEntry) => {
    signal?.throwIfAborted();
    if (isPortable || isEscapedName(name)) return true;
    if (kind !== "directory") return contains(range, parent + name);
    const prefix = `${parent}${name}/`;
    return contains(range, prefix) || from.startsWith(prefix);
  };
  for await (const entry of readFolder(tree.places.rootOf(bucket), path, mayBeInRange)) {
    if (entry.kind === "file") {
      if (contains(range, entry.key)) entries.push({ place: entry.key });
    } else if (entry.kind === "folder") {
      const prefix = directoryToPrefix(entry.path) ?? "";
      if (isPortablePath(entry.path) || from.startsWith(prefix)) {
        enclosing.push({ prefix, path: entry.path });
      } else if (contains(range, prefix)) entries.push({ place: prefix, path: entry.path });
    } else if (entry.isForeign) foreign.push(entry.path);
    else tree.skipped.note(bucket, entry.path);
    if (entries.length < 2 * size) continue;
    const following = entries.filter(({ place }) => compareUtf8(place, from) >= 0).sort(byPlace);
    range = { from, to: following[size]?.place ?? range.to };
    entries = following.slice(0, size);
  }
  entries.sort(byPlace);
  const keys = new Set(entries.flatMap(({ place, path }) => path === undefined ? place : []));
  const folders = entries.flatMap(({ place, path }) =>
    path === undefined ? [] : { prefix: place, path }
  );
  return { range, keys, folders: [...enclosing, ...folders], foreign };
}

/** Works like `readWindow`, but looks up the given names, whose number must suit one `look`. */
export async function readNames(
  tree: FileTree,
  { bucket, path: parent }: DirectoryRow,
  names: readonly string[],
): Promise<NamedEntries> {
  const root = tree.places.rootOf(bucket);
  const paths = names.filter((it) => !isIgnored(root, parent, it)).map((it) => join(parent, it));
  const entries = await look(() =>
    askEach(paths, (path) => {
      const kind = root.files.statExpected(join(root.path, path))?.kind;
      // No lookup finds such a name. The status checks whether its entry exists.
      if (hasInvalidName(root.files, join(root.path, path))) tree.skipped.note(bucket, path);
      return kind === undefined ? [] : [classifyEntry(root, path, kind)];
    }).flat()
  );
  const keys = new Set<string>();
  const folders: Folder[] = [];
  const foreign: string[] = [];
  for (const entry of entries) {
    const { path } = entry;
    if (entry.kind === "file") keys.add(entry.key);
    else if (entry.kind === "folder") folders.push({ prefix: directoryToPrefix(path) ?? "", path });
    else if (entry.isForeign) foreign.push(path);
    else tree.skipped.note(bucket, path);
  }
  const absent = paths.flatMap((it) => pathToKey(it)?.key ?? []).filter((key) => !keys.has(key));
  return { keys, folders, foreign, absent };
}

function byPlace(a: Entry, b: Entry): number {
  return compareUtf8(a.place, b.place);
}
