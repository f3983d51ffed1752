/** Decides whether an earlier backup may be replaced, and which of its files can be reused. */

import { type FileStat, unlessUnreadable } from "../../base/disk/files.ts";
import { StartError } from "../../base/start_error.ts";
import { DamagedObjects } from "../../store/damaged_objects.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import type { ObjectInfo } from "../../store/object_store.ts";
import type { ObjectRow, VersionRow } from "../../store/rows/catalog_rows.ts";
import { describesFile, objectInfo } from "../../store/rows/object_row.ts";
import { walkBucket } from "../files/tree_walk.ts";
import { VersionFiles } from "../files/version_files.ts";
import { noncurrentInfo } from "../objects/object_file.ts";
import type { BackupContext } from "./backup_context.ts";
import { isAlike } from "./kept_folder.ts";

export class PreviousBackup {
  readonly #context: BackupContext;
  readonly #previousVersions: VersionFiles | undefined;
  readonly #damagedInPrevious: DamagedObjects | undefined;

  constructor(context: BackupContext) {
    const { previous } = context;
    this.#context = context;
    this.#previousVersions = previous && new VersionFiles(previous.tree);
    this.#damagedInPrevious = previous && new DamagedObjects(previous.tree.dataDir);
  }

  /**
   * Returns whether the source's catalog continues that of the earlier backup. Throws StartError if
   * it is unrelated, unless the source has files of every bucket, as after the loss of the catalog.
   */
  async requireSameStore(): Promise<boolean> {
    const { source, previous } = this.#context;
    if (previous === undefined) return true;
    const buckets = previous.view.read.listBuckets();
    if (
      buckets.some(({ name, created }) => this.#context.write.findBucket(name)?.created === created)
    ) {
      return this.#context.write.continues(previous.view.read);
    }
    for (const { name } of buckets) {
      if (name === SYSTEM_BUCKET || !this.hasFiles(name)) continue;
      if (await this.#sharesFile(name)) continue;
      throw new StartError(
        `${source.tree.dataDir} has another catalog than the earlier backup and none of its files in the bucket ${name}, ` +
          "so the backup may hold the only copy of them: restore it, delete it, or set --to to another directory",
      );
    }
    return buckets.length === 0;
  }

  /** Returns whether the source still has one of the earlier backup's files of this bucket. */
  async #sharesFile(bucket: string): Promise<boolean> {
    const { source, previous } = this.#context;
    if (previous === undefined) return false;
    for await (const entry of walkBucket(previous.tree.places.rootOf(bucket))) {
      if (entry.kind !== "file") continue;
      const old = previous.tree.findFile(bucket, entry.key)?.stat;
      const now = unlessUnreadable(() => source.tree.findFile(bucket, entry.key))?.stat;
      if (old !== undefined && isAlike(now, old)) return true;
    }
    return false;
  }

  /**
   * Returns whether the earlier backup already found this object's file deleted. The source keeps
   * the row until a request makes the server look for the file.
   */
  knowsRemoval(row: ObjectRow | undefined): boolean {
    const read = this.#context.previous?.view.read;
    if (row === undefined || read === undefined) return false;
    // The file may have returned since that removal, and been deleted again.
    if (read.findObject(row.bucket, row.key) !== undefined) return false;
    const removed = read.removals.findByHand(row.bucket, row.key);
    return removed?.etag === row.etag && removed.modified === row.modified;
  }

  hasFiles(bucket: string): boolean {
    return this.#context.previous?.tree.findAnyFile(bucket) !== undefined ||
      this.#previousVersions?.exists(bucket) === true;
  }

  /**
   * Returns the earlier backup's row of the same object, if the file may have changed since then
   * while keeping its size and its modification time.
   */
  findOutdated(row: ObjectRow, { dev, ino, ctimeMs }: FileStat): ObjectRow | undefined {
    const { previous } = this.#context;
    const known = previous?.view.read.findObject(row.bucket, row.key);
    if (known === undefined || known.etag !== row.etag) return undefined;
    if (known.ctime === ctimeMs && !this.#context.damaged.has(objectInfo(row, null))) {
      return undefined;
    }
    const copy = previous?.tree.findFile(row.bucket, row.key)?.stat;
    const isHardLink = copy?.dev === dev && ino !== null && copy.ino === ino;
    return isHardLink ? undefined : known;
  }

  /**
   * Hard-links the file from the previous backup if it has the same version, unless only that copy
   * is known to be damaged. Returns whether it did.
   */
  async linkCurrent(row: ObjectRow, to: string): Promise<boolean> {
    const { previous, placing } = this.#context;
    const known = previous?.view.read.findObject(row.bucket, row.key);
    if (previous === undefined || known?.etag !== row.etag) return false;
    if (this.#isWorseInPrevious(objectInfo(row, null))) return false;
    const found = previous.tree.findFile(row.bucket, row.key);
    const recorded = known.modified === row.modified ? known : row;
    if (found === undefined || !describesFile(recorded, found.stat)) return false;
    return await placing.place(found.path, to, row.mtime, () => true);
  }

  /**
   * Finds a noncurrent version's file in the previous backup, where the version may still have been
   * current. Applies the same rule to damaged copies as `linkCurrent`.
   */
  findVersion(row: VersionRow): { readonly path: string } | undefined {
    const { previous } = this.#context;
    const { bucket, key, id } = row;
    const info = noncurrentInfo(row);
    if (previous === undefined || info === undefined || this.#isWorseInPrevious(info)) {
      return undefined;
    }
    const noncurrent = previous.view.read.findVersionAt(bucket, key, id);
    const known = noncurrent ?? previous.view.read.findObject(bucket, key);
    if (known?.etag !== row.etag || known.modified !== row.modified) return undefined;
    const found = noncurrent === undefined
      ? previous.tree.findFile(bucket, key)
      : this.#previousVersions?.find(bucket, key, id);
    return found?.stat.size === row.size && found.stat.mtimeMs === known.mtime ? found : undefined;
  }

  #isWorseInPrevious(info: ObjectInfo): boolean {
    return this.#damagedInPrevious?.has(info) === true && !this.#context.damaged.has(info);
  }
}
