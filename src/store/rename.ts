/** Applies the rules of S3 to a rename, which an engine with files carries out. */

import { TimeSlice } from "../base/async/concurrency.ts";
import { invalidRequest, notImplemented, S3Error } from "../base/errors.ts";
import { type ChangeEffects, withEvents } from "./events.ts";
import type { Cause, ObjectInfo, RenameRequest } from "./object_store.ts";
import type { Rename, RenameOutcome } from "./key_index.ts";
import type { Change, NewEvent } from "./model.ts";
import { checkKey } from "./names.ts";
import { checkCondition } from "./rules/condition.ts";
import { isLocked } from "./rules/object_lock.ts";
import { newEntries, queueOf } from "./rules/replication_queue.ts";
import { followsRemovals, targetsOf } from "./rules/replication_targets.ts";
import type { StoreCore } from "./store_core.ts";
import { NULL_VERSION, versionIdOf } from "./version_id.ts";

export async function rename<Blob>(core: StoreCore<Blob>, request: RenameRequest): Promise<void> {
  const { bucket, from, to, condition, cause = {} } = request;
  const mayReplace = condition?.ifMatch !== undefined;
  const isFolder = from.endsWith("/");
  if (isFolder !== to.endsWith("/")) {
    throw invalidRequest("Both names must end with a slash to rename a folder.");
  }
  if (isFolder ? to.startsWith(from) : to === from) {
    throw invalidRequest("The new name must not be the old name or lie inside it.");
  }
  if (isFolder && mayReplace) throw invalidRequest("The rename of a folder replaces no object.");
  if (core.index.rename === undefined) throw cannotRename("A cluster cannot rename objects");
  if (isFolder && from.startsWith(to)) throw cannotRename("The new name contains the old one");
  const effects: ChangeEffects[] = [];
  try {
    await core.index.rename({
      bucket,
      from,
      to,
      mayReplace,
      repairsLinks: request.repairsLinks,
      async admit(objects, nowMs, replaced) {
        await admitAll(request, objects, nowMs);
        checkCondition(replaced, condition);
      },
      announce(outcome) {
        const effect: ChangeEffects = { isListening: !core.listeners.isEmpty };
        effects.push(effect);
        return [...notificationsOf(outcome, cause, effect), ...deletionsOf(outcome)];
      },
    });
  } finally {
    for (const { event, resized } of effects) {
      if (event !== undefined) core.listeners.notify(event);
      if (resized !== undefined) core.quotas?.noteChange(bucket, resized);
    }
  }
  const query = { prefix: from, delimiter: "", after: { kind: "start" }, limit: 1 } as const;
  if (isFolder && (await core.index.list(bucket, query)).entries.length > 0) throw namesTaken();
}

export function cannotRename(reason: string): S3Error {
  return notImplemented(`${reason}. Copy the objects and delete the originals.`);
}

export function namesTaken(): S3Error {
  const message = "An entry keeps its old name, because the new name is taken.";
  return new S3Error("PreconditionFailed", { message, details: { Condition: "If-None-Match" } });
}

export function renamedKey({ from, to }: Pick<Rename, "from" | "to">, key: string): string {
  return to + key.slice(from.length);
}

async function admitAll(
  request: RenameRequest,
  objects: readonly ObjectInfo[],
  nowMs: number,
): Promise<void> {
  const turn = new TimeSlice();
  for (const object of objects) {
    if (turn.isOver) await turn.rest();
    const key = renamedKey(request, object.key);
    await request.admit(object, key);
    checkKey(key);
    const { lock } = object.meta;
    if (lock && isLocked(lock, nowMs)) throw cannotRename("A locked version must keep its name");
  }
}

/** Reports a rename as a copy and a deletion, which is what subscribers understand. */
function notificationsOf(
  { bucket, timeMs, old, added }: RenameOutcome,
  cause: Cause,
  effects: ChangeEffects,
): readonly NewEvent[] {
  const change: Change<undefined> = added === undefined
    ? { remove: NULL_VERSION }
    : { add: added.kind === "marker" ? added : { ...added, blob: undefined, parts: undefined } };
  const rule = withEvents(() => ({ change, answer: 0 }), "ObjectCreated:Copy", cause, effects);
  const newest = old && { kind: "object", info: old } as const;
  const state = { bucket, newest, hasHistory: false, named: undefined, upload: undefined };
  const { events = [] } = rule(state, { timeMs, versionId: "" }).change;
  // Unlike a deletion, a rename leaves no version below the old key's delete marker.
  effects.resized &&= { ...effects.resized, freedBytes: old?.size ?? 0 };
  return events;
}

/** Queues a deletion for the targets that do not follow a file that disappears. */
function deletionsOf(
  { bucket: { name, settings }, timeMs, old, added }: RenameOutcome,
): NewEvent[] {
  if (old === undefined || added?.kind === "object") return [];
  const following = targetsOf(settings).filter(followsRemovals)
    .map(({ id }) => queueOf(name, id).target);
  const entry = { kind: "delete", timeMs, size: 0, versionId: added?.info.versionId } as const;
  // In a versioned bucket, the old key gains a marker, and also loses the version that has moved.
  const departure = { ...entry, versionId: versionIdOf(old) };
  return [
    ...added ? newEntries(settings, old.key, departure, { isNoncurrent: true }) : [],
    ...newEntries(settings, old.key, entry),
  ].filter(({ target }) => !following.includes(target));
}
