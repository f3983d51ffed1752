/**
 * Drops objects that are not replicated yet, in order to admit a write to a bucket that has
 * `drop-unsent`. Reads are not uses in such a bucket, so its table is in the order of arrival.
 */

import { nextTurn } from "../../base/async/concurrency.ts";
import { sleep } from "../../base/async/timers.ts";
import type { ObjectInfo } from "../../store/object_store.ts";
import { isLocked } from "../../store/rules/object_lock.ts";
import { BEING_COPIED, type CopyCheck } from "../copy_check.ts";
import { DropCount, type DropCountOptions } from "./drop_count.ts";
import { type Candidate, type Eviction, type EvictionOptions, isKeptError } from "./eviction.ts";
import type { DatedUse, Use } from "./use_file.ts";

const PAGE_KEYS = 32; // the keys that are examined together
/** The number of times that a plan reads a page again because its entries were out of date. */
const CORRECTIONS_MAX = 100;
/** The longest that a write waits for a working target, which a short burst of writes outruns. */
const COPY_WAIT_MS = 2_000;
/** That wait for another program's files, which a search must find before they are copied. */
const FILE_COPY_WAIT_MS = 5_000;
const COPY_POLL_MS = 100;
const DROP_CAUSE = { by: "lifecycle", isUnsent: true } as const;

export interface RecorderOptions
  extends Pick<EvictionOptions, "bucket" | "table" | "clock" | "copies">, DropCountOptions {
  readonly eviction: Eviction;
  readonly onDropped: (object: ObjectInfo) => void;
}

type Exemption = (use: DatedUse) => boolean;

/** A key that may be removed. It has a hold unless every target has its copy. */
interface Removable extends Candidate {
  readonly hold: string | undefined;
  readonly check: CopyCheck | undefined;
}

export class Recorder {
  readonly count: DropCount;
  readonly #options: RecorderOptions;
  /** The number of evictions when a write last waited for a copy in vain. */
  #evictedAtWait: number | undefined;

  constructor(options: RecorderOptions) {
    this.#options = options;
    this.count = new DropCount(options);
  }

  /** Creates the file of the count while the disk has room, and retries a failed save. */
  async maintain(): Promise<void> {
    using _turn = await this.#options.eviction.takeTurn();
    await this.count.save();
  }

  /**
   * Removes the oldest objects until `findBytes` returns at most 0. Returns false, and drops
   * nothing, if too few objects may be removed for that.
   */
  makeRoom(findBytes: () => number): Promise<boolean> {
    return this.#makeRoom(findBytes, () => false, COPY_WAIT_MS);
  }

  /** Works like `makeRoom` for the files of other programs. The keys that are exempt stay. */
  makeRoomForFiles(findBytes: () => number, isExempt: Exemption): Promise<boolean> {
    return this.#makeRoom(findBytes, isExempt, FILE_COPY_WAIT_MS);
  }

  async #makeRoom(findBytes: () => number, isExempt: Exemption, waitMs: number): Promise<boolean> {
    const { eviction, timers } = this.#options;
    const endMs = timers.elapsed() + waitMs;
    for (;; await sleep(timers, COPY_POLL_MS)) {
      using _turn = await eviction.takeTurn();
      await using checks = new AsyncDisposableStack();
      const plan = await this.#plan(findBytes, isExempt, checks);
      for (const sent of plan.filter(({ hold }) => hold === undefined)) {
        if (findBytes() > 0) await this.#remove(() => eviction.remove(sent));
      }
      const unsent = plan.filter(({ hold }) => hold !== undefined);
      if (findBytes() <= 0) return true;
      if (findBytes() > sumBytes(unsent)) return false;
      // After one wait in vain, no write waits until an object has been sent and evicted.
      const { evictedObjects } = eviction.counts;
      if (unsent[0]?.hold === BEING_COPIED && this.#evictedAtWait !== evictedObjects) {
        if (timers.elapsed() < endMs) continue;
        this.#evictedAtWait = evictedObjects;
      }
      let hasDropped = false;
      for (const each of unsent) {
        if (findBytes() > 0 && await this.#drop(each)) hasDropped = true;
      }
      if (hasDropped || timers.elapsed() >= endMs) return hasDropped;
    }
  }

  /**
   * Lists the oldest keys that are neither locked nor in flight, until they reach the goal. Recent
   * files come last, because a program that reopens one would replace its copy with the new lines.
   */
  async #plan(
    findBytes: () => number,
    isExempt: Exemption,
    checks: AsyncDisposableStack,
  ): Promise<Removable[]> {
    const { bucket, table, eviction, copies, clock } = this.#options;
    const isFree = ({ meta: { lock } }: ObjectInfo) => !(lock && isLocked(lock, clock.now()));
    const plan: Removable[] = [];
    const recent: Removable[] = [];
    let plannedBytes = 0;
    const add = (removable: Removable): void => {
      plan.push(removable);
      plannedBytes += removable.use.bytes;
    };
    let after: Use | undefined;
    for (let corrections = 0; plannedBytes < findBytes(); await nextTurn()) {
      await table.flush();
      const uses = eviction.oldest(after).filter((use) => !isExempt(use)).take(PAGE_KEYS).toArray();
      if (uses.length === 0) break;
      const candidates = await eviction.confirm(uses);
      const isCorrected = !uses.every((use) => eviction.isUnchanged(use));
      if (isCorrected && corrections++ < CORRECTIONS_MAX) continue;
      after = uses.at(-1);
      const unlocked = candidates.filter((each) => objectsOf(each).every(isFree));
      if (unlocked.length === 0) continue;
      const check = checks.use(await copies?.open(bucket));
      const examined = await Promise.all(unlocked.map(async (candidate) => {
        const hold = await eviction.findHold(candidate, check);
        return { ...candidate, hold, check };
      }));
      for (const each of examined.filter((each) => !isInFlight(each))) {
        if (eviction.isRecentFile(each)) recent.push(each);
        else add(each);
      }
    }
    for (const each of recent) {
      if (plannedBytes >= findBytes()) break;
      add(each);
    }
    return plan;
  }

  async #drop(unsent: Removable): Promise<boolean> {
    if (isInFlight(unsent)) return false;
    const { eviction, onDropped } = this.#options;
    const remove = (count: (object: ObjectInfo) => void): Promise<boolean> => {
      const onRemoved = (object: ObjectInfo): void => {
        count(object);
        onDropped(object);
      };
      return this.#remove(() => eviction.remove(unsent, DROP_CAUSE, { onRemoved }));
    };
    const areKept = async () => (await eviction.confirm([unsent.use])).length > 0;
    const isDropped = await this.count.add(objectsOf(unsent), remove, areKept);
    if (isDropped) await unsent.check?.forget(unsent.use.key);
    return isDropped;
  }

  /** Returns false if the key was locked, replaced or deleted in the meantime. */
  #remove(remove: () => Promise<boolean>): Promise<boolean> {
    return remove().catch((error) => isKeptError(error) ? false : Promise.reject(error));
  }
}

/** Spares the object that is being sent, because a slow line would otherwise deliver nothing. */
function isInFlight({ use, hold, check }: Removable): boolean {
  return hold !== undefined && check?.isInFlight(use.key) === true;
}

function objectsOf({ versions }: Candidate): ObjectInfo[] {
  return versions.flatMap((version) => version.kind === "object" ? version.object : []);
}

function sumBytes(candidates: readonly Candidate[]): number {
  return candidates.reduce((sum, { use }) => sum + use.bytes, 0);
}
