/** Stores when a target was last checked, and with which result, in the system bucket. */

import { isDiskFull } from "../../../base/disk/files.ts";
import { ignoreCodes } from "../../../base/errors.ts";
import { HOUR_MS } from "../../../base/quantities.ts";
import type { KeyAddress, ObjectStore } from "../../../store/object_store.ts";
import {
  isActive,
  type ReplicationTarget,
  targetsOf,
} from "../../../store/rules/replication_targets.ts";
import {
  changeSystemRecord,
  deleteSystemRecord,
  findRebuildable,
} from "../../../jobs/system_record.ts";
import type { CheckKind, CheckReport, Verdict } from "./check.ts";
import type { BucketTarget } from "./destination.ts";

/** Times are absent until the event has happened. */
export interface Proof {
  /** The start of the last drill, even if it was interrupted. */
  readonly startedMs?: number | undefined;
  /** The end of the last drill that reached a result. */
  readonly drilledMs?: number | undefined;
  /** The end of the last drill or `verify --read` that passed, unless a check has failed since. */
  readonly provedMs?: number | undefined;
  /** The last check of each bucket. */
  readonly checks?: readonly Check[];
  /** The buckets that `verify --read` has read back since it last proved the whole target. */
  readonly passed?: readonly PassedBucket[];
  /** Whether the last `verify` could not read the users and settings back. */
  readonly hasStateFault?: boolean;
  /** The first copies that could not be restored, until they are read back successfully. */
  readonly failures?: readonly UnrestorableCopy[];
  /** The copies that a restore could not read. They make a drill due, which reads them first. */
  readonly suspects?: readonly UnrestorableCopy[];
  /** The first copies that another writer has replaced, which each drill reads first. */
  readonly replaced?: readonly UnrestorableCopy[];
  /** The gaps of the last drill, or the reason why it reached no result. */
  readonly note?: string | undefined;
}

interface Check extends Verdict {
  readonly bucket: string;
  /** The `addedMs` of the target that was checked. */
  readonly addedMs: number;
  readonly kind: CheckKind;
  readonly timeMs: number;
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

const REASON_CHARS_MAX = 500;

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
export function proofSince(proof: Proof, addedMs: number, nowMs: number): Proof {
  // A target that was added under a clock that was ahead would otherwise never have a proof.
  const sinceMs = addedMs > nowMs + HOUR_MS ? 0 : addedMs;
  const [startedMs, drilledMs, provedMs] = [proof.startedMs, proof.drilledMs, proof.provedMs]
    .map((ms) => ms !== undefined && ms >= sinceMs ? ms : undefined);
  return { ...proof, startedMs, drilledMs, provedMs };
}

/** Makes the verdict the last check of these targets. A failed check withdraws the proof. */
export function addChecks(
  proof: Proof,
  places: readonly BucketTarget[],
  kind: CheckKind,
  { result, reason }: Verdict,
  timeMs = Date.now(),
): Proof {
  const shared = { kind, result, reason: reason?.slice(0, REASON_CHARS_MAX), timeMs };
  const added = places.map(({ bucket, target: { addedMs } }) => ({ ...shared, bucket, addedMs }));
  const buckets = new Set(places.map(({ bucket }) => bucket));
  const checks = [...proof.checks?.filter((it) => !buckets.has(it.bucket)) ?? [], ...added];
  return { ...proof, checks, ...(result === "failed" && { provedMs: undefined, passed: [] }) };
}

/** Returns the last check since the target was added. */
export function findLastCheck(proof: Proof, { bucket, target }: BucketTarget): CheckReport | null {
  const own = proof.checks?.find((it) => it.bucket === bucket);
  if (own?.addedMs === target.addedMs) {
    const { kind, result, reason, timeMs } = own;
    return { at: new Date(timeMs).toISOString(), kind, result, reason };
  }
  // Release 1.0.0-rc.4 stored only the time of the proof.
  const { provedMs } = proofSince(proof, target.addedMs, Date.now());
  if (provedMs === undefined || proof.hasStateFault || proof.failures?.length) return null;
  const kind = provedMs - (proof.drilledMs ?? 0) < 1_000 ? "drill" : "read";
  return { at: new Date(provedMs).toISOString(), kind, result: "passed" };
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

/** Works like `changeProof`, but a check must still work on a server that cannot write. */
export function saveProof(
  store: ObjectStore,
  name: string,
  edit: (proof: Proof) => Proof,
): Promise<void> {
  return changeProof(store, name, edit).catch(ignoreCodes("ServiceUnavailable")).catch((error) => {
    if (!isDiskFull(error)) throw error;
  });
}

/** Stores the result of a check of these targets. `fields` are further changes of their proofs. */
export async function recordCheck(
  store: ObjectStore,
  places: readonly BucketTarget[],
  kind: CheckKind,
  verdict: Verdict,
  fields: Proof = {},
): Promise<void> {
  for (const [name, own] of Map.groupBy(places, (it) => proofNameOf(it.bucket, it.target))) {
    await saveProof(
      store,
      name,
      (proof) => ({ ...addChecks(proof, own, kind, verdict), ...fields }),
    );
  }
}

/** Allows these targets to be proved again, because their users and settings were read back. */
export async function clearStateFault(
  store: ObjectStore,
  places: readonly BucketTarget[],
): Promise<void> {
  for (const name of new Set(places.map((it) => proofNameOf(it.bucket, it.target)))) {
    if (!(await loadProof(store, name)).hasStateFault) continue;
    await saveProof(store, name, () => ({ hasStateFault: false }));
  }
}

/** Returns the active targets of all buckets that `isChosen` selects. */
export async function listPlaces(
  store: ObjectStore,
  isChosen: (place: BucketTarget) => boolean,
): Promise<BucketTarget[]> {
  return (await store.listBuckets()).flatMap(({ name: bucket, settings }) =>
    targetsOf(settings).filter(isActive).map((target) => ({ bucket, target }))
  ).filter(isChosen);
}

export async function deleteProof(store: ObjectStore, name: string): Promise<void> {
  await deleteSystemRecord(store, keyOf(name));
}

function keyOf(name: string): string {
  return `replication/${name}.proof`;
}
