/**
 * Spares a cluster node's clean restart the listings of large buckets. A running node also relies
 * on its next listing for the changes that it misses, so a short absence does not bring that
 * forward.
 */

import type { Timers } from "../../base/async/timers.ts";
import { PRIVATE_FOLDER } from "../../base/disk/file_access.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { StateFile } from "../../base/disk/state_file.ts";

const FILE_NAME = "@listings.json"; // No bucket name contains an at sign.
const TOOK_MS_MIN = 1_000; // A quicker listing is repeated.
const ABSENCE_MS_MAX = 600_000;

/** The last complete listing of a bucket. */
export interface Listing {
  /** The end time, by `Timers.elapsed`. */
  readonly endedMs: number;
  readonly tookMs: number;
  /** The size of the bucket, with the changes that this node has seen since. */
  readonly bytes: number;
}

type Entries = (readonly [bucket: string, listing: Listing])[];

export function saveListings(folder: string, timers: Timers, all: Entries): void {
  const entries = all.filter(([, { tookMs }]) => tookMs >= TOOK_MS_MIN);
  if (entries.length === 0) return;
  diskFiles.makeDirectory(folder, PRIVATE_FOLDER);
  fileIn(folder).save({ nowMs: timers.now(), elapsedMs: timers.elapsed(), entries });
}

/** Reads the saved listings and removes their file, so that they do not apply after a crash. */
export function takeListings(folder: string, timers: Timers): Map<string, Listing> {
  const file = fileIn(folder);
  const saved = file.find();
  if (saved === undefined) return new Map();
  file.remove();
  const absenceMs = timers.now() - saved.nowMs;
  const entries = absenceMs >= 0 && absenceMs <= ABSENCE_MS_MAX ? saved.entries : [];
  const shiftMs = timers.elapsed() - saved.elapsedMs - absenceMs;
  return new Map(entries.map(([name, one]) => [name, { ...one, endedMs: one.endedMs + shiftMs }]));
}

function fileIn(folder: string): StateFile<{ nowMs: number; elapsedMs: number; entries: Entries }> {
  return new StateFile(diskFiles, `${folder}/${FILE_NAME}`, "reads/@listings.json");
}
