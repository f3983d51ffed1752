/**
 * Tells the disk of a bucket from its empty mount point and from any other disk. This concerns the
 * buckets in `TempFiles.mounts`.
 */

import { SYSTEM_FOLDERS } from "../../base/disk/disk_names.ts";
import { PRIVATE_FOLDER } from "../../base/disk/file_access.ts";
import { type FileStat, isMissing, isOtherFileSystem } from "../../base/disk/files.ts";
import { readSmallFile, replaceFile } from "../../base/disk/small_files.ts";
import type { ObjectRow } from "../../store/rows/catalog_rows.ts";
import { keyToAliasPath, keyToPath, keyToPortablePath } from "./key_path.ts";
import { BUCKET_TEMP, type TempFiles, type TempFilesOptions } from "./temp_files.ts";

const COMPARED_ROWS = 100;
/** The highest inode number that a file system gives to its root, which is that of btrfs. */
const ROOT_INODE_MAX = 256;

export interface BucketDisksOptions extends TempFilesOptions {
  readonly temps: TempFiles;
  /** Whether a server may be writing to the tree concurrently. */
  readonly isShared?: boolean;
  /** Returns the bucket's objects after a key, whose files tell its disk from another one. */
  readonly firstObjects?: (bucket: string, limit: number, after?: string) => readonly ObjectRow[];
  /** Arranges another call of `isThere`. Returns false if long work need not be interrupted. */
  readonly resumeLater: (bucket: string) => boolean;
}

/** Returns the path of the file that identifies the directory of a read-only folder. */
export function identityPath(dataDir: string, bucket: string): string {
  return `${dataDir}/.index/seen-${bucket}`;
}

export class BucketDisks {
  readonly #options: BucketDisksOptions;
  /** The identity of each directory that was recognized without a marker. */
  readonly #unmarked = new Map<string, string>();
  /** The last key whose file was found in a directory that may be a copy of a read-only folder. */
  readonly #copies = new Map<string, { readonly identity: string; lastKey: string }>();

  constructor(options: BucketDisksOptions) {
    this.#options = options;
  }

  /** Creates the bucket's temp directory and its marker, and removes those of other buckets. */
  mark(bucket: string): void {
    const { files, temps, places } = this.#options;
    files.makeDirectory(temps.folder(bucket), PRIVATE_FOLDER);
    const own = temps.marker(bucket);
    const isNew = files.makeDirectory(own);
    if (places.folders.has(bucket)) files.makeDirectory(this.#claimOf(bucket));
    if (!isNew) return;
    for (const other of temps.listMarked(bucket).filter((name) => name !== bucket)) {
      files.removeDirectory(own.slice(0, -bucket.length) + other);
    }
  }

  /**
   * Returns whether the bucket's directory shows its disk. The bucket's marker proves that, and so
   * does a temp directory without any marker, which release 0.3.0 created.
   *
   * Once a writable served folder has been marked, only the marker counts. The folder may otherwise
   * be an unfinished copy, whose truncated files would replace the good ones in the mirror.
   */
  isThere(bucket: string, stat: FileStat): boolean {
    const { files, temps, places } = this.#options;
    const isMarked = files.stat(temps.marker(bucket)) !== undefined;
    const isWritten = !places.isReadOnly(bucket);
    if (isMarked && isWritten) return true;
    if (isWritten && places.folders.has(bucket) && files.stat(this.#claimOf(bucket))) return false;
    const hasTemp = isWritten && files.stat(temps.folder(bucket)) !== undefined;
    const identity = `${stat.dev} ${stat.ino} ${stat.bornMs} ${hasTemp} ${isMarked}`;
    if (this.#unmarked.get(bucket) === identity) return true;
    this.#unmarked.delete(bucket); // The next disk may get the same device number.
    const isPlausible = isMarked ||
      (hasTemp ? temps.listMarked(bucket).length === 0 : this.#showsFiles(bucket));
    if (!isPlausible || (!isWritten && !this.#isServedFolderOrCopy(bucket, stat, isMarked))) {
      return false;
    }
    this.#unmarked.set(bucket, identity);
    this.#copies.delete(bucket);
    return true;
  }

  /** Returns whether the directory has at least half of a sample of the catalog's files. */
  mayHoldFiles(bucket: string, needsSize = false): boolean {
    const rows = this.#options.firstObjects?.(bucket, COMPARED_ROWS) ?? [];
    return 2 * rows.filter((row) => this.#hasFile(row, needsSize)).length >= rows.length;
  }

  /**
   * Returns undefined if the answer is unknown. Linux refuses a rename across mounts before it
   * looks for the file, so renaming a missing file detects a bind mount without changing anything.
   */
  isMountPoint(bucket: string): boolean | undefined {
    const { dataDir, files, places } = this.#options;
    const path = places.pathOf(bucket);
    try {
      if (files.stat(path)?.dev !== files.stat(dataDir)?.dev) return true;
      files.rename(`${dataDir}/${BUCKET_TEMP}.none`, `${path}/${BUCKET_TEMP}.none`);
      return false;
    } catch (error) {
      return isOtherFileSystem(error) || (isMissing(error) ? false : undefined);
    }
  }

  /**
   * Returns whether a read-only folder, which zs3 cannot mark, is the directory that was last
   * served or a complete copy of it. The creation time identifies a directory. Without one, the
   * files must confirm the inode number of a root, which many disks share.
   */
  #isServedFolderOrCopy(bucket: string, { bornMs, ino }: FileStat, isMarked: boolean): boolean {
    const { dataDir, files, places, isShared } = this.#options;
    const [path, record] = [places.pathOf(bucket), identityPath(dataDir, bucket)];
    const [last, now] = [readSmallFile(files, record)?.toString(), `${path}\n${bornMs || ino}`];
    const isUnique = isMarked || Boolean(bornMs) || (ino ?? 0) > ROOT_INODE_MAX;
    if (last === now) return isUnique || this.mayHoldFiles(bucket, true);
    if (!isMarked && last?.startsWith(`${path}\n`) && !this.#isComplete(bucket, now)) return false;
    try {
      if (!isShared) replaceFile(files, record, now, { isUnsynced: true });
    } catch {
      // Reads must work while the data directory is full, and the next start tries again.
    }
    return true;
  }

  /**
   * Returns whether the directory is known to have the file of every object. A file that it lacks
   * would count as deleted, also in the bucket's replicas. Each call continues the comparison.
   */
  #isComplete(bucket: string, identity: string): boolean {
    const { firstObjects, resumeLater } = this.#options;
    const known = this.#copies.get(bucket);
    const copy = known?.identity === identity ? known : { identity, lastKey: "" };
    this.#copies.set(bucket, copy);
    do {
      const rows = firstObjects?.(bucket, COMPARED_ROWS, copy.lastKey) ?? [];
      for (const row of rows) {
        if (!this.#hasFile(row, true)) return false;
        copy.lastKey = row.key;
      }
      if (rows.length < COMPARED_ROWS) return true;
    } while (!resumeLater(bucket));
    return false;
  }

  #hasFile({ bucket, key, size }: ObjectRow, needsSize: boolean): boolean {
    const { files, places } = this.#options;
    return [keyToPath, keyToAliasPath, keyToPortablePath].some((toPath) => {
      const stat = files.stat(`${places.pathOf(bucket)}/${toPath(key)}`);
      return stat !== undefined && (!needsSize || stat.kind === "symlink" || stat.size === size);
    });
  }

  /** Returns the path of the empty directory which records that a served folder was marked. */
  #claimOf(bucket: string): string {
    return `${this.#options.dataDir}/.index/marked-${bucket}`;
  }

  /**
   * Recognizes a disk that has no temp directory, such as a read-only one. Files alone are not
   * enough, because a mount point may hide stale ones. Neither is a mount, because a container may
   * have mounted the host's empty mount point.
   */
  #showsFiles(bucket: string): boolean {
    const { files, places, temps, firstObjects } = this.#options;
    if (!places.folders.has(bucket) && this.isMountPoint(bucket) === false) return false;
    const entries = files.readDirectorySync(places.pathOf(bucket));
    const isEmpty = entries.every(({ name }) => SYSTEM_FOLDERS.has(name));
    if (!places.isReadOnly(bucket)) return !isEmpty && this.mayHoldFiles(bucket);
    // The owner of a read-only folder may have renamed all files, and no marker can vouch for it.
    const isOthers = entries.some(({ name }) => name === BUCKET_TEMP) &&
      temps.listMarked(bucket).some((other) => temps.mounts.has(other));
    return !isOthers && (!isEmpty || !firstObjects?.(bucket, 1).length);
  }
}
