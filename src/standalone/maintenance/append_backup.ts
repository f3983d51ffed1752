/** Backs up the objects that clients append to. */

import { applyAccess } from "../../base/disk/file_access.ts";
import {
  ifOwner,
  ignoreUnreadable,
  unlessUnreadable,
  WRITE_BUFFER_BYTES,
} from "../../base/disk/files.ts";
import { unlessThrown } from "../../base/errors.ts";
import { markUnreadable } from "../../jobs/maintenance/backup.ts";
import { EtagHash, findContentHash } from "../../store/etag_hash.ts";
import type { ObjectRow } from "../../store/rows/catalog_rows.ts";
import { objectInfo } from "../../store/rows/object_row.ts";
import { isAppended } from "../../store/rules/append.ts";
import type { ObjectSnapshot } from "../catalog/object_snapshot.ts";
import { findPendingAppend, openAppended } from "../journal/pending_append.ts";
import type { BackupContext } from "./backup_context.ts";

/**
 * Returns whether the object has been appended to. A backup never links such a file, because the
 * server would then have to copy all of it for the next append.
 */
export function isAppendedRow(row: ObjectRow | undefined): boolean {
  return !!row?.etag?.endsWith("-1") && isAppended(objectInfo(row, null));
}

/**
 * Writes an object whose last bytes are in an `append` entry of the source's journal to the path
 * `to`, and returns whether it did. Later appends cannot disturb the copy. Without the recorded
 * hash the file has been changed, and must be copied as it is instead.
 */
export async function copyAppended(
  { source, files, placing, watch }: BackupContext,
  { row, entry }: ObjectSnapshot,
  to: string,
): Promise<boolean> {
  const append = findPendingAppend(source.view.read, source.tree.temps, entry);
  if (append === undefined || row === undefined) return false;
  const found = unlessUnreadable(() => source.tree.findRecorded(row.bucket, row.key, undefined));
  using file = found && await openAppended(files, found.path, append).catch(ignoreUnreadable);
  if (found === undefined || file === undefined) return false;
  using cleanup = new DisposableStack();
  cleanup.defer(() => void files.remove(to));
  using target = files.create(to);
  const hash = new EtagHash(undefined);
  const buffer = new Uint8Array(Math.min(row.size, WRITE_BUFFER_BYTES));
  for (;;) {
    const count = await file.read(buffer).catch((error) => Promise.reject(markUnreadable(error)));
    if (count === 0) break;
    hash.update(buffer.subarray(0, count));
    await target.write(buffer.subarray(0, count));
    await watch.pace(count);
  }
  if (hash.digest() !== findContentHash(objectInfo(row, null))) return false;
  ifOwner(() => target.setMtime(row.mtime));
  // The target's file system may have no permissions.
  unlessThrown(Error, () => applyAccess(files, to, files.findAccess(found.path)));
  await target.sync();
  cleanup.move();
  placing.copied++;
  return true;
}
