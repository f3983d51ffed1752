/**
 * Records the large uploads to an encrypted copy until a history names their chunks. Unlike the
 * target's progress, which lists all uploads, such a record survives the loss of the server. Any
 * other upload of chunks gets its record when it is discarded.
 */

import { storedBytesOf } from "../../../store/etag_hash.ts";
import { REMOTE_PART_BYTES } from "../../remote/source_bytes.ts";
import type { HistoryFolder } from "./history_folder.ts";
import { recordedIdOf, type RecordedObject } from "./key_history.ts";
import {
  decodeDocument,
  deleteBytes,
  encodeDocument,
  findBytes,
  putBytes,
} from "./reserved_objects.ts";

export const UPLOADS = "uploads/";
/** The number of records that one sweep may read without being able to delete them. */
const REMAINING_MAX = 8;

export interface UnfinishedUpload {
  /** The `recordedIdOf` the version. */
  readonly id: string;
  readonly key: string;
  /** The number of stored bytes. */
  readonly size: number;
}

/** A record costs two requests, so it starts at the size at which a plain copy spends two too. */
export function needsRecord({ isSealed }: HistoryFolder, size: number): boolean {
  return isSealed && size > REMOTE_PART_BYTES;
}

/** Returns whether it has recorded the upload. */
export async function beginUpload(
  folder: HistoryFolder,
  version: RecordedObject,
): Promise<boolean> {
  const { size } = storedBytesOf(version.info);
  if (!needsRecord(folder, size)) return false;
  await recordUpload(folder, { id: recordedIdOf(version), key: version.info.key, size });
  return true;
}

export async function recordUpload(
  { place: { root, path } }: Pick<HistoryFolder, "place">,
  upload: UnfinishedUpload,
): Promise<void> {
  await putBytes(root, path + UPLOADS + upload.id, encodeDocument(upload));
}

/** Returns whether the target has allowed the deletion of the record. */
export function endUpload(
  { place: { root, path } }: Pick<HistoryFolder, "place">,
  id: string,
): Promise<boolean> {
  return deleteBytes(root, path + UPLOADS + id);
}

/** Yields the intact records. */
export async function* listUploads(
  { place: { root, path } }: Pick<HistoryFolder, "place">,
): AsyncGenerator<UnfinishedUpload> {
  for await (const { key } of root.list(path + UPLOADS)) {
    const bytes = await findBytes(root, key);
    const upload = bytes && decodeDocument<UnfinishedUpload>(bytes);
    if (upload !== undefined) yield upload;
  }
}

/**
 * Deletes the records for which `release` returns true. A target that refuses deletions has a
 * record of every large upload, so the sweep ends after a few that remain. It starts at a random
 * record, so that locked ones do not hide the others.
 */
export async function sweepUploads(
  folder: Pick<HistoryFolder, "place">,
  release: (upload: UnfinishedUpload) => Promise<boolean>,
): Promise<void> {
  const { root, path } = folder.place;
  const keys = await Array.fromAsync(root.list(path + UPLOADS), ({ key }) => key);
  const start = Math.floor(Math.random() * keys.length);
  let remaining = 0;
  for (const key of keys.slice(start).concat(keys.slice(0, start))) {
    const bytes = await findBytes(root, key);
    const upload = bytes && decodeDocument<UnfinishedUpload>(bytes);
    if (upload !== undefined && await release(upload) && await endUpload(folder, upload.id)) {
      continue;
    }
    if (++remaining === REMAINING_MAX) return;
  }
}
