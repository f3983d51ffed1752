/** Runs one step of `zs3 replication verify --read`, which is a restore drill of every object. */

import { compareUtf8, isKey } from "../../store/names.ts";
import type { Difference } from "../remote/compare_bucket.ts";
import { DRILL_OBJECTS_MAX } from "./drill.ts";
import { changeProof, proofNameOf } from "./proof.ts";
import { listCopiedKeys, proveCopies, type ProvedTarget } from "./prove_copies.ts";
import { type VerifiedBatch, verifyBatch } from "./verify_batch.ts";

/** The state of a run, which is the first character of its positions. It only increases. */
const [NOTHING_VERIFIED, VERIFIED, FAILED] = [0, 1, 2];

/** Works like `verifyBatch`, but also reads the copies back and records the result in the proof. */
export async function verifyReadBatch(
  proved: ProvedTarget,
  position = "",
): Promise<VerifiedBatch> {
  const { store, bucket, target } = proved;
  const { faults, ...batch } = await verifyAndRead(proved, position.slice(1) || undefined);
  const failures = faults.map(({ key, reason }) => ({ bucket, key, reason }));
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

/**
 * Replaces the verdicts of one batch with those of reading its copies back. `faults` are the
 * differences that keep a copy from being restored, which a change that is still queued does not.
 */
async function verifyAndRead(
  proved: ProvedTarget,
  after: string | undefined,
): Promise<VerifiedBatch & { readonly faults: readonly Difference[] }> {
  const { bucket, target, destination } = proved;
  const batch = await verifyBatch(bucket, target, destination, after);
  const last = batch.next;
  // The other batches list the keys that only the target has.
  if (last === undefined || !isKey(last)) return { ...batch, faults: [] };
  const final = batch.differences.filter(({ kind }) => kind !== "missing" && kind !== "different");
  const skipped = new Set(final.map(({ key }) => key));
  const keys: string[] = [];
  for await (const { key } of listCopiedKeys(proved, after)) {
    if (compareUtf8(key, last) > 0) break;
    if (!skipped.has(key)) keys.push(key);
  }
  const read = await proveCopies(proved, keys);
  // Reading does not reveal every difference, such as an original that is damaged.
  const judged = new Set([...read.differences, ...read.unverified].map(({ key }) => key));
  const kept = batch.differences.filter(({ key }) => !judged.has(key));
  const wasRead = new Set(keys);
  const overruled = kept.filter(({ key }) => wasRead.has(key)).length;
  return {
    ...batch,
    ...read,
    differences: [...kept, ...read.differences].sort((a, b) => compareUtf8(a.key, b.key)),
    faults: [
      ...final.filter(({ kind }) => kind === "archived" || kind === "unlisted"),
      ...read.differences,
    ],
    verified: read.verified - overruled,
    compared: read.compared + kept.length - overruled,
  };
}
