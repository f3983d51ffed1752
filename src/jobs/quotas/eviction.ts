/**
 * Frees space in a bucket by evicting the least recently used objects. Objects that are locked or
 * not yet replicated are skipped.
 */

import { S3Error } from "../../base/errors.ts";
import { allVersions, infoOf } from "../../store/all_versions.ts";
import { NULL_VERSION } from "../../store/version_id.ts";
import type { ListedVersionEntry, ObjectStore } from "../../store/object_store.ts";
import { BEING_COPIED, COPY_CHECK_BATCH, type CopyGuard } from "../replication/copy_guard.ts";

export interface EvictionOptions {
  readonly store: ObjectStore;
  readonly bucket: string;
  readonly copies?: Pick<CopyGuard, "open"> | undefined;
  /** Returns the time of the key's last read, or 0 if it is unknown. */
  readonly findReadMs: (key: string) => number;
}

export interface Evicted {
  objects: number;
  bytes: number;
  /** The number of keys that were kept until they are replicated, and the first one's reason. */
  held: number;
  holdReason?: string;
  /** Whether a key was kept only because its copy is under way. */
  isCopying?: boolean;
}

/** A key with all its versions, newest first. */
interface Candidate {
  readonly versions: readonly [ListedVersionEntry, ...ListedVersionEntry[]];
  readonly usedMs: number;
  readonly bytes: number;
}

/** A range of the minutes in which keys were last used. */
interface Window {
  readonly first: number;
  readonly last: number;
  /** The size of the keys that were used before the last minute. */
  readonly olderBytes: number;
}

const MINUTE_MS = 60_000;
/** Bounds the memory. A minute with more keys than this is evicted in batches, by key. */
const SORTED_KEYS_MAX = 10_000;
/** The range of concurrent checks for copies. Writes wait for each round trip to the target. */
const CHECKS_MIN = 16;
const CHECKS_MAX = 128;
const CAUSE = { by: "lifecycle" } as const;

/**
 * Evicts about `bytes` or more, as far as locks and replication allow. The bucket is not held in
 * memory: the first scan divides it into windows of about `bytes`, and each further scan deletes
 * from one window. The oldest window is enough unless some of its objects must be kept.
 */
export async function evict(options: EvictionOptions, bytes: number): Promise<Evicted> {
  const evicted: Evicted = { objects: 0, bytes: 0, held: 0 };
  for (const window of await listWindows(options, bytes)) {
    if (evicted.bytes >= bytes) break;
    let olderLeft = window.olderBytes;
    const older: Candidate[] = [];
    const last: Candidate[] = [];
    const removeOldest = async (from: Candidate[], pendingBytes: number): Promise<void> => {
      const sorted = from.splice(0).sort((a, b) => a.usedMs - b.usedMs);
      await removeUntil(options, sorted, evicted, bytes - pendingBytes);
    };
    for await (const candidate of candidates(options)) {
      const minute = Math.floor(candidate.usedMs / MINUTE_MS);
      if (minute < window.first || minute > window.last) continue;
      if (minute < window.last) olderLeft -= candidate.bytes;
      (minute < window.last ? older : last).push(candidate);
      if (older.length + last.length < SORTED_KEYS_MAX) continue;
      await removeOldest(older, 0);
      await removeOldest(last, Math.max(0, olderLeft));
    }
    await removeOldest([...older, ...last], 0);
  }
  return evicted;
}

async function listWindows(options: EvictionOptions, bytes: number): Promise<Window[]> {
  const byMinute = new Map<number, number>();
  for await (const { usedMs, bytes } of candidates(options)) {
    const minute = Math.floor(usedMs / MINUTE_MS);
    byMinute.set(minute, (byMinute.get(minute) ?? 0) + bytes);
  }
  const windows: Window[] = [];
  let first = -Infinity;
  let olderBytes = 0;
  for (const [minute, inMinute] of [...byMinute].sort(([a], [b]) => a - b)) {
    if (olderBytes + inMinute < bytes) olderBytes += inMinute;
    else {
      windows.push({ first, last: minute, olderBytes });
      [first, olderBytes] = [minute + 1, 0];
    }
  }
  return olderBytes === 0 ? windows : [...windows, { first, last: Infinity, olderBytes }];
}

async function* candidates(options: EvictionOptions): AsyncGenerator<Candidate> {
  const { store, bucket, findReadMs } = options;
  for await (const [newest, ...noncurrent] of allVersions(store, bucket)) {
    if (newest === undefined) continue;
    const { key, modifiedMs } = infoOf(newest);
    const versions = [newest, ...noncurrent] as const;
    yield { versions, usedMs: Math.max(modifiedMs, findReadMs(key)), bytes: sizeOf(versions) };
  }
}

export function sizeOf(versions: readonly ListedVersionEntry[]): number {
  return versions.reduce((sum, one) => sum + (one.kind === "object" ? one.object.size : 0), 0);
}

/** Evicts candidates from the front of `sorted` until `evicted.bytes` reaches `goal`. */
async function removeUntil(
  options: EvictionOptions,
  sorted: Candidate[],
  evicted: Evicted,
  goal: number,
): Promise<void> {
  while (sorted.length > 0 && evicted.bytes < goal) {
    const batch = sorted.splice(0, COPY_CHECK_BATCH);
    await using check = await options.copies?.open(options.bucket);
    while (batch.length > 0 && evicted.bytes < goal) {
      let bytes = evicted.bytes;
      const needed = batch.slice(0, CHECKS_MAX).filter((one) => (bytes += one.bytes) <= goal);
      const group = batch.splice(0, Math.max(CHECKS_MIN, needed.length));
      const holds = await Promise.all(
        group.map(({ versions: [newest] }) =>
          newest.kind === "object" ? check?.findHold(newest.object) : undefined
        ),
      );
      for (const [index, candidate] of group.entries()) {
        const hold = holds[index];
        if (evicted.bytes >= goal) return;
        if (hold === undefined) await remove(options, candidate, evicted);
        else if (evicted.held++ === 0) evicted.holdReason = hold;
        if (hold === BEING_COPIED) evicted.isCopying = true;
      }
    }
  }
}

/** Deletes a key's versions oldest first, so that a noncurrent version never becomes current. */
async function remove(
  { store, bucket, findReadMs }: EvictionOptions,
  { versions, usedMs }: Candidate,
  evicted: Evicted,
): Promise<void> {
  const ifCurrent = infoOf(versions[0]);
  for (const version of versions.toReversed()) {
    const { key, versionId } = infoOf(version);
    if (findReadMs(key) > usedMs) return; // the key was read after it was selected
    const isReplaceable = version.kind === "object" && (versionId ?? NULL_VERSION) === NULL_VERSION;
    const condition = { ifCurrent, ...(isReplaceable && { ifMatch: version.object.etag }) };
    try {
      await store.delete({ bucket, key, versionId }, condition, CAUSE);
    } catch (error) {
      if (error instanceof S3Error && SKIPPED_ERRORS.has(error.code)) return;
      throw error;
    }
    if (version.kind === "marker") continue;
    evicted.objects++;
    evicted.bytes += version.object.size;
  }
}

/** The errors that mean that a version is locked, was replaced, or is already deleted. */
const SKIPPED_ERRORS: ReadonlySet<string> = new Set([
  "AccessDenied",
  "PreconditionFailed",
  "NoSuchKey",
]);
