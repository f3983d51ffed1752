/** Parses the time that a restore returns to. */

import { parseDurationUpTo } from "./flags/values.ts";
import { UsageError, ValueError } from "./usage_error.ts";
import { unlessThrown } from "../../base/errors.ts";

const WEEKDAYS = ["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"];
const MONTHS = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];
/** A time of day at the end of the text, with an optional zone. */
const TIME = /(?:^|t|,? (?:at )?)(\d\d?)(:\d\d(?::\d\d(?:\.\d+)?)?) ?(z|utc|[+-]\d\d:\d\d)?$/;

/** Parses the value of `--at`. A time without a zone is local, and a day means its start. */
export function parsePastTime(given: string, nowMs: number): number {
  const text = given.trim().toLowerCase();
  const ms = findByAge(text === "yesterday" ? "1d" : given, nowMs) ?? parseMoment(text, nowMs);
  if (ms > nowMs) throw new UsageError("--at is in the future: check the date and the time zone");
  if (ms >= 0) return ms;
  throw new UsageError(
    '--at needs a time such as 3h, "2 days ago", "yesterday 18:00", monday or 2026-05-01T12:00Z',
  );
}

function findByAge(text: string, nowMs: number): number | undefined {
  if (/^0+[mhd]$/.test(text)) return nowMs;
  const ageMs = unlessThrown(ValueError, () => parseDurationUpTo(text.replace(/ ago$/, ""), nowMs));
  return ageMs === undefined ? undefined : nowMs - ageMs;
}

/** Returns NaN for an invalid date. `Date.parse` alone would turn February 30 into March 2. */
function parseMoment(text: string, nowMs: number): number {
  const [, hour = "0", rest = ":00", zone = ""] = TIME.exec(text) ?? [];
  const day = toIsoDay(text && (text.replace(TIME, "") || "today"), new Date(nowMs));
  if (new Date(day).toJSON()?.slice(0, 10) !== day) return NaN;
  return Date.parse(`${day}T${hour.padStart(2, "0")}${rest}${zone.replace(/z|utc/, "Z")}`);
}

/** Converts the name of a day, or a date as the console shows it. Other text stays as it is. */
function toIsoDay(text: string, now: Date): string {
  const pad = (number: number): string => String(number).padStart(2, "0");
  const [, day, month = "", year] = /^(\d\d?) ([a-z]{3})[a-z]* (\d{4})$/.exec(text) ?? [];
  if (day !== undefined) return `${year}-${pad(MONTHS.indexOf(month) + 1)}-${pad(+day)}`;
  const weekday = WEEKDAYS.indexOf(text.replace(/^last /, ""));
  const daysAgo = weekday < 0
    ? ["today", "yesterday"].indexOf(text)
    : (now.getDay() - weekday + 6) % 7 + 1;
  if (daysAgo < 0) return text;
  const utcMs = Date.UTC(now.getFullYear(), now.getMonth(), now.getDate() - daysAgo);
  return new Date(utcMs).toISOString().slice(0, 10);
}
