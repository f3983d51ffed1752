/** Runs one restore drill, which reads a random sample of copies back within a byte budget. */

import { yieldToEventLoop } from "../../../base/async/concurrency.ts";
import { LIMITS } from "../../../base/limits.ts";
import { count, formatBytes } from "../../../base/quantities.ts";
import type { Store } from "../../../store/store.ts";
import { preventsRestore } from "../../../jobs/finding.ts";
import { type BucketTarget, usePastOf } from "../targets/destination.ts";
import { listLocalKeys, type LocalKey, sizeOf } from "../format/local_keys.ts";
import { resendLost } from "../sync/lost_copies.ts";
import { loadKnownPast, OVER_BUDGET, verifyPastSample } from "./verify_past.ts";
import { isProgressComplete, isSent, loadProgress } from "../targets/progress.ts";
import type { UnrestorableCopy } from "../targets/proof.ts";
import type { Sites } from "../sites.ts";
import { inspectKeys } from "../sync/walk.ts";

/** Each object costs about four requests. */
export const DRILL_OBJECTS_MAX = 16;
/** The keys of each bucket whose earlier states are read. */
const DRILL_PASTS_MAX = 4;

export interface DrillOptions {
  readonly store: Store<unknown>;
  readonly sites: Pick<Sites, "open">;
  readonly bytesMax: number;
  /** The failures of earlier drills, which are read first. */
  readonly suspects: readonly UnrestorableCopy[];
  readonly signal: AbortSignal;
}

export interface DrillResult {
  readonly verified: number;
  /** The copies in the sample that could not be verified. The budget leaves others out of it. */
  readonly unverified: number;
  readonly failures: readonly UnrestorableCopy[];
  /** The copies that another writer has replaced, which zs3 does not send again. */
  readonly replaced: readonly UnrestorableCopy[];
  /** The failures of earlier drills whose objects still exist, but were not read back. */
  readonly unresolved: readonly UnrestorableCopy[];
  /** A note on the objects that the drill could not check. */
  readonly note: string | undefined;
  /** Whether a first copy is still running, so that an empty sample should be retried soon. */
  readonly isEarly: boolean;
}

interface Candidate {
  readonly place: BucketTarget;
  readonly local: LocalKey;
  readonly size: number;
  /** A random number. The lowest ranks form a uniform sample. */
  readonly rank: number;
}

interface Sample {
  readonly sample: readonly Candidate[];
  readonly tooLarge: number;
  readonly isEarly: boolean;
  /** The failures of earlier drills, without those of objects that were deleted since. */
  readonly suspects: readonly UnrestorableCopy[];
}

/** Drills the targets together, with one budget. Throws RemoteError and the errors of the store. */
export async function runDrill(
  places: readonly BucketTarget[],
  options: DrillOptions,
): Promise<DrillResult> {
  const { store, sites, bytesMax, signal } = options;
  const { sample, tooLarge, isEarly, suspects } = await drawSample(places, options);
  let bytesLeft = bytesMax;
  const admit = (size: number): boolean => size <= bytesLeft && (bytesLeft -= size) >= 0;
  const chosen = sample.filter(({ size }) => admit(size));
  const failures: UnrestorableCopy[] = [];
  const replaced: UnrestorableCopy[] = [];
  const notes = tooLarge === 0 ? [] : [
    `the drill skips ${count(tooLarge, "object")} above its budget of ${formatBytes(bytesMax)}`,
  ];
  let verified = 0;
  let unverified = 0;
  let unresolved = suspects;
  for (const [place, candidates] of Map.groupBy(chosen, ({ place }) => place)) {
    const { bucket } = place;
    using destination = await sites.open(place, signal);
    await destination.ping();
    const inspected = await inspectKeys(destination, candidates.map(({ local }) => local), "bytes");
    for (const found of await resendLost({ ...place, store, destination }, inspected)) {
      const { key } = found;
      if (found.kind === "verified") verified++;
      else if (preventsRestore(found)) failures.push({ bucket, key, reason: found.reason });
      else if (found.kind === "newer") replaced.push({ bucket, key, reason: found.reason });
      else {
        unverified++;
        notes.push(`${bucket}/${key}: not verified: ${found.reason}`);
        continue;
      }
      unresolved = unresolved.filter((it) => it.bucket !== bucket || it.key !== key);
    }
  }
  for (const place of places) {
    const { bucket } = place;
    const past = await loadKnownPast(store, place);
    const earlier = options.suspects.filter((it) => it.bucket === bucket);
    if (!past?.keepMs) continue;
    if (past.dueMs === undefined && past.objects + earlier.length === 0) continue;
    using destination = await sites.open(place, signal);
    const part = { suspects: earlier.map(({ key }) => key), keysMax: DRILL_PASTS_MAX, admit };
    const sample = { ...part, known: past };
    const findings = await usePastOf(destination, (storage) => verifyPastSample(storage, sample));
    for (const { key, kind, reason } of findings?.filter((it) => it.kind !== "verified") ?? []) {
      if (kind === "different") failures.push({ bucket, key, reason });
      else {
        if (!reason.endsWith(OVER_BUDGET)) unverified++;
        notes.push(`${bucket}/${key}: not verified: ${reason}`);
        unresolved = [...new Set([...unresolved, ...earlier.filter((it) => it.key === key)])];
      }
    }
  }
  const note = notes.join("; ") || undefined;
  return { verified, unverified, failures, replaced, unresolved, note, isEarly };
}

/** Samples the objects that the progress records as sent, and holds only the sample in memory. */
async function drawSample(
  places: readonly BucketTarget[],
  { store, bytesMax, suspects, signal }: DrillOptions,
): Promise<Sample> {
  const sample: Candidate[] = [];
  const remaining: UnrestorableCopy[] = [];
  let seen = 0;
  let tooLarge = 0;
  let isEarly = false;
  for (const place of places) {
    const { bucket, target } = place;
    const progress = await loadProgress(store, bucket, target);
    const isComplete = isProgressComplete(target, progress);
    isEarly ||= !isComplete;
    const earlier = suspects.filter((it) => it.bucket === bucket);
    const suspected = new Map(earlier.map((it) => [it.key, it]));
    if (!isComplete) {
      remaining.push(...suspected.values());
      continue;
    }
    const failed = new Set(progress.failures.map(({ key }) => key));
    for await (const local of listLocalKeys(store, place)) {
      const { key, versions } = local;
      const size = sizeOf(local);
      signal.throwIfAborted();
      if (++seen % LIMITS.listKeysMax === 0) await yieldToEventLoop();
      const suspect = suspected.get(key);
      const isSuspect = suspect !== undefined;
      if (isSuspect) remaining.push(suspect);
      const isRecent = versions.values().some(({ info }) => !isSent(info, target, progress));
      if (isRecent || (failed.has(key) && !isSuspect)) continue;
      const rank = Math.random() - Number(isSuspect);
      if (size > bytesMax) tooLarge++;
      else if (rank < (sample[DRILL_OBJECTS_MAX - 1]?.rank ?? Infinity)) {
        sample.push({ place, local, size, rank });
        sample.sort((a, b) => a.rank - b.rank).splice(DRILL_OBJECTS_MAX);
      }
    }
  }
  return { sample, tooLarge, isEarly, suspects: remaining };
}
