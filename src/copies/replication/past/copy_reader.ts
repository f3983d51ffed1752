/** Reads one bucket of a copy as it was at any time. */

import { ScratchSet } from "../../../base/disk/scratch_set.ts";
import { IMPORT_CONCURRENCY } from "../../../jobs/import_contract.ts";
import { BUCKET_PAST, type BucketPast, type LossPeriod, reachOf } from "./bucket_past.ts";
import {
  findDisputed,
  hasReappeared,
  isReadable,
  type KeyPast,
  keyStartOf,
  type KeyState,
  pastNameOf,
  pastPrefixOf,
  type StateAt,
  stateAt,
  statesOf,
} from "./key_past.ts";
import {
  type CopiedKey,
  type CopiedObject,
  describeSaved,
  eachPast,
  findBucketPast,
  findPast,
  type KeyVersions,
  listPasts,
  type PastStorage,
} from "./past_storage.ts";
import type { KeyScope } from "./key_scope.ts";
import { entryOf, findChangedKeys, findLosses, type Losses } from "./past_manifest.ts";
import { findWithFallback } from "./saved_fallback.ts";
import { inBatches } from "../../../base/async/concurrency.ts";

export interface CopyReader {
  /** The earliest time for which all keys are known, or undefined if the copy keeps no past. */
  readonly reachMs: number | undefined;
  /** Whether the first copy of the bucket had finished. */
  readonly isComplete: boolean;
  /** The bucket's folders, and the periods in which the copy missed changes. */
  readonly record: BucketPast | undefined;
  /** Returns an upper bound for the size of a restore, without a request for each object. */
  measure(prefix: string): Promise<number>;
  /** Returns the size of the selected versions in the manifest, which may be a day old. */
  sumManifest?(isCurrentOnly: boolean): Promise<number>;
  /** Yields each key once, in any order. `onDamaged` receives the records that name no key. */
  listKeys(prefix: string, onDamaged: (name: string) => void): AsyncIterable<KeyReader>;
  openKey(key: string): Promise<KeyReader>;
  /** Yields the keys that have a record of their past. */
  scanRecorded(scope: KeyScope): AsyncIterable<string>;
  /** Yields the keys of a copy that keeps no past, whose deleted keys may have no record. */
  scanUnrecorded(scope: KeyScope): AsyncIterable<string>;
  /**
   * Returns the lost records below a prefix, or undefined if the copy has no list of its records.
   */
  findLosses(prefix: string): Promise<Losses | undefined>;
  /**
   * Yields the keys with a recorded change after a time. `isListed` trusts the manifest for that.
   */
  listChanged(prefix: string, afterMs: number, isListed: boolean): AsyncIterable<string>;
}

/** Reads the records of a key on first use. The methods throw if the copy cannot answer. */
export interface KeyReader {
  readonly key: string;
  /**
   * Returns the newest kept state from that time or before. Infinity selects the latest copy, even
   * if the file was then lost by hand.
   */
  at(atMs: number): Promise<KeptState>;
  /** Returns all versions, including those that were deleted since `sinceMs` and are still kept. */
  listVersions(sinceMs: number): Promise<ListedVersions>;
  /** Returns the kept states, newest first. */
  listStates(): Promise<ListedState[]>;
}

export interface ListedVersions extends KeyVersions, Pick<KeyState, "isUnexplained"> {
  /** Whether the key was removed, although the copy still has an object for it. */
  readonly isRemoved?: boolean;
}

export interface ListedState
  extends
    Pick<KeyState, "id" | "fromMs" | "untilMs" | "uncertainMs" | "move" | "isMoved" | "isLost"> {
  /** A time of the state, which is within the copy's reach if possible. */
  readonly atMs: number;
  /** Undefined if the key was absent. */
  readonly describe: (() => Promise<CopiedObject>) | undefined;
}

export type KeptState = (KeptObject | Exclude<StateAt, { kind: "present" }>) & {
  /** A change that a wrong clock has dated, and that may have preceded the selected time. */
  readonly disputed?: KeyState | undefined;
};

export interface KeptObject extends CopiedObject {
  readonly kind: "object";
  /** The `KeyState.id`, unless the object is known only as a version or as the current copy. */
  readonly stateId?: string | undefined;
  /** The last time at which the state is known to have held, if that precedes the selected one. */
  readonly knownMs?: number | undefined;
  /** Whether the copy has recorded the end of the state, so that no missed change affects it. */
  readonly hasEnded?: boolean;
  /** Whether this is the last content of a file that has vanished. */
  readonly isLost?: boolean;
  /** The period in which that file vanished. */
  readonly lost?: LossPeriod;
}

type FoundPast = KeyPast | "damaged" | undefined;

const REAPPEARED = "it was removed from the copy, but its earlier history has reappeared there";
const ABSENT = { kind: "absent" } as const;

/** `retainedMs` is the time at which the target's own versions show a copy without a past. */
export async function openCopyReader(
  storage: PastStorage,
  isComplete: boolean,
  retainedMs?: number,
): Promise<CopyReader> {
  const found = await findBucketPast(storage);
  const record = found === "damaged" ? undefined : found;
  const reachMs = record?.keepMs ? reachOf(record, Date.now()) : retainedMs;
  const searches = new Map<string, Promise<Losses | undefined>>();
  const search = (prefix: string): Promise<Losses | undefined> =>
    searches.getOrInsertComputed(prefix, () => findLosses(storage, prefix));
  return {
    reachMs,
    isComplete,
    record,
    findLosses: search,
    async measure(prefix) {
      if (prefix === "") return await storage.measure(true);
      if (storage.measureCopies === undefined) return Infinity;
      let bytes = await storage.measureCopies(prefix);
      await eachPast(storage, new AbortController().signal, ({ states }) => {
        bytes += Math.max(0, ...states.map(({ saved }) => saved?.info.size ?? 0));
      }, prefix);
      return bytes;
    },
    async *listChanged(prefix, afterMs, isListed) {
      const listed = isListed && await findChangedKeys(storage, prefix, afterMs);
      if (listed) return yield* listed;
      for await (const past of listPasts(storage, prefix)) {
        const [key, changedMs] = entryOf(past);
        if (changedMs > afterMs) yield key;
      }
    },
    async openKey(key) {
      await storage.noteLosses?.(key);
      return readKey(storage, key, () => findPast(storage, pastNameOf(key)), reachMs);
    },
    scanRecorded: (scope) => scanRecorded(storage, scope),
    async *scanUnrecorded(scope) {
      const list = storage.listCopied?.bind(storage, scope.prefix);
      if (list !== undefined && !record?.keepMs) yield* scope.scan(list);
    },
    async *listKeys(prefix, onDamaged) {
      if (found === "damaged") onDamaged(BUCKET_PAST);
      await storage.noteLosses?.(prefix);
      using recorded = new ScratchSet();
      using seen = new ScratchSet();
      let hasRecords = false;
      for await (const name of storage.listNames(pastPrefixOf(prefix))) {
        hasRecords = recorded.add(name) || hasRecords;
      }
      const hasLosses = async () => Boolean((await search(prefix))?.records.length);
      for await (const key of storage.listKeys(prefix, onDamaged, hasLosses)) {
        const name = pastNameOf(key);
        const isListed = hasRecords && recorded.delete(name);
        const read = (isLater: boolean) =>
          isListed || isLater ? findPast(storage, name) : undefined;
        seen.add(name);
        yield readKey(storage, key, read, reachMs);
      }
      // A key that was deleted during the listing is in neither list, but has a record by now.
      for await (const name of storage.listNames(pastPrefixOf(prefix))) {
        if (seen.add(name)) recorded.add(name);
      }
      for await (const names of inBatches(recorded.values(), IMPORT_CONCURRENCY)) {
        const pasts = await Promise.all(names.map((name) => findPast(storage, name)));
        for (const [index, past] of pasts.entries()) {
          if (past === "damaged") onDamaged(names[index] ?? "");
          else if (past?.key.startsWith(prefix)) {
            yield readKey(storage, past.key, () => past, reachMs);
          }
        }
      }
    },
  };
}

async function* scanRecorded(storage: PastStorage, scope: KeyScope): AsyncGenerator<string> {
  const list = storage.listNames.bind(storage, pastPrefixOf(scope.prefix));
  // "g" follows all hexadecimal digits.
  const endOf = (folder: string) => storage.listCopied && `${pastPrefixOf(folder)}g`;
  for await (const name of scope.scan(list, { keyOf: keyStartOf, endOf })) {
    const key = keyStartOf(name);
    const past = pastNameOf(key) === name ? { key } : await findPast(storage, name);
    if (past === "damaged") throw new Error(`the record ${name} is damaged`);
    if (past?.key.startsWith(scope.prefix)) yield past.key;
  }
}

function readKey(
  storage: PastStorage,
  key: string,
  readPast: (isLater: boolean) => Promise<FoundPast> | FoundPast,
  reachMs = Infinity,
): KeyReader {
  let finding: Promise<CopiedKey> | undefined;
  let reading: ReturnType<typeof readPast>;
  // A key may change during the listing. Its past is written first, so it is read last.
  const load = async (atMs: number): Promise<[CopiedKey, FoundPast]> => {
    const copied = await (finding ??= findWithFallback(storage, key));
    const past = await (reading ??= readPast((copied.current?.fromMs ?? Infinity) >= atMs));
    if (typeof past === "object" && hasReappeared(past, copied.current)) {
      throw new Error(REAPPEARED);
    }
    return [copied, past];
  };
  const states = new Map<number, Promise<KeptState>>();
  return {
    key,
    at: (atMs) =>
      states.getOrInsertComputed(atMs, async () => {
        const [copied, past] = await load(atMs);
        if (atMs === Infinity) return findLatest(storage, copied, past);
        if (past === "damaged") throw new Error("the record of its past is damaged");
        const state = await findState(storage, copied, past, atMs, reachMs);
        return { ...state, disputed: findDisputed(past, atMs) };
      }),
    async listStates() {
      const [copied, past] = await load(0);
      if (past === "damaged") throw new Error("the record of its past is damaged");
      const kept = statesOf(past, copied.current).filter((it) => isReadable(it, copied.current));
      if (copied.problem && !kept.some(({ saved }) => saved)) throw new Error(copied.problem);
      return kept.map((state) => {
        const { id, fromMs, untilMs = Date.now(), uncertainMs = untilMs } = state;
        const isTooEarly = fromMs < reachMs && reachMs < uncertainMs;
        const describe = id === undefined ? undefined : () => describeState(storage, copied, state);
        return {
          id,
          fromMs,
          atMs: isTooEarly ? uncertainMs - 1 : fromMs,
          describe,
          untilMs: state.untilMs,
          uncertainMs: state.uncertainMs,
          move: state.move,
          isMoved: state.isMoved,
          isLost: state.isLost,
        };
      });
    },
    async listVersions(sinceMs) {
      const [copied, past] = await load(Infinity);
      const listed = await copied.listRestorable(sinceMs);
      const [last] = typeof past === "object" ? statesOf(past, copied.current) : [];
      if (last === undefined || last.id !== undefined) return listed;
      const isEmpty = listed.versions.length === 0 && listed.problem === undefined;
      const lost = isEmpty ? await findLatest(storage, copied, past) : ABSENT;
      const versions = lost.kind === "object" ? [lost] : listed.versions;
      const isRemoved = last.isLost || versions[0]?.kind === "object";
      return { ...listed, versions, isRemoved, isUnexplained: last.isUnexplained };
    },
  };
}

async function findLatest(
  storage: PastStorage,
  copied: CopiedKey,
  past: FoundPast,
): Promise<KeptState> {
  const { current, problem } = copied;
  if (problem !== undefined) throw new Error(problem);
  const states = typeof past === "object" ? statesOf(past, current) : [];
  if (states[0]?.isMoved) return ABSENT;
  const lost = states[0]?.isLost && states.find(({ id }) => id !== undefined);
  if (lost) {
    const { untilMs = lost.fromMs, uncertainMs: fromMs = untilMs } = lost;
    const object = await describeState(storage, copied, lost);
    return { ...object, isLost: true, lost: { fromMs, untilMs } };
  }
  if (current === undefined || current.deletedMs !== undefined) return ABSENT;
  return { kind: "object", ...await current.describe() };
}

async function findState(
  storage: PastStorage,
  copied: CopiedKey,
  past: KeyPast | undefined,
  atMs: number,
  reachMs: number,
): Promise<KeptState> {
  const states = statesOf(past, copied.current);
  const nearest = states.find(({ fromMs }) => fromMs <= atMs);
  const state = stateAt(past, copied.current, atMs, reachMs);
  const usesNearest = nearest && (state.kind === "present" || !isReadable(nearest, copied.current));
  if (usesNearest && nearest.id !== undefined) return await describeState(storage, copied, nearest);
  if (copied.problem !== undefined && !nearest?.saved) throw new Error(copied.problem);
  if (state.kind !== "notKept" && past !== undefined) return ABSENT;
  const { nearestMs, isUncertain } = state.kind === "notKept" ? state : {};
  const version = (await copied.listVersions()).find(({ modifiedMs }) => modifiedMs <= atMs);
  if (version !== undefined && version.modifiedMs > (nearestMs ?? -Infinity)) {
    // In a gap of the record, the version that was current may have been removed.
    const isInGap = isUncertain || past?.states.some((it) => it.fromMs > 0 && it.fromMs <= atMs);
    const object = await version.describe?.();
    return object
      ? { kind: "object", ...object, knownMs: isInGap ? version.modifiedMs : undefined }
      : ABSENT;
  }
  if (nearest?.id === undefined) return state.kind === "notKept" ? state : ABSENT;
  return await describeState(storage, copied, nearest, nearestMs ?? nearest.fromMs);
}

/** Throws if the record promises content that the copy does not have. */
async function describeState(
  storage: PastStorage,
  { current, problem }: CopiedKey,
  { id, saved, untilMs }: KeyState,
  knownMs?: number,
): Promise<KeptObject> {
  if (saved !== undefined) {
    const hasEnded = untilMs !== undefined;
    return { kind: "object", ...describeSaved(storage, saved), knownMs, hasEnded, stateId: id };
  }
  if (problem !== undefined || current === undefined || current.id !== id) {
    throw new Error(problem ?? "its content of that time is missing from the copy");
  }
  return { kind: "object", ...await current.describe(), knownMs, stateId: id };
}
