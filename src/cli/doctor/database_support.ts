/** Checks that SQLite works on the file system of the data directory. Leaves no files behind. */

import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { findUnsupportedReason } from "../../base/disk/data_dir_support.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { resolveAbsolute } from "../../base/disk/system_paths.ts";
import { about, type Finding } from "./finding.ts";

export async function examineDatabaseSupport(dataDir: string): Promise<Finding[]> {
  let folder = resolveAbsolute(dataDir);
  while (!existsSync(folder) && folder !== dirname(folder)) folder = dirname(folder);
  const reason = await findUnsupportedReason(diskFiles, folder);
  return reason === undefined ? [] : [about("file system").note(reason)];
}
