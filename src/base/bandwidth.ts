/** Bandwidth limits, which can follow a timetable in the form of rclone's `--bwlimit`. */

import { LIMITS } from "./limits.ts";

export interface Bandwidth {
  /** The limit. With a timetable it is the lowest one, which a release without those applies. */
  readonly bytesPerSecond?: number | undefined;
  /** The limits by local time, such as `07:00,128K 23:00,off`. A time can be `Sat-07:00`. */
  readonly timetable?: string | undefined;
}

/** A limit that holds from a minute of the week, counted from the start of Sunday. */
interface Slot {
  readonly minute: number;
  readonly bytesPerSecond: number;
}

const DAYS = ["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"];
const DAY_MINUTES = 24 * 60;
const TIMETABLE_CHARS_MAX = 1000;
/** A rate needs its unit here, because a plain number means KiB to rclone and bytes to zs3. */
const ENTRY = /^(?:([a-z]+)-)?([01]?\d|2[0-3]):([0-5]\d),(.*[a-z])$/i;

export const TIMETABLE_FORM =
  'a timetable such as "07:00,128K 23:00,off", with distinct times and a unit for each rate';

/** Parses a rate such as `10M`, `off` or a timetable. Returns undefined for any other string. */
export function findBandwidth(text: string): Bandwidth | undefined {
  const timetable = text.trim().replace(/\s+/g, " ");
  const slots = findSlots(timetable);
  const lowest = slots ? Math.min(...slots.map((it) => it.bytesPerSecond)) : findRate(timetable);
  if (lowest === undefined) return undefined;
  return lowest === Infinity ? {} : { bytesPerSecond: lowest, ...(slots && { timetable }) };
}

/** Returns only the fields of the limit. */
export function bandwidthOf({ bytesPerSecond, timetable }: Bandwidth): Bandwidth {
  return { bytesPerSecond, ...(timetable !== undefined && { timetable }) };
}

/** Returns a function for the limit at a time, in bytes per second. No limit is Infinity. */
export function scheduleOf(
  { bytesPerSecond = Infinity, timetable = "" }: Bandwidth,
): (nowMs: number) => number {
  const slots = findSlots(timetable);
  if (slots === undefined) return () => bytesPerSecond;
  return (nowMs) => {
    const date = new Date(nowMs);
    const minute = date.getDay() * DAY_MINUTES + date.getHours() * 60 + date.getMinutes();
    const slot = slots.findLast((it) => it.minute <= minute) ?? slots.at(-1);
    return slot?.bytesPerSecond ?? bytesPerSecond;
  };
}

/** Returns the slots in the order of their times, or undefined unless the timetable is valid. */
function findSlots(timetable: string): Slot[] | undefined {
  if (timetable.length > TIMETABLE_CHARS_MAX) return undefined;
  const slots: Slot[] = [];
  for (const entry of timetable.toLowerCase().split(" ")) {
    const [, name, hours, minutes, rate = ""] = ENTRY.exec(entry) ?? [];
    const days = [...DAYS.entries()].filter(([, day]) =>
      name === undefined || name === day || name === day.slice(0, 3)
    );
    const bytesPerSecond = findRate(rate);
    if (bytesPerSecond === undefined || days.length === 0) return undefined;
    const minute = Number(hours) * 60 + Number(minutes);
    for (const [day] of days) slots.push({ minute: day * DAY_MINUTES + minute, bytesPerSecond });
  }
  const isDistinct = new Set(slots.map(({ minute }) => minute)).size === slots.length;
  return isDistinct ? slots.sort((a, b) => a.minute - b.minute) : undefined;
}

/** Returns bytes per second, or Infinity for `off`. Unlike a size, a rate can be less than 1M. */
function findRate(text: string): number | undefined {
  if (text === "off") return Infinity;
  const [, number, unit] = /^(\d+(?:\.\d+)?)(?:([KMG])i?)?B?$/i.exec(text) ?? [];
  const power = unit === undefined ? 0 : "KMG".indexOf(unit.toUpperCase()) + 1;
  const bytes = Math.round(Number(number) * 1024 ** power);
  const isValid = Number.isSafeInteger(bytes) && bytes >= LIMITS.replicationBytesPerSecondMin;
  return isValid ? bytes : undefined;
}
