/** Decides whether an earlier backup may be replaced, and which of its files can be reused. */

import { type FileStat, unlessUnreadable } from "../../base/disk/files.ts";
import { nameOf } from "../../base/disk/paths.ts";
import { StartError } from "../../base/start_error.ts";
import { isSameFile } from "../../jobs/maintenance/backup_files.ts";
import { DamagedObjects } from "../../store/damaged_objects.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import type { ObjectInfo } from "../../store/object_store.ts";
import type { ObjectRow, VersionRow } from "../../store/rows/catalog_rows.ts";
import { describesFile, objectInfo } from "../../store/rows/object_row.ts";
import type { FileTree, FoundFile } from "../files/file_tree.ts";
import { walkBucket } from "../files/tree_walk.ts";
import { VersionFiles } from "../files/version_files.ts";
import { noncurrentInfo } from "../objects/object_file.ts";
import type { BackupSides } from "./backup_context.ts";
import { isAlike, listStamps, readKeptTimes } from "./kept_folder.ts";

export type SizedFile = Pick<FoundFile, "path" | "stat">;

export class PreviousBackup {
  readonly #context: BackupSides;
  readonly #previousVersions: VersionFiles | undefined;
  readonly #damagedInPrevious: DamagedObjects | undefined;
  #orphans: Promise<Map<string, Set<SizedFile>>> | undefined;

  constructor(context: BackupSides) {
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
      buckets.some(({ name, created }) => source.view.read.findBucket(name)?.created === created)
    ) {
      return source.view.read.continues(previous.view.read);
    }
    for (const { name } of buckets) {
      if (name === SYSTEM_BUCKET || !this.#hasFiles(name)) continue;
      if (await this.#sharesFile(name)) continue;
      throw new StartError(
        `${source.tree.dataDir} has another catalog than the earlier backup and none of its files in the bucket ${name}, ` +
          "so the backup may hold the only copy of them: restore it, delete it, or set --to to another directory",
      );
    }
    return buckets.length === 0;
  }

  /**
   * Returns whether the source has the bucket's directory, or is creating it. Throws StartError if
   * it does not, and the earlier backup has objects of the bucket.
   */
  requireDirectory(bucket: string): boolean {
    const { source: { tree, view }, previous, watch } = this.#context;
    const isBeingMade = () => view.read.findJournal(bucket, "")?.action === "makeBucket";
    if (tree.findBucket(bucket) || isBeingMade()) return true;
    watch.lacks?.(bucket);
    if (previous === undefined || !this.#hasFiles(bucket)) return false;
    const path = previous.tree.bucketPath(bucket);
    throw new StartError(
      `the directory of the bucket ${bucket} is missing, and the earlier backup may hold the only copy of its objects, in ${path}: ` +
        "bring the directory back as zs3 status says, delete the bucket, or set --to to another directory",
    );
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

  #hasFiles(bucket: string): boolean {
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
   * Finds the previous backup's file of the same version, unless only that copy is known to be
   * damaged.
   */
  findCurrent(row: ObjectRow): FoundFile | undefined {
    const { previous } = this.#context;
    const known = previous?.view.read.findObject(row.bucket, row.key);
    if (previous === undefined || known?.etag !== row.etag) return undefined;
    if (this.#isWorseInPrevious(objectInfo(row, null))) return undefined;
    const found = previous.tree.findFile(row.bucket, row.key);
    const recorded = known.modified === row.modified ? known : row;
    if (found === undefined || !describesFile(recorded, found.stat)) return undefined;
    return found;
  }

  /**
   * Finds a noncurrent version's file in the previous backup, where the version may still have been
   * current. Applies the same rule to damaged copies as `findCurrent`.
   */
  findVersion(row: VersionRow): SizedFile | undefined {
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

  /**
   * Returns a file of the same size and time that has lost its name in the source. It may have been
   * renamed, or copied back from `.missing`. Each file is returned once, because two objects of a
   * backup must not share one.
   */
  async takeOrphan(live: SizedFile): Promise<SizedFile | undefined> {
    if (live.stat.size === 0) return undefined;
    const orphans = await (this.#orphans ??= this.#listOrphans());
    const [found] = fingerprintsOf(live).flatMap((it) =>
      orphans.get(it)?.values().next().value ?? []
    );
    if (found === undefined) return undefined;
    for (const fingerprint of fingerprintsOf(found)) orphans.get(fingerprint)?.delete(found);
    return found;
  }

  async #listOrphans(): Promise<Map<string, Set<SizedFile>>> {
    const { source, previous, files, watch } = this.#context;
    if (previous === undefined) return new Map();
    const { dataDir, places } = previous.tree;
    const orphans = (await readKeptTimes(files, dataDir, listStamps(files, dataDir)))
      .flatMap((time) => time.files.map(({ from, stat }): SizedFile => ({ path: from, stat })));
    for (const bucket of places.list()) {
      for await (const entry of walkBucket(places.rootOf(bucket))) {
        await watch.pace(0);
        if (entry.kind !== "file") continue;
        const findIn = (tree: FileTree) => unlessUnreadable(() => tree.findFile(bucket, entry.key));
        const found = findIn(source.tree) ? undefined : findIn(previous.tree);
        if (found !== undefined) orphans.push(found);
      }
    }
    const index = new Map<string, Set<SizedFile>>();
    for (const orphan of orphans) {
      for (const it of fingerprintsOf(orphan)) index.getOrInsert(it, new Set()).add(orphan);
    }
    return index;
  }

  /** Returns whether the new backup may link `copy`, which may be a hard link to `live`. */
  mayReuse(copy: FileStat, live: FileStat | undefined, mayLink: boolean): boolean {
    return mayLink || !isSameFile(copy, live);
  }

  #isWorseInPrevious(info: ObjectInfo): boolean {
    return this.#damagedInPrevious?.has(info) === true && !this.#context.damaged.has(info);
  }
}

/** The first one includes the name, which tells apart files that were written together. */
function fingerprintsOf({ path, stat: { size, mtimeMs } }: SizedFile): string[] {
  return [`${size}/${mtimeMs}/${nameOf(path)}`, `${size}/${mtimeMs}`];
}
