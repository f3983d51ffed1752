/** Redirects the data directory into zs3's own folder if it is a volume that MinIO has used. */

import type { Log } from "../base/log.ts";
import type { Config } from "../server/config/config.ts";
import { MINIO_VOLUME_FOLDER } from "../server/config/minio/volume_folder.ts";
import { hasVolumeFolder, isMinioVolume } from "../server/deployments/minio_volume.ts";

/** Returns the configuration for a command. It changes only if zs3's folder already exists. */
export async function withVolumeFolder(config: Config): Promise<Config> {
  return await hasVolumeFolder(config.dataDir) ? inFolder(config) : config;
}

/**
 * Returns the configuration for a server, after importing MinIO's data if necessary. Only a single
 * server that is started as `minio server` begins an import. Throws StartError.
 */
export async function openVolume(config: Config, log: Log): Promise<Config> {
  const { dataDir: volume, minio, cluster } = config;
  const mayImport = minio !== undefined && cluster === undefined;
  if (!await (mayImport ? isMinioVolume(volume) : hasVolumeFolder(volume))) return config;
  const { prepareVolume } = await import("./import/minio/volume_import.ts");
  await prepareVolume(volume, inFolder(config), log);
  return inFolder(config);
}

function inFolder(config: Config): Config {
  return { ...config, dataDir: `${config.dataDir}/${MINIO_VOLUME_FOLDER}` };
}
