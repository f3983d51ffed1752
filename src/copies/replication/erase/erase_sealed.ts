/**
 * Erases the earlier histories that the target of an encrypted copy retains. They carry small
 * content themselves, and are the only record of the chunks that delete markers hide.
 */

import type { ErasedVersions, VersionEraser } from "../../remote/erase_versions.ts";
import { isSaved, type KeyHistory, recordedIdOf } from "../format/key_history.ts";
import { listRevisions } from "../format/revisions.ts";
import { decodeSealedHistory, findNamedKey, sealedPrefixOf } from "../format/sealed_history.ts";
import { savedOf } from "../past/key_past.ts";
import { findIntactPast } from "../past/past_storage.ts";
import type { RemotePast } from "../server/remote_past.ts";

/** Yields the keys below a prefix whose history a delete marker hides. */
export async function* listHiddenHistories(
  storage: RemotePast,
  versions: VersionEraser,
  prefix: string,
): AsyncGenerator<string> {
  const { root, path } = storage.folder.place;
  for await (const name of versions.listHidden(root, path + sealedPrefixOf(prefix))) {
    const key = findNamedKey(name.slice(path.length)) ??
      (await readEarlier(storage, versions, name))[0]?.key;
    if (key !== undefined) yield key;
  }
}

/** Counts only the content that neither the present history nor the past has. */
export async function eraseEarlierHistories(
  storage: RemotePast,
  versions: VersionEraser,
  key: string,
  isDryRun: boolean,
): Promise<ErasedVersions> {
  const { folder, folder: { place: { root, path } } } = storage;
  const name = path + folder.nameOf(key);
  const present = await folder.find(key);
  if (present === "damaged") throw new Error("its history is damaged");
  const earlier = (await readEarlier(storage, versions, name)).flatMap((it) => it.versions);
  const unused = new Map(earlier.filter(isSaved).map((it) => [recordedIdOf(it), it]));
  const inPast = savedOf((await findIntactPast(storage, key))?.states ?? []);
  for (const id of [...inPast.keys(), ...present?.versions.map(recordedIdOf) ?? []]) {
    unused.delete(id);
  }
  const bytes = unused.values().reduce((sum, { info }) => sum + info.size, 0);
  const size = { objects: unused.size, bytes };
  if (isDryRun) return { ...size, isPreserved: false };
  // A history that a bucket lock has kept from being replaced stays next to its revisions.
  let isPreserved = (await listRevisions(root, name)).length > 0;
  for (const chunk of unused.values().flatMap((it) => folder.listChunks(it))) {
    const erased = await versions.erase(root, chunk, { isNeeded: false, isDryRun });
    isPreserved ||= erased.isPreserved;
  }
  // The histories go last, because a later attempt needs them to find the chunks.
  const isNeeded = present !== undefined;
  isPreserved ||= (await versions.erase(root, name, { isNeeded, isDryRun })).isPreserved;
  return { ...size, isPreserved };
}

export async function readEarlier(
  { folder }: RemotePast,
  versions: VersionEraser,
  name: string,
): Promise<KeyHistory[]> {
  const decode = (bytes: Uint8Array) => decodeSealedHistory<KeyHistory>(bytes).document ?? [];
  return (await Array.fromAsync(versions.readNoncurrent(folder.place.root, name), decode)).flat();
}
