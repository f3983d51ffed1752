/**
 * Remembers when a server stopped sending its changes to a copy that keeps a past, in case the
 * target is added again.
 */

import { allObjects } from "../../../store/all_versions.ts";
import { SYSTEM_BUCKET } from "../../../store/names.ts";
import { parseEntry, queueOf } from "../../../store/rules/replication_queue.ts";
import type { ObjectStore } from "../../../store/object_store.ts";
import {
  type KeepSettings,
  keepSettingsOf,
  type ReplicationTarget,
} from "../../../store/rules/replication_targets.ts";
import type { Store } from "../../../store/store.ts";
import type { PastUsage } from "../past/past_keeper.ts";
import { loadProgress } from "./progress.ts";
import {
  changeSystemRecord,
  deleteSystemRecord,
  findRebuildable,
} from "../../../jobs/system_record.ts";

export interface RemovedTarget extends KeepSettings {
  /** The address of the copy. Releases up to 0.8.0 did not record it. */
  readonly url?: string | undefined;
  readonly keepMs: number;
  /** The time from which the copy may lack changes. */
  readonly unsentMs: number;
  /** The size of the past at the removal. Releases up to 0.8.0 did not record it. */
  readonly usage?: Pick<PastUsage, "objects" | "bytes"> | undefined;
}

const DETACHED_KEY = "replication/detached";

/** Records that a restored server runs without the copies of its predecessor from now on. */
export function recordDetachment(store: ObjectStore): Promise<void> {
  return changeSystemRecord(store, DETACHED_KEY, () => Date.now(), findRebuildable);
}

export async function findDetachedMs(store: ObjectStore): Promise<number | undefined> {
  return (await findRebuildable<number>(store, DETACHED_KEY))?.value;
}

/** Records a removal. The target's progress and queue must still exist. */
export async function recordRemoval(
  store: Store<unknown>,
  bucket: string,
  target: ReplicationTarget,
): Promise<void> {
  const { id, url, keepMs } = target;
  if (!keepMs) return;
  const { past, failures } = await loadProgress(store, bucket, target);
  const oldest = await store.index.listEvents(queueOf(bucket, id), 1);
  const unsentMs = Math.min(
    past?.unqueuedMs ?? Date.now(),
    ...oldest.map(parseEntry).map(({ timeMs, unseenMs }) => unseenMs ?? timeMs),
    ...failures.flatMap(({ changesMs, unseenMs }) => unseenMs ?? changesMs ?? []),
  );
  const edit = (old?: RemovedTarget): RemovedTarget => ({
    url,
    ...keepSettingsOf(target),
    keepMs,
    unsentMs: Math.min(unsentMs, old?.unsentMs ?? Infinity),
    usage: past && { objects: past.objects, bytes: past.bytes },
  });
  await changeSystemRecord(store, keyOf(bucket, id), edit, findRebuildable);
}

export async function findRemoval(
  store: ObjectStore,
  bucket: string,
  id: string,
): Promise<RemovedTarget | undefined> {
  return (await findRebuildable<RemovedTarget>(store, keyOf(bucket, id)))?.value;
}

export async function listRemovals(
  store: ObjectStore,
  bucket: string,
): Promise<(Partial<RemovedTarget> & { readonly id: string })[]> {
  if (await store.findBucket(SYSTEM_BUCKET) === undefined) return [];
  const found = [];
  for await (
    const { key } of allObjects(store, SYSTEM_BUCKET, { prefix: `replication/${bucket}.` })
  ) {
    // A bucket's name can contain dots, whereas an id cannot.
    const id = key.split(".").at(-2) ?? "";
    if (key === keyOf(bucket, id)) found.push({ ...await findRemoval(store, bucket, id), id });
  }
  return found;
}

export async function forgetRemoval(store: ObjectStore, bucket: string, id: string): Promise<void> {
  if (await findRemoval(store, bucket, id)) await deleteSystemRecord(store, keyOf(bucket, id));
}

function keyOf(bucket: string, targetId: string): string {
  return `replication/${bucket}.${targetId}.removed`;
}
