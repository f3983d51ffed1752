/**
 * Gives a restored file its time and access before it is committed, so that neither another
 * user nor replication ever sees it without them.
 */

import { allSettled } from "../../base/async/concurrency.ts";
import {
  applyAccess,
  applyUmask,
  type RecordedAccess,
  restoreAccess,
} from "../../base/disk/file_access.ts";
import { type FileAccess, ifOwner, isUnreadable } from "../../base/disk/files.ts";
import { parentOf } from "../../base/disk/paths.ts";
import type { FileAttributes } from "../../jobs/import_contract.ts";
import { missingBucket } from "../../store/find_object.ts";
import type { KeyAddress } from "../../store/object_store.ts";
import type { FileBlob } from "./file_blob.ts";
import { hashFile } from "../files/file_hash.ts";
import type { FileStoreContext } from "./file_store_context.ts";
import type { FileTree } from "../files/file_tree.ts";
import { inheritAccess, isInSharedFolder } from "../files/folder_access.ts";
import { RESTORED } from "../files/temp_files.ts";
import { look } from "../../base/disk/lookups.ts";
import { dateFile, linkFile, renameFile } from "../files/file_steps.ts";

/** The permissions that a restored file should have, and those of the file that it replaces. */
interface WantedAccess extends RecordedAccess {
  readonly replaced: FileAccess | undefined;
}

export const RESTORE_STEPS = [prepareTemp, writeTemp, setWantedAccess];

export async function withAttributes(
  context: FileStoreContext,
  blob: FileBlob,
  target: KeyAddress,
  { mtimeMs: mtime, mode, uid, gid, acl }: FileAttributes,
  onUnset?: (reason: string) => void,
): Promise<FileBlob> {
  const { files, tree } = context;
  const replaced = await look(() => {
    const found = mode === undefined ? undefined : tree.findFile(target.bucket, target.key, true);
    return found && files.findAccess(found.path);
  });
  const hasOwnMode = mode !== undefined &&
    (mode !== (replaced?.mode ?? applyUmask(0o666)) ||
      (gid !== undefined && gid !== replaced?.gid) || uid !== undefined || acl !== undefined ||
      (replaced === undefined && await look(() => isInSharedFolder(tree, target))));
  // The journal can record a time, but no access. A served folder needs a temp file in any case.
  const needsFile = hasOwnMode || tree.places.folders.has(target.bucket);
  if (blob.kind === "bytes" && !needsFile) return Object.assign({ mtime }, blob);
  if (!hasOwnMode) return await toTempFile(context, blob, target, mtime);
  return await toTempFile(context, blob, target, mtime, async (path) => {
    const wanted = { mode, uid, gid, acl, replaced };
    const reason = await tree.run(target.bucket, setWantedAccess, path, wanted);
    if (reason !== undefined) onUnset?.(reason);
  });
}

/** Returns what could not be set. */
function setWantedAccess(
  { files }: FileTree,
  path: string,
  { mode, uid, gid, acl, replaced }: WantedAccess,
): string | undefined {
  applyAccess(files, path, replaced);
  const owners = { uid: replaced?.uid ?? uid, gid: replaced?.gid ?? gid };
  const unset = restoreAccess(files, path, { mode, acl, ...owners });
  // Another group would give new users access to the key, which a restore never does.
  const isRegrouped = gid !== undefined && replaced !== undefined && gid !== replaced.gid;
  return isRegrouped ? `its group was ${gid} but stays ${replaced.gid}: use chgrp` : unset;
}

/** Creates the directory of a temp file, but never in the mount point of a disk that has left. */
function prepareTemp(tree: FileTree, bucket: string, temp: string): void {
  // Creating an existing directory throws internally, which costs more than a lookup.
  const folder = tree.inBatch(() => tree.statFolder(parentOf(tree.temps.path(temp))));
  if (folder?.kind === "directory") return;
  if (!tree.confirmBucket(bucket)) throw missingBucket();
  tree.temps.makeFolder(temp);
}

/** Writes a small body in one step, because asynchronous calls would cost more than the write. */
function writeTemp(
  tree: FileTree,
  target: KeyAddress,
  temp: string,
  bytes: Uint8Array,
  mtime: number,
): void {
  prepareTemp(tree, target.bucket, temp);
  inheritAccess(tree, target, temp);
  const path = tree.temps.path(temp);
  using file = tree.files.open(path, true) ?? tree.files.create(path);
  file.writeSync(bytes);
  ifOwner(() => file.setMtime(mtime));
}

/** Returns a synced temp file with the blob's bytes. `setAccess` gives it its own permissions. */
export async function toTempFile(
  { tree, temps, isStrict }: FileStoreContext,
  blob: FileBlob,
  { bucket, key }: KeyAddress,
  mtime: number,
  setAccess?: (path: string) => Promise<void>,
): Promise<Extract<FileBlob, { kind: "temp" }>> {
  const temp = temps.newName(bucket) + (setAccess ? RESTORED : "");
  await temps.create(temp, isStrict, async (path) => {
    if (blob.kind === "temp") {
      await tree.run(bucket, renameFile, temps.path(blob.temp), path);
      await tree.run(bucket, dateFile, path, mtime);
    } else if (blob.kind === "bytes") {
      // A message to a disk's worker would carry the whole buffer of a view.
      const bytes = tree.disks.isSeparate(bucket) ? new Uint8Array(blob.bytes) : blob.bytes;
      await tree.run(bucket, writeTemp, { bucket, key }, temp, bytes, mtime);
    } else throw new TypeError("the blob belongs to another version");
    await setAccess?.(path);
  });
  const lastByte = blob.kind === "bytes" ? blob.bytes.at(-1) : undefined;
  return { kind: "temp", temp, mtime, lastByte };
}

/** Implements `FolderTree.link`. The file keeps its time, because the row of `from` records it. */
export async function linkBlob(
  { files, tree, temps, journal }: FileStoreContext,
  from: KeyAddress,
  md5: string,
): Promise<FileBlob | undefined> {
  if (journal.findPending(from.bucket, from.key)) await journal.flush();
  const found = await look(() => tree.findFile(from.bucket, from.key));
  const temp = temps.newName(from.bucket);
  const path = temps.path(temp);
  await tree.run(from.bucket, prepareTemp, from.bucket, temp);
  if (found === undefined) return undefined;
  if (!await tree.run(from.bucket, linkFile, found.path, path, found.stat.size)) return undefined;
  let blob: FileBlob | undefined;
  try {
    if (await hashFile(files, path, found.stat.size) !== md5) return undefined;
    await allSettled([files.sync(path), temps.syncFolder(temp)]);
    return blob = { kind: "temp", temp, mtime: found.stat.mtimeMs };
  } catch (error) {
    if (isUnreadable(error)) return undefined;
    throw error;
  } finally {
    if (blob === undefined) await temps.discard([temp]);
  }
}
