/** Recognizes the file systems that need special treatment. */

import { callsFor } from "./disk.ts";

/** The types in statfs(2) of FUSE, fakeowner, 9p, NFS, CIFS and SMB2. */
const SHARED_TYPES = [0x65735546, 0x6a656a63, 0x1021997, 0x6969, 0xff534d42, 0xfe534d42];
/** Those types, and the types of FAT and exFAT. */
const FOREIGN_TYPES = [...SHARED_TYPES, 0x4d44, 0x2011bab0];

const BTRFS_TYPE = 0x9123683e;

/** The types of ext4, XFS, F2FS, btrfs, ZFS, bcachefs, tmpfs and overlayfs. */
// deno-fmt-ignore
const LOCAL_TYPES = [
  0xef53, 0x58465342, 0xf2f52010, BTRFS_TYPE, 0x2fc12fc1, 0xca451a4e, 0x1021994, 0x794c7630,
];

/**
 * Returns whether Linux reaches the path through FUSE, a network or FAT, whose inode numbers and
 * directory times cannot be relied on. Throws if statfs fails.
 */
export function isForeignFileSystem(path: string): boolean {
  return FOREIGN_TYPES.includes(typeOf(path));
}

/** Returns whether Linux reaches the path through FUSE or a network. Throws if statfs fails. */
export function isSharedFileSystem(path: string): boolean {
  return SHARED_TYPES.includes(typeOf(path));
}

/** Returns whether Linux is known to see every change below the path. Throws if statfs fails. */
export function isLocalFileSystem(path: string): boolean {
  return LOCAL_TYPES.includes(typeOf(path));
}

/** Throws if statfs fails. */
export function isBtrfs(path: string): boolean {
  return typeOf(path) === BTRFS_TYPE;
}

/** Returns 0 on other systems than Linux. */
function typeOf(path: string): number {
  return Deno.build.os === "linux" ? callsFor(path).statfsSync(path).type >>> 0 : 0;
}
