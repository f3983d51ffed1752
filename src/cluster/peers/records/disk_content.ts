/**
 * Opens, locks and closes a node's local storage, which keeps records in `.index/cluster.db` and
 * blocks in `.cas`.
 */

import { recordsFile } from "../../../base/disk/database_damage.ts";
import { LEDGER_BYTES_PER_BLOCK } from "../../blocks/ledger/ledger.ts";
import { emptyTemp } from "../../blocks/disks/block_files.ts";
import type { ContentStore } from "./content_store.ts";
import { clusterPath, lockDataDir, requireClusterNode } from "../../../base/disk/data_dir.ts";
import { findUnsupportedError } from "../../../base/disk/data_dir_support.ts";
import type { Database } from "../../../base/disk/database.ts";
import { explainDatabaseFailure } from "../../../base/disk/database_failure.ts";
import { type DisksOptions, type NodeDisks, openDisks } from "../../blocks/disks/open_disks.ts";
import { DiskRecords } from "./disk_records.ts";
import { diskFiles, type Files } from "../../../base/disk/files.ts";
import type { Durability } from "../../../base/disk/group_commit.ts";
import { noteDataDir, Outages } from "../../../base/disk/outages.ts";
import { LIMITS } from "../../../base/limits.ts";
import { DiskReserve } from "../../../base/disk/disk_reserve.ts";
import { PRIVATE_FOLDER } from "../../../base/disk/file_access.ts";

export interface DiskContentOptions extends DisksOptions {
  /** The absolute path of an existing directory. */
  readonly dataDir: string;
  readonly durability: Durability;
  readonly files?: Files;
  /** A replacement for node:sqlite, for tests. */
  readonly openDatabase?: (path: string) => Database;
  /** Runs before the disks are opened, which binds them to the node's id. */
  readonly beforeDisks?: ((records: DiskRecords) => Promise<void>) | undefined;
}

export interface DiskContent extends ContentStore {
  readonly records: DiskRecords;
  readonly blocks: NodeDisks;
}

/**
 * Opens a data directory and empties its `.tmp`. Throws if another process has locked it, if it
 * belongs to a standalone server, or if the records database is corrupt.
 */
export async function openDiskContent(options: DiskContentOptions): Promise<DiskContent> {
  const { dataDir, files = diskFiles } = options;
  files.makeDirectory(`${dataDir}/.index`, PRIVATE_FOLDER);
  await using opened = new AsyncDisposableStack();
  opened.use(lockDataDir(dataDir, diskFiles));
  try {
    requireClusterNode(dataDir, files);
    return await openLocked({ ...options, files }, opened);
  } catch (error) {
    throw await findUnsupportedError(error, files, dataDir) ??
      explainDatabaseFailure(error, recordsFile(dataDir));
  }
}

async function openLocked(
  options: DiskContentOptions & { readonly files: Files },
  opened: AsyncDisposableStack,
): Promise<DiskContent> {
  const { dataDir, durability, files } = options;
  for (const folder of [".cas", ".tmp"]) {
    files.makeDirectory(`${dataDir}/${folder}`, PRIVATE_FOLDER);
  }
  await emptyTemp(`${dataDir}/.tmp`, files);
  const path = clusterPath(dataDir);
  const reserve = new DiskReserve(files, dataDir);
  const { logBytesMax } = reserve;
  const records = await DiskRecords.open({
    ...options,
    path,
    reserve,
    logBytesMax,
    onMoved: noteDataDir(new Outages(options), dataDir),
  });
  opened.use(records);
  if (durability === "strict") {
    // Also flushes anything left by an earlier run with relaxed durability.
    const synced = [path, `${dataDir}/.cas`, `${dataDir}/.index`, dataDir];
    await Promise.all(synced.map((each) => files.sync(each)));
  }
  await options.beforeDisks?.(records);
  // Blocks stop earlier than records. Other nodes can take a full node's blocks, but every node
  // must store every record.
  let countBlocks = () => 0;
  const findExtraBytes = () =>
    reserve.bytes + LIMITS.partBytesMin + countBlocks() * LEDGER_BYTES_PER_BLOCK;
  const blockReserve = new DiskReserve(files, dataDir, findExtraBytes);
  const blocks = opened.use(await openDisks({ ...options, reserve: blockReserve }));
  countBlocks = () => blocks.stats().blocks;
  const resources = opened.move();
  return { records, blocks, [Symbol.asyncDispose]: () => resources.disposeAsync() };
}
