/**
 * Marks the buckets of a mirror whose first copy has not finished. The marks are in the mirror,
 * because a restore or a failover has no other record of the source's progress.
 */

import { diskFiles, type Files } from "../../../base/disk/files.ts";

const PREFIX = "incomplete-";

export const INCOMPLETE =
  "its first copy to the mirror had not finished, so objects may be missing";

export function listIncomplete(path: string): string[] {
  return diskFiles.readDirectorySync(`${path}/.index`)
    .flatMap(({ name }) => name.startsWith(PREFIX) ? name.slice(PREFIX.length) : []);
}

/** Resolves when the change is durable. */
export async function setIncomplete(
  files: Files,
  path: string,
  bucket: string,
  isIncomplete: boolean,
): Promise<void> {
  const mark = `${path}/.index/${PREFIX}${bucket}`;
  if (isIncomplete === (files.stat(mark) !== undefined)) return;
  if (isIncomplete) files.create(mark).close();
  else files.remove(mark);
  await files.sync(`${path}/.index`);
}
