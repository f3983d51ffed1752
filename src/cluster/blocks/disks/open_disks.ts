/** Opens the block store of a node, which has either `--block-dirs` or only its data directory. */

import { systemRandom } from "../../../base/async/clock.ts";
import { KeyedQueue } from "../../../base/async/keyed_queue.ts";
import { systemTimers, type Timers } from "../../../base/async/timers.ts";
import type { Files } from "../../../base/disk/files.ts";
import { modifyDirectory } from "../../../base/disk/folder_syncs.ts";
import { openNodeId } from "../../../base/disk/node_id.ts";
import { type OutageLog, Outages } from "../../../base/disk/outages.ts";
import { StartError, systemReason } from "../../../base/start_error.ts";
import { DiskBlocks, type DiskBlocksOptions } from "./disk_blocks.ts";
import { BlockDir } from "./block_dir.ts";
import {
  DATA_DIR_ID,
  type DiskEntry,
  fetchMarker,
  findMismatch,
  readDiskList,
  removeBlockIndex,
  writeDiskList,
  writeMarker,
} from "./disk_list.ts";
import { DiskSet, type DiskSetOptions } from "./disk_set.ts";
import { becomeDiskUser } from "./disk_user.ts";
import { planDisks, type PlanOptions } from "./plan_disks.ts";
import { locateDisks, probeDisks } from "../../../base/disk/disk.ts";
import { resolveAbsolute } from "../../../base/disk/system_paths.ts";

export interface DisksOptions extends Partial<OutageLog>, Pick<DiskSetOptions, "loops"> {
  /** The directories for blocks. If this is undefined, the node keeps the disks that it has. */
  readonly blockDirs?: readonly string[] | undefined;
  readonly timers?: Timers;
}

export type NodeDisks = DiskBlocks | DiskSet;

/** The caller must hold the lock of the data directory. Throws StartError for a bad directory. */
export async function openDisks(options: DiskBlocksOptions & DisksOptions): Promise<NodeDisks> {
  const { dataDir, files, blockDirs, timers = systemTimers, loops, onFault = () => {} } = options;
  const known = readDiskList(dataDir, files);
  const paths = blockDirs ?? known?.filter(({ isDraining }) => !isDraining).map(({ path }) => path);
  if (paths === undefined) return new DiskBlocks(options);
  const nodeId = await openNodeId(dataDir, files);
  await becomeDiskUser(dataDir, nodeId, files);
  const plan = { dataDir, nodeId, files, random: systemRandom };
  const all = [
    ...paths.map((path) => resolveAbsolute(path)),
    ...(known ?? []).map(({ path }) => path),
  ];
  using planned = await locateDisks(all, dataDir);
  // A disk that is added or drained gets time to spin up.
  const changed = all.filter((path) => all.indexOf(path) === all.lastIndexOf(path));
  await Promise.allSettled(changed.map((path) => fetchMarker(path, files)));
  await probeDisks(); // The calls below block, unless their disk is known to stall.
  const entries = await changeDisks(paths, known ?? [], plan, onFault);

  await using opened = new AsyncDisposableStack();
  const kept = new Set<BlockDir>();
  const saves = new KeyedQueue();
  const save = () =>
    saves.run("", () => writeDiskList(dataDir, Array.from(kept, ({ entry }) => entry), files));
  const outages = new Outages(options);
  const devices = entries.map((entry) => entry.isDraining ? undefined : findDevice(entry, files));
  planned[Symbol.dispose]();
  for (const [index, entry] of entries.entries()) {
    const device = devices[index];
    const sharers = device === undefined ? 1 : devices.filter((other) => other === device).length;
    const onRetire = () => (kept.delete(dir), save());
    const dir: BlockDir = new BlockDir({ ...options, entry, nodeId, sharers, outages, onRetire });
    kept.add(opened.use(dir));
  }
  await Promise.all(Array.from(kept, (dir) => dir.probe(true)));
  await save();
  opened.move();
  return new DiskSet([...kept], { timers, onFault, loops });
}

/** Claims the new directories, and returns the disks that the node has from now on. */
async function changeDisks(
  blockDirs: readonly string[],
  known: readonly DiskEntry[],
  options: PlanOptions,
  onFault: OutageLog["onFault"],
): Promise<readonly DiskEntry[]> {
  const { dataDir, nodeId, files } = options;
  const { entries, unclaimed, abandoned } = planDisks(blockDirs, known, options);
  for (const { path } of unclaimed) requireWritable(path, files);
  for (const entry of unclaimed) await writeMarker(entry, nodeId, files);
  for (const { id, path } of abandoned) {
    removeBlockIndex(dataDir, id, files);
    onFault(
      `the disk ${path} was removed from --block-dirs, and cannot be drained because it is not ` +
        "available. Its blocks are restored from other nodes, or when it is listed again",
    );
  }
  // An empty data directory is not worth reporting as a drained disk at every start.
  const isEmpty = (dir: string) =>
    files.readDirectorySync(`${dir}/.cas`)
      .every(({ name }) => files.removeDirectory(`${dir}/.cas/${name}`));
  return entries.filter(({ id, isDraining }) =>
    !(id === DATA_DIR_ID && isDraining && isEmpty(dataDir))
  );
}

function requireWritable(path: string, files: Files): void {
  try {
    modifyDirectory(files, path);
  } catch (cause) {
    const reason = systemReason(cause);
    throw new StartError(`--block-dirs: ${path} is not writable: ${reason}`, { cause });
  }
}

function findDevice(entry: DiskEntry, files: Files): number | undefined {
  if (findMismatch(entry, undefined, files) !== undefined) return undefined;
  return files.stat(`${entry.path}/.`)?.dev;
}
