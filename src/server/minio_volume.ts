/** Recognizes a volume that MinIO has used. zs3 keeps its own data in one folder of that volume. */

import { catalogPath } from "../base/disk/data_dir.ts";
import { exists, findMinioFormat } from "./data_dir.ts";

/** MinIO ignores this folder, because a bucket name cannot begin with a dot. */
export const MINIO_VOLUME_FOLDER = ".zs3-data";

/** Returns whether the directory holds MinIO's data, or zs3's copy of that data. */
export async function isMinioVolume(dir: string): Promise<boolean> {
  return await findMinioFormat(dir) !== undefined || await hasVolumeFolder(dir);
}

/** Returns whether zs3 has begun to use the volume through its own folder. */
export async function hasVolumeFolder(dir: string): Promise<boolean> {
  const isFound = await exists(`${dir}/${MINIO_VOLUME_FOLDER}`).catch(() => false);
  return isFound && !await exists(catalogPath(dir));
}
