/**
 * Stores in a mirror the time up to which each bucket has received all changes. The times of the
 * mirror's own files are too late after a backlog, and after the mirror was copied.
 */

import { diskFiles, type Files } from "../../../base/disk/files.ts";
import { type StateFile, stateFile } from "../../../base/disk/state_file.ts";

/** Returns undefined if the bucket has never caught up. Release 0.4.0 recorded no time. */
export function findCompleteMs(path: string, bucket: string): number | undefined {
  const timeMs = fileOf(diskFiles, path, bucket).find()?.timeMs;
  return typeof timeMs === "number" ? timeMs : undefined;
}

/** Records or removes the time. Resolves when the change is durable. */
export async function setCompleteMs(
  files: Files,
  path: string,
  bucket: string,
  timeMs: number | undefined,
): Promise<void> {
  if (timeMs === findCompleteMs(path, bucket)) return;
  const file = fileOf(files, path, bucket);
  await (timeMs === undefined ? file.remove() : file.save({ timeMs }));
}

function fileOf(
  files: Files,
  path: string,
  bucket: string,
): StateFile<{ timeMs?: unknown } | null> {
  return stateFile(files, path, "complete-BUCKET.json", bucket);
}
