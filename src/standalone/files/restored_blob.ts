/**
 * Gives a restored file its time and mode before it is committed, so that neither another user nor
 * replication ever sees it without them.
 */

import { allSettled } from "../../base/async/concurrency.ts";
import { applyAccess, applyUmask } from "../../base/disk/file_access.ts";
import { ifOwner } from "../../base/disk/files.ts";
import type { FileAttributes } from "../../jobs/import/import_contract.ts";
import type { KeyAddress } from "../../store/object_store.ts";
import type { FileBlob } from "./file_blobs.ts";
import type { FileStoreContext } from "./file_store_context.ts";
import { inheritAccess } from "./folder_access.ts";
import { RESTORED } from "./temp_files.ts";

export async function withAttributes(
  { files, tree, temps, isStrict }: FileStoreContext,
  blob: FileBlob,
  target: KeyAddress,
  { mtimeMs: mtime, mode }: FileAttributes,
): Promise<FileBlob> {
  const found = mode === undefined ? undefined : tree.findFile(target.bucket, target.key);
  const replaced = found && files.findAccess(found.path);
  const hasOwnMode = mode !== undefined && mode !== (replaced?.mode ?? applyUmask(0o666));
  // The journal can record a time, but not a mode.
  if (blob.kind === "bytes" && !hasOwnMode) return Object.assign({ mtime }, blob);
  const temp = temps.newName(target.bucket) + (hasOwnMode ? RESTORED : "");
  const path = temps.path(temp);
  try {
    if (blob.kind === "temp") files.rename(temps.path(blob.temp), path);
    else if (blob.kind === "bytes") {
      temps.makeFolder(temp);
      inheritAccess(tree, files, target, temp);
      using file = await files.openWritable(path);
      await file.write(blob.bytes);
    } else throw new TypeError("the blob belongs to another version");
    ifOwner(() => files.setMtime(path, mtime));
    const access = replaced ?? files.findAccess(path);
    if (hasOwnMode) applyAccess(files, path, access && { ...access, mode });
    if (isStrict) await allSettled([files.sync(path), temps.syncFolder(temp)]);
    return { kind: "temp", temp, mtime };
  } catch (error) {
    await temps.discard([temp]);
    throw error;
  }
}
