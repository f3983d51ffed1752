/** Works out what a node's backup will write and free, before it copies anything. */

import { clusterPath } from "../../../base/disk/data_dir.ts";
import { ignoreUnreadable, unlessUnreadable } from "../../../base/disk/files.ts";
import type { BackupRequest } from "../../../jobs/maintenance/backup.ts";
import type { BackupDisk } from "../../../jobs/maintenance/backup_disk.ts";
import type { BackupNeed } from "../../../jobs/maintenance/backup_room.ts";
import { blockPath, FOLDERS } from "../../blocks/disks/block_files.ts";
import type { ContentView } from "../records/content_view.ts";

/** Blocks never change, so they are linked wherever that is possible. A node keeps no past. */
export async function measureContent(
  { source, previous, files, watch }: BackupRequest,
  view: ContentView,
  disk: BackupDisk,
): Promise<BackupNeed> {
  const find = (path: string) => unlessUnreadable(() => files.stat(path));
  const recordsBytes = find(clusterPath(source))?.size ?? 0;
  // The records exist twice while they are rebuilt.
  let writtenBytes = 2 * recordsBytes;
  let releasedBytes = recordsBytes + (previous ? find(clusterPath(previous))?.size ?? 0 : 0);
  for (const folder of FOLDERS) {
    const reused = new Set<string>();
    for (const from of view.disks.present) {
      for (const hash of await from.listFolder(folder).catch(ignoreUnreadable) ?? []) {
        const path = blockPath(from.path, hash);
        const stat = find(path);
        if (stat === undefined) continue;
        const copy = previous && blockPath(previous, hash);
        if (copy && disk.hasLinks && find(copy)) reused.add(copy);
        else if (!disk.canLink(from.path, path, stat) && !disk.canClone(path, stat)) {
          writtenBytes += disk.measureCopy(path, stat);
        }
      }
    }
    await watch.pace(0);
    if (previous === undefined) continue;
    for await (const { name } of files.readDirectory(`${previous}/.cas/${folder}`)) {
      const path = `${previous}/.cas/${folder}/${name}`;
      const stat = reused.has(path) ? undefined : find(path);
      if (stat !== undefined) releasedBytes += disk.measureOwn(path, stat);
    }
  }
  const paths = [source, ...view.disks.present.map(({ path }) => path)];
  return {
    isServerDisk: paths.some((path) => disk.holds(path)),
    writtenBytes,
    releasedBytes,
    relinkedBytes: 0,
    unlinkedBytes: 0,
    sharedBytes: 0,
    dropped: { timeMs: Date.now(), bytes: 0, buckets: new Map() },
    kept: [],
    listDue: () => [],
  };
}
