/**
 * Implements `--require-data-dir` and `--data-dir-marker`. The mount point of an unmounted disk is
 * an empty directory, which a server would otherwise take for a new store.
 */

import { dirname } from "node:path";
import { diskFiles } from "../../base/disk/files.ts";
import { isWithin } from "../../base/disk/paths.ts";
import { realPath, resolveAbsolute } from "../../base/disk/system_paths.ts";
import { StartError, systemReason } from "../../base/start_error.ts";
import type { Config } from "../config/config.ts";
import { exists, isDataDir } from "./data_dir.ts";
import { MINIO_VOLUME_FOLDER } from "../config/minio/volume_folder.ts";

type Settings = Pick<Config, "dataDir" | "requiresDataDir" | "dataDirMarker">;

const MARKER_TEXT = "While this file exists, zs3 refuses to create a new data directory.\n";

/**
 * Returns whether opening the store will create a new data directory. Throws StartError if the
 * settings forbid that, or if the marker is unusable. Changes nothing.
 */
export async function checkDataDir(settings: Settings): Promise<boolean> {
  const { dataDir, requiresDataDir, dataDirMarker: marker } = settings;
  if (marker !== undefined) await checkMarker(marker, dataDir);
  for (const path of [dataDir, `${dataDir}/${MINIO_VOLUME_FOLDER}`]) {
    // A directory that cannot be examined is reported when the store opens it.
    if (await isDataDir(path).catch(() => true)) return false;
  }
  const remedies = [
    ...(requiresDataDir ? ["start once without --require-data-dir"] : []),
    ...(marker !== undefined && await exists(marker) ? [`delete ${marker}`] : []),
  ];
  if (remedies.length === 0) return true;
  throw new StartError(
    `${dataDir} is not a zs3 data directory, but an existing one is required: mount its disk. ` +
      `To create a new one instead, ${remedies.join(" and ")}`,
  );
}

/** Durably creates the marker, if one is configured. Call this after the store has been opened. */
export async function markDataDir({ dataDirMarker: marker }: Settings): Promise<void> {
  if (marker === undefined || await exists(marker)) return;
  try {
    await Deno.writeTextFile(marker, MARKER_TEXT);
    for (const path of [marker, dirname(marker)]) await diskFiles.sync(resolveAbsolute(path));
  } catch (cause) {
    const reason = systemReason(cause);
    throw new StartError(`the marker ${marker} cannot be created: ${reason}`, { cause });
  }
}

async function checkMarker(marker: string, dataDir: string): Promise<void> {
  const folder = await realPath(dirname(resolveAbsolute(marker))).catch(() => undefined);
  const data = await realPath(dataDir).catch(() => resolveAbsolute(dataDir));
  if (isWithin(data, folder ?? resolveAbsolute(marker))) {
    throw new StartError(
      `the marker ${marker} must be outside the data directory, so that it remains when the disk is not mounted`,
    );
  }
  if (folder !== undefined) return;
  throw new StartError(`the marker ${marker} cannot be created: its directory does not exist`);
}
