/**
 * Recognizes a read-only served folder, which zs3 cannot mark. It must be the directory that was
 * last served, or a complete copy of it. A file that a copy lacks would count as deleted, also in
 * the bucket's replicas.
 */

import { isForeignFileSystem } from "../../../base/disk/file_system_types.ts";
import type { FileStat } from "../../../base/disk/files.ts";
import type { BucketPlaces } from "../bucket_places.ts";
import type { DiskRecords } from "./disk_records.ts";
import { hasRootInode, type Identity, identityOf, isBackdated } from "./identity.ts";
import { COMPARED_ROWS, type RecordedFiles } from "./recorded_files.ts";

export interface ReadonlyFolder {
  /** The `stampOf` the directory that was last served at this path. */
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
  | { readonly kind: "none" | "halfOfFiles" | "allFiles" }
  /** An original file and half of the others, or else all files. */
  | { readonly kind: "originalFile"; readonly notBeforeMs: number };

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
  const isRemounted = mayRenumber && found.bornMs === 0 && !recorded?.bornMs;
  if (isRemounted || (recorded !== undefined && isBackdated(recorded, found))) {
    return { kind: "originalFile", notBeforeMs: recorded?.bornMs ?? 0 };
  }
  return { kind: "allFiles" };
}

export class ReadonlyFolders {
  readonly #options: ReadonlyFoldersOptions;
  /** The last key whose file was found in a directory that may be a copy. */
  readonly #copies = new Map<string, { readonly stamp: string; lastKey: string }>();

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
    this.#copies.delete(bucket);
    return true;
  }

  #provides(bucket: string, proof: ReadonlyProof, stamp: string): boolean {
    const { recorded } = this.#options;
    if (proof.kind === "none") return true;
    if (proof.kind === "halfOfFiles") return recorded.mayHoldFiles(bucket, true);
    // Some file systems report the modification time as the change time, and a copy preserves that.
    const isOriginal = proof.kind === "originalFile" && recorded.provides(bucket, proof) &&
      recorded.hasHalfOf(recorded.sample(bucket), true);
    return isOriginal || this.#isComplete(bucket, stamp);
  }

  /** Returns whether every object is known to have its file. Each call continues the comparison. */
  #isComplete(bucket: string, stamp: string): boolean {
    const { recorded, resumeLater } = this.#options;
    const known = this.#copies.get(bucket);
    const copy = known?.stamp === stamp ? known : { stamp, lastKey: "" };
    this.#copies.set(bucket, copy);
    do {
      const rows = recorded.listAfter(bucket, copy.lastKey);
      for (const row of rows) {
        if (!recorded.hasFile(row, true)) return false;
        copy.lastKey = row.key;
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
