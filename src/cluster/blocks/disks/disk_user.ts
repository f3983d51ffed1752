/**
 * Keeps a copy of a node's data directory away from the disks of the running original. Both have
 * the same node id, so the markers cannot tell them apart, and a lock on a disk would prevent
 * unmounting it.
 */

import { isDataDirLocked } from "../../../base/disk/data_dir.ts";
import type { Files } from "../../../base/disk/files.ts";
import { readSmallFile } from "../../../base/disk/small_files.ts";
import { stateFile } from "../../../base/disk/state_file.ts";
import { StartError } from "../../../base/start_error.ts";

/** Records `dataDir` as the user of the disks. Throws StartError if the previous one is running. */
export async function becomeDiskUser(dataDir: string, nodeId: string, files: Files): Promise<void> {
  const record = stateFile(files, dataDir, "disks_user");
  const previous = record.findText();
  if (previous === dataDir) return;
  const isOriginalRunning = previous !== undefined && isDataDirLocked(previous) &&
    identify(previous, files) !== identify(dataDir, files) &&
    readSmallFile(files, `${previous}/.node_id`)?.toString().trim() === nodeId;
  if (isOriginalRunning) {
    throw new StartError(
      `${dataDir} is a copy of ${previous}, whose node is running and uses the same disks: ` +
        "stop that node, or make an independent copy with zs3 backup",
    );
  }
  await record.saveText(dataDir);
}

/** Returns a value that is equal for all paths of one data directory, including bind mounts. */
function identify(dataDir: string, files: Files): string {
  const stat = files.stat(`${dataDir}/.index`);
  return `${stat?.dev}/${stat?.ino}`;
}
