/**
 * Writes the past of keys. Content is saved first, then the record is written, and only then may
 * the caller change the current copy. A crash at any point therefore loses no state that is due.
 */

import { storedBytesOf } from "../../../store/etag_hash.ts";
import type { ObjectInfo } from "../../../store/object_store.ts";
import { recordedIdOf } from "../server/key_history.ts";
import { encodeDocument } from "../server/reserved_objects.ts";
import {
  findDueMs,
  isReadable,
  type KeyPast,
  type KeyState,
  pastNameOf,
  retain,
  type SavedObject,
  stateIdOf,
  statesOf,
  type Timing,
  withState,
} from "./key_past.ts";
import { type CurrentObject, findPast, type PastStorage } from "./past_storage.ts";

/** The cost of the past. Each change adjusts it, and each expiry counts it again. */
export interface PastUsage {
  objects: number;
  bytes: number;
  /** The time at which the next state can be dropped. */
  dueMs?: number | undefined;
}

/** The settings and the circumstances of one key's update. */
export interface Keeping extends Timing {
  readonly keepMs: number;
  readonly nowMs: number;
  /** Whether the changes are known to have left an object, which may be gone by now. */
  readonly isWrite?: boolean;
  readonly usage: PastUsage;
}

export interface KeyChange {
  readonly key: string;
  /**
   * The key's present object, "copied" if that is the current copy, or undefined if it has none.
   */
  readonly next: ObjectInfo | "copied" | undefined;
  /** Whether the current copy is about to be replaced or deleted. */
  readonly isDestructive: boolean;
  /** The content of `next`, if it is saved because it can have no ordinary copy. */
  readonly saved?: SavedObject | undefined;
  readonly isUnlisted?: boolean;
}

/** The tolerated difference between a file's modification time and the time of its upload. */
const FILE_TIME_STEP_MS = 2_000;

/** Records a change before it is applied. The caller serializes the work on each key. */
export async function keepPast(
  storage: PastStorage,
  { key, next, isDestructive, saved, isUnlisted }: KeyChange,
  keeping: Keeping,
): Promise<void> {
  const found = await findPast(storage, pastNameOf(key));
  const timesMs = timesOf(next, keeping);
  const wasMissed = (next === undefined || keeping.wasDisplaced) && new Set(timesMs).size > 1;
  // A key that was written only once needs no record.
  if (found === undefined && next === "copied" && !wasMissed) return;
  const { current, listVersions } = await storage.findKey(key);
  const id = next === "copied" ? current?.id : next && stateIdOf(next);
  if (found === undefined && !isUnlisted && !wasMissed && (current?.id ?? id) === id) return;
  const { origin } = storage;
  const old = found === "damaged" ? { origin, key, states: [] } : found;
  const unqueuedMs = keeping.unqueuedMs ?? (keeping.changesMs?.length ? undefined : 0);
  // A deleted key can return with an old object, whose own time would date the return too early.
  const hasReturned = next === "copied" && old !== undefined && old.states[0]?.id === undefined &&
    (current?.fromMs ?? 0) <= Math.max(...timesMs);
  let states = withState(statesOf(old, hasReturned ? undefined : current), id, timesMs, {
    ...keeping,
    unqueuedMs,
  });
  if (old === undefined) states = withVersions(states, (await listVersions()).at(-1)?.modifiedMs);
  states = states.filter((state, index) => index === 0 || isReadable(state, current));
  states = retain(states, keeping.keepMs, keeping.nowMs);
  if (saved !== undefined) states = withSaved(states, id, saved);
  if (isDestructive && current && current.id !== id) states = await secure(states, current);
  const past = { origin, key, copy: current?.id, isUnlisted: isUnlisted || undefined, states };
  await replacePast(storage, old, past, keeping);
}

/** Records when a key without a copy appeared. Otherwise, it would be dated by its object's time. */
export async function keepArrival(
  storage: PastStorage,
  info: ObjectInfo,
  keeping: Keeping,
): Promise<void> {
  const { key } = info;
  const old = await findPast(storage, pastNameOf(key));
  if (old === "damaged" || old?.states[0]?.id !== undefined) return;
  const { current, listVersions } = await storage.findKey(key);
  if (current !== undefined || (await listVersions()).length > 0) return;
  const all = withState(statesOf(old, undefined), stateIdOf(info), timesOf(info, keeping), keeping);
  const states = retain(all, keeping.keepMs, keeping.nowMs);
  await replacePast(storage, old, { origin: storage.origin, key, states }, keeping);
}

/** Drops the states of a key that are no longer due, and adds the others to the usage. */
export async function expirePast(
  storage: PastStorage,
  key: string,
  keeping: Keeping,
): Promise<void> {
  const old = await findPast(storage, pastNameOf(key));
  if (typeof old !== "object") return;
  addUsage(keeping, old.states, 1);
  const states = retain(old.states, keeping.keepMs, keeping.nowMs);
  const [last, other] = states;
  // The record of a file that was removed by hand is the only evidence of that removal.
  const isNeeded = other !== undefined || (old.isUnlisted && keeping.keepMs > 0) ||
    (keeping.keepMs > 0 && last?.id === undefined && await isCopied(storage, key));
  await replacePast(storage, old, { ...old, states: isNeeded ? states : [] }, keeping);
}

/** Adds the saved states to the usage, or with a `sign` of -1 subtracts them. */
export function addUsage(keeping: Keeping, states: readonly KeyState[], sign: 1 | -1): void {
  const { usage } = keeping;
  for (const { info } of savedOf(states.slice(1)).values()) {
    usage.objects = Math.max(0, usage.objects + sign);
    usage.bytes = Math.max(0, usage.bytes + sign * storedBytesOf(info).size);
  }
}

export function scheduleExpiry({ usage, keepMs, nowMs }: Keeping, past: KeyPast): void {
  const dueMs = findDueMs(past.states, keepMs, nowMs);
  if (dueMs < (usage.dueMs ?? Infinity)) usage.dueMs = dueMs;
}

export function savedOf(states: readonly KeyState[]): Map<string, SavedObject> {
  return new Map(states.flatMap(({ saved }) => saved ? [[recordedIdOf(saved), saved]] : []));
}

/** Returns whether the copy has an object that it does not know to be deleted. */
export async function isCopied(storage: PastStorage, key: string): Promise<boolean> {
  const { current } = await storage.findKey(key);
  return current !== undefined && current.deletedMs === undefined;
}

/** A program can give a file any time, so an object's time counts only if it is the later one. */
function timesOf(
  next: KeyChange["next"],
  keeping: Keeping,
): readonly number[] {
  const { changesMs: queuedMs = [], nowMs, isWrite, unqueuedMs } = keeping;
  const writtenMs = typeof next === "object" ? next.modifiedMs : 0;
  if (writtenMs === queuedMs.at(-1) && writtenMs < (unqueuedMs ?? Infinity)) return queuedMs;
  const isOtherOldObject = typeof next === "object" && writtenMs < Math.max(...queuedMs) &&
    Math.abs(writtenMs - (keeping.writtenMs ?? writtenMs)) > FILE_TIME_STEP_MS;
  // If the key no longer has the written object, its last change is in an unread queue entry.
  const hasLastChange = queuedMs.length > 0 && unqueuedMs === undefined &&
    !(next === undefined && isWrite) && !isOtherOldObject;
  const changesMs = hasLastChange ? queuedMs : [...queuedMs, nowMs];
  const isLater = writtenMs > Math.max(...changesMs) && writtenMs <= Date.now();
  return isLater ? [...changesMs, writtenMs] : changesMs;
}

/** Ends the assumed first absence at the oldest version. */
function withVersions(states: readonly KeyState[], oldestMs = Infinity): readonly KeyState[] {
  return states.map((state) =>
    state.fromMs === 0 && oldestMs < (state.untilMs ?? 0) ? { ...state, untilMs: oldestMs } : state
  );
}

async function secure(
  states: readonly KeyState[],
  current: CurrentObject,
): Promise<readonly KeyState[]> {
  const own = states.filter(({ id }) => id === current.id);
  if (own.length === 0) return states;
  const saved = own.find((state) => state.saved)?.saved ?? await current.save();
  return withSaved(states, current.id, saved);
}

function withSaved(
  states: readonly KeyState[],
  id: string | undefined,
  saved: SavedObject | undefined,
): KeyState[] {
  return states.map((state) => state.id === id && !state.saved ? { ...state, saved } : state);
}

async function replacePast(
  storage: PastStorage,
  old: KeyPast | undefined,
  past: KeyPast,
  keeping: Keeping,
): Promise<void> {
  scheduleExpiry(keeping, past);
  if (JSON.stringify(old) === JSON.stringify(past)) return;
  // Content goes first, because nothing would find it after the record has forgotten it.
  const kept = savedOf(past.states);
  for (const [id, saved] of savedOf(old?.states ?? [])) {
    if (!kept.has(id)) await storage.discard(saved);
  }
  const name = pastNameOf(past.key);
  if (past.states.length === 0) await storage.delete(name);
  else await storage.write(name, encodeDocument(past));
  addUsage(keeping, old?.states ?? [], -1);
  addUsage(keeping, past.states, 1);
}
