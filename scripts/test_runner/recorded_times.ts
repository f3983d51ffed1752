/** The CPU seconds of each test file, which decide the starting order and the batches. */

import { existsSync } from "node:fs";

type Times = Record<string, number>;

const TESTS = new URL("../../tests/", import.meta.url);
const FILE = new URL("cpu_times.json", TESTS);

/** Returns the times of a section, by the path of each file below `tests`. */
export function readTimes(section: string): Times {
  return readAll()[section] ?? {};
}

/** Updates the times of some files, and forgets the files that no longer exist. */
export function recordTimes(section: string, measured: Times): void {
  const all = readAll();
  const entries = Object.entries({ ...all[section], ...measured })
    .filter(([file]) => existsSync(new URL(file, TESTS)))
    .map(([file, seconds]): [string, number] => [file, Math.round(seconds * 10) / 10])
    .sort(([a], [b]) => a < b ? -1 : 1);
  all[section] = Object.fromEntries(entries);
  Deno.writeTextFileSync(FILE, `${JSON.stringify(all, undefined, 2)}\n`);
}

/**
 * Splits the CPU time of a process among its files. `marks` has the time at which each file's tests
 * began. The time before the first mark, in which the modules were loaded, is shared equally.
 */
export function splitTime(
  files: readonly string[],
  marks: readonly number[],
  total: number,
): Times {
  const loading = (marks[0] ?? total) / files.length;
  return Object.fromEntries(files.map((file, index) => [
    file,
    loading + (marks[index + 1] ?? total) - (marks[index] ?? total),
  ]));
}

function readAll(): Record<string, Times> {
  return JSON.parse(Deno.readTextFileSync(FILE));
}
