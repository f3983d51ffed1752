/** Checks, scrubs and backs up the data directory of a cluster node, which may be running. */

import { systemRandom } from "../../base/async/clock.ts";
import { clusterPath, lockDataDir } from "../../base/disk/data_dir.ts";
import { openDatabase } from "../../base/disk/database.ts";
import { rebuildDatabase } from "../../base/disk/database_rebuild.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { ContentBackup } from "../../cluster/peers/maintenance/content_backup.ts";
import { measureContent } from "../../cluster/peers/maintenance/content_backup_need.ts";
import { ContentCheck } from "../../cluster/peers/maintenance/content_check.ts";
import { ContentView } from "../../cluster/peers/records/content_view.ts";
import type { BackupRequest, BackupSummary } from "../../jobs/maintenance/backup.ts";
import type { BackupJob } from "../../jobs/maintenance/backup_job.ts";
import type { BackupDisk } from "../../jobs/maintenance/backup_disk.ts";
import type { BackupNeed } from "../../jobs/maintenance/backup_room.ts";
import type { Checkable } from "../../jobs/maintenance/check.ts";
import type { Config } from "../config/config.ts";
import { hasOnlyBlocks } from "./data_dir.ts";
import { StartError } from "../../base/start_error.ts";
import type { BlockBlob } from "../../cluster/blocks/blobs/block_blobs.ts";
import { writeAside } from "../../cluster/blocks/blobs/write_aside.ts";
import type { BlockExchange } from "../../cluster/blocks/exchange/block_exchange.ts";
import { createLostBlockTracer } from "../../cluster/blocks/node/object_search.ts";
import { succeeds } from "../../cluster/members/unavailable.ts";
import type { DamagedObjects } from "../../store/damaged_objects.ts";
import type { Integrity } from "../../jobs/maintenance/integrity.ts";
import type { Store } from "../../store/store.ts";
import { PRIVATE_FOLDER } from "../../base/disk/file_access.ts";

export interface NodeIntegrityOptions {
  readonly node: { readonly store: Store<BlockBlob>; readonly exchange: BlockExchange };
  readonly damaged: DamagedObjects;
  readonly dataDir: string;
  /** Whether the data directory has records besides its blocks. */
  readonly hasRecords: boolean;
}

export async function openCheck(config: Config): Promise<Checkable & AsyncDisposable> {
  const { dataDir, check: { isRepair } } = config;
  await using opened = new AsyncDisposableStack();
  if (isRepair) opened.use(lockDataDir(dataDir, diskFiles));
  const view = opened.use(openView(dataDir, !await hasOnlyBlocks(dataDir)));
  const resources = opened.move();
  return {
    check: (watch, from) => new ContentCheck(view, watch, { isRepair }).run(from),
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

export async function measureBackup(request: BackupRequest, disk: BackupDisk): Promise<BackupNeed> {
  const { source, previous } = request;
  const readId = (path: string) => Deno.readTextFile(`${path}/.node_id`).catch(() => undefined);
  if (previous !== undefined && await readId(previous) !== await readId(source)) {
    throw new StartError(
      `${previous} is not a backup of this node, and may hold the only copy of its objects: ` +
        "restore it, delete it, or set --to to another directory",
    );
  }
  using view = ContentView.open(source, diskFiles);
  return await measureContent(request, view, disk);
}

export async function backup(job: BackupJob): Promise<BackupSummary> {
  const { source, target, watch } = job;
  using view = ContentView.open(source, diskFiles);
  diskFiles.makeDirectory(`${target}/.cas`, PRIVATE_FOLDER);
  const path = clusterPath(target);
  const summary = await new ContentBackup({ ...job, view }).run(path);
  const database = openDatabase(path);
  try {
    // Other nodes remember their position in this node's change feed, so the copy needs a new id.
    database.prepare("UPDATE feed SET id = ?").run(systemRandom.bytes(16).toHex());
  } finally {
    database.close();
  }
  await rebuildDatabase(path, () => watch.pace(0));
  await diskFiles.copy(`${source}/.node_id`, `${target}/.node_id`);
  for (const file of [path, `${target}/.node_id`]) await diskFiles.sync(file);
  return summary;
}

/** Connects the scrub and the repair job to a running node of either kind. */
export function nodeIntegrity(
  { node: { store, exchange }, damaged, dataDir, hasRecords }: NodeIntegrityOptions,
): Integrity<BlockBlob> {
  // A read sets a damaged block aside, and stores the copy that it gets from another node.
  const refetch = (hash: string) => succeeds(exchange.fetch({ hash }));
  return {
    damaged,
    async check(watch, from) {
      using view = openView(dataDir, hasRecords);
      await new ContentCheck(view, watch, { isRepair: false, refetch }).run(from);
    },
    traceLostBlocks: createLostBlockTracer(store, exchange.lost, damaged),
    async keepAside({ blob: { inline } }, aside) {
      if (inline !== undefined) await writeAside(aside(), inline);
    },
  };
}

function openView(dataDir: string, hasRecords: boolean): ContentView {
  if (hasRecords) return ContentView.open(dataDir, diskFiles);
  return ContentView.openBlocks(dataDir, diskFiles);
}
