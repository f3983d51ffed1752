/**
 * Keeps a backup independent of the served folders on its own file system. Other programs edit
 * their files in place, which would change a hard link too, so the backup copies them. If the disk
 * has no room for that, the backup still links them, and reports each link.
 */

import { findDevice } from "../../base/disk/disk_usage.ts";
import { type FileStat, unlessUnreadable } from "../../base/disk/files.ts";
import { RESCAN_BATCH } from "../catalog/catalog_session.ts";
import { walkBucket } from "../files/tree_walk.ts";
import { VersionFiles } from "../files/version_files.ts";
import type { BackupContext } from "./backup_context.ts";
import { isAlike } from "./kept_folder.ts";
import type { PreviousBackup } from "./previous_backup.ts";

export class ServedFiles {
  readonly #context: BackupContext;
  readonly #previous: PreviousBackup;
  #hasRoom = true;

  constructor(context: BackupContext, previous: PreviousBackup) {
    this.#context = context;
    this.#previous = previous;
  }

  /** Decides once for all files, because copying as many as fit would fill the server's disk. */
  async decide(buckets: readonly string[]): Promise<void> {
    const { source, target, keeping } = this.#context;
    const device = findDevice(target.tree.dataDir);
    let bytes = 0;
    for (const bucket of buckets) {
      if (!this.has(bucket) || findDevice(source.tree.bucketPath(bucket)) !== device) continue;
      bytes += await this.#measureFiles(bucket) + await this.#measureVersions(bucket);
    }
    this.#hasRoom = bytes === 0 || keeping.claimRoom(bytes);
  }

  /** Returns whether the bucket is a served folder. */
  has(bucket: string): boolean {
    return this.#context.source.tree.places.folders.has(bucket);
  }

  /** Returns whether the backup may link the file at `path` as its copy of the file `live`. */
  mayLink(bucket: string, path: string | undefined, live: FileStat | undefined): boolean {
    return !this.#hasRoom || !this.isShared(bucket, path, live);
  }

  /** Returns whether `path` is a name of `live`, which is a file of a served folder. */
  isShared(bucket: string, path: string | undefined, live: FileStat | undefined): boolean {
    if (!this.has(bucket) || path === undefined || live === undefined) return false;
    const found = this.#find(path);
    return found?.dev === live.dev && found.ino === live.ino;
  }

  /** Returns the size of the files of which the previous backup has no separate copy. */
  async #measureFiles(bucket: string): Promise<number> {
    const { source, previous, watch } = this.#context;
    const root = source.tree.places.rootOf(bucket);
    let bytes = 0;
    for await (const entry of walkBucket(root)) {
      await watch.pace(0);
      if (entry.kind !== "file") continue;
      const live = this.#find(`${root.path}/${entry.path}`);
      if (live === undefined) continue;
      const copy = unlessUnreadable(() => previous?.tree.findFile(bucket, entry.key));
      if (!isAlike(copy?.stat, live) || this.isShared(bucket, copy?.path, live)) bytes += live.size;
    }
    return bytes;
  }

  /** A noncurrent version counts too, because its file returns to the folder as a hard link. */
  async #measureVersions(bucket: string): Promise<number> {
    const { source, watch } = this.#context;
    const versions = new VersionFiles(source.tree);
    let bytes = 0;
    for (const rows of source.view.read.allVersions(bucket, RESCAN_BATCH, "")) {
      await watch.pace(0);
      for (const row of rows) {
        const copy = unlessUnreadable(() => this.#previous.findVersion(row));
        const live = copy && versions.find(bucket, row.key, row.id)?.stat;
        if (copy === undefined || this.isShared(bucket, copy.path, live)) bytes += row.size;
      }
    }
    return bytes;
  }

  #find(path: string): FileStat | undefined {
    return unlessUnreadable(() => this.#context.files.stat(path));
  }
}
