/** Checks and backs up the data directory of a standalone server, which may be running. */

import { systemClock, systemRandom } from "../../base/async/clock.ts";
import { catalogPath, serverUserPath } from "../../base/disk/data_dir.ts";
import { openDatabase } from "../../base/disk/database.ts";
import { rebuildDatabase } from "../../base/disk/database_rebuild.ts";
import { succeeds } from "../../base/disk/file_access.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { stateFile } from "../../base/disk/state_file.ts";
import type { Log } from "../../base/log.ts";
import { explainFailure } from "../../standalone/catalog/catalog.ts";
import { CatalogView } from "../../standalone/catalog/catalog_view.ts";
import { openFileStore } from "../../standalone/file_store.ts";
import {
  type FileTree,
  type FileTreeOptions,
  openFileTree,
} from "../../standalone/files/file_tree.ts";
import { SumStore } from "../../standalone/files/sums/sum_store.ts";
import { sumsPath, SumTable } from "../../standalone/files/sums/sum_table.ts";
import type { BackupSides } from "../../standalone/maintenance/backup_context.ts";
import { StoreNeed } from "../../standalone/maintenance/backup_need.ts";
import { checkKept } from "../../standalone/maintenance/kept_folder.ts";
import { StoreBackup } from "../../standalone/maintenance/store_backup.ts";
import { StoreCheck } from "../../standalone/maintenance/store_check.ts";
import { DamagedObjects } from "../../store/damaged_objects.ts";
import { keyFilePath } from "../../store/encryption/key_file.ts";
import type { BackupRequest, BackupSummary } from "../../jobs/maintenance/backup.ts";
import type { BackupJob } from "../../jobs/maintenance/backup_job.ts";
import type { BackupDisk } from "../../jobs/maintenance/backup_disk.ts";
import type { BackupNeed } from "../../jobs/maintenance/backup_room.ts";
import type { Checkable } from "../../jobs/maintenance/check.ts";
import type { Config } from "../config/config.ts";
import { outageLog } from "../log/log.ts";

/** The check of a new backup also records the piece sums of the files that it reads. */
export async function openCheck(
  config: Config,
  log: Log,
  isNewBackup = false,
): Promise<Checkable & AsyncDisposable> {
  const { dataDir, durability, check: { isRepair, acceptsDamaged } } = config;
  if (isRepair) {
    const store = await openFileStore({ dataDir, durability, ...outageLog(log) });
    return {
      check: (watch, from) => store.index.checkAndRepair(watch, { acceptsDamaged }, from),
      [Symbol.asyncDispose]: () => store[Symbol.asyncDispose](),
    };
  }
  const view = openCatalog(dataDir);
  const sums = isNewBackup ? new SumStore({ table: new SumTable(dataDir, diskFiles) }) : undefined;
  const store = { catalog: view, tree: openSourceTree(dataDir, view), files: diskFiles, sums };
  return {
    async check(watch, from) {
      const summary = await new StoreCheck(store, watch).run(from);
      await checkKept(diskFiles, dataDir, watch);
      return summary;
    },
    async [Symbol.asyncDispose]() {
      view[Symbol.dispose]();
      if (sums === undefined) return;
      sums[Symbol.dispose]();
      await diskFiles.sync(sumsPath(dataDir));
    },
  };
}

export async function measureBackup(request: BackupRequest, disk: BackupDisk): Promise<BackupNeed> {
  using opened = new DisposableStack();
  return await new StoreNeed(openSides(request, opened), disk).measure();
}

export async function backup(job: BackupJob): Promise<BackupSummary> {
  const { source, target, watch } = job;
  using opened = new DisposableStack();
  const sides = openSides(job, opened);
  const path = catalogPath(target);
  await sides.source.view.copyTo(path);
  const database = opened.adopt(openDatabase(path), (it) => it.close());
  const options = { ...job, ...sides, target: { database, tree: openTree(target) } };
  const summary = await new StoreBackup(options).run();
  opened.dispose();
  await rebuildDatabase(path, () => watch.pace(0));
  await copyKeys(source, target);
  markServerUser(source, target);
  // If the backup is copied over a data directory, this replaces the list of its served folders.
  await stateFile(diskFiles, target, "folders.json").saveText("{}\n");
  await diskFiles.sync(path);
  return summary;
}

function openSides(request: BackupRequest, opened: DisposableStack): BackupSides {
  const { source, previous } = request;
  const view = opened.use(openCatalog(source));
  return {
    ...request,
    source: { view, tree: openSourceTree(source, view) },
    previous: previous === undefined
      ? undefined
      : { view: opened.use(openCatalog(previous)), tree: openTree(previous) },
    damaged: new DamagedObjects(source),
  };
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
