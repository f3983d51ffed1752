/**
 * Queues changes for replication in the events outbox, which commits them atomically with the
 * change. An entry only marks its key as dirty: the job always copies the key's current state.
 */

import { KiB } from "../../base/limits.ts";
import type { Change, EventQueue, KeyState, NewEvent, Rule, Version } from "../model.ts";
import type { BucketSettings, Cause, ObjectInfo } from "../object_store.ts";
import { NULL_VERSION, versionIdOf } from "../version_id.ts";
import { findRule, holdsVersions, targetsOf } from "./replication_targets.ts";

/**
 * - `write`: a request stored a new object.
 * - `found`: another program added or changed the object's file.
 * - `update`: the metadata changed, or a noncurrent version became current.
 * - `delete`: a request removed the current object, or any version if `holdsVersions`.
 * - `missing`: the file disappeared. Only a copy that keeps a past follows that.
 */
export type ChangeKind = "write" | "found" | "update" | "delete" | "missing";

export interface QueueEntry {
  readonly kind: ChangeKind;
  readonly timeMs: number;
  /** The size of a new object, or 0. */
  readonly size: number;
  /**
   * The time of the object that the change overwrote or deleted. It is omitted for lifecycle rules,
   * evictions and restores, and for targets that hold only current objects.
   */
  readonly replacedMs?: number | undefined;
  /** The earliest possible time of another program's change, if it was noticed much later. */
  readonly unseenMs?: number | undefined;
  /** The time of a new object, if it differs from `timeMs`. */
  readonly writtenMs?: number | undefined;
  /**
   * For a deletion, the version that it removed or the marker that it added, by default "null".
   * For a change by hand, it is present only if that displaced the null version.
   */
  readonly versionId?: string | undefined;
  /** The file's new `BUCKET/KEY`, if a deletion has completed a move. */
  readonly movedTo?: string | undefined;
}

/**
 * Names a removed version. A removal by hand is queued with the version's time, not its id. The
 * null version also needs `isNull`, because the copy may still hold an older write with that id.
 */
export type VersionRemoval =
  | { readonly versionId: string }
  | { readonly modifiedMs: number; readonly isNull?: boolean };

/** Above this size, a new file waits for a search of any length, which may show it to be moved. */
export const REUSED_BYTES_MIN = 64 * KiB;

/** The error in the time of a change that the manual allows. A later discovery has `unseenMs`. */
export const DATING_ERROR_MS_MAX = 60_000;

const QUEUE_PREFIX = "replication:";
/** The stand-in for a target that names a bucket's queue for the detection of mass changes. */
export const COUNTED_QUEUE = { id: "counted-changes" } as const;
export const COUNTED_TARGET = QUEUE_PREFIX + COUNTED_QUEUE.id;

export function queueOf(bucket: string, targetId: string): EventQueue {
  return { bucket, target: QUEUE_PREFIX + targetId, waiting: 0 };
}

export function isReplicationQueue({ target }: Pick<EventQueue, "target">): boolean {
  return target.startsWith(QUEUE_PREFIX);
}

/** Wraps a rule so that its change is also queued for the bucket's replication targets. */
export function withReplication<Blob, Answer>(
  rule: Rule<Blob, Answer>,
  key: string,
  cause: Cause,
): Rule<Blob, Answer> {
  return (state, stamp) => {
    const decision = rule(state, stamp);
    const { settings } = state.bucket;
    if (settings?.replication === undefined || cause.isUnsent) return decision;
    const { change, answer } = decision;
    const kind = findKind(state, change);
    const size = change.add?.kind === "object" ? change.add.info.size : 0;
    // Removing the current version can make a noncurrent version current.
    const mayPromote = change.add === undefined && state.bucket.versioning !== undefined;
    if (kind === undefined && (change.add ?? change.update ?? change.remove) === undefined) {
      return decision;
    }
    const isCounted = (kind === "write" || kind === "delete") && cause.by !== "lifecycle" &&
      cause.by !== "restore" &&
      targetsOf(settings).some(holdsVersions);
    const replaced = isCounted ? state.newest : undefined;
    const replacedMs = replaced?.kind === "object" && !hasSameContent(replaced.info, change)
      ? replaced.info.modifiedMs
      : undefined;
    const writtenMs = change.add?.kind === "object" ? change.add.info.modifiedMs : undefined;
    const entry = { kind: kind ?? "update", timeMs: stamp.timeMs, size, replacedMs, writtenMs };
    const versionId = change.add?.kind === "marker" ? change.add.info.versionId : change.remove;
    const entries = newEntries(settings, key, { ...entry, versionId, movedTo: cause.movedTo }, {
      mayPromote,
      isNoncurrent: kind === undefined,
      removesVersion: change.remove !== undefined,
      isExpiry: cause.by === "lifecycle",
    });
    if (entries.length === 0) return decision;
    return { answer, change: { ...change, events: change.events?.concat(entries) ?? entries } };
  };
}

/**
 * Returns one event for each target that needs the change. Mirrors and server-wide targets record
 * the whole history of a key, so they also need all deletions, and `isNoncurrent` changes. Any
 * other target gets no deletion by a lifecycle rule or an eviction, for which `isExpiry` is set.
 */
export function newEntries(
  settings: BucketSettings | undefined,
  key: string,
  { kind, timeMs, size, replacedMs, unseenMs, writtenMs, versionId, movedTo }: QueueEntry,
  { mayPromote = false, isNoncurrent = false, removesVersion = false, isExpiry = false } = {},
): NewEvent[] {
  const events: NewEvent[] = [];
  for (const target of targetsOf(settings)) {
    const rule = findRule(target, key);
    const hasHistory = holdsVersions(target);
    if (rule === undefined || (isNoncurrent && !hasHistory)) continue;
    if (kind === "missing" && !hasHistory) continue;
    // A change counts once for its bucket, even if the target's queue is full.
    if (hasHistory && replacedMs !== undefined && events[0]?.target !== COUNTED_TARGET) {
      const text = [kind, timeMs, size, replacedMs, unseenMs].join(" ").trimEnd();
      events.unshift({ target: COUNTED_TARGET, text });
    }
    const takesDeletions = hasHistory || (rule.copiesDeletions && !isExpiry);
    const own = removesVersion && hasHistory ? "delete" : kind;
    const queued = own === "delete" && mayPromote && !takesDeletions ? "update" : own;
    if (queued === "delete" ? !takesDeletions : target.isOverflowed) continue;
    const details = [replacedMs, unseenMs, writtenMs === timeMs ? "" : writtenMs, versionId];
    if (movedTo !== undefined) details.push(encodeURIComponent(movedTo));
    // An undefined element becomes an empty field.
    const text = [queued, timeMs, size, ...hasHistory ? details : []].join(" ").trimEnd();
    events.push({ target: QUEUE_PREFIX + target.id, text });
  }
  return events;
}

/** Returns the kind that stands for two changes of a key. A write ends a deletion. */
export function mergeKinds(earlier: ChangeKind, later: ChangeKind): ChangeKind {
  return earlier !== "missing" && (later === "missing" || later === "update") ? earlier : later;
}

export function removalsOf(entries: readonly QueueEntry[]): VersionRemoval[] {
  return entries.flatMap<VersionRemoval>(({ kind, replacedMs, versionId }) => {
    if (kind === "delete") return { versionId: versionId ?? NULL_VERSION };
    if (kind === "write" || replacedMs === undefined) return [];
    return { modifiedMs: replacedMs, ...(versionId === NULL_VERSION && { isNull: true }) };
  });
}

/** Returns a test for whether one of the removals names a version. */
export function matchRemovals(
  removals: readonly VersionRemoval[],
  includesByHand: boolean,
): (version: Version) => boolean {
  const names = new Set(removals.map((it) => "versionId" in it ? it.versionId : it.modifiedMs));
  if (includesByHand && removals.some((it) => "isNull" in it)) names.add(NULL_VERSION);
  return ({ info }) =>
    names.has(versionIdOf(info)) || (includesByHand && names.has(info.modifiedMs));
}

export function parseEntry({ text }: NewEvent): QueueEntry {
  const [kind, time, size, replaced, unseen, written, versionId, movedTo] = text.split(" ");
  return {
    kind: kind as ChangeKind,
    timeMs: Number(time),
    size: Number(size),
    ...(replaced && { replacedMs: Number(replaced) }),
    ...(unseen && { unseenMs: Number(unseen) }),
    ...(written && { writtenMs: Number(written) }),
    ...(versionId && { versionId }),
    ...(movedTo && { movedTo: decodeURIComponent(movedTo) }),
  };
}

function hasSameContent<Blob>({ etag }: ObjectInfo, { add }: Change<Blob>): boolean {
  return add?.kind === "object" && add.info.etag === etag;
}

/** Classifies a change. Returns undefined if it does not affect the current version. */
function findKind<Blob>(
  state: KeyState,
  { add, update, remove }: Change<Blob>,
): ChangeKind | undefined {
  // This case comes first, because reading `state.newest` costs a lookup.
  if (add?.kind === "object") return "write";
  const { newest } = state;
  if (newest === undefined) return undefined;
  const currentId = versionIdOf(newest.info);
  if (update !== undefined) return versionIdOf(update) === currentId ? "update" : undefined;
  if (newest.kind === "marker") return remove === currentId ? "update" : undefined;
  return add !== undefined || remove === currentId ? "delete" : undefined;
}
