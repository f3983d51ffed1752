/** Checks the history of a random program against the model, and describes a difference. */

import type { Call, Outcome } from "./calls.ts";
import {
  applyStep,
  initialState,
  predict,
  type State,
  type Step,
  stepsOf,
  type World,
} from "./model.ts";

/** One request. Its times are positions in the sequence of all requests and responses. */
export interface Entry {
  readonly call: Call;
  readonly outcome: Outcome;
  readonly calledAt: number;
  readonly returnedAt: number;
}

/** One step of a request. The ids are in the order of the responses. */
type Operation = Entry & { readonly id: number; readonly action: Step };

interface Violation {
  readonly operation: Operation;
  /** The states in which the search tried the step. */
  readonly states: State[];
  /** Whether the search gave up before it had tried every order. */
  readonly isUndecided?: boolean;
}

/** The search limit. A correct history needs a small fraction of it. */
const VISITS_MAX = 300_000;
const ENTRIES_SHOWN = 16;
const STATES_SHOWN = 3;

/** Throws unless some order of the concurrent steps explains every outcome. */
export function checkHistory(world: World, history: readonly Entry[]): void {
  checkListings(history);
  const applied = history.filter((entry) => !isBelowRenamedFile(world, history, entry));
  const violation = findViolation(world, applied);
  if (violation === undefined) return;
  const { operation: { action, returnedAt }, states, isUndecided } = violation;
  const keys = keysOf(action.call);
  const predictions = states.slice(0, STATES_SHOWN).map((state) => {
    const held = Object.entries(state.keys).filter(([key]) => isAmong(key, keys));
    const isFolder = keys[0]?.endsWith("/");
    const { errors = [], expected } = isFolder
      ? {}
      : predict(world, state, action, state.sources[action.number]);
    const prediction = errors.some(Boolean) ? errors.filter(Boolean) : expected;
    return `  with ${brief(Object.fromEntries(held))}\n  it expects ${brief(prediction)}`;
  });
  throw new Error([
    `The model cannot explain ${brief(action.call)} -> ${brief(action.outcome)}`,
    ...isUndecided ? [`  within the limit of ${VISITS_MAX} states`] : [],
    ...new Set(predictions),
    describeHistory(history.filter(({ calledAt }) => calledAt < returnedAt), action.call),
  ].join("\n"));
}

/** In a served folder, a file that was renamed keeps its name, and a write below it is refused. */
function isBelowRenamedFile({ features }: World, history: readonly Entry[], write: Entry): boolean {
  if (write.outcome.error !== "ObjectParentIsFile" || features.place === "data") return false;
  return history.some(({ call, outcome, calledAt }) =>
    call.do === "rename" && outcome.error === undefined && calledAt < write.returnedAt &&
    write.call.key.startsWith(`${call.key}/`)
  );
}

/**
 * Throws if a listing of versions contradicts a write or a deletion that was acknowledged before it
 * began. Unlike the model, this covers every key of a listing that overlaps other requests.
 */
function checkListings(history: readonly Entry[]): void {
  // The rename of a folder may move objects although it fails.
  const steps = history.flatMap((entry) =>
    stepsOf(0, entry.call, entry.outcome).map((step) => ({ ...entry, ...step }))
  ).filter(({ call, outcome }) => outcome.error === undefined || call.do === "rename");
  for (const listing of steps.filter(({ call }) => call.do === "listVersions")) {
    const isListed = (key: string, version: string) =>
      listing.outcome.listed.some((it) => it.key === key && it.version === version);
    const begun = steps.filter(({ calledAt }) => calledAt < listing.returnedAt);
    for (const { call, outcome: { version }, calledAt, returnedAt } of begun) {
      if (returnedAt > listing.calledAt || version === undefined) continue;
      const mayRemove = (other: Entry) =>
        other.returnedAt > calledAt &&
        (other.call.do === "rename" || other.call.do === "expire" ||
          (other.call.do === "delete" && other.call.key === call.key &&
            (other.call.version ?? "null") === version));
      const isWrong = call.do === "delete" && call.version !== undefined
        ? version !== "null" && isListed(call.key, version)
        : ["put", "copy", "delete"].includes(call.do) && !isListed(call.key, version) &&
          !begun.some(mayRemove);
      if (!isWrong) continue;
      const summary = `The listing at ${listing.calledAt} misses ${brief(call)} -> ${version}`;
      const shown = history.filter((it) => it.calledAt < listing.returnedAt);
      throw new Error(`${summary}\n${brief(listing.outcome)}\n${describeHistory(shown, call)}`);
    }
  }
}

/**
 * Searches depth-first for a linearization, and returns the step at which the search got furthest
 * if there is none. The simulator's checker tracks every order instead, which is too slow for
 * concurrent batches.
 */
function findViolation(world: World, history: readonly Entry[]): Violation | undefined {
  const nameOf = stateNames();
  const visited = new Set<string>();
  let furthest: Violation | undefined;
  const search = (state: State, left: readonly Operation[]): boolean => {
    if (left.length === 0) return true;
    const [first] = left;
    const ready = left.filter(({ calledAt }) => calledAt <= first.returnedAt);
    const name = `${ready.map(({ id }) => id)} ${nameOf(state)}`;
    if (visited.has(name) || visited.size > VISITS_MAX) return false;
    visited.add(name);
    if (first.id > (furthest?.operation.id ?? -1)) furthest = { operation: first, states: [] };
    if (first === furthest?.operation) furthest.states.push(state);
    const candidates = ready.every((it) => it === first || commute(it, first)) ? [first] : ready;
    const choices = candidates.map((it) => ({ it, states: applyStep(world, state, it.action) }));
    // A step that cannot change any state loses nothing by going first.
    const read = choices.find(({ it, states }) => states[0] === state && !isRename(it));
    return (read ? [read] : choices).some(({ it, states }) =>
      states.some((next) => search(next, left.filter((other) => other !== it)))
    );
  };
  const operations = history
    .flatMap((entry, number) =>
      stepsOf(number, entry.call, entry.outcome).map((action) => ({ ...entry, action }))
    )
    .sort((a, b) => a.returnedAt - b.returnedAt).map((operation, id) => ({ ...operation, id }));
  if (search(initialState(world.features), operations)) return undefined;
  return { ...furthest, isUndecided: visited.size > VISITS_MAX };
}

/** Deletions of different versions have the same results in any order, as in a large batch. */
function commute({ action: { call: a } }: Operation, { action: { call: b } }: Operation): boolean {
  return [a, b].every((it) => it.do === "delete" && it.version && !it.ifMatch) &&
    (a.key !== b.key || a.version !== b.version);
}

/** The rename of a folder may move objects although it fails. */
function isRename({ action }: Operation): boolean {
  return action.call.do === "rename";
}

/** Lists the last requests that concern the keys of `call`. */
export function describeHistory(history: readonly Entry[], call: Call): string {
  const keys = keysOf(call);
  const lines = history.toSorted((a, b) => a.calledAt - b.calledAt)
    .filter((it) => it.call.do === "versioning" || keysOf(it.call).some((k) => isAmong(k, keys)))
    .slice(-ENTRIES_SHOWN).map(({ call, outcome, calledAt, returnedAt }) => {
      const listed = outcome.listed?.filter(({ key }) => isAmong(key, keys));
      return `  ${calledAt}-${returnedAt} ${brief(call)} -> ${brief({ ...outcome, listed })}`;
    });
  return ["The last requests for these keys, with their start and end:", ...lines].join("\n");
}

/** Formats a value on one line, with shortened ETags. */
export function brief(value: unknown): string {
  return (JSON.stringify(value) ?? "").replace(/([0-9a-f]{4})[0-9a-f]{28}/g, "$1")
    .replaceAll('"', "");
}

/** Returns the keys and folders of a call. The empty string stands for the whole bucket. */
function keysOf(call: Call): string[] {
  if (call.do === "deleteMany") return call.entries.map(({ key }) => key);
  if (call.do === "renewRules") return [];
  return [call.key ?? "", ..."from" in call ? [call.from.key] : []];
}

function isAmong(key: string, keys: readonly string[]): boolean {
  const contains = (a: string, b: string) => a === b || (/(^|\/)$/.test(a) && b.startsWith(a));
  return keys.some((other) => contains(key, other) || contains(other, key));
}

/** Returns a function that names states. It is fast because a step shares most of its state. */
function stateNames(): (state: State) => string {
  const byText = new Map<string, number>();
  const byIdentity = new WeakMap<object, number>();
  const numberOf = (part: object): number => {
    let number = byIdentity.get(part);
    if (number === undefined) {
      const text = JSON.stringify(part);
      number = byText.get(text) ?? byText.size;
      byText.set(text, number);
      byIdentity.set(part, number);
    }
    return number;
  };
  return ({ versioning, keys, uploads, sources }) =>
    `${versioning} ${[...Object.values(keys), uploads, sources].map(numberOf)}`;
}
