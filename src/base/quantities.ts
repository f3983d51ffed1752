/** Formats quantities for display, such as "12.3 GB", "4 minutes" or "1 object". */

export function count(number: number, noun: string, plural = `${noun}s`): string {
  return `${number} ${number === 1 ? noun : plural}`;
}

const BYTE_UNITS = ["bytes", "kB", "MB", "GB", "TB", "PB"];

export function formatBytes(bytes: number): string {
  if (Math.round(bytes) === 1) return "1 byte";
  let value = bytes;
  let unit = 0;
  while (value >= 1000 && unit < BYTE_UNITS.length - 1) {
    value /= 1000;
    unit++;
  }
  return `${unit === 0 || value >= 100 ? Math.round(value) : value.toFixed(1)} ${BYTE_UNITS[unit]}`;
}

export const HOUR_MS = 3_600_000;
export const DAY_MS = 86_400_000;

const TIME_UNITS = [[DAY_MS, "day"], [HOUR_MS, "hour"], [60_000, "minute"]] as const;

/** Formats a duration in the largest unit that fits, rounding down. */
export function formatDuration(ms: number): string {
  const [unitMs, noun] = TIME_UNITS.find(([unitMs]) => ms >= unitMs) ?? [1000, "second"];
  return count(Math.floor(ms / unitMs), noun);
}
