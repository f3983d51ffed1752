/** Keeps `--testing` away from real data, which `reset` and `advanceClock` would destroy. */

import { SYSTEM_FOLDERS } from "../../base/disk/disk_names.ts";
import { StartError, systemReason } from "../../base/start_error.ts";
import { dataDirError, exists, prepareDataDir } from "../deployments/data_dir.ts";
import { PRIVATE_FOLDER } from "../../base/disk/file_access.ts";
import { stateFile } from "../../base/disk/state_file.ts";
import { diskFiles } from "../../base/disk/files.ts";

/**
 * Marks a missing or empty directory as one for tests. Throws StartError for a directory that has
 * contents but no marker. That includes plain files, which the server would adopt as objects.
 */
export async function claimTestingDataDir(dataDir: string): Promise<void> {
  const path = await prepareDataDir(dataDir);
  const marker = stateFile(diskFiles, path, "testing");
  try {
    if (await exists(marker.path)) return;
    const entries = await Array.fromAsync(Deno.readDir(path));
    // The root of an empty volume contains system folders, which are not valid bucket names.
    if (entries.every(({ name }) => SYSTEM_FOLDERS.has(name))) {
      await Deno.mkdir(`${path}/.index`, { recursive: true, mode: PRIVATE_FOLDER });
      return await marker.mark();
    }
  } catch (cause) {
    throw dataDirError(dataDir, `cannot be used: ${systemReason(cause)}`, cause);
  }
  throw new StartError(
    `the data directory ${dataDir} was not created with --testing, which can delete all of its ` +
      "contents: set --data-dir to a new or empty directory",
  );
}
