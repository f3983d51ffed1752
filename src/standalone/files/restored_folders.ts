/** Creates the folders and symbolic links that a copy has recorded. */

import { TimeSlice } from "../../base/async/concurrency.ts";
import { restoreAccess } from "../../base/disk/file_access.ts";
import type { FileAccess, Files } from "../../base/disk/files.ts";
import { isWithin, parentOf, parentsOf } from "../../base/disk/paths.ts";
import { resolveAbsolute } from "../../base/disk/system_paths.ts";
import { systemReason } from "../../base/start_error.ts";
import {
  type Folder,
  type FolderEntry,
  type Link,
  type Omission,
  OWNER_WRITE,
} from "../../store/folder_tree.ts";
import { keyToPath } from "./key_path.ts";

/** Deno reports a ctime in whole seconds, and the kernel's clock for it lags by a few ticks. */
const STAMP_LAG_MS = 1_100;

/** The paths of the read-only folders that this process has created and is still filling. */
const unfilled = new Set<string>();

/**
 * Creates the missing entries below `root`. It changes no older folder, and follows no link. Pass
 * the folders before the files are written, so that those are never exposed, and the links last.
 * Returns what it could not create or set, together with the omissions among `entries`.
 */
export async function restoreEntries(
  files: Files,
  root: string,
  entries: readonly FolderEntry[],
): Promise<Omission[]> {
  const omissions = entries.filter((it) => "reason" in it);
  // A parent comes first, so that it is created with its own permissions.
  const folders = entries.filter((it) => "prefix" in it).filter(({ prefix }) => prefix !== "")
    .sort((a, b) => a.prefix.length - b.prefix.length);
  const [changed, turn] = [new Set<string>(), new TimeSlice()];
  for (const entry of [...folders, ...entries.filter((it) => "target" in it)]) {
    if (turn.isOver) await turn.rest();
    const key = "prefix" in entry ? entry.prefix : entry.key;
    try {
      const relative = keyToPath("prefix" in entry ? key.slice(0, -1) : key);
      for (const parent of parentsOf(relative)) create(parent);
      const isNew = create(relative, "target" in entry ? entry : undefined);
      const reason = "prefix" in entry && setAccess(resolveAbsolute(root, relative), entry, isNew);
      if (reason) omissions.push({ key, outcome: "notVerified", reason });
    } catch (error) {
      const what = "target" in entry ? `the link to ${entry.target}` : "the folder";
      const reason = `${what} cannot be ${"absentMs" in entry ? "removed" : "created"}: ` +
        systemReason(error);
      omissions.push({ key, outcome: "leftOut", reason });
    }
  }
  for (const path of changed) await files.sync(path);
  return omissions;

  /** Returns the difference that remains. A new folder stays writable until it is filled. */
  function setAccess(path: string, folder: Folder, isNew: boolean): string | undefined {
    const { mode, gid, isFilled } = folder;
    if (isFilled) {
      const found = unfilled.delete(path) && files.findAccess(path);
      return found ? void files.setMode(path, found.mode & ~OWNER_WRITE) : undefined;
    }
    if (!isNew) return compareAccess(files.findAccess(path), folder);
    if (mode !== undefined && (mode & OWNER_WRITE) === 0) unfilled.add(path);
    else unfilled.delete(path);
    return restoreAccess(files, path, { mode: mode && mode | OWNER_WRITE, gid });
  }

  /** Creates a folder or a link, or removes an unwanted link. Returns whether it created one. */
  function create(relative: string, link?: Link): boolean {
    const path = resolveAbsolute(root, relative);
    if (!isWithin(root, path)) throw new Error(`its name leads out of ${root}`);
    const { kind, ctimeMs = Infinity } = files.statExpected(path) ?? {};
    const old = link && files.findDetails(path)?.target;
    if (link?.absentMs !== undefined) {
      // The copies record links with a delay, so a missing record does not prove an absence.
      if (ctimeMs + STAMP_LAG_MS <= link.absentMs) {
        throw new Error("it already existed at that time");
      }
      if (old === link.target) files.remove(path);
      else if (kind !== undefined) throw new Error("it was replaced during the restore");
      changed.add(parentOf(path));
      return false;
    }
    if (link ? old === link.target || (kind && link.existing === "keep") : kind === "directory") {
      return false;
    }
    if (old !== undefined && link?.existing === "replace") {
      files.remove(path);
      // No copy may have recorded the replaced link yet.
      omissions.push({
        key: link.key,
        outcome: "notVerified",
        reason: `it replaced a link to ${old}`,
      });
    } else if (kind !== undefined) throw new Error(`${path} exists and differs; move it away`);
    if (link === undefined) files.makeDirectory(path);
    else files.symlink(link.target, path);
    changed.add(parentOf(path));
    return true;
  }
}

/** Describes an existing folder that differs from its record, which may be deliberate. */
function compareAccess(found: FileAccess | undefined, { mode, gid }: Folder): string | undefined {
  if (found === undefined || mode === undefined) return undefined;
  if (found.mode === mode && found.gid === (gid ?? found.gid)) return undefined;
  return `it had the mode ${mode.toString(8)} and the group ${gid ?? found.gid}, but a restore ` +
    "changes no existing folder: use chmod and chgrp";
}
