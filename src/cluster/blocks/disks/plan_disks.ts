/** Compares `--block-dirs` with the disks that a node already has. It changes nothing on disk. */

import { resolve } from "node:path";
import type { Random } from "../../../base/async/clock.ts";
import { type Files, isUnreadable } from "../../../base/disk/files.ts";
import { StartError } from "../../../base/start_error.ts";
import { DATA_DIR_ID, type DiskEntry, findMismatch, MARKER, readMarker } from "./disk_list.ts";

export interface PlanOptions {
  readonly dataDir: string;
  readonly nodeId: string;
  readonly files: Files;
  readonly random: Random;
}

export interface DiskPlan {
  /** The listed disks in their order, and then the disks to drain. */
  readonly entries: readonly DiskEntry[];
  /** Those of the entries that need a marker. */
  readonly unclaimed: readonly DiskEntry[];
  /** The disks that are neither listed nor available, and so cannot be drained. */
  readonly abandoned: readonly DiskEntry[];
}

/** Throws StartError if a directory that is new to the node cannot become one of its disks. */
export function planDisks(
  blockDirs: readonly string[],
  known: readonly DiskEntry[],
  options: PlanOptions,
): DiskPlan {
  const { dataDir, nodeId, files } = options;
  const paths = blockDirs.map((dir) => resolve(dir));
  const realPaths = paths.map((path) => findRealPath(path, files));
  const unclaimed: DiskEntry[] = [];
  const listed = paths.map((path, index): DiskEntry => {
    if (realPaths[index] === dataDir) return newEntry(DATA_DIR_ID, dataDir);
    const entry = known.find((entry) => entry.path === path);
    if (entry !== undefined) return { ...entry, isDraining: false };
    const id = findOwnId(path, options);
    if (id !== undefined) return newEntry(id, path);
    const fresh = newEntry(options.random.bytes(16).toHex(), path);
    unclaimed.push(fresh);
    return fresh;
  });
  for (const [index, { id }] of listed.entries()) {
    const first = listed.findIndex((other, n) =>
      other.id === id || realPaths[n] === realPaths[index]
    );
    if (first < index) refuse(`${paths[first]} and ${paths[index]} are the same disk`);
  }
  // The data directory is always checked for blocks, because an older release may have run on it.
  const unlisted = [
    newEntry(DATA_DIR_ID, dataDir),
    ...known.filter(({ id }) => id !== DATA_DIR_ID),
  ].filter(({ id }) => !listed.some((entry) => entry.id === id));
  const abandoned = unlisted.filter((entry) => findMismatch(entry, nodeId, files) !== undefined);
  const draining = unlisted.filter((entry) => !abandoned.includes(entry))
    .map((entry) => ({ ...entry, isDraining: true }));
  return { entries: [...listed, ...draining], unclaimed, abandoned };
}

/** Returns the id of a disk that this node has used before, or undefined for an unused one. */
function findOwnId(path: string, { nodeId, files }: PlanOptions): string | undefined {
  const marker = readMarker(path, files);
  if (marker.kind === "unreadable") refuse(`${path}/${MARKER} cannot be read: ${marker.reason}`);
  if (marker.kind === "claimed") {
    if (marker.nodeId === nodeId) return marker.id;
    refuse(
      `${path} belongs to another node (${marker.nodeId.slice(0, 8)}). If that node is gone, ` +
        `empty the file ${path}/${MARKER} to give the disk to this node`,
    );
  }
  if (files.stat(findRealPath(path, files))?.kind !== "directory") {
    refuse(`${path} is not a directory: mount the disk, and create the directory on it`);
  }
  const taken = marker.kind === "empty" ? [".index"] : [".index", ".cas", ".tmp"];
  const found = taken.find((name) => files.stat(`${path}/${name}`) !== undefined);
  if (found !== undefined) refuse(`${path} already contains ${found}: use an empty directory`);
  return undefined;
}

function findRealPath(path: string, files: Files): string {
  try {
    return files.realPath(path) ?? path;
  } catch (error) {
    if (!isUnreadable(error)) throw error;
    return path; // A failed disk must not keep the node from starting.
  }
}

function newEntry(id: string, path: string): DiskEntry {
  return { id, path, isDraining: false, totalBytes: 0 };
}

function refuse(reason: string): never {
  throw new StartError(`--block-dirs: ${reason}`);
}
