/**
 * Deletes the parts and chunks of the uploads that will not be resumed. The caller excludes other
 * work on the upload's key.
 */

import type { Store } from "../../../store/store.ts";
import type {
  PartialChunks,
  PartialMultipart,
  PartialUpload,
  PartialUploads,
} from "../../remote/partial_uploads.ts";
import { multipartOf } from "../../remote/upload_parts.ts";
import { isSaved, recordedIdOf } from "../format/key_history.ts";
import { readAllVersions } from "../format/local_keys.ts";
import {
  endUpload,
  needsRecord,
  recordUpload,
  type UnfinishedUpload,
} from "../format/unfinished_uploads.ts";
import { pastNameOf, savedOf } from "../past/key_past.ts";
import { findPast, type PastStorage } from "../past/past_storage.ts";
import { findRemote, type OpenTarget, usePastOf } from "../targets/destination.ts";
import { addLeftUploads } from "../targets/left_uploads.ts";

/** Returns whether the server still has the version that was being uploaded. */
export async function isResumable(
  store: Store<unknown>,
  bucket: string,
  { key, modifiedMs }: PartialUpload,
): Promise<boolean> {
  return (await readAllVersions(store, { bucket, key })).values()
    .some(({ kind, info }) => kind === "object" && info.modifiedMs === modifiedMs);
}

/** Forgets the upload, unless it throws. Returns false if the content could not be deleted. */
export async function discardUpload(
  open: OpenTarget,
  uploads: PartialUploads,
  upload: PartialUpload,
): Promise<boolean> {
  const isDeleted = upload.kind === "parts"
    ? await abortParts(open, upload)
    : await usePastOf(open.destination, (storage) => discardWithRecord(storage, uploads, upload));
  if (!isDeleted && upload.kind === "parts") await addLeftUploads(open, [upload]);
  uploads.remove(upload.id);
  return isDeleted === true;
}

/** Returns false if the target refuses. */
async function abortParts(open: OpenTarget, upload: PartialMultipart): Promise<boolean> {
  const remote = await findRemote(open);
  return remote !== undefined && await multipartOf(remote, upload).abort();
}

/**
 * Deletes the chunks, and leaves a record of their key for `erase` wherever they may remain. The
 * record is deleted only if they were, and a versioned target then retains both. Throws if the
 * target refuses the record.
 */
async function discardWithRecord(
  storage: PastStorage,
  uploads: PartialUploads,
  upload: PartialChunks,
): Promise<boolean> {
  const { folder } = storage;
  const { id, key, size } = upload;
  if (folder === undefined) return false;
  // The first chunk is sent alone, and may have arrived although its response did not.
  const [first] = folder.chunksById(id, size);
  if (upload.sent !== undefined || (first && await folder.place.root.head(first.key))) {
    // After the deletion, only this field shows a retry that a record is due.
    upload.sent = { count: 0, digest: "" };
    await uploads.save();
  }
  // The deletion comes first, because it may make room for the record.
  const areDeleted = await discardChunks(storage, upload);
  if (!needsRecord(folder, size)) {
    if (upload.sent === undefined) return true;
    await recordUpload(folder, { id, key, size });
  }
  if (areDeleted) await endUpload(folder, id);
  return areDeleted;
}

/** Spares the chunks that are in use. Returns false if unused ones may remain. */
export async function discardChunks(
  storage: PastStorage,
  upload: UnfinishedUpload,
): Promise<boolean> {
  const use = await findUse(storage, upload);
  if (use !== "unused") return use === "used";
  return await storage.folder?.deleteChunks(upload) === true;
}

/**
 * Returns whether the key's history or its past names the chunks. "unsaved" means that they name
 * the version without chunks, which a restore still tries if the ordinary copy was replaced.
 */
export async function findUse(
  storage: PastStorage,
  { id, key }: Pick<UnfinishedUpload, "id" | "key">,
): Promise<"used" | "unsaved" | "unused" | "unknown"> {
  const history = await storage.folder?.find(key);
  const past = await findPast(storage, pastNameOf(key));
  if (history === "damaged" || past === "damaged") return "unknown";
  const named = [...history?.versions ?? [], ...savedOf(past?.states ?? []).values()]
    .filter((version) => recordedIdOf(version) === id);
  if (named.length === 0) return "unused";
  return named.some(isSaved) ? "used" : "unsaved";
}
