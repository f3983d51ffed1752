/**
 * Tells the disk of a bucket from its empty mount point and from any other disk. This concerns the
 * buckets in `TempFiles.mounts`. DECISIONS.md states the rules, and `identity/` has those of served
 * folders.
 */

import { SYSTEM_FOLDERS } from "../../base/disk/disk_names.ts";
import { PRIVATE_FOLDER } from "../../base/disk/file_access.ts";
import { type Files, type FileStat, isMissing, isOtherFileSystem } from "../../base/disk/files.ts";
import { unlessThrown } from "../../base/errors.ts";
import { DiskRecords, type DiskRecordsOptions } from "./identity/disk_records.ts";
import { identityOf } from "./identity/identity.ts";
import { ReadonlyFolders, type ReadonlyFoldersOptions } from "./identity/readonly_folder.ts";
import { RecordedFiles, type RecordedFilesOptions } from "./identity/recorded_files.ts";
import { WritableFolders } from "./identity/writable_folder.ts";
import { BUCKET_TEMP, type TempFiles } from "./temp_files.ts";

export interface BucketDisksOptions
  extends DiskRecordsOptions, RecordedFilesOptions, Pick<ReadonlyFoldersOptions, "resumeLater"> {
  readonly temps: TempFiles;
}

/**
 * Returns whether a rename or a hard link between two directories would cross mounts, or undefined
 * if that is unknown. Linux refuses such a rename before it looks for the file, so renaming a
 * missing file detects a bind mount without changing anything.
 */
export function crossesMounts(files: Files, from: string, to: string): boolean | undefined {
  try {
    if (files.stat(to)?.dev !== files.stat(from)?.dev) return true;
    files.rename(`${from}/${BUCKET_TEMP}.none`, `${to}/${BUCKET_TEMP}.none`);
    return false;
  } catch (error) {
    return isOtherFileSystem(error) || (isMissing(error) ? false : undefined);
  }
}

export class BucketDisks {
  readonly records: DiskRecords;
  readonly #options: BucketDisksOptions;
  readonly #recorded: RecordedFiles;
  readonly #writable: WritableFolders;
  readonly #readonly: ReadonlyFolders;
  /** The state of each directory that was recognized without a marker. */
  readonly #unmarked = new Map<string, string>();

  constructor(options: BucketDisksOptions) {
    this.#options = options;
    this.records = new DiskRecords(options);
    this.#recorded = new RecordedFiles(options);
    const parts = { ...options, records: this.records, recorded: this.#recorded };
    const putMarkerBack = (bucket: string): void => this.#putMarkerBack(bucket);
    this.#writable = new WritableFolders({ ...parts, putMarkerBack });
    this.#readonly = new ReadonlyFolders(parts);
  }

  /** Creates the bucket's temp directory and its marker, and removes those of other buckets. */
  mark(bucket: string): void {
    const { files, temps, places } = this.#options;
    const own = temps.marker(bucket);
    files.makeDirectory(temps.folder(bucket), PRIVATE_FOLDER);
    if (files.stat(own) === undefined && !this.#wasAlwaysReadOnly(bucket)) {
      this.records.noteReplacement(bucket);
    }
    const isNew = files.makeDirectory(own);
    if (places.folders.has(bucket)) this.records.claim(bucket);
    if (!isNew) return;
    for (const other of temps.listMarked(bucket).filter((name) => name !== bucket)) {
      files.removeDirectory(own.slice(0, -bucket.length) + other);
    }
  }

  /** Returns whether the bucket's directory shows its disk. */
  isThere(bucket: string, stat: FileStat): boolean {
    const { files, temps } = this.#options;
    const isMarked = files.stat(temps.marker(bucket)) !== undefined;
    const isThere = this.#isClaimed(bucket, isMarked)
      ? this.#writable.isThere(bucket, stat, isMarked)
      : this.#isUnclaimedDisk(bucket, stat, isMarked);
    if (isThere) this.#recorded.forgetSample(bucket);
    return isThere;
  }

  /** Returns whether the directory is a folder that lost its marker and most of its files. */
  isEmptied(bucket: string, stat: FileStat): boolean {
    return this.#isRefused(bucket) && this.#writable.mayBeRecorded(bucket, stat);
  }

  /** Returns whether a served folder lacks the marker that it once had. */
  hasLostMarker(bucket: string): boolean {
    const { files, temps } = this.#options;
    return this.#isClaimed(bucket, false) && files.stat(temps.marker(bucket)) === undefined;
  }

  /** See `RecordedFiles.mayHoldFiles`. */
  mayHoldFiles(bucket: string): boolean {
    return this.#recorded.mayHoldFiles(bucket);
  }

  /** Returns undefined if the answer is unknown. */
  isMountPoint(bucket: string): boolean | undefined {
    const { dataDir, files, places } = this.#options;
    return crossesMounts(files, dataDir, places.pathOf(bucket));
  }

  /** Returns whether the bucket is a writable served folder that has or had the marker. */
  #isClaimed(bucket: string, isMarked: boolean): boolean {
    return this.#options.places.folders.get(bucket)?.isReadOnly === false &&
      (isMarked || this.records.isClaimed(bucket));
  }

  /** Returns whether the folder has only been served read-only, and so had no marker to lose. */
  #wasAlwaysReadOnly(bucket: string): boolean {
    return !this.records.isClaimed(bucket) && this.records.findStamp(bucket) !== undefined;
  }

  #isRefused(bucket: string): boolean {
    return this.#isClaimed(bucket, false) && this.#writable.isRefused(bucket);
  }

  /**
   * Recognizes a mount point, a read-only folder, or a folder that could never be marked. Apart
   * from the marker, a temp directory without any marker is proof, because 0.3.0 created those.
   */
  #isUnclaimedDisk(bucket: string, stat: FileStat, isMarked: boolean): boolean {
    const { files, temps, places } = this.#options;
    const isWritten = !places.isReadOnly(bucket);
    const identity = identityOf(stat);
    if (isMarked && isWritten) {
      this.records.setIdentity(bucket, identity);
      return true;
    }
    // The disk of a mount point needs its temp directory for the next write.
    const isCleaned = isWritten && stat.bornMs && this.records.isCurrent(bucket, identity);
    if (isCleaned && !temps.listMarked(bucket).length && this.#showsFiles(bucket)) {
      this.#putMarkerBack(bucket);
      return true;
    }
    const hasTemp = isWritten && files.stat(temps.folder(bucket)) !== undefined;
    const state = `${stat.dev} ${stat.ino} ${stat.bornMs} ${hasTemp} ${isMarked}`;
    if (this.#unmarked.get(bucket) === state) return true;
    this.#unmarked.delete(bucket); // The next disk may get the same device number.
    const isPlausible = isMarked ||
      (hasTemp ? temps.listMarked(bucket).length === 0 : this.#showsFiles(bucket));
    if (!isPlausible || (!isWritten && !this.#readonly.isThere(bucket, stat, isMarked))) {
      return false;
    }
    this.#unmarked.set(bucket, state);
    return true;
  }

  /** Ignores a failure, because reads need no marker. */
  #putMarkerBack(bucket: string): void {
    if (!this.#options.isShared) unlessThrown(Error, () => this.mark(bucket));
  }

  /**
   * Recognizes a disk that has no temp directory, such as a read-only one. Files alone are not
   * enough, because a mount point may hide stale ones. Neither is a mount, because a container may
   * have mounted the host's empty mount point.
   */
  #showsFiles(bucket: string): boolean {
    const { files, places, temps } = this.#options;
    if (!places.folders.has(bucket) && this.isMountPoint(bucket) === false) return false;
    const entries = files.readDirectorySync(places.pathOf(bucket));
    const isEmpty = entries.every(({ name }) => SYSTEM_FOLDERS.has(name));
    if (!places.isReadOnly(bucket)) return !isEmpty && this.mayHoldFiles(bucket);
    // The owner of a read-only folder may have renamed all files, and no marker can vouch for it.
    const isOthers = entries.some(({ name }) => name === BUCKET_TEMP) &&
      temps.listMarked(bucket).some((other) => temps.mounts.has(other));
    return !isOthers && (!isEmpty || !this.#recorded.hasObjects(bucket));
  }
}
