/** Checks and backs up the data directory of a standalone server, which may be running. */

import { systemClock, systemRandom } from "../../base/async/clock.ts";
import { catalogPath, serverUserPath } from "../../base/disk/data_dir.ts";
import { openDatabase } from "../../base/disk/database.ts";
import { succeeds } from "../../base/disk/file_access.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { replaceFile } from "../../base/disk/small_files.ts";
import type { Log } from "../../base/log.ts";
import { explainFailure } from "../../standalone/catalog/catalog.ts";
import { CatalogView } from "../../standalone/catalog/catalog_view.ts";
import { openFileStore } from "../../standalone/file_store.ts";
import {
  type FileTree,
  type FileTreeOptions,
  openFileTree,
} from "../../standalone/files/file_tree.ts";
import { foldersPath } from "../../standalone/files/bucket_places.ts";
import { checkKept } from "../../standalone/maintenance/kept_folder.ts";
import { StoreBackup } from "../../standalone/maintenance/store_backup.ts";
import { StoreCheck } from "../../standalone/maintenance/store_check.ts";
import { keyFilePath } from "../../store/encryption/key_file.ts";
import type { BackupJob, BackupSummary } from "../../jobs/maintenance/backup.ts";
import type { Checkable } from "../../jobs/maintenance/check.ts";
import type { Config } from "../config/config.ts";
import { outageLog } from "../log/log.ts";

export async function openCheck(config: Config, log: Log): Promise<Checkable & AsyncDisposable> {
  const { dataDir, durability, check: { isRepair, acceptsDamaged } } = config;
  if (isRepair) {
    const store = await openFileStore({ dataDir, durability, ...outageLog(log) });
    return {
      check: (watch, from) => store.index.checkAndRepair(watch, { acceptsDamaged }, from),
      [Symbol.asyncDispose]: () => store[Symbol.asyncDispose](),
    };
  }
  const view = openCatalog(dataDir);
  const store = { catalog: view, tree: openSourceTree(dataDir, view), files: diskFiles };
  return {
    async check(watch, from) {
      const summary = await new StoreCheck(store, watch).run(from);
      await checkKept(diskFiles, dataDir, watch);
      return summary;
    },
    [Symbol.asyncDispose]: () => Promise.resolve(view[Symbol.dispose]()),
  };
}

export async function backup(job: BackupJob): Promise<BackupSummary> {
  const { source, target, previous } = job;
  using view = openCatalog(source);
  const path = catalogPath(target);
  await view.copyTo(path);
  using previousView = previous === undefined ? undefined : openCatalog(previous);
  const database = openDatabase(path);
  try {
    const summary = await new StoreBackup({
      ...job,
      source: { view, tree: openSourceTree(source, view) },
      target: { database, tree: openTree(target) },
      previous: previous && previousView
        ? { view: previousView, tree: openTree(previous) }
        : undefined,
    }).run();
    await copyKeys(source, target);
    markServerUser(source, target);
    // If the backup is copied over a data directory, this replaces the list of its served folders.
    await replaceFile(diskFiles, foldersPath(target), "{}\n");
    return summary;
  } finally {
    database.close();
    await diskFiles.sync(path);
  }
}

function openCatalog(dataDir: string): CatalogView {
  const path = catalogPath(dataDir);
  try {
    return CatalogView.open(path);
  } catch (error) {
    throw explainFailure(error, path);
  }
}

/** Opens the files of a data directory that a running server may be writing to. */
function openSourceTree(dataDir: string, view: CatalogView): FileTree {
  const tree = openTree(dataDir, { isShared: true, rows: () => view.read });
  for (const bucket of view.read.listMounted()) tree.temps.mounts.add(bucket);
  return tree;
}

function openTree(
  dataDir: string,
  options: Pick<FileTreeOptions, "isShared" | "rows"> = {},
): FileTree {
  const clock = systemClock;
  const random = systemRandom;
  return openFileTree({ ...options, dataDir, files: diskFiles, clock, random });
}

/** Copies the generated master key, without which the backup could not be decrypted. */
async function copyKeys(from: string, to: string): Promise<void> {
  if (diskFiles.stat(keyFilePath(from)) === undefined) return;
  await diskFiles.copy(keyFilePath(from), keyFilePath(to)); // This preserves the file's mode.
  await diskFiles.sync(keyFilePath(to));
}

/**
 * Records the server's user as the owner of a file, which then follows the other files through a
 * chown or a mapping of users. Unlike the catalog, the file is executable, which tells a restore
 * whether the disk stores modes.
 */
function markServerUser(source: string, target: string): void {
  const path = serverUserPath(target);
  diskFiles.create(path, 0o700).close();
  // The source may itself be root's backup. Only root can give the file away.
  const uid = diskFiles.findAccess(catalogPath(source))?.uid ||
    diskFiles.findAccess(serverUserPath(source))?.uid;
  if (uid) succeeds(() => diskFiles.setOwner(path, uid, null));
}
