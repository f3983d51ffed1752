/** The steps of erasing from a full target, which accepts deletions but no record of them. */

import { isTargetFull } from "../../remote/remote_error.ts";
import { isSelected } from "../../restore/plan/restore_contract.ts";
import { stateIdOf } from "../past/key_past.ts";
import type { PastStorage } from "../past/past_storage.ts";
import { readQueue } from "../sync/lost_copies.ts";
import { type OpenTarget, usePastOf } from "../targets/destination.ts";
import { loadProgress } from "../targets/progress.ts";

/**
 * Deletes all content of a key of which the server has no object. Returns false if its history
 * remains and needs an update, because the key has a delete marker or the target keeps its copy.
 */
export async function deleteUnrecorded(
  { store, bucket }: OpenTarget,
  storage: PastStorage,
  key: string,
): Promise<boolean> {
  const { folder } = storage;
  for (const version of await folder?.listSaved(key) ?? []) await folder?.deleteContent(version);
  const isDeleted = await storage.purge(key, {
    deletesCopy: true,
    isExpired: () => true,
    used: new Map(),
  })
    .catch((error) => isTargetFull(error) || Promise.reject(error));
  if (!isDeleted || await store.index.find({ bucket, key }) !== undefined) return false;
  await folder?.delete(key);
  return true;
}

/** Yields the existing files of which an encrypted copy still has replaced content as current. */
export async function* listUnsent(
  { store, bucket, target, destination }: OpenTarget,
  path: string,
): AsyncGenerator<string> {
  const { failures } = await loadProgress(store, bucket, target);
  const queued = (await readQueue(store, bucket, target)).keys();
  for (const key of new Set([...queued, ...failures.map((it) => it.key)])) {
    const present = isSelected(path, key) ? await store.index.find({ bucket, key }) : undefined;
    if (present?.kind !== "object") continue;
    const copied = await usePastOf(
      destination,
      async (storage) =>
        storage.folder?.isSealed ? (await storage.findKey(key)).current : undefined,
    );
    if (copied && copied.id !== stateIdOf(present.info)) yield key;
  }
}
