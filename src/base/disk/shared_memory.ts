/**
 * Protects the `-shm` file of a SQLite database on btrfs. Even a reader writes to that file,
 * through a memory map. With copy-on-write each such write needs free space, and without any the
 * kernel ends the process with SIGBUS. SQLite's modes without the file would lock out the commands.
 */

import { dirname } from "node:path";
import { unlessThrown } from "../errors.ts";
import { createOverwritable } from "./acl_calls.ts";
import { isExhausted } from "./ballast.ts";
import { openDatabase } from "./database.ts";
import { isBtrfs } from "./file_system_types.ts";

/**
 * Gives the database at `path` a `-shm` file that is overwritten in place, unless it is in use. The
 * database keeps its copy-on-write, and with it btrfs's checksums.
 *
 * Returns false if the caller must not map the file, because a btrfs disk is already full. The mark
 * does not help after a snapshot, or on kernels that reserve space for every mapped page.
 */
export function prepareSharedMemory(path: string): boolean {
  const folder = dirname(path);
  if (path === ":memory:" || !unlessThrown(Error, () => isBtrfs(folder))) return true;
  if (isExhausted(folder)) return false;
  // The connection that follows reports any fault of the database.
  unlessThrown(Error, () => replaceUnused(path));
  return true;
}

/** Throws if another connection is open. btrfs can mark only an empty file. */
function replaceUnused(path: string): void {
  const database = openDatabase(path);
  try {
    // An exclusive connection does not use the file, and keeps all others from opening it.
    database.exec("PRAGMA locking_mode = EXCLUSIVE; BEGIN EXCLUSIVE");
    unlessThrown(Deno.errors.NotFound, () => Deno.removeSync(`${path}-shm`));
    createOverwritable(`${path}-shm`); // SQLite gives it the mode and the owner of the database.
  } finally {
    database.close();
  }
}
