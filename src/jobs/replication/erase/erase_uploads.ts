/** Erases what interrupted uploads have left on a target, which no history or past names. */

import type { VersionEraser } from "../../remote/erase_versions.ts";
import { type PartialUpload, PartialUploads } from "../../remote/partial_uploads.ts";
import { readRecorded } from "../format/history_writer.ts";
import { recordedIdOf } from "../format/key_history.ts";
import { listUploads } from "../format/unfinished_uploads.ts";
import type { PastStorage } from "../past/past_storage.ts";
import type { RemotePast } from "../server/remote_past.ts";
import { discardUpload, findUse, isResumable } from "../sync/abandoned_uploads.ts";
import type { OpenTarget } from "../targets/destination.ts";
import { listHiddenUploads } from "./erase_sealed.ts";

/** Adds the uploads that only an encrypted copy has recorded, such as those of a lost server. */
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
  { store, bucket }: OpenTarget,
  storage: PastStorage | undefined,
  upload: PartialUpload,
): Promise<boolean> {
  if (upload.kind === "parts" || !storage) return !await isResumable(store, bucket, upload);
  const existing = await readRecorded(store, { bucket, key: upload.key });
  return !existing.map(recordedIdOf).includes(upload.id) &&
    await findUse(storage, upload) !== "used";
}

/** Also deletes the versions that the target retains. Returns false if any content remains. */
export async function eraseUpload(
  open: OpenTarget & {
    readonly storage: PastStorage | undefined;
    readonly versions: VersionEraser;
  },
  upload: PartialUpload,
  uploads: PartialUploads = new PartialUploads({}),
): Promise<boolean> {
  const [{ folder } = {}, { versions }] = [open.storage, open];
  if (!await discardUpload(open, uploads, upload)) return false;
  if (upload.kind === "parts" || folder === undefined || !versions.isVersioned) return true;
  for (const { key } of folder.chunksById(upload.id, upload.size)) {
    const erasure = { isNeeded: false, isDryRun: false };
    if ((await versions.erase(folder.place.root, key, erasure)).isPreserved) return false;
  }
  return true;
}
