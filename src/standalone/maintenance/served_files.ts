/**
 * Keeps a backup independent of the served folders on its own file system. Other programs edit
 * their files in place, which would change a hard link too, so the backup copies them. If the disk
 * has no room for that, the backup still links them, and reports each link. Once uploads need the
 * space of the earlier copies, links replace those too.
 */

import { findDevice } from "../../base/disk/disk_usage.ts";
import { type FileStat, ignoreUnreadable, unlessUnreadable } from "../../base/disk/files.ts";
import { measureHoles } from "../../jobs/maintenance/backup.ts";
import { RESCAN_BATCH } from "../catalog/catalog_session.ts";
import { walkBucket } from "../files/tree_walk.ts";
import { VersionFiles } from "../files/version_files.ts";
import type { BackupContext } from "./backup_context.ts";
import { haveEqualBytes } from "./equal_bytes.ts";
import { isAlike } from "./kept_folder.ts";
import type { PreviousBackup } from "./previous_backup.ts";

export class ServedFiles {
  /**
   * The size of the copies that links have replaced. It is free once the previous backup is gone.
   */
  releasedBytes = 0;
  /** Whether uploads need the space of the earlier copies. */
  isCrowded = false;
  readonly #context: BackupContext;
  readonly #previous: PreviousBackup;
  #hasRoom = true;
  /** The size of the files of which the previous backup has no separate copy. */
  #neededBytes = 0;
  /** The size of the previous backup's separate copies of the other files. */
  #heldBytes = 0;
  /** The size of the current files of all buckets on the backup's disk. */
  #liveBytes = 0;

  constructor(context: BackupContext, previous: PreviousBackup) {
    this.#context = context;
    this.#previous = previous;
  }

  /** Decides once for all files, because copying as many as fit would fill the server's disk. */
  async decide(buckets: readonly string[]): Promise<void> {
    const { source, target, keeping } = this.#context;
    const device = findDevice(target.tree.dataDir);
    const local = buckets.filter((it) => findDevice(`${source.tree.bucketPath(it)}/.`) === device);
    if (!local.some((bucket) => this.has(bucket))) return;
    for (const bucket of local) {
      await this.#measureFiles(bucket);
      if (this.has(bucket)) await this.#measureVersions(bucket);
    }
    const usage = { heldBytes: this.#heldBytes, liveBytes: this.#liveBytes };
    this.isCrowded = keeping.needsRoomOf(usage);
    this.#hasRoom = !this.isCrowded &&
      (this.#neededBytes === 0 || keeping.claimRoom(this.#neededBytes, usage));
  }

  /**
   * Links the served file `live` to `to` in place of the previous backup's `copy`, if uploads need
   * the space. Returns whether it did. A copy with other bytes may be the only intact one.
   */
  async replaceCopy(
    bucket: string,
    copy: string | undefined,
    live: string | undefined,
    to: string,
  ): Promise<boolean> {
    if (!this.isCrowded || !this.has(bucket) || !copy || !live) return false;
    const { files, placing, watch } = this.#context;
    const stat = this.#find(live);
    if (!stat || !isAlike(this.#find(copy), stat) || this.isShared(bucket, copy, stat)) {
      return false;
    }
    if (!files.link(live, to)) return false;
    const isEqual = await haveEqualBytes(files, to, copy, stat.size, (n) => watch.pace(n))
      .catch(ignoreUnreadable);
    if (!isEqual || !this.isShared(bucket, to, stat) || !isAlike(this.#find(to), stat)) {
      files.remove(to);
      return false;
    }
    placing.linked++;
    this.releasedBytes += this.#withoutHoles(copy, stat.size);
    return true;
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

  async #measureFiles(bucket: string): Promise<void> {
    const { source, previous, watch } = this.#context;
    const root = source.tree.places.rootOf(bucket);
    for await (const entry of walkBucket(root)) {
      await watch.pace(0);
      if (entry.kind !== "file") continue;
      const path = `${root.path}/${entry.path}`;
      const live = this.#find(path);
      if (live === undefined) continue;
      const bytes = this.#withoutHoles(path, live.size);
      this.#liveBytes += bytes;
      if (!this.has(bucket)) continue;
      const copy = unlessUnreadable(() => previous?.tree.findFile(bucket, entry.key));
      const hasCopy = isAlike(copy?.stat, live) && !this.isShared(bucket, copy?.path, live);
      this.#count(bucket, hasCopy ? this.#withoutHoles(copy?.path, live.size) : bytes, hasCopy);
    }
  }

  /** A noncurrent version counts too, because its file returns to the folder as a hard link. */
  async #measureVersions(bucket: string): Promise<void> {
    const { source, watch } = this.#context;
    const versions = new VersionFiles(source.tree);
    for (const rows of source.view.read.allVersions(bucket, RESCAN_BATCH, "")) {
      await watch.pace(0);
      for (const row of rows) {
        const copy = unlessUnreadable(() => this.#previous.findVersion(row));
        const live = unlessUnreadable(() => versions.find(bucket, row.key, row.id));
        const hasCopy = copy !== undefined && !this.isShared(bucket, copy.path, live?.stat);
        this.#count(bucket, this.#withoutHoles((copy ?? live)?.path, row.size), hasCopy);
      }
    }
  }

  /** The copies of a read-only folder cannot give way, because its files are never linked. */
  #count(bucket: string, bytes: number, hasCopy: boolean): void {
    if (!hasCopy) this.#neededBytes += bytes;
    else if (!this.#context.source.tree.places.isReadOnly(bucket)) this.#heldBytes += bytes;
  }

  #withoutHoles(path: string | undefined, size: number): number {
    return path === undefined ? size : size - measureHoles(this.#context.files, path, size);
  }

  #find(path: string): FileStat | undefined {
    return unlessUnreadable(() => this.#context.files.stat(path));
  }
}
