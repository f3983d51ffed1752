/** Recognizes the file systems whose inode numbers and directory times cannot be relied on. */

import { callsFor } from "./disk.ts";

/** The types in statfs(2) of FUSE, fakeowner, 9p, NFS, CIFS, SMB2, FAT and exFAT. */
// deno-fmt-ignore
const FOREIGN_TYPES = [
  0x65735546, 0x6a656a63, 0x1021997, 0x6969, 0xff534d42, 0xfe534d42, 0x4d44, 0x2011bab0,
];

/**
 * Returns whether Linux reaches the path through FUSE, a network or FAT. Throws if statfs fails.
 */
export function isForeignFileSystem(path: string): boolean {
  return Deno.build.os === "linux" &&
    FOREIGN_TYPES.includes(callsFor(path).statfsSync(path).type >>> 0);
}
