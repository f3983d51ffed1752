/** Formats numbers and times for display. */

const UNITS = ["bytes", "KB", "MB", "GB", "TB", "PB"];

/** Formats a size in decimal units, such as "1.2 MB", as disk vendors do. */
export function formatBytes(bytes: number): string {
  if (bytes === 1) return "1 byte";
  let value = bytes;
  let unit = 0;
  while (value >= 1000 && unit < UNITS.length - 1) {
    value /= 1000;
    unit++;
  }
  const digits = unit === 0 || value >= 100 ? 0 : 1;
  return `${value.toFixed(digits)} ${UNITS[unit]}`;
}

export function formatCount(count: number): string {
  return count.toLocaleString("en");
}

/** Formats a count with its noun, such as "1 object" or "2 objects". */
export function counted(count: number, noun: string): string {
  return `${formatCount(count)} ${noun}${count === 1 ? "" : "s"}`;
}

export function capitalize(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** Formats a date as "14:05" for today, "12 Mar" for this year, and "12 Mar 2024" otherwise. */
export function formatDate(date: Date): string {
  const now = new Date();
  if (date.toDateString() === now.toDateString()) {
    return date.toLocaleTimeString("en-GB", { hour: "2-digit", minute: "2-digit" });
  }
  const isThisYear = date.getFullYear() === now.getFullYear();
  return date.toLocaleDateString("en-GB", {
    day: "numeric",
    month: "short",
    ...(!isThisYear && { year: "numeric" }),
  });
}

export function formatDateTime(date: Date): string {
  return date.toLocaleString("en-GB", { dateStyle: "medium", timeStyle: "medium" });
}

/** Formats a time to the minute, as in "yesterday, 14:05" or "12 Mar 2024, 14:05". */
export function formatMinute(date: Date): string {
  return formatDayAndTime(date, "short");
}

/** Formats a time to the second, as in "yesterday, 14:05:09". */
export function formatSecond(date: Date): string {
  return formatDayAndTime(date, "medium");
}

function formatDayAndTime(date: Date, timeStyle: "short" | "medium"): string {
  const yesterday = new Date();
  yesterday.setDate(yesterday.getDate() - 1);
  const names = { [new Date().toDateString()]: "today", [yesterday.toDateString()]: "yesterday" };
  const day = names[date.toDateString()] ??
    date.toLocaleDateString("en-GB", { dateStyle: "medium" });
  return `${day}, ${date.toLocaleTimeString("en-GB", { timeStyle })}`;
}

/**
 * Formats the time of a state so that `--at` selects that state, also in another time zone. An
 * example is "1 May 2026, 14:05:09.250 +02:00".
 */
export function formatMoment(date: Date): string {
  const fraction = date.toISOString().slice(-5, -1).replace(".000", "");
  const zone = date.toLocaleString("en-GB", { timeZoneName: "longOffset" }).split("GMT")[1];
  return `${formatDateTime(date)}${fraction} ${zone && zone !== "+00:00" ? zone : "UTC"}`;
}

/** Formats a duration, such as "3 min" or "2 h". */
export function formatSeconds(seconds: number): string {
  if (seconds < 60) return `${Math.round(seconds)} s`;
  if (seconds < 3600) return `${Math.round(seconds / 60)} min`;
  return seconds < 86_400 ? `${Math.round(seconds / 3600)} h` : `${Math.round(seconds / 86_400)} d`;
}

/** Formats a setting's period exactly, in the largest unit that divides it. */
export function formatPeriod(seconds: number): string {
  const units = Object.entries({ day: 86_400, hour: 3600, minute: 60 });
  const [unit, length] = units.find(([, length]) => seconds % length === 0) ?? ["second", 1];
  return counted(seconds / length, unit);
}

/** Formats the period for which a copy keeps its past. It rounds down, to promise no more. */
export function formatKeep(keepMs: number): string {
  const days = Math.floor(keepMs / 86_400_000);
  if (days >= 365_000) return "an unlimited time";
  if (days > 0) return counted(days, "day");
  const unitMs = [3_600_000, 60_000].find((it) => keepMs >= it) ?? 1000;
  return formatSeconds((keepMs - keepMs % unitMs) / 1000);
}
