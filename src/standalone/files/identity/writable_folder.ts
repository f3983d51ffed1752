/**
 * Recognizes a writable served folder that has been marked. Any other directory needs the marker,
 * because it may be an unfinished copy, whose truncated files would replace good ones in a mirror.
 */

import type { FileStat } from "../../../base/disk/files.ts";
import { parentOf } from "../../../base/disk/paths.ts";
import { unlessThrown } from "../../../base/errors.ts";
import type { TempFiles } from "../temp_files.ts";
import type { DiskRecords, DiskRecordsOptions } from "./disk_records.ts";
import {
  hasRootInode,
  type Identity,
  identityOf,
  isBackdated,
  isSameIdentity,
  type Proof,
} from "./identity.ts";
import { LossWatch } from "./loss_watch.ts";
import type { RecordedFiles, RecordedFilesOptions } from "./recorded_files.ts";

export interface UnmarkedFolder {
  /** The directory that last had the marker. */
  readonly recorded: Identity | undefined;
  readonly found: Identity;
  /**
   * Whether it is the root of a disk, and has not been modified since it was formatted. Disks that
   * were formatted in the same second have equal identities.
   */
  readonly isBlankRoot: boolean;
  /** Whether the catalog has an object whose file could serve as proof. */
  readonly hasObjects: boolean;
}

export interface WritableFoldersOptions extends DiskRecordsOptions, RecordedFilesOptions {
  readonly temps: TempFiles;
  readonly records: DiskRecords;
  readonly recorded: RecordedFiles;
  /** Creates the bucket's marker, and ignores a failure. */
  readonly putMarkerBack: (bucket: string) => void;
}

/** Returns the proof that an unmarked directory needs, or undefined if it is another one. */
export function findWritableProof(folder: UnmarkedFolder): Proof | undefined {
  const { recorded, found, isBlankRoot, hasObjects } = folder;
  if (recorded === undefined) return undefined;
  if (isBackdated(recorded, found)) return { kind: "originalFile", notBeforeMs: recorded.bornMs };
  const originalFile = { kind: "originalFile", notBeforeMs: 0 } as const;
  if (isSameIdentity(recorded, found)) {
    const isUnique = found.bornMs !== 0 && !isBlankRoot;
    return isUnique || !hasObjects ? { kind: "none" } : originalFile;
  }
  // FAT and pools can change inode numbers at each mount.
  return found.bornMs !== 0 && found.bornMs === recorded.bornMs ? originalFile : undefined;
}

export class WritableFolders {
  readonly #options: WritableFoldersOptions;
  readonly #losses: LossWatch;
  /** Whether each folder is refused, as far as this thread has decided that or seen its marker. */
  readonly #refusals = new Map<string, boolean>();

  constructor(options: WritableFoldersOptions) {
    this.#options = options;
    this.#losses = new LossWatch(options, options.recorded);
  }

  isThere(bucket: string, stat: FileStat, isMarked: boolean): boolean {
    return isMarked ? this.#acceptMarked(bucket, stat) : this.#acceptUnmarked(bucket, stat);
  }

  /** Returns whether the folder has lost its marker and most of its files, and awaits an answer. */
  isRefused(bucket: string): boolean {
    if (this.#options.records.isRefused(bucket)) this.#refusals.set(bucket, true);
    return this.#refusals.get(bucket) === true;
  }

  /** Returns whether the directory can be the one that last had the marker. */
  mayBeRecorded(bucket: string, stat: FileStat): boolean {
    return this.#findProof(bucket, stat) !== undefined;
  }

  #acceptMarked(bucket: string, stat: FileStat): boolean {
    const { files, temps, records, isShared } = this.#options;
    const identity = identityOf(stat);
    const isWatched = this.#losses.continues(bucket, identity, true);
    if (!isWatched && this.#revokeLeftMarker(bucket, identity)) return false;
    records.setIdentity(bucket, identity);
    // Only the marker ends a refusal, because files that are being copied back may be truncated.
    if (this.#refusals.get(bucket) !== false) this.#setRefused(bucket, false);
    if (this.#losses.check(bucket, true) !== "refuse") return true;
    // In the other order, a crash would leave a marker that passes for the owner's answer.
    if (!isShared) files.removeDirectory(temps.marker(bucket));
    this.#setRefused(bucket, true);
    return false;
  }

  /** Puts back a marker that a program such as `rsync --delete` has removed. */
  #acceptUnmarked(bucket: string, stat: FileStat): boolean {
    const { temps, records, recorded, putMarkerBack } = this.#options;
    const identity = identityOf(stat);
    // The server may have put the bucket's own marker back since another process looked for it.
    if (this.isRefused(bucket) || temps.listMarked(bucket).some((name) => name !== bucket)) {
      this.#losses.end(bucket);
      return false;
    }
    if (!this.#losses.continues(bucket, identity, false)) {
      const proof = this.#findProof(bucket, stat);
      if (proof === undefined || !recorded.provides(bucket, proof)) return false;
      this.#losses.begin(bucket, identity);
    }
    records.setIdentity(bucket, identity);
    if (this.#losses.check(bucket, false) === "refuse") {
      this.#setRefused(bucket, true);
      return false;
    }
    putMarkerBack(bucket);
    records.setRemarked(bucket, identity, true);
    return true;
  }

  #findProof(bucket: string, stat: FileStat): Proof | undefined {
    const { files, places, records, recorded, rows } = this.#options;
    if (rows === undefined) return undefined;
    const found = identityOf(stat);
    const parent = files.stat(parentOf(places.pathOf(bucket)));
    return findWritableProof({
      recorded: records.findIdentity(bucket),
      found,
      isBlankRoot: hasRootInode(found) && parent?.dev !== stat.dev && stat.mtimeMs === stat.bornMs,
      hasObjects: recorded.hasObjects(bucket),
    });
  }

  #setRefused(bucket: string, isRefused: boolean): void {
    this.#refusals.set(bucket, isRefused);
    this.#options.records.setRefused(bucket, isRefused);
  }

  /**
   * Returns true and removes the marker if zs3 put it back while the files were being moved to
   * another directory, which has been served since. This one is then probably its mount point.
   */
  #revokeLeftMarker(bucket: string, identity: Identity): boolean {
    const { files, temps, records, recorded, isShared } = this.#options;
    if (records.isCurrent(bucket, identity) || !records.wasRemarked(bucket, identity)) return false;
    if (isSameIdentity(records.findIdentity(bucket), identity)) return false;
    if (recorded.mayHoldFiles(bucket)) return false;
    if (isShared) return true;
    unlessThrown(Error, () => {
      files.removeDirectory(temps.marker(bucket));
      // Without the record, a marker that the owner or a restore creates is accepted.
      records.setRemarked(bucket, identity, false);
    });
    return true;
  }
}
