/**
 * Decides when a manifest is written, and what it lists. It is built from local listings, because a
 * daily walk would cost one request for each object.
 */

import { yieldToEventLoop } from "../../../base/async/concurrency.ts";
import { sleep } from "../../../base/async/timers.ts";
import { DAY_MS } from "../../../base/quantities.ts";
import { compareUtf8 } from "../../../store/names.ts";
import { admits, type DailyWindow } from "../../../jobs/daily_window.ts";
import { REPLICATION_RETRY_MS, type TargetContext } from "./key_copier.ts";
import { listLocalKeys, type LocalKey } from "../format/local_keys.ts";
import type { Progress } from "../targets/progress.ts";
import { recordManifest } from "../targets/manifest_record.ts";
import { inBatches } from "./walk.ts";
import { findQueuedMs } from "./queue_drain.ts";
import type { ManifestTimeRecord } from "../targets/progress_records.ts";

/** Returns whether the bucket has changed since a manifest that is a day old. */
export function isManifestDue(
  { manifestMs, syncedMs }: Pick<Progress, "manifestMs" | "syncedMs">,
  window: DailyWindow | undefined,
  nowMs: number,
): boolean {
  if (manifestMs === undefined) return false;
  if (manifestMs > nowMs + DAY_MS) return true; // The clock was wrong.
  // A manifest is written after the window opens, so a full day would skip every other opening.
  const dueMs = manifestMs + (window === undefined ? DAY_MS : DAY_MS / 2);
  return syncedMs > manifestMs && admits(window, dueMs, nowMs);
}

/** Makes a new manifest due, because a restore takes a deletion since the last one for a loss. */
export function renewManifest(record: ManifestTimeRecord): void {
  record.manifestMs &&= 0;
}

/** Writes a manifest, if the target has them. Throws RemoteError and the errors of the store. */
export async function updateManifest(context: TargetContext): Promise<void> {
  const { store, destination, progress, holds, target: { serverTargetId } } = context;
  if (destination.kind !== "server" || serverTargetId === undefined) return;
  const bucket = await store.findBucket(context.bucket);
  if (bucket === undefined) return;
  const timeMs = Math.floor(holds.clock.nowMs);
  // A manifest stays for as long as the past of its time.
  const keepMs = progress.past?.keepMs && timeMs - (progress.past.horizonMs ?? 0);
  const name = await destination.writeManifest({ timeMs, keepMs, keys: listSentKeys(context) });
  await recordManifest(store, serverTargetId, bucket, name);
  // The schedule goes by the system clock, which may be behind.
  const record: ManifestTimeRecord = progress;
  record.manifestMs = Math.min(timeMs, context.timers.now());
}

/**
 * Yields the keys once their queued changes have been processed. It omits the versions that are
 * removed in the meantime, because they may never have reached the target.
 */
async function* listSentKeys(context: TargetContext): AsyncGenerator<LocalKey> {
  let after: string | undefined;
  for await (const batch of inBatches(listLocalKeys(context.store, context), Infinity)) {
    yield* await waitForQueue(context) ? listSurvivors(context, batch, after) : batch;
    after = batch.at(-1)?.key;
    await yieldToEventLoop();
  }
}

/** Waits until the queue has only later changes. Returns false if it was empty. */
async function waitForQueue(context: TargetContext): Promise<boolean> {
  const { timers, signal } = context;
  const listedMs = timers.now();
  for (let hasWaited = false;; hasWaited = true) {
    signal.throwIfAborted();
    const queuedMs = await findQueuedMs(context);
    if (queuedMs === Infinity) return hasWaited;
    if (queuedMs > listedMs) return true;
    await sleep(timers, REPLICATION_RETRY_MS, signal);
  }
}

async function* listSurvivors(
  context: TargetContext,
  batch: readonly LocalKey[],
  after: string | undefined,
): AsyncGenerator<LocalKey> {
  const earlier = new Map(batch.map(({ key, versions }) => [key, versions]));
  for await (const { key, versions } of listLocalKeys(context.store, context, after)) {
    if (compareUtf8(key, batch.at(-1)?.key ?? "") > 0) return;
    const survivors = [...earlier.get(key) ?? []].filter(([id]) => versions.has(id));
    if (survivors.length > 0) yield { key, versions: new Map(survivors) };
  }
}
