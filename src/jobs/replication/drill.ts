/** Runs one restore drill, which reads a random sample of copies back within a byte budget. */

import { yieldToEventLoop } from "../../base/async/concurrency.ts";
import { LIMITS } from "../../base/limits.ts";
import { count, formatBytes } from "../../base/quantities.ts";
import type { ReplicationTarget } from "../../store/rules/replication_targets.ts";
import type { Store } from "../../store/store.ts";
import type { Destination } from "./destination.ts";
import { loadProgress } from "./progress.ts";
import type { UnrestorableCopy } from "./proof.ts";
import { listCopiedKeys, proveCopies } from "./prove_copies.ts";
import { isProgressComplete } from "./target_report.ts";

/** Each object costs about four requests. */
export const DRILL_OBJECTS_MAX = 16;

export interface DrilledTarget {
  readonly bucket: string;
  readonly target: ReplicationTarget;
}

export interface DrillOptions {
  readonly store: Store<unknown>;
  readonly open: (target: ReplicationTarget) => Promise<Destination>;
  readonly bytesMax: number;
  /** The failures of earlier drills, which are read first. */
  readonly suspects: readonly UnrestorableCopy[];
  readonly signal: AbortSignal;
}

export interface DrillResult {
  readonly verified: number;
  readonly failures: readonly UnrestorableCopy[];
  /** The failures of earlier drills whose objects still exist, but were not read back. */
  readonly unresolved: readonly UnrestorableCopy[];
  /** A note on the objects that the drill could not check. */
  readonly note: string | undefined;
  /** Whether a first copy is still running, so that an empty sample should be retried soon. */
  readonly isEarly: boolean;
}

interface Candidate {
  readonly place: DrilledTarget;
  readonly key: string;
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
  places: readonly DrilledTarget[],
  options: DrillOptions,
): Promise<DrillResult> {
  const { store, open, bytesMax } = options;
  const { sample, tooLarge, isEarly, suspects } = await drawSample(places, options);
  let bytesLeft = bytesMax;
  const chosen = sample.filter(({ size }) => size <= bytesLeft && (bytesLeft -= size) >= 0);
  const failures: UnrestorableCopy[] = [];
  const notes = tooLarge === 0 ? [] : [
    `the drill skips ${count(tooLarge, "object")} above its budget of ${formatBytes(bytesMax)}`,
  ];
  let verified = 0;
  let unresolved = suspects;
  for (const [place, candidates] of Map.groupBy(chosen, ({ place }) => place)) {
    const { bucket, target } = place;
    using destination = await open(target);
    const keys = candidates.map(({ key }) => key);
    const batch = await proveCopies({ store, bucket, target, destination }, keys);
    verified += batch.verified;
    const judged = new Set(keys).difference(new Set(batch.unverified.map(({ key }) => key)));
    unresolved = unresolved.filter((it) => it.bucket !== bucket || !judged.has(it.key));
    failures.push(...batch.differences.map(({ key, reason }) => ({ bucket, key, reason })));
    notes.push(...batch.unverified.map((it) => `${bucket}/${it.key}: not verified: ${it.reason}`));
  }
  return { verified, failures, unresolved, note: notes.join("; ") || undefined, isEarly };
}

/** Samples the objects that the progress records as sent, and holds only the sample in memory. */
async function drawSample(
  places: readonly DrilledTarget[],
  { store, bytesMax, suspects, signal }: DrillOptions,
): Promise<Sample> {
  const sample: Candidate[] = [];
  const remaining: UnrestorableCopy[] = [];
  let [seen, tooLarge, isEarly] = [0, 0, false];
  for (const place of places) {
    const { bucket, target } = place;
    const progress = await loadProgress(store, bucket, target);
    const isComplete = isProgressComplete(target, progress);
    isEarly ||= !isComplete;
    const suspected = new Map(
      suspects.filter((it) => it.bucket === bucket).map((it) => [it.key, it]),
    );
    if (!isComplete) {
      remaining.push(...suspected.values());
      continue;
    }
    const failed = new Set(progress.failures.map(({ key }) => key));
    for await (const { key, size, modifiedMs } of listCopiedKeys({ store, bucket, target })) {
      signal.throwIfAborted();
      if (++seen % LIMITS.listKeysMax === 0) await yieldToEventLoop();
      const suspect = suspected.get(key);
      const isSuspect = suspect !== undefined;
      if (isSuspect) remaining.push(suspect);
      if (modifiedMs > progress.syncedMs || (failed.has(key) && !isSuspect)) continue;
      const rank = Math.random() - Number(isSuspect);
      if (size > bytesMax) tooLarge++;
      else if (rank < (sample[DRILL_OBJECTS_MAX - 1]?.rank ?? Infinity)) {
        sample.push({ place, key, size, rank });
        sample.sort((a, b) => a.rank - b.rank).splice(DRILL_OBJECTS_MAX);
      }
    }
  }
  return { sample, tooLarge, isEarly, suspects: remaining };
}
