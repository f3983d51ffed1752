/** Creates the folders and symbolic links that a copy has recorded. */

import { TimeSlice } from "../../base/async/concurrency.ts";
import { describeDifferences, restoreAccess, succeeds } from "../../base/disk/file_access.ts";
import type { FileAccess, Files } from "../../base/disk/files.ts";
import { isWithin, parentOf, parentsOf } from "../../base/disk/paths.ts";
import { resolveAbsolute } from "../../base/disk/system_paths.ts";
import { systemReason } from "../../base/start_error.ts";
import type { Folder, FolderEntry, Link, Omission } from "../../store/folder_tree.ts";
import { USUAL_FOLDER_MODE } from "../../store/folder_tree.ts";
import { keyToPath } from "./key_path.ts";
import { BUCKET_TEMP } from "./temp_files.ts";

const OWNER_WRITE = 0o200;
/** Marks a folder that a restore has opened, so that the next one closes it after a crash. */
const STICKY = 0o1000;

/** The read-only folders that this process has opened, with their final mode until it is set. */
const opened = new Map<string, number | undefined>();

/**
 * Creates the missing entries below `root`, and follows no link. Pass the folders before the files
 * are written, so that those are never exposed, and the links last. An older folder keeps its mode,
 * but a read-only one is opened again if this process has filled it, or with `resumes`. Returns
 * what it could not create or set, together with the omissions among `entries`.
 */
export async function restoreEntries(
  files: Files,
  root: string,
  entries: readonly FolderEntry[],
  resumes = false,
): Promise<Omission[]> {
  const omissions = entries.filter((it) => "reason" in it);
  // A parent comes first, so that it is created with its own permissions.
  const folders = entries.filter((it) => "prefix" in it).filter(({ prefix }) => prefix !== "")
    .sort((a, b) => a.prefix.length - b.prefix.length);
  const changed = new Set<string>();
  const turn = new TimeSlice();
  for (const entry of [...folders, ...entries.filter((it) => "target" in it)]) {
    if (turn.isOver) await turn.rest();
    const key = "prefix" in entry ? entry.prefix : entry.key;
    try {
      const relative = keyToPath("prefix" in entry ? key.slice(0, -1) : key);
      for (const parent of parentsOf(relative)) create(parent);
      const isNew = create(relative, entry);
      const reason = "prefix" in entry && setAccess(resolveAbsolute(root, relative), entry, isNew);
      if (reason) omissions.push({ key, outcome: "notVerified", reason });
    } catch (error) {
      const what = "target" in entry ? `the link to ${entry.target}` : "the folder";
      const reason = `${what} cannot be ${"isUnwanted" in entry ? "removed" : "created"}: ` +
        systemReason(error);
      omissions.push({ key, outcome: "leftOut", reason });
    }
  }
  for (const path of changed) await files.sync(path);
  return omissions;

  /** Returns the difference that remains. A read-only folder stays writable until it is filled. */
  function setAccess(path: string, folder: Folder, isNew: boolean): string | undefined {
    const { mode = OWNER_WRITE } = folder;
    const found = isNew ? undefined : files.findAccess(path);
    if ((mode & OWNER_WRITE) !== 0) {
      return isNew ? restoreAccess(files, path, folder) : compareAccess(found, folder);
    }
    const isResumed = found?.mode === (mode | OWNER_WRITE | STICKY) ||
      (found?.mode === mode && (resumes || opened.has(path)));
    if (!isNew && !isResumed) return compareAccess(found, folder);
    const difference = isNew && restoreAccess(files, path, { ...folder, mode: mode | OWNER_WRITE });
    const now = files.findAccess(path);
    // A folder of another user, or on a file system without modes, could not be closed later.
    if (!now || !succeeds(() => files.setMode(path, now.mode | OWNER_WRITE | STICKY))) {
      return compareAccess(now, folder);
    }
    const closedMode = now.mode & ~(OWNER_WRITE | STICKY) | mode & STICKY;
    opened.set(path, closedMode);
    return difference || compareAccess({ ...now, mode: closedMode }, folder);
  }

  /** Creates a folder or a link, or removes an unwanted link. Returns whether it created one. */
  function create(relative: string, entry?: Folder | Link): boolean {
    const link = entry && "target" in entry ? entry : undefined;
    const path = resolveAbsolute(root, relative);
    if (!isWithin(root, path)) throw new Error(`its name leads out of ${root}`);
    const kind = files.statExpected(path)?.kind;
    const old = link && files.findDetails(path)?.target;
    if (link?.isUnwanted) {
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
    if (entry === undefined) makeUsualFolder(files, path);
    else if ("target" in entry) files.symlink(entry.target, path);
    else makeFolder(files, path, entry);
    changed.add(parentOf(path));
    return true;
  }
}

/**
 * Gives the read-only folders below `root` their mode, after which nothing can be written there.
 */
export function closeFolders(files: Files, root: string): void {
  for (const [path, mode] of opened) {
    if (mode === undefined || !isWithin(root, path)) continue;
    opened.set(path, undefined);
    if (files.statExpected(path)?.kind === "directory") files.setMode(path, mode);
  }
}

/** Creates a folder that the copy has not recorded because its mode was the usual one. */
export function makeUsualFolder(files: Files, path: string): boolean {
  if (!files.makeDirectory(path)) return false;
  const { mode = USUAL_FOLDER_MODE, defaultAcl } = files.findAccess(path) ?? {};
  // An inherited default ACL takes the place of the umask.
  const isNarrowed = defaultAcl === undefined && (mode & USUAL_FOLDER_MODE) !== USUAL_FOLDER_MODE;
  if (isNarrowed) succeeds(() => files.setMode(path, mode | USUAL_FOLDER_MODE));
  return true;
}

/**
 * Gives a new folder its access before its name. After a crash, the next restore would otherwise
 * take it for an existing folder, and leave it open.
 */
export function makeFolder(files: Files, path: string, folder: Omit<Folder, "prefix">): void {
  const { mode } = folder;
  if (mode === undefined) {
    makeUsualFolder(files, path);
    return;
  }
  const temp = `${parentOf(path)}/${BUCKET_TEMP}.folder`;
  files.removeDirectory(temp);
  files.makeDirectory(temp);
  try {
    restoreAccess(files, temp, { ...folder, mode: mode & OWNER_WRITE ? mode : mode | STICKY });
    files.rename(temp, path);
  } catch (error) {
    succeeds(() => files.removeDirectory(temp));
    throw error;
  }
}

/** Describes an existing folder that differs from its record, which may be deliberate. */
function compareAccess(found: FileAccess | undefined, folder: Folder): string | undefined {
  const differences = found && describeDifferences(found, folder);
  return differences && `a restore changes no existing folder: ${differences}`;
}
