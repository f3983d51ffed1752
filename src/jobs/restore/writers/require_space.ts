/** Compares the plan of a restore with the free space of the disks. */

import { dirname } from "node:path";
import { DiskReserve } from "../../../base/disk/disk_reserve.ts";
import { findDevice, findSpace } from "../../../base/disk/disk_usage.ts";
import { diskFiles } from "../../../base/disk/files.ts";
import { resolveAbsolute } from "../../../base/disk/system_paths.ts";
import { formatBytes } from "../../../base/quantities.ts";
import { StartError } from "../../../base/start_error.ts";

/** The bytes to write below each path, which need not exist yet. */
type Needs = readonly (readonly [path: string, bytes: number])[];

/** Throws StartError unless the bytes fit. `remedy` is the alternative to freeing space. */
export function requireSpace(needs: Needs, remedy: string): void {
  const shortage = findShortage(needs);
  if (shortage) throw new StartError(`nothing was changed, because ${shortage}, ${remedy}`);
}

/** Describes the first disk on which the bytes would not leave the server's reserve free. */
export function findShortage(needs: Needs): string | undefined {
  const places = needs.map(([path, bytes]) => ({
    path: nearestExisting(resolveAbsolute(path)),
    bytes,
  }));
  for (const shared of Map.groupBy(places, ({ path }) => findDevice(path)).values()) {
    const [path, bytes] = [shared[0]?.path ?? "", shared.reduce((sum, it) => sum + it.bytes, 0)];
    if (bytes <= 0 || findSpace(path) === undefined) continue;
    const lackingBytes = new DiskReserve(diskFiles, path).findShortfall(bytes, 1);
    if (lackingBytes <= 0) continue;
    return `the restore needs ${formatBytes(bytes)} on the disk of ${path}: ` +
      `free ${formatBytes(lackingBytes)} there`;
  }
  return undefined;
}

function nearestExisting(path: string): string {
  return findDevice(path) !== undefined || dirname(path) === path
    ? path
    : nearestExisting(dirname(path));
}
