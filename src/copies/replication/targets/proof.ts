/** Stores when a target was last read back, and with which result, in the system bucket. */

import type { KeyAddress, ObjectStore } from "../../../store/object_store.ts";
import type { ReplicationTarget } from "../../../store/rules/replication_targets.ts";
import {
  changeSystemRecord,
  deleteSystemRecord,
  findRebuildable,
} from "../../../jobs/system_record.ts";

/** Times are absent until the event has happened. */
export interface Proof {
  /** The start of the last drill, even if it was interrupted. */
  readonly startedMs?: number | undefined;
  /** The end of the last drill that reached a result. */
  readonly drilledMs?: number | undefined;
  /** The end of the last drill or `verify --read` that verified everything that it examined. */
  readonly provedMs?: number | undefined;
  /** The buckets that `verify --read` has read back since it last proved the whole target. */
  readonly passed?: readonly PassedBucket[];
  /** Whether the last `verify` could not read the users and settings back. */
  readonly hasStateFault?: boolean;
  /** The first copies that could not be restored, until they are read back successfully. */
  readonly failures?: readonly UnrestorableCopy[];
  /** The copies that a restore could not read. They make a drill due, which reads them first. */
  readonly suspects?: readonly UnrestorableCopy[];
  /** The gaps of the last drill, or the reason why it reached no result. */
  readonly note?: string | undefined;
}

export interface PassedBucket {
  readonly bucket: string;
  readonly timeMs: number;
  /** Whether the bucket had any object to verify. */
  readonly hasObjects: boolean;
}

export interface UnrestorableCopy extends KeyAddress {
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
  return (await findRebuildable<Proof>(store, keyOf(name)))?.value ?? {};
}

/** Omits the times before a target was last added, because it may have been another disk then. */
export function proofSince(proof: Proof, addedMs: number): Proof {
  const [startedMs, drilledMs, provedMs] = [proof.startedMs, proof.drilledMs, proof.provedMs]
    .map((ms) => ms !== undefined && ms >= addedMs ? ms : undefined);
  return { ...proof, startedMs, drilledMs, provedMs };
}

/**
 * Returns the changes to a proof after one bucket has passed. The target is proved only when all
 * of its `buckets` have passed, and then as of the earliest of them.
 */
export function addPassed(proof: Proof, bucket: PassedBucket, buckets: readonly string[]): Proof {
  const passed = [...proof.passed ?? []].filter((it) => it.bucket !== bucket.bucket).concat(bucket)
    .filter((it) => buckets.includes(it.bucket));
  const isProved = passed.length === buckets.length && passed.some((it) => it.hasObjects) &&
    !proof.failures?.length && !proof.hasStateFault;
  if (!isProved) return { passed };
  const earliestMs = Math.min(...passed.map(({ timeMs }) => timeMs));
  return {
    passed: [],
    provedMs: Math.max(earliestMs, Math.min(proof.provedMs ?? 0, bucket.timeMs)),
  };
}

/** Changes some fields atomically. `edit` may be called more than once. */
export function changeProof(
  store: ObjectStore,
  name: string,
  edit: (proof: Proof) => Proof,
): Promise<void> {
  const merge = (proof: Proof = {}): Proof => ({ ...proof, ...edit(proof) });
  return changeSystemRecord(store, keyOf(name), merge, findRebuildable);
}

/** Writes only a change, so that a comparison works on a full disk. */
export async function noteStateFault(
  store: ObjectStore,
  name: string,
  hasStateFault: boolean,
): Promise<void> {
  if (((await loadProof(store, name)).hasStateFault ?? false) === hasStateFault) return;
  await changeProof(store, name, () => ({ hasStateFault }));
}

export async function deleteProof(store: ObjectStore, name: string): Promise<void> {
  await deleteSystemRecord(store, keyOf(name));
}

function keyOf(name: string): string {
  return `replication/${name}.proof`;
}
