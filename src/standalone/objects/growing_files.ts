/**
 * Spares background work the hashing of files that keep growing, such as logs. A request always
 * gets a file's present state, which costs a read of the whole file after each change.
 */

import { look } from "../../base/disk/lookups.ts";
import { BUSY_FILE_BYTES_MIN } from "../../store/key_index.ts";
import type { StoredVersion } from "../../store/model.ts";
import type { KeyAddress, VersionAddress } from "../../store/object_store.ts";
import type { ObjectRow } from "../../store/rows/catalog_rows.ts";
import { describesFile } from "../../store/rows/object_row.ts";
import { versionIdOf } from "../../store/version_id.ts";
import type { FileStat } from "../../base/disk/files.ts";
import type { FileBlob } from "./file_blob.ts";
import type { FileReconciler } from "./file_reconciler.ts";
import type { FileStoreContext } from "./file_store_context.ts";

/** Implements `KeyIndex.recordUnhashed`. */
export async function recordUnhashed(
  { catalog, folders, journal, tree }: FileStoreContext,
  reconciler: FileReconciler,
  { bucket, key }: KeyAddress,
): Promise<number | undefined> {
  const findStat = (row: ObjectRow | undefined): FileStat | undefined => {
    const stat = row && tree.findRecorded(bucket, key, undefined)?.stat;
    if (row === undefined || stat === undefined || stat.size <= BUSY_FILE_BYTES_MIN) return;
    // Only a hash tells an edit that keeps the size from a new time, or from damage.
    const isChanged = row.etag === null || row.size !== stat.size;
    return isChanged && folders.holds(bucket, stat) ? stat : undefined;
  };
  const row = catalog.read.findObject(bucket, key);
  if (row === undefined || journal.findPending(bucket, key) !== undefined) return undefined;
  const seen = await look(() => findStat(row));
  if (seen === undefined) return undefined;
  if (describesFile(row, seen)) return row.modified;
  catalog.requireWriter();
  return await reconciler.transact(bucket, [key], (change) => {
    if (reconciler.locateIn(change, bucket, key) !== "stale") return undefined;
    const old = change.findObject(bucket, key);
    const stat = findStat(old);
    if (old === undefined || stat === undefined) return undefined;
    if (!describesFile(old, stat)) reconciler.noteFound(change, bucket, key, stat);
    return change.findObject(bucket, key)?.modified;
  });
}

/** Returns the pinned version if the key still has its file, and that file has become longer. */
export async function findGrown(
  { files }: FileStoreContext,
  { pinned, versionId }: VersionAddress,
): Promise<StoredVersion<FileBlob> | undefined> {
  if (pinned === undefined) return undefined;
  const { info } = pinned;
  const blob = pinned.blob as FileBlob;
  // The catalog describes the parts and the encryption only of the file's present state.
  const isPlain = info.partCount === undefined && info.meta.encryption === undefined;
  const isWanted = versionId === undefined || versionId === versionIdOf(info);
  if (!isPlain || !isWanted || blob.kind !== "file" || blob.stat === undefined) return undefined;
  const { path, stat: seen } = blob;
  const stat = await look(() => files.stat(path));
  if (stat === undefined || stat.ino !== seen.ino || stat.size <= info.size) return undefined;
  return { kind: "object", info, blob: { kind: "file", path, stat } };
}
