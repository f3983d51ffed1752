/** Converts between a retention and the fields of its editor, whose days are local ones. */

import type { Retention } from "../../api/object_lock.ts";
import { formatMinute } from "../../parts/format.ts";

export interface RetentionInput {
  /** The mode, or "" for no retention. */
  readonly mode: string;
  /** The last day, as in "2030-12-31". */
  readonly day: string;
}

/** The longest retention. It equals the server's limit for a default, and catches a mistyped year. */
const YEARS_MAX = 100;

export function inputOf(retention: Retention | undefined): RetentionInput {
  if (retention === undefined) return { mode: "", day: "" };
  const { mode, until } = retention;
  const local = new Date(until.getTime() - until.getTimezoneOffset() * 60_000);
  return { mode, day: local.toISOString().slice(0, 10) };
}

/** Returns undefined if the input leaves `old` unchanged. Throws if it would shorten `old`. */
export function parseNewRetention(
  { mode, day }: RetentionInput,
  old: Retention | undefined,
): Retention | undefined {
  if (mode !== "GOVERNANCE" && mode !== "COMPLIANCE") return undefined;
  if (old !== undefined && day === inputOf(old).day) {
    return mode === old.mode ? undefined : { mode, until: old.until };
  }
  const until = new Date(`${day}T23:59:59`);
  const now = new Date();
  if (!(until > now && until.getFullYear() <= now.getFullYear() + YEARS_MAX)) {
    throw new Error(`“Keep until” must be a day within the next ${YEARS_MAX} years.`);
  }
  if (old !== undefined && until < old.until) {
    throw new Error(`The retention lasts until ${formatMinute(old.until)}. Choose a later day.`);
  }
  return { mode, until };
}
