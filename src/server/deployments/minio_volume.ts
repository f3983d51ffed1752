/** Recognizes a volume that MinIO has used. zs3 keeps its own data in one folder of that volume. */

import { catalogPath } from "../../base/disk/data_dir.ts";
import type { Config } from "../config/config.ts";
import { MINIO_VOLUME_FOLDER } from "../config/minio/volume_folder.ts";
import { exists } from "./data_dir.ts";

/** Returns whether the server was started with MinIO's command, or on MinIO's volume. */
export function replacesMinio({ minio, dataDir }: Pick<Config, "minio" | "dataDir">): boolean {
  return minio !== undefined || dataDir.endsWith(MINIO_VOLUME_FOLDER);
}

/**
 * Returns whether the directory holds MinIO's data, or zs3's copy of that data. MinIO's files need
 * not be readable, so that such a volume is refused instead of being served as if it were empty.
 */
export async function isMinioVolume(dir: string): Promise<boolean> {
  return await hasEntry(dir, ".minio.sys") || await hasVolumeFolder(dir);
}

/** Returns whether zs3 has begun to use the volume through its own folder. */
export function hasVolumeFolder(dir: string): Promise<boolean> {
  return hasEntry(dir, MINIO_VOLUME_FOLDER);
}

/** Returns false for a directory that zs3 already serves in place, whatever else it contains. */
async function hasEntry(dir: string, name: string): Promise<boolean> {
  const isFound = await exists(`${dir}/${name}`).catch(() => false);
  return isFound && !await exists(catalogPath(dir));
}
