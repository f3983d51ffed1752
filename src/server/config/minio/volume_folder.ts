/**
 * zs3's own folder in a MinIO volume. A folder that is made next to it after the import would be a
 * bucket for MinIO, but zs3 does not serve it.
 */

import { existsSync } from "node:fs";
import { basename, dirname } from "node:path";
import { isWithin } from "../../../base/disk/paths.ts";
import { resolveAbsolute } from "../../../base/disk/system_paths.ts";
import { unlessThrown } from "../../../base/errors.ts";
import { shell } from "../../../base/shell.ts";
import { isOperatorBucketName } from "../../../store/names.ts";
import type { Config } from "../config.ts";

/** MinIO ignores this folder, because a bucket name cannot begin with a dot. */
export const MINIO_VOLUME_FOLDER = ".zs3-data";

const NAMED_MAX = 10;

/** Returns a sentence with the remedy for each folder of the volume that is not served. */
export function describeUnservedFolders({ dataDir, buckets, cluster }: Config): string[] {
  const own = resolveAbsolute(dataDir);
  if (cluster !== undefined || basename(own) !== MINIO_VOLUME_FOLDER) return [];
  const volume = dirname(own);
  const isUnserved = (name: string): boolean => {
    const path = `${volume}/${name}`;
    const isConfigured = buckets.some(({ name: bucket, folder }) =>
      folder !== undefined && (bucket === name || isWithin(path, resolveAbsolute(folder.path)))
    );
    // MinIO's folder of a bucket remains when the bucket is deleted through zs3.
    const isMinios = existsSync(`${volume}/.minio.sys/buckets/${name}`);
    const isMirrorOrBackup = existsSync(`${path}/.index`);
    return !existsSync(`${own}/${name}`) && !isConfigured && !isMinios && !isMirrorOrBackup;
  };
  const names = (unlessThrown(Error, () => [...Deno.readDirSync(volume)]) ?? [])
    .filter(({ name, isDirectory }) =>
      isDirectory && isOperatorBucketName(name) && isUnserved(name)
    )
    .map(({ name }) => name).sort();
  const sentences = names.slice(0, NAMED_MAX).map((name) =>
    `${volume}/${name} is not served, because the buckets of this volume are in ${own}. ` +
    shell`To make it a bucket, run: mv ${`${volume}/${name}`} ${`${own}/`}`
  );
  const more = names.length - NAMED_MAX;
  return more > 0 ? [...sentences, `${volume} has more such folders (${more})`] : sentences;
}
