/**
 * Stores the manifest of a bucket's past, which lists each record with the time of its last change.
 * A key without a record looks as if it had never changed, so only this list reveals a lost record.
 * A record is listed after it is written, and is deleted only after its last change has expired.
 */

import { hash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { ScratchSet } from "../../../base/disk/scratch_set.ts";
import { decodeDocument, encodeDocument } from "../format/reserved_objects.ts";
import { reachOf } from "./bucket_past.ts";
import { type KeyPast, keyStartOf, pastNameOf, pastPrefixOf, PASTS } from "./key_past.ts";
import {
  findBucketPast,
  findIntactBucketPast,
  findIntactPast,
  listPasts,
  type PastStorage,
} from "./past_storage.ts";
import { inBatches } from "../../../base/async/concurrency.ts";

export type ListedRecord = readonly [key: string, changedMs: number, serial: number];

interface Root {
  /** The bucket's identity, from `originOf`. */
  readonly origin: string;
  /** The time from which changes are listed. The records of earlier changes may have been lost. */
  readonly sinceMs: number;
  /** Whether the copy has lost an earlier manifest. */
  readonly followsLoss?: true;
  /** The folders that lacked records at `untilMs`, according to the numbers of release 0.6.0. */
  readonly shortfall?: { readonly folders: readonly string[]; readonly untilMs: number };
  /** The entries that do not fill a page. They supersede those in the pages. */
  readonly recent: readonly ListedRecord[];
  /** The SHA-256 of each page, newest first. */
  readonly pages: readonly string[];
}

type Proof = Pick<Root, "sinceMs" | "followsLoss" | "shortfall">;

/** The numbers of records, which release 0.6.0 stored instead of a manifest. */
interface Census extends Pick<Root, "origin" | "sinceMs"> {
  /** The numbers by CENSUS_GROUP, which is up to two levels of folders. */
  readonly records: Readonly<Record<string, number>>;
  /** The time at which a count found saved content without a record, or 0. */
  readonly orphansMs: number;
  /** A counter that is odd while an expiry deletes records. */
  readonly generation: number;
}

/** The part of a target's progress that concerns this manifest. */
export interface ManifestState {
  /** Whether the stored manifest lists all records. It is absent until the first one is stored. */
  manifest?: "current" | "stale" | undefined;
}

export interface Losses extends Proof {
  readonly records: readonly ListedRecord[];
}

export const PAST_MANIFEST = "past-manifest";
const CENSUS = "census";
const CENSUS_GROUP = /^past\/(?:(?:\w\w)*?2f){0,2}/;
const PAGE_RECORDS = 1000;

class PageMissing extends Error {}

/** Returns the lost records below a prefix, or undefined if the copy has no intact manifest. */
export async function findLosses(storage: PastStorage, prefix = ""): Promise<Losses | undefined> {
  const losses = await withRoot(storage, async (root) => {
    using present = new ScratchSet();
    using seen = new ScratchSet();
    for await (const name of storage.listNames(pastPrefixOf(prefix))) present.add(name);
    const suspects: ListedRecord[] = [];
    for await (const entry of readEntries(storage, root)) {
      const [key, , serial] = entry;
      if (!key.startsWith(prefix) || !seen.add(`${serial} ${key}`)) continue;
      // A second entry with another serial means that a new record has replaced a lost one.
      if (!present.delete(pastNameOf(key))) suspects.push(entry);
    }
    // An expiry stores its horizon before it deletes a record, so the horizon is read last.
    const expiredMs = await findExpiredMs(storage);
    return { ...root, records: suspects.filter(([, changedMs]) => changedMs > expiredMs) };
  });
  const counted = losses ? undefined : await checkCensus(storage, Infinity);
  return counted ? { ...counted, records: [] } : losses;
}

/** Returns the keys that changed after a time, or undefined without an intact manifest. */
export function findChangedKeys(
  storage: PastStorage,
  prefix: string,
  afterMs: number,
): Promise<Set<string> | undefined> {
  return withRoot(storage, async (root) => {
    const keys = new Set<string>();
    for await (const [key, changedMs] of readEntries(storage, root)) {
      if (changedMs > afterMs && key.startsWith(prefix)) keys.add(key);
    }
    return keys;
  });
}

export function entryOf({ key, states, serial = 0 }: KeyPast): ListedRecord {
  return [key, states[0]?.fromMs ?? 0, serial];
}

/** Keeps the stored manifest up to date. The caller serializes the calls to `save`. */
export class PastManifest {
  readonly #state: ManifestState;
  readonly #saveState: () => Promise<void>;
  /** The entries that are not stored yet. A failed write has none, so its record is read again. */
  readonly #pending: { readonly key: string; readonly entry?: ListedRecord }[] = [];
  #writing = 0;
  /** Whether an earlier process may have written records that it did not list. */
  #needsScan: boolean;
  #savingState: Promise<void> | undefined;

  /** `saveState` makes `state` durable. */
  constructor(state: ManifestState = {}, saveState = () => Promise.resolve()) {
    this.#state = state;
    this.#saveState = saveState;
    this.#needsScan = state.manifest !== "current";
  }

  /** Runs the write of a record, after making sure that a crash causes a scan of all records. */
  async add(entry: ListedRecord, write: () => Promise<void>): Promise<void> {
    const [key] = entry;
    this.#writing++;
    try {
      if (this.#state.manifest === "current") {
        this.#state.manifest = "stale";
        // A full system disk must not stop the copying.
        this.#savingState = this.#saveState().catch(() => {});
      }
      await this.#savingState;
      await write();
      this.#pending.push({ key, entry });
    } catch (error) {
      this.#pending.push({ key });
      throw error;
    } finally {
      this.#writing--;
    }
  }

  /** Stores the new entries. `compacts` also drops the expired and the superseded ones. */
  async save(storage: PastStorage, nowMs: number, compacts = false): Promise<void> {
    const pending = [...this.#pending];
    const entries: ListedRecord[] = [];
    for (const { key, entry } of pending.toReversed()) {
      const past = entry ? undefined : await findIntactPast(storage, key);
      entries.push(...entry ? [entry] : past ? [entryOf(past)] : []);
    }
    const found = await findRoot(storage);
    const old = found ?? await this.#startRoot(storage, nowMs);
    const scans = this.#needsScan || found === undefined;
    const root = await extend(storage, old, entries, scans, scans || compacts).catch((error) => {
      if (!(error instanceof PageMissing)) throw error;
      const restarted = { ...old, sinceMs: nowMs, followsLoss: true, pages: [] } as const;
      return extend(storage, restarted, entries, true, true);
    });
    if (!isDeepStrictEqual(root, found)) await storage.write(PAST_MANIFEST, encodeDocument(root));
    this.#needsScan = false;
    this.#pending.splice(0, pending.length);
    this.#state.manifest = this.#pending.length + this.#writing > 0 ? "stale" : "current";
    // The numbers become outdated now, and must not vouch for the copy if it loses this manifest.
    if (found === undefined && await storage.read(CENSUS)) await storage.delete(CENSUS);
    for (const page of new Set(old.pages).difference(new Set(root.pages))) {
      await storage.delete(pageNameOf(page));
    }
  }

  async #startRoot(storage: PastStorage, nowMs: number): Promise<Root> {
    const empty = { origin: storage.origin, recent: [], pages: [] };
    if (this.#state.manifest !== undefined) return { ...empty, sinceMs: nowMs, followsLoss: true };
    if (await findBucketPast(storage) === undefined) return { ...empty, sinceMs: 0 };
    return { ...empty, sinceMs: nowMs, ...await checkCensus(storage, nowMs) };
  }
}

/** Writes the pages that the added entries fill, and returns the root that names them. */
async function extend(
  storage: PastStorage,
  old: Root,
  added: readonly ListedRecord[],
  scans: boolean,
  rewrites: boolean,
): Promise<Root> {
  const expiredMs = rewrites ? await findExpiredMs(storage) : -Infinity;
  using seen = new ScratchSet();
  async function* listAll(): AsyncGenerator<ListedRecord> {
    if (scans) { for await (const past of listPasts(storage)) yield entryOf(past); }
    yield* added;
    yield* rewrites ? readEntries(storage, old) : old.recent;
  }
  async function* listKept(): AsyncGenerator<ListedRecord> {
    for await (const entry of listAll()) {
      const [key, changedMs, serial] = entry;
      if (seen.add(`${serial} ${key}`) && changedMs > expiredMs) yield entry;
    }
  }
  const pages: string[] = [];
  const recent: ListedRecord[] = [];
  for await (const page of inBatches(listKept(), PAGE_RECORDS)) {
    if (page.length < PAGE_RECORDS) recent.push(...page);
    else pages.push(await writePage(storage, page, old));
  }
  return { ...old, recent, pages: rewrites ? pages : [...pages, ...old.pages] };
}

async function writePage(storage: PastStorage, page: ListedRecord[], old: Root): Promise<string> {
  const bytes = encodeDocument(page);
  const digest = hash("sha256", bytes);
  if (!old.pages.includes(digest)) await storage.write(pageNameOf(digest), bytes);
  return digest;
}

/** Yields the entries. The first one of each record is the latest. Throws PageMissing. */
async function* readEntries(storage: PastStorage, root: Root): AsyncGenerator<ListedRecord> {
  yield* root.recent;
  for (const digest of root.pages) {
    const bytes = await storage.read(pageNameOf(digest));
    if (bytes === undefined || hash("sha256", bytes) !== digest) throw new PageMissing();
    yield* decodeDocument<ListedRecord[]>(bytes) ?? [];
  }
}

/** Starts again if a compaction has replaced the pages that `read` needs. */
async function withRoot<T>(
  storage: PastStorage,
  read: (root: Root) => Promise<T>,
  failed?: Root,
): Promise<T | undefined> {
  const root = await findRoot(storage);
  if (root === undefined || isDeepStrictEqual(root.pages, failed?.pages)) return undefined;
  return await read(root).catch((error) =>
    error instanceof PageMissing ? withRoot(storage, read, root) : Promise.reject(error)
  );
}

async function findRoot(storage: PastStorage): Promise<Root | undefined> {
  const bytes = await storage.read(PAST_MANIFEST);
  const root = bytes && decodeDocument<Root>(bytes);
  return root?.origin === storage.origin ? root : undefined;
}

async function findExpiredMs(storage: PastStorage): Promise<number> {
  const record = await findIntactBucketPast(storage);
  return record ? reachOf(record, Date.now()) : 0;
}

/**
 * Compares the numbers of release 0.6.0 with the records. Returns undefined if they prove nothing.
 */
async function checkCensus(storage: PastStorage, nowMs: number): Promise<Proof | undefined> {
  const bytes = await storage.read(CENSUS);
  const census = bytes && decodeDocument<Census>(bytes);
  if (census?.origin !== storage.origin) return undefined;
  const missing = { ...census.records };
  for await (const name of storage.listNames(PASTS)) {
    const group = CENSUS_GROUP.exec(name)?.[0] ?? PASTS;
    missing[group] = (missing[group] ?? 0) - 1;
  }
  const sinceMs = Math.max(census.sinceMs, census.orphansMs);
  const folders = Object.entries(missing).filter(([, records]) => records > 0)
    .map(([group]) => keyStartOf(`${group}.`));
  if (folders.length === 0) return { sinceMs };
  const isSettled = census.generation % 2 === 0 &&
    isDeepStrictEqual(bytes, await storage.read(CENSUS));
  return isSettled ? { sinceMs, shortfall: { folders, untilMs: nowMs } } : undefined;
}

function pageNameOf(digest: string): string {
  return `${PAST_MANIFEST}.${digest}`;
}
