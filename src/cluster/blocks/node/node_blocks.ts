/**
 * The data directory of a node whose index is in PostgreSQL. It contains only blocks and the id of
 * the database that they belong to.
 */

import { emptyTemp } from "../disks/block_files.ts";
import { type DisksOptions, type NodeDisks, openDisks } from "../disks/open_disks.ts";
import { lockDataDir, requireDatabaseNode } from "../../../base/disk/data_dir.ts";
import { findUnsupportedError } from "../../../base/disk/data_dir_support.ts";
import { LEDGER_BYTES_PER_BLOCK } from "../ledger/ledger.ts";
import { DiskReserve } from "../../../base/disk/disk_reserve.ts";
import { diskFiles } from "../../../base/disk/files.ts";
import type { Durability } from "../../../base/disk/group_commit.ts";
import { PRIVATE_FOLDER } from "../../../base/disk/file_access.ts";
import { stateFile } from "../../../base/disk/state_file.ts";

export interface NodeBlocksOptions extends DisksOptions {
  /** The absolute path of an existing directory. */
  readonly dataDir: string;
  readonly durability: Durability;
  /** The id of the database. A different database would treat all of these blocks as garbage. */
  readonly databaseId: string;
}

export interface NodeBlocks extends AsyncDisposable {
  readonly blocks: NodeDisks;
}

/**
 * Opens the data directory. Throws if another process has locked it, or if it belongs to another
 * kind of deployment or to another database.
 */
export async function openNodeBlocks(options: NodeBlocksOptions): Promise<NodeBlocks> {
  const { dataDir, databaseId } = options;
  for (const folder of [".index", ".cas", ".tmp"]) {
    diskFiles.makeDirectory(`${dataDir}/${folder}`, PRIVATE_FOLDER);
  }
  await using opened = new AsyncDisposableStack();
  opened.use(lockDataDir(dataDir, diskFiles));
  requireDatabaseNode(dataDir, diskFiles);
  await requireDatabase(dataDir, databaseId);
  await emptyTemp(`${dataDir}/.tmp`, diskFiles);
  let countBlocks = () => 0;
  const reserve = new DiskReserve(diskFiles, dataDir, () => countBlocks() * LEDGER_BYTES_PER_BLOCK);
  const blocks = await openDisks({ ...options, files: diskFiles, reserve }).catch(async (error) => {
    throw await findUnsupportedError(error, diskFiles, dataDir) ?? error;
  });
  opened.use(blocks);
  countBlocks = () => blocks.stats().blocks;
  return Object.assign(opened.move(), { blocks });
}

async function requireDatabase(dataDir: string, databaseId: string): Promise<void> {
  const file = stateFile(diskFiles, dataDir, "database_id");
  const known = file.findText()?.trim();
  if (known === databaseId) return;
  if (known !== undefined) {
    throw new Error(
      `the data directory ${dataDir} has blocks of another database than the one in --index: use the original database, or an empty --data-dir`,
    );
  }
  await file.saveText(`${databaseId}\n`);
}
