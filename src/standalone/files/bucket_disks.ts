/**
 * Tells the disk of a bucket from its empty mount point and from any other disk. This concerns the
 * buckets in `TempFiles.mounts`.
 */

import { SYSTEM_FOLDERS } from "../../base/disk/disk_names.ts";
import { PRIVATE_FOLDER } from "../../base/disk/file_access.ts";
import { type FileStat, isMissing, isOtherFileSystem } from "../../base/disk/files.ts";
import { readSmallFile, replaceFile } from "../../base/disk/small_files.ts";
import { keyToPath } from "./key_path.ts";
import { BUCKET_TEMP, type TempFiles, type TempFilesOptions } from "./temp_files.ts";

export interface BucketDisksOptions extends TempFilesOptions {
  readonly temps: TempFiles;
  /** Whether a server may be writing to the tree concurrently. */
  readonly isShared?: boolean;
  /** Returns some of the bucket's keys from the catalog, to tell its disk from another one. */
  readonly sampleKeys?: (bucket: string) => readonly string[];
}

/** Returns the path of the file that identifies the directory of a read-only folder. */
export function identityPath(dataDir: string, bucket: string): string {
  return `${dataDir}/.index/seen-${bucket}`;
}

export class BucketDisks {
  readonly #options: BucketDisksOptions;
  /** The identity of each directory that was recognized without a marker. */
  readonly #unmarked = new Map<string, string>();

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
    if (files.stat(temps.marker(bucket)) !== undefined) return true;
    const isWritten = !places.isReadOnly(bucket);
    if (isWritten && places.folders.has(bucket) && files.stat(this.#claimOf(bucket))) return false;
    const hasTemp = isWritten && files.stat(temps.folder(bucket)) !== undefined;
    const identity = `${stat.dev} ${stat.ino} ${stat.bornMs} ${hasTemp}`;
    if (this.#unmarked.get(bucket) === identity) return true;
    this.#unmarked.delete(bucket); // The next disk may get the same device number.
    if (hasTemp ? temps.listMarked(bucket).length > 0 : !this.#showsFiles(bucket)) return false;
    if (!isWritten && !this.#recognize(bucket, stat)) return false;
    this.#unmarked.set(bucket, identity);
    return true;
  }

  /** Returns false if the catalog knows files of the bucket, and the directory has none of them. */
  mayHoldFiles(bucket: string): boolean {
    const { files, places, sampleKeys } = this.#options;
    const keys = sampleKeys?.(bucket) ?? [];
    return keys.length === 0 ||
      keys.some((key) => files.stat(`${places.pathOf(bucket)}/${keyToPath(key)}`));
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
   * Returns whether a read-only folder, which cannot be marked, is the directory that was last
   * served or has some of its files. The creation time identifies a directory, because the roots of
   * many disks share an inode number.
   */
  #recognize(bucket: string, { bornMs, ino }: FileStat): boolean {
    const { dataDir, files, places, isShared } = this.#options;
    const [path, record] = [places.pathOf(bucket), identityPath(dataDir, bucket)];
    const [last, now] = [readSmallFile(files, record)?.toString(), `${path}\n${bornMs || ino}`];
    if (last === now) return true;
    if (last?.startsWith(`${path}\n`) && !this.mayHoldFiles(bucket)) return false;
    try {
      if (!isShared) replaceFile(files, record, now, { isUnsynced: true });
    } catch {
      // Reads must work while the data directory is full, and the next start tries again.
    }
    return true;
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
    const { files, places, temps, sampleKeys } = this.#options;
    if (!places.folders.has(bucket) && this.isMountPoint(bucket) === false) return false;
    const entries = files.readDirectorySync(places.pathOf(bucket));
    const isEmpty = entries.every(({ name }) => SYSTEM_FOLDERS.has(name));
    if (!places.isReadOnly(bucket)) return !isEmpty && this.mayHoldFiles(bucket);
    // The owner of a read-only folder may have renamed all files, and no marker can vouch for it.
    const isOthers = entries.some(({ name }) => name === BUCKET_TEMP) &&
      temps.listMarked(bucket).some((other) => temps.mounts.has(other));
    return !isOthers && (!isEmpty || !sampleKeys?.(bucket).length);
  }
}
