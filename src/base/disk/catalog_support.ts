/** Tests whether a file system can hold a catalog. */

import { systemReason } from "../start_error.ts";
import { openDatabase } from "./database.ts";
import type { Files } from "./files.ts";

/**
 * Creates and removes a database at `path`. Returns the missing feature and the remedy, or
 * undefined if nothing is missing. Throws other errors, such as that of a full disk.
 */
export async function findMissingFeature(files: Files, path: string): Promise<string | undefined> {
  using cleanup = new DisposableStack();
  cleanup.defer(() => ["", "-wal", "-shm"].forEach((suffix) => files.remove(path + suffix)));
  try {
    await cleanup.use(await files.openWritable(path)).sync();
    cleanup.adopt(openDatabase(path), (database) => database.close())
      .exec("PRAGMA synchronous = OFF; PRAGMA journal_mode = WAL; BEGIN IMMEDIATE; ROLLBACK");
    return undefined;
  } catch (error) {
    const reason = systemReason(error);
    // On macOS, Deno flushes only with F_FULLFSYNC, so there is no weaker call to fall back on.
    if (/not supported|inappropriate ioctl|invalid argument/i.test(reason)) {
      return `it cannot flush files to stable storage (${reason}), as on an SMB share on macOS: ` +
        "use a local disk, or run zs3 on the file server and copy to it over S3";
    }
    if (reason !== "disk I/O error") throw error;
    return `SQLite cannot use a memory-mapped file there (${reason}): ` +
      "mount mergerfs with cache.files=partial, and other FUSE file systems without direct_io";
  }
}
