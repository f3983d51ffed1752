/** The nightly jobs that change an installation's data. Sizes are shares of its largest size. */

export const NIGHTS = 40;

/** The keys to write, in order. A size of 0 deletes the key. */
type Changes = (readonly [key: string, share: number])[];

const each = (count: number, nameOf: (n: number) => string, share: number): Changes =>
  Array.from({ length: count }, (_, n) => [nameOf(n), share]);

const rotate = (dumps: number) => (night: number): Changes =>
  night === 1 ? each(dumps, (n) => `dump${n}`, 1 / dumps) : [[`dump${night % dumps}`, 1 / dumps]];

export const WORKLOADS = {
  "growing": (night: number): Changes => [[`day${night}`, 1 / NIGHTS]],
  "rotating 1 of 4": rotate(4),
  "rotating 1 of 16": rotate(16),
  "replaced": (): Changes => each(4, (n) => `dump${n}`, 1 / 4),
  "replaced in many files": (): Changes => each(20, (n) => `table${n}`, 1 / 20),
  /** Every fifteenth night deletes what the others have added. */
  "cleaned up": (night: number): Changes =>
    night % 15 === 0 ? each(14, (n) => `day${night - 1 - n}`, 0) : [[`day${night}`, 1 / 14]],
  /** The second night overwrites every photo, and a dump is replaced every night. */
  "overwritten photos": (night: number): Changes => [
    ...each(night <= 2 ? 20 : 0, (n) => `photo${n}`, 0.04),
    ["dump", 0.07],
  ],
} as const;

/** The last night in which the backup must still have all files of the first night. */
export const RECOVERABLE_UNTIL: Partial<Record<keyof typeof WORKLOADS, number>> = {
  "overwritten photos": 9,
};
