/**
 * Frees space in a bucket by evicting the least recently used objects. Locked objects are skipped.
 */

import { S3Error } from "../../base/errors.ts";
import { allVersions, infoOf } from "../../store/all_versions.ts";
import { NULL_VERSION } from "../../store/version_id.ts";
import type { ListedVersionEntry, ObjectStore } from "../../store/object_store.ts";

export interface EvictionOptions {
  readonly store: ObjectStore;
  readonly bucket: string;
  /** Returns the time of the key's last read, or 0 if it is unknown. */
  readonly findReadMs: (key: string) => number;
}

export interface Evicted {
  objects: number;
  bytes: number;
}

/** A key with all its versions. */
interface Candidate {
  readonly versions: readonly ListedVersionEntry[];
  readonly usedMs: number;
  readonly bytes: number;
}

const MINUTE_MS = 60_000;
/** Bounds the memory. A minute with more keys than this is evicted in batches, by key. */
const SORTED_KEYS_MAX = 10_000;
const CAUSE = { by: "lifecycle" } as const;

/**
 * Evicts about `bytes` or more, as far as locks allow. The bucket is scanned twice, so that it need
 * not be held in memory. The first scan finds the cutoff time, and the second one deletes.
 */
export async function evict(options: EvictionOptions, bytes: number): Promise<Evicted> {
  const evicted = { objects: 0, bytes: 0 };
  const cutoff = await findCutoff(options, bytes);
  const last: Candidate[] = [];
  const removeOldest = async (isEnough: () => boolean) => {
    for (const candidate of last.splice(0).sort((a, b) => a.usedMs - b.usedMs)) {
      if (isEnough()) break;
      cutoff.bytes -= candidate.bytes;
      await remove(options, candidate, evicted);
    }
  };
  for await (const candidate of candidates(options)) {
    const minute = Math.floor(candidate.usedMs / MINUTE_MS);
    if (minute < cutoff.minute) await remove(options, candidate, evicted);
    else if (minute === cutoff.minute) last.push(candidate);
    if (last.length >= SORTED_KEYS_MAX) await removeOldest(() => cutoff.bytes <= 0);
  }
  await removeOldest(() => evicted.bytes >= bytes);
  return evicted;
}

/**
 * Returns the minute in which the newest object to evict was last used, and the number of bytes to
 * evict from that minute.
 */
async function findCutoff(
  options: EvictionOptions,
  bytes: number,
): Promise<{ readonly minute: number; bytes: number }> {
  const byMinute = new Map<number, number>();
  for await (const { usedMs, bytes } of candidates(options)) {
    const minute = Math.floor(usedMs / MINUTE_MS);
    byMinute.set(minute, (byMinute.get(minute) ?? 0) + bytes);
  }
  let sum = 0;
  for (const minute of [...byMinute.keys()].sort((a, b) => a - b)) {
    const inMinute = byMinute.get(minute) ?? 0;
    if (sum + inMinute >= bytes) return { minute, bytes: bytes - sum };
    sum += inMinute;
  }
  return { minute: Infinity, bytes: 0 };
}

async function* candidates(options: EvictionOptions): AsyncGenerator<Candidate> {
  const { store, bucket, findReadMs } = options;
  for await (const versions of allVersions(store, bucket)) {
    const [newest] = versions;
    if (newest === undefined) continue;
    const { key, modifiedMs } = infoOf(newest);
    yield { versions, usedMs: Math.max(modifiedMs, findReadMs(key)), bytes: sizeOf(versions) };
  }
}

export function sizeOf(versions: readonly ListedVersionEntry[]): number {
  return versions.reduce((sum, one) => sum + (one.kind === "object" ? one.object.size : 0), 0);
}

/** Deletes a key's versions oldest first, so that a noncurrent version never becomes current. */
async function remove(
  { store, bucket, findReadMs }: EvictionOptions,
  { versions, usedMs }: Candidate,
  evicted: Evicted,
): Promise<void> {
  for (const version of versions.toReversed()) {
    const { key, versionId } = infoOf(version);
    if (findReadMs(key) > usedMs) return; // the key was read after it was selected
    try {
      if (version.kind === "object" && (versionId === undefined || versionId === NULL_VERSION)) {
        const { etag, modifiedMs } = version.object;
        const condition = { ifMatch: etag, ifMatchModifiedMs: modifiedMs };
        await store.delete({ bucket, key, versionId }, condition, CAUSE);
      } else {
        await store.delete({ bucket, key, versionId }, undefined, CAUSE);
      }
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
