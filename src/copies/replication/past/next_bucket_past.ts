/** Computes the next version of the record that a copy has for each bucket. */

import type { BucketPast } from "./bucket_past.ts";
import type { ClockSequence } from "../../../jobs/clock/clock_sequence.ts";
import { placeRecorded, placeStates, timeAtAge } from "./past_clock.ts";
import type { Period } from "./retention.ts";
import { type KeepSettings, keepSettingsOf } from "../../../store/rules/replication_targets.ts";

/** The present state of a copy. Its times are positions in the sequence of changes. */
export interface BucketFacts extends
  Pick<
    BucketPast,
    "origin" | keyof KeepSettings | "coverage" | "servedFolder" | "folders"
  > {
  readonly nowMs: number;
  readonly horizonMs: number;
  /** The time up to which all changes have been copied. */
  readonly syncedMs: number;
  readonly doubt?: ClockSequence["doubt"];
  /** Whether the copy has a record, even a damaged one. */
  readonly hasRecord: boolean;
}

/** Returns the next record. Without `facts.folders`, it keeps the recorded folders. */
export function nextBucketPast(old: BucketPast | undefined, facts: BucketFacts): BucketPast {
  const { origin, keepMs, nowMs, horizonMs, coverage, servedFolder } = facts;
  const purgedMs = nextPurgedMs(old?.purgedMs, facts);
  const doubts = nextDoubts(old?.doubts, facts);
  const folders = facts.folders ?? old?.folders;
  const beginsNow = old === undefined || (!old.keepMs && keepMs > 0);
  return {
    origin,
    sinceMs: beginsNow ? nowMs : old.sinceMs,
    keepMs,
    horizonMs,
    ...(purgedMs !== undefined && { purgedMs }),
    witnessedMs: old?.witnessedMs ?? (facts.hasRecord ? nowMs : 0),
    ...keepSettingsOf(facts),
    ...(coverage && { coverage }),
    ...(doubts.length > 0 && { doubts }),
    ...(servedFolder && { servedFolder }),
    ...(folders && { folders }),
  };
}

/** Returns the time up to which a record says that states may have expired. */
export function recordedHorizonMs(record: BucketPast | undefined, clock: ClockSequence): number {
  return record === undefined ? 0 : record.horizonMs ?? timeAtAge(clock, record.keepMs);
}

/** Moves the times of a record that the sequence no longer reaches, because the clock went back. */
export function placeTimes(record: BucketPast, clock: ClockSequence): BucketPast {
  const correct = (ms: number): number => placeRecorded(clock, ms);
  const { sinceMs, horizonMs, folders } = record;
  const entries = Object.entries(folders ?? {})
    .map(([prefix, states]) => [prefix, placeStates(states, clock)]);
  const times = { sinceMs: correct(sinceMs), horizonMs: horizonMs && correct(horizonMs) };
  return { ...record, ...times, folders: folders && Object.fromEntries(entries) };
}

/** Returns the time before which a manifest may list expired objects, which are no loss. */
function nextPurgedMs(
  purgedMs: number | undefined,
  { expiresRemovals, horizonMs, syncedMs }: BucketFacts,
): number | undefined {
  if (!expiresRemovals || horizonMs <= 0) return purgedMs;
  return Math.max(purgedMs ?? 0, Math.min(horizonMs, syncedMs + 1));
}

/** Adds or updates the clock's last doubt, and drops the doubts behind the horizon. */
function nextDoubts(
  doubts: readonly Period[] = [],
  { doubt, horizonMs }: BucketFacts,
): readonly Period[] {
  return doubts.filter(({ fromMs }) => fromMs !== doubt?.fromMs).concat(doubt ?? [])
    .filter(({ untilMs = 0 }) => untilMs > horizonMs);
}
