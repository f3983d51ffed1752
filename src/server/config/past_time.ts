/** Parses the time that a restore returns to. */

import { DAY_MS } from "../../base/quantities.ts";
import { UsageError } from "./usage_error.ts";

const UNITS_MS: Readonly<Record<string, number>> = { m: 60_000, h: 3_600_000, d: DAY_MS };
const TIME = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:\d\d)?))?$/;

/** Parses the value of `--at`. A time without a zone is local, and a date means its start. */
export function parsePastTime(text: string, nowMs: number): number {
  const [, amount, unit = ""] = /^(\d+)([mhd])$/.exec(text === "yesterday" ? "1d" : text) ?? [];
  const ms = amount === undefined ? parseDate(text) : nowMs - +amount * (UNITS_MS[unit] ?? NaN);
  if (ms > nowMs) throw new UsageError("--at is in the future: check the date and the time zone");
  if (ms >= 0) return ms;
  throw new UsageError("--at needs a time such as yesterday, 3h, 2026-05-01 or 2026-05-01T12:00Z");
}

/** Returns NaN for an invalid date. `Date.parse` alone would turn February 30 into March 2. */
function parseDate(text: string): number {
  const [, day = "", time = "00:00"] = TIME.exec(text) ?? [];
  return new Date(day).toJSON()?.startsWith(day) ? Date.parse(`${day}T${time}`) : NaN;
}
