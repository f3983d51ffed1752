/**
 * Recognizes a read-only served folder, which zs3 cannot mark. It must be the directory that was
 * last served, or a complete copy of it. A file that a copy lacks would count as deleted, also in
 * the bucket's replicas.
 */

import { isForeignFileSystem } from "../../../base/disk/file_system_types.ts";
import type { FileStat } from "../../../base/disk/files.ts";
import type { BucketPlaces } from "../bucket_places.ts";
import type { DiskRecords } from "./disk_records.ts";
import { hasRootInode, type Identity, identityOf, isBackdated, type Proof } from "./identity.ts";
import { COMPARED_ROWS, type RecordedFiles } from "./recorded_files.ts";

export interface ReadonlyFolder {
  /** The result of `stampOf` for the directory that was last served at this path. */
  readonly stamp: string | undefined;
  /** The identity of that directory, which releases up to 1.0.0-rc.2 did not record. */
  readonly recorded: Identity | undefined;
  readonly found: Identity;
  /** Whether it has the marker from a time when it was writable. */
  readonly isMarked: boolean;
  /** Whether its file system can assign new inode numbers at each mount. */
  readonly mayRenumber: boolean;
}

export type ReadonlyProof =
  | Proof
  | { readonly kind: "halfOfFiles" | "allFiles" }
  /**
   * All files, or an original file and all others but one. exFAT and rclone report the modification
   * time as the change time, so every file of a copy looks original there.
   */
  | { readonly kind: "remount" };

/** The progress of the comparison of all objects with a directory that may be a copy. */
interface Comparison {
  readonly stamp: string;
  lastKey: string;
  absent: number;
}

export interface ReadonlyFoldersOptions {
  readonly places: BucketPlaces;
  readonly records: DiskRecords;
  readonly recorded: RecordedFiles;
  /** Arranges another call of `isThere`. Returns false if long work need not be interrupted. */
  readonly resumeLater: (bucket: string) => boolean;
}

/** Returns what proves a directory to be the recorded one, or a complete copy of it. */
export function findReadonlyProof(folder: ReadonlyFolder): ReadonlyProof {
  const { stamp, recorded, found, isMarked, mayRenumber } = folder;
  if (isMarked || stamp === undefined) return { kind: "none" };
  if (stamp === stampOf(found)) {
    return { kind: found.bornMs === 0 && hasRootInode(found) ? "halfOfFiles" : "none" };
  }
  if (recorded !== undefined && isBackdated(recorded, found)) {
    return { kind: "originalFile", notBeforeMs: recorded.bornMs };
  }
  return { kind: mayRenumber && found.bornMs === 0 && !recorded?.bornMs ? "remount" : "allFiles" };
}

export class ReadonlyFolders {
  readonly #options: ReadonlyFoldersOptions;
  readonly #comparisons = new Map<string, Comparison>();

  constructor(options: ReadonlyFoldersOptions) {
    this.#options = options;
  }

  isThere(bucket: string, stat: FileStat, isMarked: boolean): boolean {
    const { places, records } = this.#options;
    const found = identityOf(stat);
    const proof = findReadonlyProof({
      stamp: records.findStamp(bucket),
      recorded: records.findIdentity(bucket),
      found,
      isMarked,
      mayRenumber: isForeignFileSystem(places.pathOf(bucket)),
    });
    if (!this.#provides(bucket, proof, stampOf(found))) return false;
    records.setStamp(bucket, stampOf(found));
    records.setIdentity(bucket, found);
    this.#comparisons.delete(bucket);
    return true;
  }

  #provides(bucket: string, proof: ReadonlyProof, stamp: string): boolean {
    const { recorded } = this.#options;
    switch (proof.kind) {
      case "none":
        return true;
      case "halfOfFiles":
        return recorded.mayHoldFiles(bucket, true);
      case "allFiles":
        return this.#isComplete(bucket, stamp, 0);
      case "originalFile":
        return recorded.provides(bucket, proof) || this.#isComplete(bucket, stamp, 0);
      case "remount":
        return this.#isComplete(bucket, stamp, recorded.hasOriginal(bucket, 0) ? 1 : 0);
    }
  }

  /**
   * Returns whether all objects but `absentMax` are known to have their files, and none has a file
   * of another size. Each call continues the comparison.
   */
  #isComplete(bucket: string, stamp: string, absentMax: number): boolean {
    const { recorded, resumeLater } = this.#options;
    const known = this.#comparisons.get(bucket);
    const progress = known?.stamp === stamp ? known : { stamp, lastKey: "", absent: 0 };
    this.#comparisons.set(bucket, progress);
    do {
      const rows = recorded.listAfter(bucket, progress.lastKey);
      for (const row of rows) {
        if (!recorded.hasFile(row, true)) {
          if (progress.absent >= absentMax || recorded.hasFile(row, false)) return false;
          progress.absent++;
        }
        progress.lastKey = row.key;
      }
      if (rows.length < COMPARED_ROWS) return true;
    } while (!resumeLater(bucket));
    return false;
  }
}

/** Returns the creation time, or the inode number if there is none. */
function stampOf({ bornMs, ino }: Identity): string {
  return `${bornMs || ino}`;
}
