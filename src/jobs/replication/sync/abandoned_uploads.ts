/**
 * Deletes the parts and chunks of the uploads that will not be resumed. The caller excludes other
 * work on the upload's key.
 */

import type { Store } from "../../../store/store.ts";
import type { PartialChunks, PartialUpload, PartialUploads } from "../../remote/partial_uploads.ts";
import { multipartOf } from "../../remote/upload_parts.ts";
import type { HistoryFolder } from "../format/history_folder.ts";
import { recordedIdOf } from "../format/key_history.ts";
import { readAllVersions } from "../format/local_keys.ts";
import { CHUNK_BYTES } from "../format/send_chunks.ts";
import {
  endUpload,
  needsRecord,
  recordUpload,
  type UnfinishedUpload,
} from "../format/unfinished_uploads.ts";
import { pastNameOf, savedOf } from "../past/key_past.ts";
import { findPast, type PastStorage } from "../past/past_storage.ts";
import { findRemote, type OpenTarget } from "../targets/destination.ts";

/** Returns whether the server still has the version that was being uploaded. */
export async function isResumable(
  store: Store<unknown>,
  bucket: string,
  { key, modifiedMs }: PartialUpload,
): Promise<boolean> {
  return (await readAllVersions(store, { bucket, key })).values()
    .some(({ kind, info }) => kind === "object" && info.modifiedMs === modifiedMs);
}

/** Forgets the upload, unless the target is down. Returns false if its content remains there. */
export async function discardUpload(
  open: OpenTarget,
  uploads: PartialUploads,
  upload: PartialUpload,
): Promise<boolean> {
  const remote = await findRemote(open);
  const isDeleted = upload.kind === "parts"
    ? remote && await multipartOf(remote, upload).abort()
    : await open.destination.usePast?.(async (storage) => {
      const { folder } = storage;
      if (!await discardChunks(storage, upload)) return false;
      if (folder?.isSealed) await hideRecord(folder, upload);
      return true;
    });
  uploads.remove(upload.id);
  return isDeleted === true;
}

/**
 * Deletes the upload's record. A versioned target retains it together with the deleted chunks, and
 * `erase` has no other way to find their key. A small upload therefore gets its record now.
 */
async function hideRecord(folder: HistoryFolder, upload: PartialChunks): Promise<void> {
  const { id, key, size, sent } = upload;
  if (!needsRecord(folder, size)) {
    if (sent === undefined && size <= CHUNK_BYTES) return;
    // A target that refuses writes must not make the list of uploads grow without bound.
    await recordUpload(folder, { id, key, size }).catch(() => {});
  }
  await endUpload(folder, id);
}

/** Spares the chunks that are in use. Returns false if unused ones may remain. */
export async function discardChunks(
  storage: PastStorage,
  upload: UnfinishedUpload,
): Promise<boolean> {
  const use = await findUse(storage, upload);
  if (use !== "unused") return use === "used";
  return await storage.folder?.deleteChunks(upload.id, upload.size) === true;
}

/** Returns whether the key's history or its past names the chunks. */
export async function findUse(
  storage: PastStorage,
  { id, key }: UnfinishedUpload,
): Promise<"used" | "unused" | "unknown"> {
  const history = await storage.folder?.find(key);
  const past = await findPast(storage, pastNameOf(key));
  if (history === "damaged" || past === "damaged") return "unknown";
  const isUsed = history?.versions.map(recordedIdOf).includes(id) ||
    savedOf(past?.states ?? []).has(id);
  return isUsed ? "used" : "unused";
}
