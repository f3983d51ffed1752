/**
 * Implements `mc mb` for a path, which the real mc takes for a local directory. Inside a server's
 * volume, that directory is a bucket.
 */

import { lchownSync } from "node:fs";
import { dirname, isAbsolute, join, relative, resolve, sep } from "node:path";
import { catalogPath } from "../../base/disk/data_dir.ts";
import type { Environment } from "../../server/config/flags/flag.ts";
import { exists, isDataDir } from "../../server/deployments/data_dir.ts";
import { MINIO_VOLUME_FOLDER } from "../../server/config/minio/volume_folder.ts";
import { hasVolumeFolder, isMinioVolume } from "../../server/deployments/minio_volume.ts";
import { isOperatorBucketName } from "../../store/names.ts";

/**
 * Creates the directory of a target that names no alias. Returns false, and creates nothing, if the
 * target is more likely a bucket of a missing alias.
 */
export async function makeLocalBucket(target: string, environment: Environment): Promise<boolean> {
  const path = resolve(target);
  const volume = await findVolume(dirname(path), environment);
  if (volume === undefined) {
    // A server may start on this directory later.
    if (isAbsolute(target)) await Deno.mkdir(path, { recursive: true });
    return isAbsolute(target);
  }
  const names = relative(volume, path).split(sep);
  // In the volume itself, `alias/bucket` would otherwise create the bucket `alias`.
  if (names.length > 1 && !isAbsolute(target)) return false;
  if (!isOperatorBucketName(names[0] ?? "")) throw new Error(`${names[0]} is not a bucket name`);
  const dataDir = await hasVolumeFolder(volume) ? join(volume, MINIO_VOLUME_FOLDER) : volume;
  if (await isDataDir(dataDir) && !await exists(catalogPath(dataDir))) {
    throw new Error(`in a cluster, a directory is not a bucket: run mc mb ALIAS/${names[0]}`);
  }
  await makeForServer(dataDir, names);
  return true;
}

/** Returns the nearest directory at or above `dir` that a server uses, or is set to use. */
async function findVolume(dir: string, environment: Environment): Promise<string | undefined> {
  const configured = environment["ZS3_DATA_DIR"];
  if (configured && resolve(configured) === dir) return dir;
  if (await isDataDir(dir) || await isMinioVolume(dir)) return dir;
  return dirname(dir) === dir ? undefined : await findVolume(dirname(dir), environment);
}

/**
 * Creates nested directories. Those that root creates go to the server's user, who owns `.index`.
 * Before its first start, the server takes them over itself.
 */
async function makeForServer(dataDir: string, names: readonly string[]): Promise<void> {
  const server = await Deno.stat(join(dataDir, ".index")).catch(() => undefined);
  let path = dataDir;
  for (const name of names) {
    path = join(path, name);
    if (await Deno.stat(path).then(({ isDirectory }) => isDirectory, () => false)) continue;
    await Deno.mkdir(path, { recursive: true });
    if (Deno.uid() === 0 && server?.uid) lchownSync(path, server.uid, server.gid ?? -1);
  }
}
