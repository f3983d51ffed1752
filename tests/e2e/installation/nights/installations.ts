/** The table of ordinary installations, and of what they may print. */

import type { WORKLOADS } from "./workloads.ts";

export interface Installation {
  /** The disk of the backup. The mirror and the off-site copy have ample space. */
  readonly disk: "the server's disk" | "a second disk" | "exFAT";
  /** The share of that disk which the data takes at most. */
  readonly percent: 40 | 80;
  readonly data: keyof typeof WORKLOADS;
  readonly isRoot: boolean;
  /** The number of nights that CI runs. */
  readonly nightsInCi?: number;
  /** The failure that an earlier release must show, also within `nightsInCi`, by its version. */
  readonly failures?: Readonly<Record<string, RegExp>>;
}

/** A line or an alarm that may occur in the nights in which it did with the earlier releases. */
export interface Remark {
  readonly pattern: RegExp;
  readonly reason: string;
  readonly appliesTo: (row: Installation) => boolean;
  /** The number of times in one night, by default 1. */
  readonly timesMax?: number;
  /** The releases that did not make this remark. */
  readonly absentIn?: readonly string[];
}

const FILLS_SERVER = { "0.9.0": /^the server refused \w+: StorageFull/ };
const LOSES_ORIGINAL = /^the original \w+ is lost/;

// exFAT has no hard links, so no release can repeat a backup that takes over half of it.
export const INSTALLATIONS: readonly Installation[] = [
  {
    disk: "the server's disk",
    percent: 40,
    data: "rotating 1 of 4",
    isRoot: true,
    nightsInCi: 7,
    failures: FILLS_SERVER,
  },
  {
    disk: "exFAT",
    percent: 40,
    data: "replaced",
    isRoot: false,
    nightsInCi: 3,
    failures: { "0.9.0": /^backup failed: .*is full/s },
  },
  {
    disk: "the server's disk",
    percent: 40,
    data: "replaced",
    isRoot: true,
    failures: FILLS_SERVER,
  },
  {
    disk: "the server's disk",
    percent: 80,
    data: "rotating 1 of 16",
    isRoot: false,
    failures: FILLS_SERVER,
  },
  {
    disk: "the server's disk",
    percent: 80,
    data: "cleaned up",
    isRoot: true,
    failures: FILLS_SERVER,
  },
  { disk: "a second disk", percent: 40, data: "replaced in many files", isRoot: true },
  { disk: "a second disk", percent: 80, data: "growing", isRoot: false },
  { disk: "a second disk", percent: 80, data: "rotating 1 of 16", isRoot: true },
  { disk: "exFAT", percent: 40, data: "cleaned up", isRoot: true },
  {
    disk: "a second disk",
    percent: 40,
    data: "overwritten photos",
    isRoot: true,
    failures: { "1.0.0-rc.1": LOSES_ORIGINAL, "0.8.0": LOSES_ORIGINAL },
  },
];

export const REMARKS: readonly Remark[] = [
  {
    pattern: /^backup advised: /,
    reason: "The disk cannot hold 30 days of these changes, so the owner must choose.",
    appliesTo: ({ data }) => data !== "growing",
    absentIn: ["0.8.0", "0.9.0", "1.0.0-rc.1", "1.0.0-rc.3", "1.0.0-rc.4"],
  },
  {
    pattern: /^backup printed: .*the disk of the backup is \d+% full/,
    reason: "Kept files do not give way, so the backup will soon stop.",
    appliesTo: ({ disk }) => disk !== "the server's disk",
    absentIn: ["0.8.0", "0.9.0", "1.0.0-rc.1", "1.0.0-rc.3", "1.0.0-rc.4"],
  },
  {
    pattern: /^backup printed: \S+\.missing has \d/,
    reason: "The owner must know that deleted files still exist and take space.",
    appliesTo: ({ data }) => data !== "growing",
    absentIn: ["0.8.0"],
  },
  {
    pattern: /^backup printed: .*the backup cannot keep (the|its) access/,
    reason: "A restore would change who may read or write the files.",
    appliesTo: ({ disk, isRoot }) => disk === "exFAT" || !isRoot,
    absentIn: ["0.8.0"],
  },
  {
    pattern: /^backup printed: .*other users can read the backup/,
    reason: "With its default options, exFAT is open to all users.",
    appliesTo: ({ disk }) => disk === "exFAT",
  },
  {
    pattern: /^alarm mass-change/,
    reason: "The first three exports look like ransomware, and each is listed until accepted.",
    timesMax: 3,
    appliesTo: ({ data }) => data === "replaced in many files",
  },
  {
    pattern: /^alarm mass-change/,
    reason: "Every photo has been overwritten, and the owner has not answered.",
    appliesTo: ({ data }) => data === "overwritten photos",
  },
];
