/** Computes the record that the past of a key has after a change. */

import { parseObjectPath } from "../../../store/names.ts";
import type { ObjectInfo } from "../../../store/object_store.ts";
import {
  type CurrentCopy,
  type FileMove,
  isReadable,
  type KeyPast,
  type KeyState,
  retain,
  type SavedObject,
  stateIdOf,
  statesOf,
  type Timing,
  withMove,
  withState,
} from "./key_past.ts";
import type { ClockSequence } from "../../../jobs/clock/clock_sequence.ts";
import { placeStates } from "./past_clock.ts";
import { AGELESS } from "./retention.ts";

export interface KeyChange {
  readonly key: string;
  /**
   * The key's present object, "copied" if that is the current copy, or undefined if it has none.
   */
  readonly next: ObjectInfo | "copied" | undefined;
  /** Whether the current copy is about to be replaced or deleted. */
  readonly isDestructive: boolean;
  /** Whether the copy is known to have no version of the key, which spares a lookup. */
  readonly isNew?: boolean;
  /** The content of `next`, if it is saved because it can have no ordinary copy. */
  readonly saved?: SavedObject | undefined;
  readonly isUnlisted?: boolean;
  /** Whether the copy retains versions of the absent key, because no deletion has named them. */
  readonly sparesVersions?: boolean;
  readonly removed?: KeyPast["removed"];
}

/** The facts from the queue and the target that explain a change. */
export interface Causes extends Timing {
  /** Whether the changes are known to have left an object, which may be gone by now. */
  readonly isWrite?: boolean;
}

/** The copy's knowledge of a key before a change, and the times of that change. */
export interface KeyFacts {
  readonly origin: string;
  readonly old: KeyPast | undefined;
  readonly current: (CurrentCopy & { readonly bytes: number | undefined }) | undefined;
  /** The time of the copy's oldest version. Only a key without a record needs it. */
  readonly oldestVersionMs?: number | undefined;
  readonly timesMs: readonly number[];
  readonly clock?: ClockSequence | undefined;
}

/** Returns the next record. The caller must still save the content that the change overwrites. */
export function nextKeyPast(change: KeyChange, facts: KeyFacts, causes: Causes): KeyPast {
  const { key, next, isDestructive, saved, isUnlisted, removed, sparesVersions } = change;
  const { origin, old, current, timesMs } = facts;
  const id = nextIdOf(change, current);
  const before = statesBefore(change, facts);
  // A change without a queue entry may have happened at any time since the last state began.
  const unqueuedMs = causes.unqueuedMs ?? (causes.changesMs?.length ? undefined : 0);
  let states = withState(before, id, timesMs, { ...causes, unqueuedMs });
  if (id === undefined) {
    states = withCause(states, before[0]?.id !== undefined, causes, sparesVersions);
  }
  if (causes.movedTo !== undefined) {
    const destination = parseObjectPath(causes.movedTo);
    const move = { ...destination, atMs: Math.max(...timesMs) };
    states = withMovedAbsence(withMove(states, destination), id, next === undefined, move);
  }
  states = withVersions(states, facts.oldestVersionMs);
  states = retain(states.filter((state, at) => at === 0 || isReadable(state, current)), AGELESS);
  if (saved !== undefined) states = withSaved(states, id, saved);
  return {
    origin,
    key,
    copy: current?.id,
    isUnlisted: isUnlisted || undefined,
    states,
    copyBytes: id === undefined && !isDestructive ? current?.bytes : undefined,
    removed: removed?.length === 0 ? undefined : removed ?? old?.removed,
  };
}

/** Returns the id of the state that a change leads to, or undefined for an absence. */
export function nextIdOf(
  { next }: KeyChange,
  current: CurrentCopy | undefined,
): string | undefined {
  return next === "copied" ? current?.id : next && stateIdOf(next);
}

/** Returns whether a change needs a record, even if its key has had only one object. */
export function needsRecord(
  { next, removed = [] }: KeyChange,
  timesMs: readonly number[],
  { wasDisplaced, movedTo }: Timing,
): boolean {
  // Several changes in one sync imply a state that was never copied. A record must show that gap,
  // or a restore would take a neighboring state for it.
  const wasMissed = (next === undefined || wasDisplaced) && new Set(timesMs).size > 1;
  return wasMissed || movedTo !== undefined || removed.length > 0;
}

export function withSaved(
  states: readonly KeyState[],
  id: string | undefined,
  saved: SavedObject | undefined,
): KeyState[] {
  return states.map((state) => state.id === id && !state.saved ? { ...state, saved } : state);
}

function statesBefore(
  { next }: KeyChange,
  { old, current, timesMs, clock }: KeyFacts,
): readonly KeyState[] {
  // A deleted key can return with an old object, whose own time would date the return too early.
  const hasReturned = next === "copied" && old !== undefined && old.states[0]?.id === undefined &&
    (current?.fromMs ?? 0) <= Math.max(...timesMs);
  return placeStates(statesOf(old, hasReturned ? undefined : current), clock);
}

/**
 * Records a move in the absence that it caused. A file can arrive and leave between two copies, and
 * another one can then take its key, but the file's earlier names must still lead to it.
 */
function withMovedAbsence(
  states: readonly KeyState[],
  id: string | undefined,
  hasLeft: boolean,
  move: FileMove,
): readonly KeyState[] {
  if (hasLeft) return states.map((state, at) => at === 0 ? { ...state, move } : state);
  const at = states.findIndex((state) => state.id !== id);
  const absence = states[at];
  if (absence === undefined || absence.id !== undefined || absence.move !== undefined) {
    return states;
  }
  return states.with(at, { ...absence, move: { ...move, atMs: move.atMs - 1 } });
}

/** Records why a key is absent. A queued change knows that better than a comparison. */
function withCause(
  states: readonly KeyState[],
  isNew: boolean,
  { changesMs = [], isWrite, ...causes }: Causes,
  sparesVersions = false,
): readonly KeyState[] {
  const [last, ...older] = states;
  if (last === undefined) return states;
  const isQueued = changesMs.length > 0 && !isWrite;
  const isMoved = causes.isMoved || last.isMoved;
  // A written file that is gone counts as lost, until the entry that follows gives the cause.
  const isLost = !isMoved && (causes.isLost || isWrite || (!isQueued && last.isLost));
  const isUnexplained = sparesVersions ||
    (changesMs.length === 0 && !isMoved && (isNew || last.isUnexplained));
  const cause = { isMoved, isLost: isLost || undefined, isUnexplained: isUnexplained || undefined };
  return [{ ...last, ...cause }, ...older];
}

/** Ends the assumed first absence at the oldest version. */
function withVersions(states: readonly KeyState[], oldestMs = Infinity): readonly KeyState[] {
  return states.map((state) =>
    state.fromMs === 0 && oldestMs < (state.untilMs ?? 0) ? { ...state, untilMs: oldestMs } : state
  );
}
