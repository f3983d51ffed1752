/** Reads one bucket of a copy as it was at any time. The cost depends only on the selected keys. */

import { openScratchDatabase } from "../../../base/disk/scratch_database.ts";
import { messageOf } from "../../../base/errors.ts";
import type { ObjectInfo } from "../../../store/object_store.ts";
import { versionIdOf } from "../../../store/version_id.ts";
import { IMPORT_CONCURRENCY } from "../../import/import_contract.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import {
  attributesAt,
  BUCKET_PAST,
  type BucketPast,
  foldersAt,
  isInGap,
  type PastAttributes,
  type PastFolder,
  reachOf,
} from "./bucket_past.ts";
import {
  type KeyPast,
  pastNameOf,
  pastPrefixOf,
  PASTS,
  type StateAt,
  stateAt,
} from "./key_past.ts";
import {
  type CopiedObject,
  describeSaved,
  findBucketPast,
  findPast,
  inBatches,
  type PastStorage,
} from "./past_storage.ts";

/** In all methods, the time Infinity selects the latest copy, with the files lost by hand. */
export interface PastSource {
  /** The earliest time for which all keys are known, or undefined if the copy keeps no past. */
  readonly reachMs: number | undefined;
  /** Whether the first copy of the bucket had finished. */
  readonly isComplete: boolean;
  readonly servedFolder: BucketPast["servedFolder"];
  /** Returns whether the list for that time may lack keys, or have keys that did not exist. */
  isUncertain(atMs: number): boolean;
  /** Yields each key once, in any order. Throws RemoteError if the copy fails as a whole. */
  list(prefix: string, atMs: number): AsyncIterable<PastEntry>;
  find(key: string, atMs: number): Promise<PastEntry>;
  findVersion(key: string, versionId: string): Promise<PastEntry>;
  /**
   * Returns a function that tells whether a key's last recorded state is an absence, and with
   * `atMs` also its state at that time. A key that has never changed costs no request.
   */
  openRemovals(atMs?: number): Promise<(key: string) => Promise<boolean>>;
  /** Returns the latest time and mode of an object's file. */
  attributesOf(info: ObjectInfo): PastAttributes;
  /** Returns the folders that were empty, or whose mode was not 0755. */
  listFolders(prefix: string, atMs: number): PastFolder[];
}

export type PastEntry =
  & { readonly key: string }
  & (
    | ({ readonly kind: "present" } & CopiedObject & PastAttributes)
    | Exclude<StateAt, { kind: "present" }>
    | { readonly kind: "failed"; readonly reason: string }
  );

type FoundState = CopiedObject | Exclude<StateAt, { kind: "present" }>;
type FoundPast = KeyPast | "damaged" | undefined;

const ABSENT = { kind: "absent" } as const;
/** The time that selects the last recorded state, even if this machine's clock is wrong. */
const LAST_MS = Number.MAX_SAFE_INTEGER;

export async function openPastSource(
  storage: PastStorage,
  isComplete: boolean,
  nowMs = Date.now(),
): Promise<PastSource> {
  const record = await findBucketPast(storage);
  const bucket = record === "damaged" ? undefined : record;
  const reachMs = bucket?.keepMs ? reachOf(bucket, nowMs) : undefined;
  const entryOf = async (
    key: string,
    atMs: number,
    state: Promise<FoundState>,
  ): Promise<PastEntry> => {
    try {
      const found = await state;
      if ("kind" in found) return { key, ...found };
      return { key, kind: "present", ...found, ...attributesAt(bucket?.folders, found.info, atMs) };
    } catch (error) {
      if (error instanceof RemoteError && error.isRetryable) throw error;
      return { key, kind: "failed", reason: messageOf(error) };
    }
  };
  const resolve = (key: string, past: FoundPast, atMs: number): Promise<PastEntry> =>
    entryOf(key, atMs, findState(storage, key, past, atMs, reachMs ?? Infinity));
  return {
    reachMs,
    isComplete,
    isUncertain: (atMs) => bucket !== undefined && isInGap(bucket, atMs),
    servedFolder: bucket?.servedFolder,
    attributesOf: (info) => attributesAt(bucket?.folders, info, Infinity),
    listFolders: (prefix, atMs) => foldersAt(bucket?.folders ?? {}, prefix, atMs),
    find: async (key, atMs) => resolve(key, await findPast(storage, pastNameOf(key)), atMs),
    findVersion: (key, id) => entryOf(key, Infinity, findVersion(storage, key, id)),
    async openRemovals(atMs = LAST_MS) {
      const digests = new Set<number>();
      for await (const name of storage.listNames(PASTS)) digests.add(digestOf(name));
      return async (key) => {
        const name = pastNameOf(key);
        const past = digests.has(digestOf(name)) ? await findPast(storage, name) : undefined;
        if (typeof past !== "object" || past.states[0]?.id !== undefined) return false;
        const times = [...new Set([atMs, LAST_MS])];
        const entries = await Promise.all(times.map((ms) => resolve(key, past, ms)));
        return entries.every(({ kind }) => kind === "absent");
      };
    },
    async *list(prefix, atMs) {
      const damaged = new Set(record === "damaged" ? [BUCKET_PAST] : []);
      for await (const keys of inBatches(listKeys(storage, prefix, damaged), IMPORT_CONCURRENCY)) {
        yield* await Promise.all(keys.map(([key, past]) => resolve(key, past, atMs)));
      }
      for (const name of damaged) {
        yield { key: prefix, kind: "failed", reason: `the copy's record ${name} is damaged` };
      }
    },
  };
}

/** Shortens a record's name to a small integer, so that millions of them fit into memory. */
function digestOf(name: string): number {
  return parseInt(name.slice(-7), 16);
}

/** Yields each key with its past. Adds the names of the records without a key to `damaged`. */
async function* listKeys(
  storage: PastStorage,
  prefix: string,
  damaged: Set<string>,
): AsyncGenerator<[string, FoundPast]> {
  using cleanup = new DisposableStack();
  const database = cleanup.adopt(openScratchDatabase(), (it) => it.close());
  database.exec("CREATE TEMP TABLE seen (name PRIMARY KEY) WITHOUT ROWID");
  const insert = database.prepare("INSERT OR IGNORE INTO seen VALUES (?) RETURNING 1");
  const isNew = (name: string): boolean => insert.all(name).length > 0;
  const listed = storage.listNames(pastPrefixOf(prefix));
  for await (const names of inBatches(listed, IMPORT_CONCURRENCY)) {
    const pasts = await Promise.all(names.map((name) => findPast(storage, name)));
    for (const [index, name] of names.entries()) {
      const past = pasts[index];
      if (past === "damaged") damaged.add(name);
      else if (past?.key.startsWith(prefix) && isNew(name)) yield [past.key, past];
    }
  }
  for await (const key of storage.listKeys(prefix)) {
    const name = pastNameOf(key);
    if (isNew(name)) yield [key, damaged.delete(name) ? "damaged" : undefined];
  }
}

async function findState(
  storage: PastStorage,
  key: string,
  past: FoundPast,
  atMs: number,
  reachMs: number,
): Promise<FoundState> {
  const { current, problem, listVersions } = await storage.findKey(key);
  if (atMs === Infinity) {
    if (problem !== undefined) throw new Error(problem);
    return current && current.deletedMs === undefined ? current.describe() : ABSENT;
  }
  if (past === "damaged") throw new Error("the record of its past is damaged");
  const state = stateAt(past, current, atMs, reachMs);
  if (state.kind === "present" && state.saved) return describeSaved(storage, state.saved);
  if (problem !== undefined) throw new Error(problem);
  if (state.kind === "present") return current?.describe() ?? ABSENT;
  if (state.kind === "absent" && past !== undefined) return state;
  if (state.kind === "notKept" && state.isUncertain) return state;
  // Versions answer only for the time before the record. In a later gap, the version that was
  // current may have been removed, and its predecessor would be a wrong answer.
  if (past?.states.some(({ fromMs }) => fromMs > 0 && fromMs <= atMs)) return state;
  const version = (await listVersions()).find(({ modifiedMs }) => modifiedMs <= atMs);
  const knownMs = state.kind === "notKept" ? state.nearestMs : undefined;
  if (version === undefined || version.modifiedMs <= (knownMs ?? -Infinity)) return state;
  return version.describe?.() ?? ABSENT;
}

async function findVersion(storage: PastStorage, key: string, id: string): Promise<FoundState> {
  const { current, listVersions } = await storage.findKey(key);
  const version = (await listVersions()).find(({ versionId }) => versionId === id);
  const object = await (version ?? current)?.describe?.();
  return object !== undefined && versionIdOf(object.info) === id ? object : ABSENT;
}
