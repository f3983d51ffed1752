/** Prepares the store that an import or a restore writes to. */

import { makePrivate } from "../../base/disk/file_access.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { resolveAbsolute } from "../../base/disk/system_paths.ts";
import type { Log } from "../../base/log.ts";
import { StartError } from "../../base/start_error.ts";
import type { ImportDestination } from "../../jobs/import/import_contract.ts";
import { ReplacedObjects } from "../../jobs/import/replaced_objects.ts";
import { storeSink } from "../../jobs/import/store_sink.ts";
import { FileIndex } from "../../standalone/catalog/file_index.ts";
import { BucketPlaces } from "../../standalone/files/bucket_places.ts";
import type { Store } from "../../store/store.ts";
import type { Config } from "../config/config.ts";

/** Returns the destination for one run. It saves whatever it replaces in the data directory. */
export function destinationOf(store: Store<unknown>, dataDir: string): ImportDestination {
  const files = store.index instanceof FileIndex ? store.index.integrity : undefined;
  const replaced = new ReplacedObjects(store, resolveAbsolute(dataDir), files);
  return { store, sink: { ...storeSink(store), preserve: replaced.preserve.bind(replaced) } };
}

/**
 * Throws StartError if the settings name a writable folder with content that the data directory has
 * never served. Such settings usually come from the environment of another, running server.
 */
export function refuseForeignFolders({ buckets, dataDir }: Config): void {
  const served = new BucketPlaces(diskFiles, dataDir).folders;
  for (const { name, folder } of buckets) {
    if (folder === undefined || folder.isReadOnly) continue;
    const path = diskFiles.realPath(resolveAbsolute(folder.path));
    if (path === undefined || path === served.get(name)?.path) continue;
    if (isEmptyFolder(path)) continue;
    throw new StartError(
      `--buckets or ZS3_BUCKETS places the bucket ${name} in ${folder.path}, which is not empty ` +
        `and which ${dataDir} has never served: remove dir= from that setting to write into ` +
        `${dataDir}, or start zs3 once with these settings to write into the folder`,
    );
  }
}

/** Returns whether the folder is missing, or is as empty as a newly formatted disk. */
export function isEmptyFolder(path: string): boolean {
  return diskFiles.readDirectorySync(resolveAbsolute(path)).every(({ name }) =>
    name === "lost+found"
  );
}

/** Makes a directory private, or warns that it is not. */
export function closeToOthers(dir: string, log: Log): void {
  const path = diskFiles.realPath(resolveAbsolute(dir));
  if (path === undefined || makePrivate(diskFiles, path)) return;
  log.notice(`other users may be able to read ${dir}, because its mode cannot be set to 0700`);
}
