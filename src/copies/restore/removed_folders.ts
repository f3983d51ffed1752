/** Decides which removed folders and links a restore returns. Renamed ones stay out. */

import { parentsOf } from "../../base/disk/paths.ts";
import type { Link } from "../../store/folder_tree.ts";
import {
  extrasAt,
  type Folders,
  foldersAt,
  LATEST_MS,
  listKeptLinks,
  type PastFolder,
} from "../replication/past/bucket_past.ts";
import type { Writer } from "./plan/task.ts";
import type { Restore } from "./restore.ts";

export interface RemovedEntries {
  /** The empty folders, and the removed folders that enclose those or the links. */
  readonly folders: readonly PastFolder[];
  readonly links: readonly Link[];
}

/**
 * Returns a writer that recreates a removed folder only when it writes a file below it. The folder
 * then gets its last mode and group, which protect that file.
 */
export function withRemovedFolders(
  writer: Writer,
  restore: Restore,
  findFolders: () => Folders,
): Writer {
  let removed: ReadonlyMap<string, PastFolder> | undefined;
  const made = new Map<string, Promise<void>>();
  async function makeParents(key: string): Promise<void> {
    removed ??= listRemoved(findFolders());
    for (const prefix of removed.size > 0 ? prefixesOf(key) : []) {
      const folder = removed.get(prefix);
      if (folder === undefined) continue;
      await made.getOrInsertComputed(folder.prefix, () => restore.makeEntries(writer, [folder]));
    }
  }
  return {
    makeEntries: writer.makeEntries,
    async inspect(wanted, task) {
      const place = await writer.inspect(wanted, task);
      const { apply } = place;
      if (wanted.kind !== "object" || apply === undefined) return place;
      return {
        ...place,
        async apply(change, body, check) {
          await makeParents(task.key);
          return await apply.call(place, change, body, check);
        },
      };
    },
  };
}

/**
 * Returns the empty folders and the links that were removed after `sinceMs`, except for those that
 * exist in a renamed folder. `moves` has the old and the new keys of the files that were moved.
 */
export function listRemovedEntries(
  recorded: Folders,
  sinceMs: number,
  moves: Iterable<readonly [from: string, to: string]>,
): RemovedEntries {
  const recent: Folders = Object.fromEntries(
    Object.entries(recorded).map(([prefix, states]) => {
      return [prefix, states.filter(({ untilMs = Infinity }) => untilMs > sinceMs)];
    }),
  );
  const folders = listRemoved(recent);
  const links = new Map(listKeptLinks(recent).reverse().map((link) => [link.key, link]));
  const known = new Set([...Object.keys(recent), ...links.keys()]);
  for (const { key } of extrasAt(recorded, "", LATEST_MS)) links.delete(key);
  const renames = new Map(Iterator.from(moves).flatMap(([from, to]) => listRenames(from, to)));
  const isRenamed = (name: string): boolean =>
    prefixesOf(name).some((prefix) =>
      renames.has(prefix) && known.has(renames.get(prefix) + name.slice(prefix.length))
    );
  const empty = folders.values().filter(({ isEmpty }) => isEmpty).map(({ prefix }) => prefix);
  const names = new Set([...empty, ...links.keys()].filter((name) => !isRenamed(name)));
  const needed = new Set(names.values().flatMap(prefixesOf));
  return {
    folders: [...folders.values()].filter(({ prefix }) => needed.has(prefix)),
    links: [...links.values()].filter(({ key }) => names.has(key)),
  };
}

/** Returns the pairs of folders whose renaming would have moved a file in that way. */
function listRenames(from: string, to: string): [string, string][] {
  return prefixesOf(from).flatMap((prefix) => {
    const rest = from.slice(prefix.length);
    return `/${to}`.endsWith(`/${rest}`) ? [[prefix, to.slice(0, to.length - rest.length)]] : [];
  });
}

/** Returns the folders that enclose a key, outermost first. A prefix encloses itself. */
function prefixesOf(name: string): string[] {
  return parentsOf(name).map((path) => `${path}/`);
}

function listRemoved(folders: Folders): Map<string, PastFolder> {
  const all = new Map(foldersAt(folders, "", Infinity).map((it) => [it.prefix, it]));
  for (const { prefix } of foldersAt(folders, "", LATEST_MS)) all.delete(prefix);
  return all;
}
