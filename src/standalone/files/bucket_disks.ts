/**
 * Tells the disk of a bucket from its empty mount point and from any other disk. This concerns the
 * buckets in `TempFiles.mounts`.
 */

import { SYSTEM_FOLDERS } from "../../base/disk/disk_names.ts";
import { PRIVATE_FOLDER } from "../../base/disk/file_access.ts";
import { type FileStat, isMissing, isOtherFileSystem } from "../../base/disk/files.ts";
import { readSmallFile, replaceFile } from "../../base/disk/small_files.ts";
import { unlessThrown } from "../../base/errors.ts";
import type { ObjectRow } from "../../store/rows/catalog_rows.ts";
import { findArrival, settingsOf } from "../../store/rows/object_row.ts";
import { targetsOf } from "../../store/rules/replication_targets.ts";
import type { CatalogSession } from "../catalog/catalog_session.ts";
import { keyToAliasPath, keyToPath, keyToPortablePath } from "./key_path.ts";
import { BUCKET_TEMP, type TempFiles, type TempFilesOptions } from "./temp_files.ts";

const COMPARED_ROWS = 100;
/** The highest inode number that a file system gives to its root, which is that of btrfs. */
const ROOT_INODE_MAX = 256;
/** The time without a further loss of files after which a marker that was put back is trusted. */
const CLEANING_MS = 10_000;

/** The loss of a served folder's marker. */
interface Loss {
  readonly identity: string;
  /** The objects at that time. The catalog forgets the removed ones while the folder is served. */
  readonly sample: readonly ObjectRow[];
  /** The number of files of the sample that are gone, and the time at which it last changed. */
  gone: number;
  changedMs: number;
  isRefused: boolean;
}

export interface BucketDisksOptions extends TempFilesOptions {
  readonly temps: TempFiles;
  /** Whether a server may be writing to the tree concurrently. */
  readonly isShared?: boolean;
  /** Returns the catalog, whose objects tell a bucket's disk from another one. */
  readonly rows?: () => CatalogSession;
  /** Arranges another call of `isThere`. Returns false if long work need not be interrupted. */
  readonly resumeLater: (bucket: string) => boolean;
}

/** Returns the path of the file that identifies the directory of a read-only folder. */
export function identityPath(dataDir: string, bucket: string): string {
  return `${dataDir}/.index/seen-${bucket}`;
}

function identityOf({ bornMs, ino }: FileStat): string {
  return `${bornMs || 0} ${ino}`;
}

export class BucketDisks {
  readonly #options: BucketDisksOptions;
  /** The identity of each directory that was recognized without a marker. */
  readonly #unmarked = new Map<string, string>();
  /** The last key whose file was found in a directory that may be a copy of a read-only folder. */
  readonly #copies = new Map<string, { readonly identity: string; lastKey: string }>();
  /** The identity of each bucket's directory when it last had the marker. */
  readonly #marked = new Map<string, string>();
  readonly #losses = new Map<string, Loss>();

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
   * Once a writable served folder has been marked, any other directory needs the marker. It may
   * otherwise be an unfinished copy, whose truncated files would replace good ones in the mirror.
   */
  isThere(bucket: string, stat: FileStat): boolean {
    const { files, temps, places } = this.#options;
    const isMarked = files.stat(temps.marker(bucket)) !== undefined;
    const isWritten = !places.isReadOnly(bucket);
    if (
      isWritten && places.folders.has(bucket) && (isMarked || files.stat(this.#claimOf(bucket)))
    ) {
      return this.#isClaimedFolder(bucket, stat, isMarked);
    }
    if (isMarked && isWritten) {
      this.#marked.set(bucket, identityOf(stat));
      return true;
    }
    // The disk of a mount point needs its temp directory for the next write.
    const isCleaned = stat.bornMs && this.#marked.get(bucket) === identityOf(stat);
    if (isCleaned && !temps.listMarked(bucket).length && this.#showsFiles(bucket)) {
      this.#putMarkerBack(bucket);
    }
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

  /** Returns whether `isThere` has refused a folder that lost its marker and most of its files. */
  isEmptied(bucket: string): boolean {
    return this.#losses.get(bucket)?.isRefused === true;
  }

  /** Returns whether the directory has at least half of a sample of the catalog's files. */
  mayHoldFiles(bucket: string, needsSize = false): boolean {
    const rows = this.#options.rows?.().firstObjects(bucket, COMPARED_ROWS) ?? [];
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
   * Recognizes a writable served folder, and puts back a marker that a program such as
   * `rsync --delete` has removed. That program may still be running, so the marker is removed again
   * if most files follow it.
   */
  #isClaimedFolder(bucket: string, stat: FileStat, isMarked: boolean): boolean {
    const { files, temps, isShared } = this.#options;
    const identity = identityOf(stat);
    let loss = this.#losses.get(bucket);
    // Only the marker ends a refusal, because files that are being copied back may be truncated.
    if (loss?.identity !== identity || (isMarked && loss.isRefused)) loss = undefined;
    this.#losses.delete(bucket);
    if (isMarked && this.#revokeLeftMarker(bucket, identity)) return false;
    if (isMarked) this.#recordIdentity(bucket, identity);
    else if (temps.listMarked(bucket).length > 0) return false;
    else loss ??= this.#findLoss(bucket, stat);
    if (loss === undefined) return isMarked;
    if (!isMarked) loss.changedMs = performance.now();
    loss.isRefused ||= this.#hasLostFiles(bucket, loss, stat);
    const isOver = !loss.isRefused && performance.now() - loss.changedMs > CLEANING_MS;
    if (!isOver) this.#losses.set(bucket, loss);
    if (!isMarked && !loss.isRefused) this.#putMarkerBack(bucket, identity);
    if (isMarked && loss.isRefused && !isShared) files.removeDirectory(temps.marker(bucket));
    return !loss.isRefused;
  }

  /**
   * Returns undefined unless the directory is the one that had the marker. Without a recorded
   * creation time, a file must prove that by its change time, which no copy preserves.
   */
  #findLoss(bucket: string, stat: FileStat): Loss | undefined {
    const { files, places, rows } = this.#options;
    const [identity, root] = [identityOf(stat), places.pathOf(bucket)];
    const last = this.#readIdentity(bucket);
    // Only the creation times must agree, because a pool may change its inode numbers.
    if (rows === undefined || (last && parseInt(last) !== parseInt(identity))) return undefined;
    const first = rows().firstObjects(bucket, COMPARED_ROWS);
    const isOriginal = ({ key, modified, meta }: ObjectRow): boolean =>
      (files.stat(`${root}/${keyToPath(key)}`, true)?.ctimeMs ?? Infinity) <=
        Math.max(rows().findObject(bucket, key)?.ctime ?? 0, findArrival(meta) ?? modified);
    const isSame = last === identity && (Boolean(stat.bornMs) || first.length === 0);
    // Without any record, the directory may be a mount point that hides old files.
    const isProven = (): boolean =>
      (Boolean(last) || this.mayHoldFiles(bucket, true)) && first.some(isOriginal);
    if (!isSame && !isProven()) return undefined;
    const sample = rows().sampleObjects(bucket, COMPARED_ROWS / 2);
    return { identity, sample, gone: 0, changedMs: performance.now(), isRefused: false };
  }

  /** Returns whether most files are gone, unless the disk is certain and no copy would follow. */
  #hasLostFiles(bucket: string, loss: Loss, { bornMs }: FileStat): boolean {
    const read = this.#options.rows?.();
    const row = read?.findBucket(bucket);
    if (bornMs && targetsOf(row && settingsOf(row)).length === 0) return false;
    // An object that a request has deleted is in neither table.
    const isExpected = ({ key, size, mtime }: ObjectRow) =>
      read?.findObject(bucket, key) || read?.isReturned(bucket, key, { size, mtimeMs: mtime });
    const gone = loss.sample.filter((one) => !this.#hasFile(one, false) && isExpected(one)).length;
    if (gone !== loss.gone) [loss.gone, loss.changedMs] = [gone, performance.now()];
    return 2 * gone > loss.sample.length;
  }

  /** Ignores a failure, because reads need no marker. A served folder passes its identity. */
  #putMarkerBack(bucket: string, identity?: string): void {
    const { files, isShared } = this.#options;
    if (isShared) return;
    unlessThrown(Error, () => this.mark(bucket));
    if (identity) {
      unlessThrown(Error, () => files.makeDirectory(this.#putBackRecordOf(bucket, identity)));
    }
  }

  /**
   * Returns true and removes the marker if zs3 put it back while the files were being moved to
   * another directory, which has been served since. This one is then probably its mount point.
   */
  #revokeLeftMarker(bucket: string, identity: string): boolean {
    if (this.#marked.get(bucket) === identity) return false;
    const { files, temps, isShared } = this.#options;
    const record = this.#putBackRecordOf(bucket, identity);
    if (!files.stat(record) || this.#readIdentity(bucket) === identity) return false;
    if (this.mayHoldFiles(bucket)) return false;
    // Without the record, a marker that the owner or a restore creates is accepted.
    const paths = isShared ? [] : [temps.marker(bucket), record];
    unlessThrown(Error, () => paths.forEach((path) => files.removeDirectory(path)));
    return true;
  }

  #readIdentity(bucket: string): string | undefined {
    return readSmallFile(this.#options.files, `${this.#claimOf(bucket)}/identity`)?.toString();
  }

  #recordIdentity(bucket: string, identity: string): void {
    const { files, isShared } = this.#options;
    if (this.#marked.get(bucket) === identity) return;
    this.#marked.set(bucket, identity);
    if (isShared) return;
    const path = `${this.#claimOf(bucket)}/identity`;
    // Reads must work while the data directory is full, and the next start tries again.
    unlessThrown(Error, () => {
      if (this.#readIdentity(bucket) === identity) return;
      files.makeDirectory(this.#claimOf(bucket));
      replaceFile(files, path, identity, { isUnsynced: true });
    });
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
    const { resumeLater } = this.#options;
    const known = this.#copies.get(bucket);
    const copy = known?.identity === identity ? known : { identity, lastKey: "" };
    this.#copies.set(bucket, copy);
    do {
      const rows = this.#options.rows?.().firstObjects(bucket, COMPARED_ROWS, copy.lastKey) ?? [];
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

  /** Returns the path of the directory which records that a served folder was marked. */
  #claimOf(bucket: string): string {
    return `${this.#options.dataDir}/.index/marked-${bucket}`;
  }

  /** Returns the path of the empty directory which records that a marker was put back. */
  #putBackRecordOf(bucket: string, identity: string): string {
    return `${this.#claimOf(bucket)}/remarked ${identity}`;
  }

  /**
   * Recognizes a disk that has no temp directory, such as a read-only one. Files alone are not
   * enough, because a mount point may hide stale ones. Neither is a mount, because a container may
   * have mounted the host's empty mount point.
   */
  #showsFiles(bucket: string): boolean {
    const { files, places, temps, rows } = this.#options;
    if (!places.folders.has(bucket) && this.isMountPoint(bucket) === false) return false;
    const entries = files.readDirectorySync(places.pathOf(bucket));
    const isEmpty = entries.every(({ name }) => SYSTEM_FOLDERS.has(name));
    if (!places.isReadOnly(bucket)) return !isEmpty && this.mayHoldFiles(bucket);
    // The owner of a read-only folder may have renamed all files, and no marker can vouch for it.
    const isOthers = entries.some(({ name }) => name === BUCKET_TEMP) &&
      temps.listMarked(bucket).some((other) => temps.mounts.has(other));
    return !isOthers && (!isEmpty || !rows?.().firstObjects(bucket, 1).length);
  }
}
