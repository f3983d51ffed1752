/**
 * Notices that another directory has taken the place of a known one. Its files keep all their
 * times, so a file with the same name, size and time as the recorded one would look unchanged.
 */

import { yieldToEventLoop } from "../../base/async/concurrency.ts";
import { LIMITS } from "../../base/limits.ts";
import type { DirectoryRow } from "../../store/rows/catalog_rows.ts";
import { wasWritten } from "../../store/rows/object_row.ts";
import type { CatalogChange } from "../catalog/catalog.ts";
import { TWINS_BATCH } from "../catalog/catalog_moves.ts";
import type { FileStoreContext } from "./file_store_context.ts";

/** The values of `ObjectRow.ctime` with which different bytes are an edit, and are damage. */
const WRITTEN = -1;
const UNKNOWN = 0;

/**
 * Has the files of a directory hashed again if it may be another one. `ino` is its present inode.
 * That number alone is no evidence, because some file systems assign new ones at every mount.
 */
export async function checkSwapped(
  { catalog, watches }: FileStoreContext,
  directory: DirectoryRow,
  ino: number | null,
): Promise<void> {
  const { bucket, prefix } = directory;
  if (ino === null || ino === directory.ino) return;
  // An earlier window of a large directory may have recorded the inode.
  if (ino === catalog.read.findDirectory(bucket, prefix)?.ino) return;
  const isReplaced = directory.ino !== null && watches.isWatching(bucket);
  for (let after: string | undefined = prefix; after !== undefined;) {
    const batch = catalog.read.moves.listTwins(bucket, prefix, ino, after);
    const suspects = batch.filter(({ key, twin }) =>
      !key.includes("/", prefix.length) && (isReplaced || twin !== null)
    );
    if (suspects.length > 0) {
      await catalog.transact((change) => {
        for (const { key, twin } of suspects) {
          setCtime(change, bucket, key, twin === null ? UNKNOWN : WRITTEN);
          // The scan of the twin's directory no longer finds the inode that reveals the swap.
          if (twin !== null) setCtime(change, bucket, twin, WRITTEN);
        }
      });
    }
    after = batch.length < TWINS_BATCH ? undefined : skipFolder(prefix, batch.at(-1)?.key ?? "");
    if (after !== undefined) await yieldToEventLoop();
  }
}

/** Skips the rest of the key's subfolder, which has a scan of its own. */
function skipFolder(prefix: string, key: string): string {
  const end = key.indexOf("/", prefix.length);
  return end < 0 ? key : key.slice(0, end + 1) + "\u{10ffff}".repeat(LIMITS.keyBytesMax);
}

function setCtime(change: CatalogChange, bucket: string, key: string, ctime: number): void {
  const row = change.findObject(bucket, key);
  if (row?.etag && !wasWritten(row)) change.updateObject({ ...row, ctime });
}
