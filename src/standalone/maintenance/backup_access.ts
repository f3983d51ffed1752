/** Gives the files and folders of a backup the access that they have on the server. */

import { TimeSlice } from "../../base/async/concurrency.ts";
import { isSameAccess } from "../../base/disk/acl.ts";
import {
  applyAccess,
  describeDifferences,
  restoreAccess,
  succeeds,
} from "../../base/disk/file_access.ts";
import { type Files, unlessUnreadable } from "../../base/disk/files.ts";

/**
 * Copies the access of the entries at and below `source` to those of `target`, which must be
 * filled. A file that was taken from the previous backup still has the access of that time.
 * `report` receives each entry that cannot have its access, with a path that starts with `subject`.
 */
export async function copyTreeAccess(
  files: Files,
  source: string,
  target: string,
  subject: string,
  report: (subject: string, difference: string) => void,
  turn = new TimeSlice(),
): Promise<void> {
  for await (const { name, kind } of files.readDirectory(target)) {
    if (turn.isOver) await turn.rest();
    const from = `${source}/${name}`;
    const to = `${target}/${name}`;
    const found = unlessUnreadable(() => files.stat(from));
    if (found?.kind !== kind) continue;
    if (kind === "directory") {
      await copyTreeAccess(files, from, to, `${subject}/${name}`, report, turn);
      continue;
    }
    // The server may have replaced the file since it was copied.
    const copy = files.stat(to);
    if (copy?.size !== found.size || copy.mtimeMs !== found.mtimeMs) continue;
    const difference = copyAccess(files, from, to);
    if (difference !== undefined) report(`${subject}/${name}`, difference);
  }
  const access = unlessUnreadable(() => files.findAccess(`${source}/.`));
  if (access === undefined) return;
  // The owner's rights are added on purpose, because the next backup must remove this folder.
  const wanted = { acl: "", defaultAcl: "", ...access, mode: access.mode | 0o700 };
  const difference = restoreAccess(files, target, wanted);
  if (difference !== undefined) report(`${subject}/`, difference);
}

/** Returns what differs afterwards, apart from the bits that `applyAccess` always changes. */
function copyAccess(files: Files, from: string, to: string): string | undefined {
  const wanted = unlessUnreadable(() => files.findAccess(from));
  const found = files.findAccess(to);
  // A hard link has the same access, and changing it would change the server's file.
  if (!wanted || !found || isSameAccess(wanted, found)) return undefined;
  succeeds(() => applyAccess(files, to, wanted)); // The target may have no permissions.
  const mode = wanted.mode & 0o777 | 0o400;
  return describeDifferences(files.findAccess(to) ?? found, { ...wanted, mode });
}
