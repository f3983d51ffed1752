/**
 * Writes the past of keys. Content is saved first, then the record is written, and only then may
 * the caller change the current copy. A crash at any point therefore loses no state that is due.
 */

import { randomInt } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { storedBytesOf } from "../../../store/etag_hash.ts";
import type { ObjectInfo } from "../../../store/object_store.ts";
import { encodeDocument } from "../format/reserved_objects.ts";
import {
  findDueMs,
  type KeyPast,
  type KeyState,
  pastNameOf,
  retain,
  savedOf,
  stateIdOf,
  statesOf,
  withState,
} from "./key_past.ts";
import {
  type Causes,
  type KeyChange,
  needsRecord,
  nextIdOf,
  nextKeyPast,
  withSaved,
} from "./next_key_past.ts";
import { type CurrentObject, findPast, type PastStorage } from "./past_storage.ts";
import type { ClockSequence } from "../../../jobs/clock/clock_sequence.ts";
import { placeStates } from "./past_clock.ts";
import { entryOf, type PastManifest } from "./past_manifest.ts";
import { AGELESS } from "./retention.ts";
import type { KeepSettings } from "../../../store/rules/replication_targets.ts";

/** The cost of the past. Each change adjusts it, and each expiry counts it again. */
export interface PastUsage {
  objects: number;
  bytes: number;
  /** The part of `bytes` that has stayed in place after a removal. */
  removedBytes?: number | undefined;
  /** The time at which the next state can be dropped. */
  dueMs?: number | undefined;
  /** The counted shares of the keys whose last write failed, but may have changed the record. */
  unconfirmed?: Record<string, Share> | undefined;
}

type Share = Readonly<Record<"objects" | "bytes" | "removedBytes", number>>;

/** The settings and the circumstances of one key's update. */
export interface Keeping extends Causes, KeepSettings {
  readonly keepMs: number;
  /** Returns the clock that places the changes in their sequence. */
  readonly readClock?: () => ClockSequence;
  readonly nowMs: number;
  readonly usage: PastUsage;
  readonly manifest?: PastManifest | undefined;
}

/** The tolerated difference between a file's modification time and the time of its upload. */
const FILE_TIME_STEP_MS = 2_000;
/** More than the concurrent writes. The next expiry corrects the usage of any further keys. */
const UNCONFIRMED_MAX = 500;

/** Records a change before it is applied. The caller serializes the work on each key. */
export async function keepPast(
  storage: PastStorage,
  change: KeyChange,
  keeping: Keeping,
): Promise<void> {
  const { key, next, isNew, isUnlisted, isDestructive } = change;
  const { origin } = storage;
  const found = await findPast(storage, pastNameOf(key));
  const timesMs = timesOf(next, keeping);
  // A key that was written only once needs no record.
  const mayLackRecord = found === undefined && !needsRecord(change, timesMs, keeping);
  if (mayLackRecord && (next === "copied" || isNew)) return;
  const { current: copy, listVersions } = await storage.findKey(key);
  const current = copy && withOwnTime(copy, keeping.nowMs);
  const id = nextIdOf(change, current);
  const isReplaced = current !== undefined && current.id !== id;
  if (mayLackRecord && !isUnlisted && !isReplaced) return;
  const old: KeyPast | undefined = found === "damaged" ? { origin, key, states: [] } : found;
  const clock = keeping.readClock?.();
  const oldestVersionMs = old ? undefined : (await listVersions()).at(-1)?.modifiedMs;
  const facts = { origin, old, current, oldestVersionMs, timesMs, clock };
  const past = nextKeyPast(change, facts, keeping);
  let { states } = past;
  // The content is saved before the record names it, and before the caller overwrites it.
  if (isDestructive && isReplaced) states = await saveReplaced(states, current);
  await replacePast(storage, old, { ...past, states }, keeping);
}

/** Uses the time in the copy's id, which the storage distrusts if the system clock is behind. */
function withOwnTime(copy: CurrentObject, nowMs: number): CurrentObject {
  const writtenMs = parseFloat(copy.id);
  return writtenMs > Date.now() && writtenMs <= nowMs ? { ...copy, fromMs: writtenMs } : copy;
}

/** Records when a key without a copy appeared, because its object's time may misdate that. */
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
  const before = placeStates(statesOf(old, undefined), keeping.readClock?.());
  const all = withState(before, stateIdOf(info), timesOf(info, keeping), keeping);
  const states = retain(all, AGELESS);
  const past = { origin: storage.origin, key, states, removed: old?.removed };
  await replacePast(storage, old, past, keeping);
}

/** Adds the earlier content of a key to the usage, in place of the share that was `counted`. */
export function addUsage(usage: PastUsage, past: KeyPast, counted?: Share): void {
  const share = shareOf(past);
  for (const field of ["objects", "bytes", "removedBytes"] as const) {
    usage[field] = Math.max(0, (usage[field] ?? 0) + share[field] - (counted?.[field] ?? 0));
  }
}

/** Replaces the usage with an exact count. */
export function replaceUsage(usage: PastUsage, count: PastUsage): void {
  usage.objects = count.objects;
  usage.bytes = count.bytes;
  usage.removedBytes = count.removedBytes;
  usage.unconfirmed = undefined;
}

function shareOf(past: Pick<KeyPast, "states" | "removed" | "copyBytes"> = { states: [] }): Share {
  const saved = savedOf(past.states.slice(1));
  const inPlace = (past.removed ?? []).filter(({ id, bytes }) => bytes > 0 && !saved.has(id))
    .map(({ bytes }) => bytes).concat(past.copyBytes || []);
  // The earlier name of a moved file takes no space if its new name is a link to the same file.
  const isOwn = ({ saved }: KeyState, newer: number): boolean =>
    !(saved?.isShared && past.states[newer]?.isMoved);
  const own = savedOf(past.states.slice(1).filter(isOwn));
  const sizes = saved.entries().map(([id, { info }]) => own.has(id) ? storedBytesOf(info).size : 0);
  const all = [...sizes, ...inPlace];
  const sum = (amounts: number[]): number => amounts.reduce((total, bytes) => total + bytes, 0);
  return { objects: all.length, bytes: sum(all), removedBytes: sum(inPlace) };
}

/** Forgets the due time before an expiry, which finds it again, as concurrent changes do. */
export function clearSchedule(usage: PastUsage): void {
  usage.dueMs = undefined;
}

export function scheduleExpiry(keeping: Keeping, past: KeyPast): void {
  const { usage, keepMs, expiresRemovals, nowMs } = keeping;
  const recordMs = (past.states[0]?.fromMs ?? 0) + keepMs;
  const removedMs = expiresRemovals ? findFirstRemovalMs(past) : Infinity;
  const dueMs = Math.min(
    findDueMs(past.states, keepMs),
    removedMs + keepMs,
    recordMs > nowMs ? recordMs : Infinity,
  );
  if (dueMs < (usage.dueMs ?? Infinity)) usage.dueMs = dueMs;
}

/** Returns the time of the first removal whose content is still in place, or Infinity. */
export function findFirstRemovalMs({ states: [last], copyBytes, removed = [] }: KeyPast): number {
  const copyMs = last && copyBytes !== undefined ? last.fromMs : Infinity;
  return removed.reduce((ms, { removedMs }) => Math.min(ms, removedMs), copyMs);
}

/** Returns whether the copy has an object that it does not know to be deleted. */
export async function isCopied(storage: PastStorage, key: string): Promise<boolean> {
  const { current } = await storage.findKey(key);
  return current !== undefined && current.deletedMs === undefined;
}

/** A program can give a file any time, so an object's time counts only if it is the later one. */
function timesOf(next: KeyChange["next"], keeping: Keeping): readonly number[] {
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

async function saveReplaced(
  states: readonly KeyState[],
  current: CurrentObject,
): Promise<readonly KeyState[]> {
  const own = states.filter(({ id }) => id === current.id);
  if (own.length === 0) return states;
  const saved = own.find((state) => state.saved)?.saved ?? await current.save();
  return withSaved(states, current.id, saved);
}

export async function replacePast(
  storage: PastStorage,
  old: KeyPast | undefined,
  past: KeyPast,
  keeping: Keeping,
): Promise<void> {
  const { usage } = keeping;
  const id = pastNameOf(past.key).slice(-16);
  const counted = usage.unconfirmed?.[id] ?? shareOf(old);
  scheduleExpiry(keeping, past);
  await writePast(storage, old, past, keeping).catch((error) => {
    const unconfirmed = usage.unconfirmed ??= {};
    if (Object.keys(unconfirmed).length < UNCONFIRMED_MAX) unconfirmed[id] = counted;
    throw error;
  });
  delete usage.unconfirmed?.[id];
  // An expiry that started meanwhile has cleared the schedule, and may have missed this record.
  scheduleExpiry(keeping, past);
  addUsage(usage, past, counted);
}

async function writePast(
  storage: PastStorage,
  old: KeyPast | undefined,
  past: KeyPast,
  keeping: Keeping,
): Promise<void> {
  if (JSON.stringify(old) === JSON.stringify({ ...past, serial: old?.serial })) return;
  // Content goes first, because nothing would find it after the record has forgotten it.
  const kept = savedOf(past.states);
  for (const [id, saved] of savedOf(old?.states ?? [])) {
    if (!kept.has(id)) await storage.discard(saved);
  }
  const name = pastNameOf(past.key);
  if (past.states.length === 0) return await storage.delete(name);
  const stored = { ...past, serial: old?.states.length ? old.serial : randomInt(1, 2 ** 32) };
  const write = (): Promise<void> => storage.write(name, encodeDocument(stored));
  const isListed = old !== undefined && isDeepStrictEqual(entryOf(old), entryOf(stored));
  await (isListed || !keeping.manifest ? write() : keeping.manifest.add(entryOf(stored), write));
}
