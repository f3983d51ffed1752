/**
 * Stores the numbers of records in a bucket's past. A key without a record looks as if it had
 * never changed, so only these numbers prove that no record is lost. They are lower bounds, because
 * a record is counted after it is written, and an expiry marks them before it deletes one.
 */

import { isDeepStrictEqual } from "node:util";
import { sleep, systemTimers } from "../../../base/async/timers.ts";
import { decodeDocument, encodeDocument } from "../format/reserved_objects.ts";
import { keyStartOf, pastPrefixOf, PASTS } from "./key_past.ts";
import { findOrphans } from "./lost_records.ts";
import { findBucketPast, type PastStorage } from "./past_storage.ts";

interface CensusRecord {
  /** The bucket's identity, from `originOf`. */
  readonly origin: string;
  /** The numbers of records by their `groupOf`, so that a restore lists only its own folder. */
  readonly records: Counts;
  /** The time of the first count, or of the last one that found a loss. */
  readonly sinceMs: number;
  /** The time of the last change. Later records are not counted. */
  readonly countedMs: number;
  /** The time at which a count found saved content without a record, or 0 if there is none. */
  readonly orphansMs: number;
  /** The numbers of records that were lost before `sinceMs`, until the owner accepts that. */
  readonly lost: Counts;
  /** Increases before an expiry deletes records, and afterward. It is odd in between. */
  readonly generation: number;
}

/** The facts that the server stores itself, because the copy can lose its census too. */
export interface CensusState {
  /** Whether records were created or deleted since the census was saved. */
  hasUncounted?: true | undefined;
  /** The number of records in the saved census, including the lost ones. */
  records?: number | undefined;
}

/** The number of lost records, and the folders that had them. The bucket's root is "". */
export interface Loss {
  readonly records: number;
  readonly folders: readonly string[];
}

type Counts = Readonly<Record<string, number>>;

export const CENSUS = "census";
/** Matches up to two levels of folders, which bounds the size of the document. */
const GROUP = /^past\/(?:(?:\w\w)*?2f){0,2}/;
/** The attempts to list the records while no expiry deletes any, and the pause between them. */
const [LISTINGS_MAX, LISTING_PAUSE_MS] = [4, 500];

/** Returns undefined if the copy provably has every record of this key or folder and time. */
export async function checkCensus(
  storage: PastStorage,
  path: string,
  atMs: number,
): Promise<"uncounted" | "short" | undefined> {
  const found = await compare(storage, path);
  if (found === undefined || found === "expiring" || found.sinceMs > atMs) return "uncounted";
  if (totalOf(found.missing) > 0) return "short";
  // The content may have been saved just before a crash, and have got its record since.
  return atMs < found.orphansMs && (await findOrphans(storage)).length > 0 ? "short" : undefined;
}

/** Returns the time from which a record may have been written and lost without being counted. */
export async function findCountedMs(storage: PastStorage): Promise<number> {
  return (await findCensus(storage))?.countedMs ?? 0;
}

/** Returns the loss of records that the copy should still have after `horizonMs`. */
export async function findLoss(
  storage: PastStorage,
  state: CensusState,
  horizonMs = 0,
): Promise<Loss | "expiring" | undefined> {
  const found = await compare(storage, "");
  if (found === "expiring") return found;
  const lost = found === undefined
    ? findUnplaced(state, state.records ? await countRecords(storage, PASTS) : {})
    : sum(found.missing, horizonMs < found.sinceMs ? Object.entries(found.lost) : []);
  const folders = Object.keys(lost).map((group) => keyStartOf(`${group}.`));
  return folders.length > 0 ? { records: totalOf(lost), folders } : undefined;
}

/** Starts the census again from the present records. Earlier times remain unproved. */
export async function acceptLoss(storage: PastStorage, nowMs: number): Promise<void> {
  const records = await countRecords(storage, PASTS);
  const old = await findCensus(storage);
  const isWhole = old !== undefined && totalOf(findMissing(old.records, records)) === 0;
  // The later time tells a running `Census` to drop its own numbers.
  const sinceMs = Math.max(isWhole ? 0 : nowMs, (old?.sinceMs ?? 0) + 1);
  const census = { records, lost: {}, sinceMs, generation: old?.generation ?? 0 };
  const times = { countedMs: nowMs, orphansMs: old?.orphansMs ?? 0 };
  await storage.write(CENSUS, encodeDocument({ origin: storage.origin, ...census, ...times }));
}

/** Maintains the stored numbers. The caller serializes `save`, `recount` and the expiry. */
export class Census {
  readonly #state: CensusState;
  readonly #saveState: () => Promise<void>;
  #stored: CensusRecord | undefined;
  /** The created and the deleted records since `#stored` was written. */
  readonly #changes: [group: string, change: number][] = [];
  /** The names of the records that are being created. */
  readonly #writing = new Set<string>();
  /** Whether a crash or a failed write may have left records that no change accounts for. */
  #needsRecount: boolean;
  /** Whether a crash or a lost server may have left records that were never counted. */
  #followsGap: boolean;
  #savingState: Promise<void> | undefined;
  #marking: Promise<void> | undefined;

  /** `saveState` makes `state` durable. */
  constructor(state: CensusState = {}, saveState = () => Promise.resolve()) {
    this.#state = state;
    this.#saveState = saveState;
    this.#needsRecount = state.hasUncounted === true;
    this.#followsGap = this.#needsRecount || state.records === undefined;
  }

  /** Runs the first write of a record, after making sure that a crash causes a recount. */
  async add(name: string, write: () => Promise<void>): Promise<void> {
    this.#writing.add(name);
    try {
      await this.#noteUncounted();
      await write();
      this.#changes.push([groupOf(name), 1]);
    } catch (error) {
      this.#needsRecount = true;
      throw error;
    } finally {
      this.#writing.delete(name);
    }
  }

  /** Must precede the deletion of a record, which readers would otherwise take for a loss. */
  async subtract(storage: PastStorage, name: string): Promise<void> {
    await (this.#marking ??= this.#markExpiring(storage).catch((error) => {
      this.#marking = undefined;
      throw error;
    }));
    this.#changes.push([groupOf(name), -1]);
  }

  /** Stores the changes. It lists the records only if the known numbers may be wrong. */
  async save(storage: PastStorage, nowMs: number): Promise<void> {
    const found = await findCensus(storage);
    const known = this.#adopt(found);
    if (found === undefined || known === undefined || this.#needsRecount) {
      return await this.recount(storage, nowMs);
    }
    const records = sum(known.records, this.#changes);
    await this.#write(storage, { ...known, records }, this.#changes.length, found, nowMs);
  }

  /** Lists the records, which finds the uncounted ones, and notes any loss. */
  async recount(storage: PastStorage, nowMs: number): Promise<void> {
    const found = await findCensus(storage);
    const known = this.#adopt(found);
    // A bucket without a record of its own has never had a past, unless it has lost everything.
    const sinceMs = known?.sinceMs ?? (await findBucketPast(storage) === undefined ? 0 : nowMs);
    const changes = [...this.#changes];
    this.#needsRecount = false;
    try {
      const listed = await countRecords(storage, PASTS);
      const expected = sum(known?.records ?? {}, changes);
      const missing = known ? findMissing(expected, listed) : findUnplaced(this.#state, listed);
      const isWhole = totalOf(missing) === 0;
      // The next `save` adds the records that were created during the listing.
      const later = [...this.#changes.slice(changes.length).map(([it]) => it), ...this.#writing];
      const records = sum(listed, later.map((name) => [groupOf(name), -1]));
      for (const [group, least] of isWhole ? Object.entries(expected) : []) {
        records[group] = Math.max(least, records[group] ?? 0);
      }
      // A record that was lost before any count has left only its saved content.
      const suspectMs = known && this.#followsGap ? nowMs : known?.orphansMs ?? 0;
      const hasOrphans = suspectMs > 0 && (await findOrphans(storage)).length > 0;
      const census = {
        ...{ origin: storage.origin, records, generation: known?.generation ?? 0 },
        countedMs: known?.countedMs ?? nowMs,
        orphansMs: hasOrphans ? suspectMs : 0,
        lost: sum(known?.lost ?? {}, Object.entries(missing)),
        sinceMs: isWhole ? Math.min(sinceMs, nowMs) : nowMs,
      };
      await this.#write(storage, census, changes.length, found, nowMs);
      this.#followsGap = false;
    } catch (error) {
      this.#needsRecount = true;
      throw error;
    }
  }

  /** Returns the trusted census. That is the last own one, unless the copy has a later count. */
  #adopt(found: CensusRecord | undefined): CensusRecord | undefined {
    const own = this.#stored;
    if (found === undefined || (own && own.sinceMs >= found.sinceMs)) return own;
    // An interrupted expiry has deleted an unknown number of records, and another writer's count
    // may include the changes of this one.
    const isExact = !isExpiring(found) && own === undefined;
    if (own !== undefined) this.#changes.length = 0;
    this.#needsRecount ||= !isExact;
    return this.#stored = isExact ? found : { ...found, records: {} };
  }

  /** A failure must not stop the copying. The next expiry then counts the records. */
  async #noteUncounted(): Promise<void> {
    if (!this.#state.hasUncounted) {
      this.#state.hasUncounted = true;
      this.#savingState = this.#saveState().catch(() => {});
    }
    await this.#savingState;
  }

  async #markExpiring(storage: PastStorage): Promise<void> {
    await this.#noteUncounted();
    const known = this.#adopt(await findCensus(storage));
    const marked = known && { ...known, generation: known.generation | 1 };
    this.#stored = marked;
    this.#state.records = undefined;
    if (marked === undefined) return;
    // A full target refuses the mark, but only the expiry makes room there.
    await storage.write(CENSUS, encodeDocument(marked)).catch(async () => {
      await this.#saveState();
      await storage.delete(CENSUS);
    });
  }

  async #write(
    storage: PastStorage,
    counted: CensusRecord,
    changes: number,
    found: CensusRecord | undefined,
    nowMs: number,
  ): Promise<void> {
    const census = { ...counted, generation: counted.generation + Number(isExpiring(counted)) };
    this.#marking = undefined;
    if (!isDeepStrictEqual(census, found)) {
      census.countedMs = nowMs;
      await storage.write(CENSUS, encodeDocument(census));
    }
    this.#stored = census;
    this.#changes.splice(0, changes);
    const isOutdated = this.#needsRecount || this.#changes.length + this.#writing.size > 0;
    this.#state.hasUncounted = isOutdated || undefined;
    this.#state.records = totalOf(census.records) + totalOf(census.lost) || undefined;
  }
}

/** Finds the missing records of a key or folder. Returns undefined if there is no census. */
async function compare(
  storage: PastStorage,
  path: string,
): Promise<(CensusRecord & { readonly missing: Counts }) | "expiring" | undefined> {
  const folder = pastPrefixOf(path.replace(/(?<=[^/])$/, "/"));
  for (let listings = 0; listings < LISTINGS_MAX; listings++) {
    if (listings > 0) await sleep(systemTimers, LISTING_PAUSE_MS);
    const census = await findCensus(storage);
    if (census === undefined) return undefined;
    const all = Object.entries(census.records);
    // A file or a deeper folder is counted with an enclosing folder.
    const isCounted = all.some(([group]) => group.startsWith(folder));
    const start = isCounted ? folder : groupOf(pastPrefixOf(path));
    const expected = all.filter(([group]) => isCounted ? group.startsWith(start) : group === start);
    const listed = expected.length > 0 ? await countRecords(storage, start) : {};
    const missing = findMissing(Object.fromEntries(expected), listed);
    const isSettled = totalOf(missing) === 0 ||
      (!isExpiring(census) && census.generation === (await findCensus(storage))?.generation);
    if (isSettled) return { ...census, missing };
  }
  return "expiring";
}

function isExpiring({ generation }: CensusRecord): boolean {
  return generation % 2 === 1;
}

/** Returns the records that a copy has lost together with its census, which knew their folders. */
function findUnplaced({ records = 0 }: CensusState, listed: Counts): Counts {
  return findMissing({ [PASTS]: records }, { [PASTS]: totalOf(listed) });
}

function groupOf(name: string): string {
  return GROUP.exec(name)?.[0] ?? PASTS;
}

function totalOf(counts: Counts): number {
  return Object.values(counts).reduce((total, records) => total + records, 0);
}

function findMissing(expected: Counts, listed: Counts): Counts {
  return sum(expected, Object.entries(listed).map(([group, records]) => [group, -records]));
}

/** Omits the groups that end up empty. */
function sum(counts: Counts, changes: readonly [string, number][]): Record<string, number> {
  const sums = { ...counts };
  for (const [group, change] of changes) sums[group] = (sums[group] ?? 0) + change;
  return Object.fromEntries(Object.entries(sums).filter(([, records]) => records > 0));
}

async function findCensus(storage: PastStorage): Promise<CensusRecord | undefined> {
  const bytes = await storage.read(CENSUS);
  const census = bytes && decodeDocument<CensusRecord>(bytes);
  return census?.origin === storage.origin ? census : undefined;
}

async function countRecords(storage: PastStorage, start: string): Promise<Counts> {
  const counts: Record<string, number> = {};
  for await (const name of storage.listNames(start)) {
    counts[groupOf(name)] = (counts[groupOf(name)] ?? 0) + 1;
  }
  return counts;
}
