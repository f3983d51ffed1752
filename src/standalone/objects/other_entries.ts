/** Finds the entries of a folder that a move or a copy of its objects has not handled. */

import { TimeSlice } from "../../base/async/concurrency.ts";
import { look } from "../../base/disk/lookups.ts";
import type { OtherEntry } from "../../store/folder_tree.ts";
import type { KeyAddress } from "../../store/object_store.ts";
import { directoryToPrefix, entryToPath, pathToKey } from "../files/key_path.ts";
import { BUCKET_TEMP } from "../files/temp_files.ts";
import { classifyEntry, findUnreadable, isIgnored, unreadableEntry } from "../files/tree_walk.ts";
import type { FileStoreContext } from "./file_store_context.ts";

/** Implements `FolderTree.listOtherEntries`. */
export async function* listOtherEntries(
  { files, journal, tree }: FileStoreContext,
  { bucket, key: prefix }: KeyAddress,
  isHandled: (key: string) => boolean,
): AsyncGenerator<OtherEntry> {
  const root = tree.places.rootOf(bucket);
  const turn = new TimeSlice();
  await journal.flush(bucket);
  const waiting = [entryToPath(prefix)];
  for (let folder = waiting.pop(); folder !== undefined; folder = waiting.pop()) {
    try {
      if (await look(() => tree.findFolder(bucket, folder)) === undefined) continue;
      for await (const { name, kind } of files.readDirectory(tree.absolute(bucket, folder))) {
        if (turn.isOver) await turn.rest();
        const path = `${folder}/${name}`;
        const key = kind === "directory" ? undefined : pathToKey(path)?.key;
        if (name.startsWith(BUCKET_TEMP) || (key !== undefined && isHandled(key))) continue;
        if (isIgnored(root, folder, name)) {
          yield { name: path, reason: "it belongs to the operating system", isSystem: true };
          continue;
        }
        const entry = await look(() => classifyEntry(root, path, kind));
        if (entry.kind === "folder") waiting.push(path);
        else {
          const skipped = entry.kind === "file"
            ? await look(() => findUnreadable(root, path))
            : entry;
          yield { name: key ?? path, reason: skipped?.what ?? "it was added after the preview" };
        }
      }
    } catch (error) {
      const { what: reason } = unreadableEntry(root, folder, error);
      yield { name: directoryToPrefix(folder) ?? folder, reason };
    }
  }
}
