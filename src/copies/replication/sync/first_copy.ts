/** Measures the progress of a target's first comparison, and estimates the time left. */

import { yieldToEventLoop } from "../../../base/async/concurrency.ts";
import { KiB, LIMITS } from "../../../base/limits.ts";
import { count, formatBytes, formatDuration } from "../../../base/quantities.ts";
import { compareUtf8 } from "../../../store/names.ts";
import type { ListPosition } from "../../../store/object_store.ts";
import { commonPrefix, findRule } from "../../../store/rules/replication_targets.ts";
import type { LocalKey } from "../format/local_keys.ts";
import type { FirstCopy } from "../targets/progress_records.ts";
import type { TargetContext } from "./key_copier.ts";

/** The number of bytes that take about as long as the fixed work for one object. */
const OBJECT_COST_BYTES = 64 * KiB;

/** Counts the current objects without reading any. Those up to the key `done` have been copied. */
export async function countObjects(
  { store, bucket, target, signal }: TargetContext,
  done = "",
): Promise<FirstCopy> {
  const sums = { objects: 0, bytes: 0, totalObjects: 0, totalBytes: 0 };
  const query = { prefix: commonPrefix(target), delimiter: "", limit: LIMITS.listKeysMax };
  for (let after: ListPosition | undefined = { kind: "start" }; after !== undefined;) {
    signal.throwIfAborted();
    const page = await store.list(bucket, { ...query, after, skipsHashing: true });
    for (const entry of page.entries) {
      if (entry.kind !== "object" || findRule(target, entry.object.key) === undefined) continue;
      sums.totalObjects++;
      sums.totalBytes += entry.object.size;
      if (compareUtf8(entry.object.key, done) > 0) continue;
      sums.objects = sums.totalObjects;
      sums.bytes = sums.totalBytes;
    }
    after = page.next;
    if (after !== undefined) await yieldToEventLoop();
  }
  return sums;
}

/** Adds a finished key. The estimate assumes the speed of the `elapsedMs` since `start`. */
export function advance(
  old: FirstCopy,
  { versions }: LocalKey,
  start: FirstCopy,
  elapsedMs: number,
): FirstCopy {
  const [current] = versions.values();
  if (current?.kind !== "object") return old;
  const objects = old.objects + 1;
  const bytes = old.bytes + current.info.size;
  const totalObjects = Math.max(objects, old.totalObjects);
  const totalBytes = Math.max(bytes, old.totalBytes);
  const done = (objects - start.objects) * OBJECT_COST_BYTES + bytes - start.bytes;
  const left = (totalObjects - objects) * OBJECT_COST_BYTES + totalBytes - bytes;
  const secondsLeft = Math.ceil(elapsedMs / 1000 * left / done);
  return { objects, bytes, totalObjects, totalBytes, secondsLeft };
}

export function describeFirstCopy({ objects, bytes, secondsLeft, ...all }: FirstCopy): string {
  const left = secondsLeft ? `, about ${formatDuration(secondsLeft * 1000)} left` : "";
  return `${objects} of ${count(all.totalObjects, "object")}, ` +
    `${formatBytes(bytes)} of ${formatBytes(all.totalBytes)}${left}`;
}
