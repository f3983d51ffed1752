/** Erases what interrupted uploads have left on a target, which no history or past names. */

import type { VersionEraser } from "../../remote/erase_versions.ts";
import type { PartialUpload } from "../../remote/partial_uploads.ts";
import { multipartOf } from "../../remote/upload_parts.ts";
import { readRecorded } from "../format/history_writer.ts";
import { recordedIdOf } from "../format/key_history.ts";
import { decodeDocument } from "../format/reserved_objects.ts";
import {
  endUpload,
  listUploads,
  type UnfinishedUpload,
  UPLOADS,
} from "../format/unfinished_uploads.ts";
import type { PastStorage } from "../past/past_storage.ts";
import type { RemotePast } from "../server/remote_past.ts";
import { findUse, isResumable } from "../sync/abandoned_uploads.ts";
import { findRemote, type OpenTarget } from "../targets/destination.ts";
import { readEarlier } from "./erase_sealed.ts";

interface UploadPlace {
  /** The target, or undefined if the bucket is deleted. */
  readonly open: OpenTarget | undefined;
  readonly storage: PastStorage | undefined;
}

/** Adds the uploads that only the target has recorded: discarded ones, and a lost server's. */
export async function listPartial(
  known: readonly PartialUpload[],
  storage: RemotePast,
  versions: VersionEraser,
  prefix: string,
): Promise<PartialUpload[]> {
  const all = new Map(known.map((upload) => [upload.id, upload]));
  const recorded = await Array.fromAsync(listUploads(storage.folder));
  const hidden = await Array.fromAsync(listHiddenUploads(storage, versions, prefix));
  for (const upload of [...recorded, ...hidden]) {
    all.getOrInsert(upload.id, { ...upload, kind: "chunks", modifiedMs: 0 });
  }
  return [...all.values()];
}

/** Returns whether neither the server nor a record of the copy has the uploaded version. */
export async function isAbandoned(
  { open, storage }: UploadPlace,
  upload: PartialUpload,
): Promise<boolean> {
  if (upload.kind === "parts" || !storage) {
    return !open || !await isResumable(open.store, open.bucket, upload);
  }
  const existing = open && await readRecorded(open.store, { bucket: open.bucket, key: upload.key });
  return !existing?.map(recordedIdOf).includes(upload.id) &&
    await findUse(storage, upload) !== "used";
}

/**
 * Deletes an abandoned upload, and the versions that the target retains of it. Writes nothing, so
 * it works on a full target. Returns false if any content remains.
 */
export async function eraseUpload(
  { open, storage }: UploadPlace,
  versions: VersionEraser,
  upload: PartialUpload,
): Promise<boolean> {
  if (upload.kind === "parts") {
    const remote = open ? await findRemote(open) : storage?.ordinary;
    return remote !== undefined && await multipartOf(remote, upload).abort();
  }
  if (!storage?.folder || await findUse(storage, upload) === "unknown") return false;
  const folder = storage.folder;
  const { id, size } = upload;
  if (!await folder.deleteChunks(upload)) return false;
  for (const { key } of versions.isVersioned ? folder.chunksById(id, size) : []) {
    const erasure = { isNeeded: false, isDryRun: false };
    if ((await versions.erase(folder.place.root, key, erasure)).isPreserved) return false;
  }
  await endUpload(folder, id);
  return true;
}

/** Yields the recorded uploads that never finished, and whose chunks delete markers only hide. */
async function* listHiddenUploads(
  storage: RemotePast,
  versions: VersionEraser,
  prefix: string,
): AsyncGenerator<UnfinishedUpload> {
  const { folder, folder: { place: { root, path } } } = storage;
  const records = new Set(await Array.fromAsync(versions.listHidden(root, path + UPLOADS)));
  if (records.size === 0) return;
  // Every finished upload has a hidden record too, so only those with hidden chunks are read.
  for await (const chunk of versions.listHidden(root, `${path}versions/`)) {
    const name = path + UPLOADS + /(\w+)\.\d+$/.exec(chunk)?.[1];
    if (!records.delete(name)) continue;
    const [bytes] = await Array.fromAsync(versions.readNoncurrent(root, name));
    const upload = bytes && decodeDocument<UnfinishedUpload>(bytes);
    if (!upload?.key.startsWith(prefix)) continue;
    // `eraseEarlierHistories` erases and counts the finished uploads of an encrypted copy.
    const history = path + folder.nameOf(upload.key);
    const earlier = folder.isSealed ? await readEarlier(storage, versions, history) : [];
    if (!earlier.some((it) => it.versions.map(recordedIdOf).includes(upload.id))) yield upload;
  }
}
