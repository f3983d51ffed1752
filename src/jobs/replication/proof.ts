/** Stores when a target was last read back, and with which result, in the system bucket. */

import { SYSTEM_BUCKET } from "../../store/names.ts";
import type { ObjectStore, Target } from "../../store/object_store.ts";
import type { ReplicationTarget } from "../../store/rules/replication_targets.ts";
import { deleteStored, findStored, putStored, retryConflicts } from "./stored_state.ts";

/** Times are absent until the event has happened. */
export interface Proof {
  /** The start of the last drill, even if it was interrupted. */
  readonly startedMs?: number;
  /** The end of the last drill that reached a result. */
  readonly drilledMs?: number;
  /** The end of the last drill or `verify --read` that verified objects and found no failure. */
  readonly provedMs?: number;
  /** The first copies that could not be restored, until they are read back successfully. */
  readonly failures?: readonly UnrestorableCopy[];
  /** The gaps of the last drill, or the reason why it reached no result. */
  readonly note?: string | undefined;
}

export interface UnrestorableCopy {
  readonly bucket: string;
  readonly key: string;
  readonly reason: string;
}

/** Returns the name of a target's proof. All buckets of a server-wide target share one. */
export function proofNameOf(
  bucket: string,
  { id, serverTargetId }: Pick<ReplicationTarget, "id" | "serverTargetId">,
): string {
  return serverTargetId ?? `${bucket}.${id}`;
}

export async function loadProof(store: ObjectStore, name: string): Promise<Proof> {
  return await findStored<Proof>(store, placeOf(name)) ?? {};
}

/** Changes some fields atomically. `edit` may be called more than once. */
export function changeProof(
  store: ObjectStore,
  name: string,
  edit: (proof: Proof) => Proof,
): Promise<void> {
  return retryConflicts(() =>
    putStored(store, placeOf(name), async () => {
      const proof = await loadProof(store, name);
      return JSON.stringify({ ...proof, ...edit(proof) });
    })
  );
}

export async function deleteProof(store: ObjectStore, name: string): Promise<void> {
  await deleteStored(store, placeOf(name));
}

function placeOf(name: string): Target {
  return { bucket: SYSTEM_BUCKET, key: `replication/${name}.proof` };
}
