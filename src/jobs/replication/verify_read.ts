/** Runs one step of `zs3 replication verify --read`, which is a restore drill of every object. */

import { allObjects } from "../../store/all_versions.ts";
import { compareUtf8, isKey } from "../../store/names.ts";
import { commonPrefix, findRule } from "../../store/rules/replication_targets.ts";
import { DRILL_OBJECTS_MAX } from "./drill.ts";
import { changeProof, proofNameOf } from "./proof.ts";
import { proveCopies, type ProvedTarget } from "./prove_copies.ts";
import { type VerifiedBatch, verifyBatch } from "./verify_batch.ts";

/** The state of a run, which is the first character of its positions. It only increases. */
const [NOTHING_VERIFIED, VERIFIED, FAILED] = [0, 1, 2];
/** The differences that are not faults of a copy. Status reports the last two by themselves. */
const OTHER_KINDS = ["extra", "newer", "uncopyable"];

/** Works like `verifyBatch`, but also reads the copies back and records the result in the proof. */
export async function verifyReadBatch(
  proved: ProvedTarget,
  position = "",
): Promise<VerifiedBatch> {
  const { store, bucket, target } = proved;
  const batch = await verifyAndRead(proved, position.slice(1) || undefined);
  const failures = batch.differences.filter(({ kind }) => !OTHER_KINDS.includes(kind))
    .map(({ key, reason }) => ({ bucket, key, reason }));
  const found = failures.length > 0 ? FAILED : batch.verified > 0 ? VERIFIED : NOTHING_VERIFIED;
  const state = Math.max(Number(position[0]) || NOTHING_VERIFIED, found);
  if (found === FAILED || (batch.next === undefined && state !== FAILED)) {
    await changeProof(store, proofNameOf(bucket, target), (proof) => {
      const others = (proof.failures ?? []).filter((failure) => failure.bucket !== bucket);
      return {
        failures: [...others, ...failures.slice(0, DRILL_OBJECTS_MAX)],
        ...(state === VERIFIED && others.length === 0 && { provedMs: Date.now() }),
      };
    });
  }
  return { ...batch, next: batch.next === undefined ? undefined : state + batch.next };
}

/** Replaces the verdicts of one batch with those of reading its copies back. */
async function verifyAndRead(
  proved: ProvedTarget,
  after: string | undefined,
): Promise<VerifiedBatch> {
  const { store, bucket, target, destination } = proved;
  const batch = await verifyBatch(bucket, target, destination, after);
  const last = batch.next;
  // The other batches list the keys that only the target has.
  if (last === undefined || !isKey(last)) return batch;
  const final = batch.differences.filter(({ kind }) => kind !== "missing" && kind !== "different");
  const skipped = new Set(final.map(({ key }) => key));
  const keys: string[] = [];
  for await (const { key } of allObjects(store, bucket, { prefix: commonPrefix(target), after })) {
    if (compareUtf8(key, last) > 0) break;
    if (findRule(target, key) !== undefined && !skipped.has(key)) keys.push(key);
  }
  const read = await proveCopies(proved, keys);
  // An intact copy still differs from an original that is damaged.
  const judged = new Set([...read.differences, ...read.unverified].map(({ key }) => key));
  const kept = batch.differences.filter(({ key, kind }) =>
    kind === "different" && !judged.has(key)
  );
  return {
    ...batch,
    ...read,
    differences: [...final, ...kept, ...read.differences].sort((a, b) => compareUtf8(a.key, b.key)),
    verified: Math.max(0, read.verified - kept.length),
    compared: read.compared + final.length,
  };
}
