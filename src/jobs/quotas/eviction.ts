/**
 * Deletes the least recently used objects of a cache, a batch at a time. The table only proposes
 * keys: each is checked against the store, and against the reads on the other nodes. Objects that
 * are locked or not yet replicated are skipped.
 */

import type { Clock } from "../../base/async/clock.ts";
import { nextTurn } from "../../base/async/concurrency.ts";
import { Semaphore } from "../../base/async/semaphore.ts";
import type { Timers } from "../../base/async/timers.ts";
import { S3Error } from "../../base/errors.ts";
import { allVersions, infoOf } from "../../store/all_versions.ts";
import { findObject } from "../../store/find_object.ts";
import type {
  Cause,
  ListedVersionEntry,
  ObjectInfo,
  ObjectStore,
} from "../../store/object_store.ts";
import { findQuota, type Quota } from "../../store/quota.ts";
import { NULL_VERSION } from "../../store/version_id.ts";
import { BEING_COPIED, COPY_CHECK_BATCH, type CopyCheck, type CopyChecks } from "../copy_check.ts";
import { sizeOf } from "./bucket_size.ts";
import type { PeerUses } from "./cache_peers.ts";
import type { OpenFiles } from "./open_files.ts";
import type { Use } from "./use_file.ts";
import type { UseTable } from "./use_table.ts";

/** The keys per batch, unless keys are being skipped. Writers to a full cache wait for a batch. */
const EVICTION_BATCH = 128;
/** The entries that one selection reads. After a step back of the clock, it may skip them all. */
const SELECTION_READS_MAX = 2_048;
const LOOKUP_GROUP = 32; // the keys that are looked up concurrently
/** The range of keys that are deleted concurrently. They delay the writes in their commit. */
const DELETIONS_MIN = 4;
const DELETIONS_MAX = 64;
/** The pause before skipped keys are examined again, as a multiple of the time that they took. */
const SKIPPED_RETRY_SHARE = 20;
const SKIPPED_RETRY_MS_MIN = 100;
const CAUSE: Cause = { by: "lifecycle" };

export interface EvictionOptions {
  readonly store: ObjectStore;
  readonly bucket: string;
  readonly table: UseTable;
  readonly openFiles: OpenFiles;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly copies?: CopyChecks | undefined;
  readonly findPeerUses: (keys: readonly string[]) => Promise<PeerUses>;
  /** Receives the bucket's stored quota before each batch, so that goals can follow it. */
  readonly onQuota: (quota: Quota | undefined) => void;
  readonly isRecorder: () => boolean;
}

export interface Goal {
  /** Returns the bytes that are still to be freed. */
  readonly findBytes: () => number;
  /** Returns a number from 0 to 1 that sets the pace. The default is 1, which is the fastest. */
  readonly findUrgency?: () => number;
  /** The time before which objects expire. Without it, objects of any age are evicted. */
  readonly expiresBeforeMs?: number;
  /** Corrects the time of a use for a wrong clock, as `Ages.ageFrom` does. */
  readonly ageFrom?: (usedMs: number) => number;
  /** The minimum pause before skipped keys are examined again, which spares idle disks. */
  readonly retryMs?: number;
}

/** The keys at the old end of the table that had to be kept. Batches begin after them. */
export interface Skipped {
  last: Use;
  readonly startMs: number;
  retryAtMs: number;
  keys: number;
  /** The number of keys that wait for replication, and the first one's reason. */
  held: number;
  holdReason?: string;
  /** Whether a key was kept only because its copy is under way. */
  isCopying?: boolean;
  /** The first error for which a key was kept. */
  error?: unknown;
}

export interface Candidate {
  readonly use: Use;
  /** All versions of the key, newest first. */
  readonly versions: readonly [ListedVersionEntry, ...ListedVersionEntry[]];
}

interface RemovalOptions {
  readonly goal?: Goal;
  /** Called for each deleted version, because a removal can end between two versions of a key. */
  readonly onRemoved?: (object: ObjectInfo) => void;
}

/** A key that must be kept for now: for the sake of replication, after an error, or for a lock. */
interface Kept {
  readonly use: Use;
  readonly hold?: string;
  readonly error?: unknown;
}

export class Eviction {
  readonly counts = {
    /** The objects that were removed to make room in the bucket or on its disk. */
    evictedObjects: 0,
    evictedBytes: 0,
    /** The sum over the evicted objects of the time since their last use. */
    evictedAgeMsSum: 0,
    lastEvictedAgeMs: undefined as number | undefined,
    /** The objects that were removed because they were unused for `Quota.unusedMs`. */
    expiredObjects: 0,
  };
  /** Whether a node did not report its reads for the latest batch. */
  lacksPeerUses = false;
  /** The skipped keys. Clearing this makes the next batch begin with them. */
  skipped: Skipped | undefined;
  readonly #options: EvictionOptions;
  readonly #turn = new Semaphore(1);

  constructor(options: EvictionOptions) {
    this.#options = options;
  }

  /** Excludes batches until the result is disposed of. */
  takeTurn(): Promise<Disposable> {
    return this.#turn.acquire(1);
  }

  /** Runs one batch. Returns false if the goal is not reached and no key is left to examine. */
  async runBatch(goal: Goal): Promise<boolean> {
    using _turn = await this.takeTurn();
    const { table, timers } = this.#options;
    const { retryAtMs = 0, startMs = 0 } = this.skipped ?? {};
    if (timers.elapsed() >= Math.max(retryAtMs, startMs + (goal.retryMs ?? SKIPPED_RETRY_MS_MIN))) {
      this.skipped = undefined;
    }
    for (let examined = 0; examined < EVICTION_BATCH && goal.findBytes() > 0;) {
      await table.flush();
      const uses = this.#select(goal);
      if (uses.length === 0) return examined > 0 || goal.findBytes() <= 0;
      await this.#examine(uses, goal);
      examined += uses.length;
    }
    return true;
  }

  /** Yields the entries after `after` that may be evicted or dropped, oldest first. */
  oldest(after: Use | undefined): IteratorObject<Use> {
    const { table, openFiles, isRecorder } = this.#options;
    return table.oldest(after).filter(({ key }) => !(openFiles.has(key) && isRecorder()));
  }

  /** Lists the oldest keys that reach the goal, and as many more as have been skipped. */
  #select({ findBytes, expiresBeforeMs = Infinity, ageFrom = (ms) => ms }: Goal): Use[] {
    let bytes = findBytes();
    let spare = this.skipped?.keys ?? 0;
    const limit = Math.min(EVICTION_BATCH + spare, COPY_CHECK_BATCH);
    const selected: Use[] = [];
    // An entry that is dated in the future must not hold up the expiry of those behind it.
    const datedMsMax = expiresBeforeMs === Infinity ? Infinity : this.#options.clock.now();
    const oldest = this.oldest(this.skipped?.last).take(SELECTION_READS_MAX);
    for (const use of oldest.filter(({ usedMs }) => usedMs <= datedMsMax).take(limit)) {
      if (ageFrom(use.usedMs) >= expiresBeforeMs || (bytes <= 0 && spare-- <= 0)) break;
      selected.push(use);
      bytes -= use.bytes;
    }
    return selected;
  }

  async #examine(uses: readonly Use[], goal: Goal): Promise<void> {
    const startMs = this.#options.timers.elapsed();
    const kept = new Map<Use, Kept>();
    const candidates = await this.confirm(uses, kept);
    const recent = new Set(candidates.filter((each) => this.isRecentFile(each)));
    await this.#evict(candidates.filter((each) => !recent.has(each)), goal, kept);
    // A deletion also fails if another node has evicted the key first. Such a key is not kept.
    const refused = kept.values().filter((one) => !("hold" in one || "error" in one));
    const unsure = refused.map(({ use }) => use).toArray();
    if (unsure.length > 0) await this.confirm(unsure, kept);
    for (const { use } of recent) kept.set(use, { use });
    const unchanged = uses.filter((use) => kept.has(use) && this.isUnchanged(use));
    this.#skip(unchanged.flatMap((use) => kept.get(use) ?? []), startMs);
    // A few unreadable objects must not stop the eviction, but an outage must.
    const failed = kept.values().filter((one) => "error" in one).toArray();
    if (failed.length >= LOOKUP_GROUP) throw failed[0]?.error;
  }

  /**
   * Returns whether a program may still reopen a recorder's file by name, as `>>` does. Only
   * `Recorder` removes such a file, if nothing else makes room.
   */
  isRecentFile({ versions: [newest] }: Candidate): boolean {
    const { openFiles, isRecorder } = this.#options;
    return isRecorder() && newest.kind === "object" && openFiles.isRecent(newest.object);
  }

  /**
   * Finds the versions of the keys, and corrects the entries that prove to be out of date. The
   * result lacks those entries, and the open files of a recorder.
   */
  async confirm(uses: readonly Use[], kept = new Map<Use, Kept>()): Promise<Candidate[]> {
    const { store, bucket, table, openFiles, findPeerUses, onQuota, isRecorder } = this.#options;
    const [found, peerUses] = await Promise.all([
      store.findBucket(bucket),
      findPeerUses(uses.map(({ key }) => key)),
    ]);
    if (found === undefined) throw new S3Error("NoSuchBucket");
    onQuota(findQuota(found.settings));
    this.lacksPeerUses = !peerUses.isComplete;
    const confirm = async (use: Use, peerUsedMs: number): Promise<Candidate[]> => {
      const { key } = use;
      const [newest, ...noncurrent] = await this.#findVersions(key, found.versioning !== undefined);
      const isOpen = isRecorder() && newest?.kind === "object" &&
        await openFiles.examine(newest.object);
      if (!this.isUnchanged(use)) return [];
      if (newest === undefined) {
        table.set(key, undefined);
        return [];
      }
      const versions = [newest, ...noncurrent] as const;
      const usedMs = Math.max(use.usedMs, peerUsedMs, infoOf(newest).modifiedMs);
      const bytes = sizeOf(versions);
      if (usedMs === use.usedMs && bytes === use.bytes) return isOpen ? [] : [{ use, versions }];
      table.set(key, { key, bytes, usedMs });
      return [];
    };
    const candidates: Candidate[] = [];
    for (let at = 0; at < uses.length; at += LOOKUP_GROUP) {
      if (at > 0) await nextTurn();
      const group = uses.slice(at, at + LOOKUP_GROUP).map((use, index) =>
        confirm(use, peerUses.timesMs[at + index] ?? 0).catch((error) => {
          kept.set(use, { use, error });
          return [];
        })
      );
      candidates.push(...(await Promise.all(group)).flat());
    }
    return candidates;
  }

  async #findVersions(key: string, isVersioned: boolean): Promise<ListedVersionEntry[]> {
    const { store, bucket } = this.#options;
    if (!isVersioned) {
      const object = await findObject(store, { bucket, key, isBackground: true });
      return object === undefined ? [] : [{ kind: "object", object, isLatest: true }];
    }
    for await (const versions of allVersions(store, bucket, { prefix: key })) {
      return versions.filter((version) => infoOf(version).key === key);
    }
    return [];
  }

  /**
   * Returns why a key must wait for replication. A recorder counts what it loses, so it also asks
   * for the versions below a delete marker.
   */
  async findHold(
    { versions }: Candidate,
    check: CopyCheck | undefined,
  ): Promise<string | undefined> {
    const newest = versions.find((version) => version.kind === "object");
    const isDeleted = newest !== versions[0];
    if (newest === undefined || (isDeleted && !this.#options.isRecorder())) return undefined;
    return await check?.findHold(newest.object, isDeleted);
  }

  /** Evicts candidates from the front of the list until the goal is reached. */
  async #evict(candidates: Candidate[], goal: Goal, kept: Map<Use, Kept>): Promise<void> {
    const { bucket, copies } = this.#options;
    if (candidates.length === 0) return;
    await using check = await copies?.open(bucket);
    while (candidates.length > 0 && goal.findBytes() > 0) {
      const urgency = goal.findUrgency?.() ?? 1;
      const group = candidates.splice(0, DELETIONS_MIN + urgency * (DELETIONS_MAX - DELETIONS_MIN));
      const holds = await Promise.all(group.map((candidate) => this.findHold(candidate, check)));
      let bytes = goal.findBytes();
      await Promise.all(group.map(async (candidate, index) => {
        const { use } = candidate;
        const hold = holds[index];
        if (bytes <= 0) {
          candidates.length = 0;
          return;
        }
        if (hold !== undefined) {
          kept.set(use, { use, hold });
          return;
        }
        bytes -= use.bytes;
        await this.remove(candidate, CAUSE, { goal }).catch((error) => {
          kept.set(use, isKeptError(error) ? { use } : { use, error });
        });
      }));
    }
  }

  /**
   * Deletes a key's versions oldest first, so that a noncurrent version never becomes current.
   * Returns false if the key was used in the meantime.
   */
  async remove(
    { use, versions }: Candidate,
    cause = CAUSE,
    { goal, onRemoved }: RemovalOptions = {},
  ): Promise<boolean> {
    const { store, bucket, table, clock } = this.#options;
    const ifCurrent = infoOf(versions[0]);
    const isUsed = () => (table.find(use.key)?.position ?? use.position) > use.position;
    for (const version of versions.toReversed()) {
      if (isUsed()) return false;
      const { key, versionId } = infoOf(version);
      const isReplaceable = version.kind === "object" &&
        (versionId ?? NULL_VERSION) === NULL_VERSION;
      const condition = { ifCurrent, ...(isReplaceable && { ifMatch: version.object.etag }) };
      await store.delete({ bucket, key, versionId }, condition, cause);
      if (version.kind === "marker") continue;
      onRemoved?.(version.object);
      if (cause.isUnsent) continue;
      if (goal?.expiresBeforeMs !== undefined) this.counts.expiredObjects++;
      else this.#countEvicted(version.object.size, Math.max(0, clock.now() - use.usedMs));
    }
    if (this.isUnchanged(use)) table.set(use.key, undefined);
    return true;
  }

  #countEvicted(bytes: number, ageMs: number): void {
    this.counts.evictedObjects++;
    this.counts.evictedBytes += bytes;
    this.counts.evictedAgeMsSum += ageMs;
    this.counts.lastEvictedAgeMs = ageMs;
  }

  #skip(kept: readonly Kept[], startMs: number): void {
    const last = kept.at(-1)?.use;
    if (last === undefined) return;
    const skipped = this.skipped ??= { last, startMs, retryAtMs: startMs, keys: 0, held: 0 };
    skipped.last = last;
    skipped.keys += kept.length;
    skipped.retryAtMs += SKIPPED_RETRY_SHARE * (this.#options.timers.elapsed() - startMs);
    for (const { hold, error } of kept) {
      skipped.error ??= error;
      if (hold !== undefined && skipped.held++ === 0) skipped.holdReason = hold;
      if (hold === BEING_COPIED) skipped.isCopying = true;
    }
  }

  isUnchanged({ key, bytes, position, usedMs }: Use): boolean {
    const current = this.#options.table.find(key);
    return current?.position === position && current.usedMs === usedMs && current.bytes === bytes;
  }
}

/** Returns whether a deletion failed because the version is locked, replaced or already deleted. */
export function isKeptError(error: unknown): boolean {
  return error instanceof S3Error &&
    ["AccessDenied", "PreconditionFailed", "NoSuchKey"].includes(error.code);
}
