/**
 * Asynchronous lookups for code outside the engines, which must not use `look` itself. None of them
 * blocks the thread on an extra disk.
 */

import { dirname } from "node:path";
import { DiskReserve } from "./disk_reserve.ts";
import { findDevice, findSpace, measureMounts } from "./disk_usage.ts";
import {
  diskFiles,
  type DiskSpace,
  type EntryDetails,
  type FileAccess,
  type FileStat,
} from "./files.ts";
import { findUnmountedReason, resolveLinks } from "./fstab.ts";
import { glance, look } from "./lookups.ts";
import { resolveAbsolute } from "./system_paths.ts";

/** The bytes that will be written below each path, which need not exist yet. */
export type SpaceNeeds = readonly (readonly [path: string, bytes: number])[];

export interface Shortage {
  /** An existing directory on the disk. */
  readonly path: string;
  readonly neededBytes: number;
  readonly lackingBytes: number;
}

/** Runs `Files.stat`. Throws DiskStalled if the disk hangs. */
export async function queryStat(path: string, isHint = false): Promise<FileStat | undefined> {
  return await look(() => diskFiles.stat(path, isHint));
}

/** Runs `Files.findDetails`. Throws DiskStalled if the disk hangs. */
export async function queryDetails(path: string): Promise<EntryDetails | undefined> {
  return await look(() => diskFiles.findDetails(path));
}

/** Runs `Files.findAccess`. Throws DiskStalled if the disk hangs. */
export async function queryAccess(path: string): Promise<FileAccess | undefined> {
  return await look(() => diskFiles.findAccess(path));
}

/** Runs `findUnmountedReason`. Throws DiskStalled if the disk hangs. */
export async function queryUnmountedReason(path: string): Promise<string | undefined> {
  return await look(() => findUnmountedReason(path));
}

/** Returns the absolute path with its links resolved, except those on a disk that stalls. */
export async function queryRealPath(path: string): Promise<string> {
  return await glance(() => resolveLinks(resolveAbsolute(path)));
}

/** Returns undefined if the capacity is unknown, as on a disk that stalls. */
export async function querySpace(path: string): Promise<DiskSpace | undefined> {
  return await glance(() => findSpace(path));
}

/** Returns the device of a path's file system, or undefined if it is missing or its disk stalls. */
export async function queryDevice(path: string): Promise<number | undefined> {
  return await glance(() => findDevice(path));
}

/** Measures each subdirectory of `dataDir` that is on another file system, by its name. */
export async function queryMounts(dataDir: string): Promise<Map<string, DiskSpace | undefined>> {
  return await glance(() => measureMounts(dataDir));
}

/** Finds the first disk on which the bytes would not leave the server's reserve free. */
export async function queryShortage(needs: SpaceNeeds): Promise<Shortage | undefined> {
  return await look(() => findShortage(needs));
}

/** Returns the bytes that fit below a path, which need not exist yet, without using the reserve. */
export async function queryRoomBytes(path: string): Promise<number> {
  return await look(() => {
    const existing = nearestExisting(resolveAbsolute(path));
    if (findSpace(existing) === undefined) return Infinity;
    return -new DiskReserve(diskFiles, existing).findShortfall(0, 1);
  });
}

function findShortage(needs: SpaceNeeds): Shortage | undefined {
  const places = needs.map(([path, bytes]) => ({
    path: nearestExisting(resolveAbsolute(path)),
    bytes,
  }));
  for (const shared of Map.groupBy(places, ({ path }) => findDevice(path)).values()) {
    const path = shared[0]?.path ?? "";
    const neededBytes = shared.reduce((sum, it) => sum + it.bytes, 0);
    if (neededBytes <= 0 || findSpace(path) === undefined) continue;
    const lackingBytes = new DiskReserve(diskFiles, path).findShortfall(neededBytes, 1);
    if (lackingBytes > 0) return { path, neededBytes, lackingBytes };
  }
  return undefined;
}

function nearestExisting(path: string): string {
  return findDevice(path) !== undefined || dirname(path) === path
    ? path
    : nearestExisting(dirname(path));
}
