/** Finds the keys outside an erased path whose past may hold the same files. */

import type { ScratchSet } from "../../../base/disk/scratch_set.ts";
import { followMoves } from "../format/moved_versions.ts";
import { isSelected } from "../../restore/plan/restore_contract.ts";
import type { KeyState } from "../past/key_past.ts";
import type { OpenTarget } from "../targets/destination.ts";
import { findIntactPast, listPasts, type PastStorage } from "../past/past_storage.ts";

export type Place = { readonly bucket: string; readonly path: string };

/**
 * Yields the keys of a bucket's copy from which a file was moved to the place, and those with an
 * earlier state that has one of the ETags, as after a client's own copy and deletion. Both
 * relations are stored under the old key, so this reads all records of the bucket.
 */
export async function* listRelatedKeys(
  { store, bucket }: Pick<OpenTarget, "store" | "bucket">,
  storage: PastStorage,
  place: Place,
  etags?: ScratchSet,
): AsyncGenerator<string> {
  const isErased = ({ id }: KeyState) => id !== undefined && etags?.has(etagOf(id));
  const isInPlace = (it: { bucket: string; key: string }): boolean =>
    it.bucket === place.bucket && isSelected(place.path, it.key);
  const listStates = async (key: string) => (await findIntactPast(storage, key))?.states ?? [];
  const records = { store, copy: { bucket, listStates, catalog: store.index.moves } };
  for await (const { key, states } of listPasts(storage)) {
    if (isInPlace({ bucket, key })) continue;
    let isRelated = states.slice(1).some(isErased);
    for (const [, move] of new Map(states.flatMap(({ move }) => move ? [[move.atMs, move]] : []))) {
      const first = { ...move, bucket: move.bucket ?? bucket };
      isRelated ||= (await followMoves(records, first)).keys.some(isInPlace);
    }
    if (isRelated) yield key;
  }
}

/** Returns the ETag in a result of `stateIdOf`. */
export function etagOf(stateId: string): string {
  return stateId.slice(stateId.indexOf(" ") + 1);
}
