/** Creates the folders that a copy has recorded. */

import { type Files, ifOwner } from "../../base/disk/files.ts";
import { isWithin, parentOf, parentsOf } from "../../base/disk/paths.ts";
import { resolveAbsolute } from "../../base/disk/system_paths.ts";
import type { Folder } from "../../jobs/import/import_contract.ts";
import { keyToPath } from "./key_path.ts";

/**
 * Leaves existing entries as they are, and follows no symbolic link. The owner keeps full access,
 * because the files are written afterwards.
 */
export async function makeFolders(
  files: Files,
  root: string,
  folders: readonly Folder[],
): Promise<void> {
  const pathOf = ({ prefix }: Folder): string => keyToPath(prefix.slice(0, -1));
  const modes = new Map(folders.filter(({ prefix }) => prefix).map((it) => [pathOf(it), it.mode]));
  const changed = new Set<string>();
  for (const folder of modes.keys()) {
    for (const each of [...parentsOf(folder), folder]) {
      const path = resolveAbsolute(root, each);
      const kind = files.stat(path)?.kind;
      if (kind === "directory") continue;
      if (kind !== undefined || !isWithin(root, path)) break;
      files.makeDirectory(path);
      changed.add(parentOf(path));
      const mode = files.findAccess(path) && modes.get(each);
      if (mode !== undefined) ifOwner(() => files.setMode(path, mode & 0o3777 | 0o700));
    }
  }
  for (const path of changed) await files.sync(path);
}
