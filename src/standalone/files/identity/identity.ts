/** The facts by which zs3 recognizes a directory that has no marker. */

import type { FileStat } from "../../../base/disk/files.ts";

export interface Identity {
  /** The creation time, or 0 if the file system records none. */
  readonly bornMs: number;
  readonly ino: number | null;
}

/** The evidence that a directory must still provide before it is served. */
export type Proof =
  | { readonly kind: "none" }
  /** One file that zs3 recorded, and that has not changed since. See `RecordedFiles`. */
  | { readonly kind: "originalFile"; readonly notBeforeMs: number };

/** The highest inode number that a file system gives to its root, which is that of btrfs. */
const ROOT_INODE_MAX = 256;

export function identityOf({ bornMs, ino }: FileStat): Identity {
  return { bornMs: bornMs || 0, ino };
}

export function formatIdentity({ bornMs, ino }: Identity): string {
  return `${bornMs} ${ino}`;
}

/** Returns undefined for a record that a power failure has damaged. */
export function findIdentity(text: string | undefined): Identity | undefined {
  const [, born, ino] = /^(-?\d+) (\S+)$/.exec(text ?? "") ?? [];
  if (born === undefined) return undefined;
  return { bornMs: Number(born), ino: ino === "null" ? null : Number(ino) };
}

export function isSameIdentity(a: Identity | undefined, b: Identity): boolean {
  return a?.bornMs === b.bornMs && a.ino === b.ino;
}

/**
 * Returns whether only the creation time has changed, and to an earlier one. macOS does that when a
 * program such as `rsync -a` gives a directory a modification time from before its creation. The
 * root of every older disk would match too, so a root never counts.
 */
export function isBackdated(recorded: Identity, found: Identity): boolean {
  return Deno.build.os === "darwin" && found.ino === recorded.ino && !hasRootInode(found) &&
    found.bornMs !== 0 && found.bornMs < recorded.bornMs;
}

/** Returns whether the inode number is one that the roots of many file systems share. */
export function hasRootInode({ ino }: Identity): boolean {
  return (ino ?? 0) <= ROOT_INODE_MAX;
}
