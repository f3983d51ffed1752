/** Decides how long a copy keeps the past, and which states it keeps. */

import { DAY_MS, HOUR_MS } from "../../../base/quantities.ts";
import {
  followsRemovals,
  hasOptionalDeletions,
  type KeepSettings,
  type ReplicationRule,
} from "../../../store/rules/replication_targets.ts";

export interface Period {
  readonly fromMs: number;
  /** The exclusive end, or undefined for the present state. */
  readonly untilMs?: number | undefined;
}

/** The ages that decide which states are kept, as times at which a state has ended. */
export interface Horizon {
  /** The time up to which states have expired. */
  readonly expiredMs: number;
  /** The time up to which one state is kept for each day, rather than for each hour. */
  readonly dailyMs: number;
}

export interface KeepRequest {
  /** The time for which the past is kept, or 0. See `chooseKeepMs` for the default. */
  readonly keepMs?: number | undefined;
  /** The settings that the target had on a lost server, if a restore adds it again. */
  readonly restored?: KeepSettings | undefined;
  readonly url: string;
  readonly rules: readonly Pick<ReplicationRule, "copiesDeletions">[];
}

const DEFAULT_KEEP_MS = 30 * DAY_MS;
/** The `keepMs` of `--keep=forever`. It is finite, so JSON and earlier releases can hold it. */
export const FOREVER_MS = 365_000 * DAY_MS;
/** The horizon of a write and of a held expiry, neither of which drops a state for its age. */
export const AGELESS: Horizon = { expiredMs: -Infinity, dailyMs: -Infinity };
/** The age up to which one state is kept for each hour, rather than for each day. */
export const HOURLY_MS = 2 * DAY_MS;

/** Returns the settings to store. Only a new target lets removals expire without being asked. */
export function chooseKeepSettings(spec: KeepRequest, old: KeepSettings | undefined): KeepSettings {
  const { expiresRemovals } = old ?? spec.restored ?? { expiresRemovals: true };
  return { keepMs: chooseKeepMs(spec, old), expiresRemovals };
}

/** Combines the settings of several targets, so that no past expires earlier than before. */
export function findLongestKeep(all: readonly KeepSettings[]): KeepSettings | undefined {
  const keeping = all.filter(({ keepMs }) => keepMs);
  if (keeping.length === 0) return undefined;
  const keepMs = Math.max(...keeping.map(({ keepMs = 0 }) => keepMs));
  return { keepMs, expiresRemovals: keeping.every(followsRemovals) };
}

/** Returns the `keepMs` to store. An existing target changes only on an explicit request. */
export function chooseKeepMs(
  spec: KeepRequest,
  old: Pick<KeepRequest, "keepMs"> | undefined,
): number | undefined {
  if (spec.keepMs !== undefined || old !== undefined) return spec.keepMs ?? old?.keepMs;
  const deletes = hasOptionalDeletions(spec) && spec.rules.some((rule) => rule.copiesDeletions);
  return deletes ? 0 : DEFAULT_KEEP_MS;
}

/**
 * Keeps the first state that ended in each hour, or after two days in each day of UTC. A later
 * state therefore never displaces an earlier one. `states` and the result are newest first.
 */
export function thinTo<T extends Period>(
  states: readonly T[],
  { expiredMs, dailyMs }: Horizon,
): T[] {
  return states.filter(({ untilMs }, index) => {
    if (untilMs === undefined) return true;
    const slotMs = untilMs > dailyMs ? HOUR_MS : DAY_MS;
    const earlierMs = states[index + 1]?.untilMs ?? -Infinity;
    const isFirst = Math.ceil(earlierMs / slotMs) !== Math.ceil(untilMs / slotMs);
    return (isFirst || earlierMs <= expiredMs) && untilMs > expiredMs;
  });
}

export function thin<T extends Period>(states: readonly T[], keepMs: number, nowMs: number): T[] {
  return thinTo(states, { expiredMs: nowMs - keepMs, dailyMs: nowMs - HOURLY_MS });
}
