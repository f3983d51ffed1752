/**
 * Repairs and garbage collects blocks, in both kinds of cluster. Each node scans its own disk. It
 * deletes unreferenced blocks after a grace period, deletes surplus replicas once every home (a
 * member that should store the block) has one, and queues missing replicas for repair.
 *
 * A node with a local index finds its own missing blocks without any messages, and pulls them. With
 * a shared index the nodes probe each other and push, so that no node has to read the whole index.
 */

import { eachLimited } from "../../base/async/concurrency.ts";
import { sleep, type Timers } from "../../base/async/timers.ts";
import { S3Error } from "../../base/errors.ts";
import type { JobStatus } from "../../jobs/scheduler.ts";
import type { Dht } from "../dht/dht.ts";
import type { Counters } from "../members/counters.ts";
import type { MemberKey, Members } from "../members/member.ts";
import { ignoreUnavailable, succeeds } from "../members/unavailable.ts";
import type { BlockStore } from "./block.ts";
import type { BlockExchange } from "./block_exchange.ts";
import { hashBatches, type References } from "./references.ts";
import type { Leases } from "./leases.ts";
import { findUncovered, passOn } from "./overflow.ts";
import { type BlockPlacement, placeOfBlock } from "./placement.ts";
import { REPAIR_CONCURRENCY } from "./lost_blocks.ts";

const UPKEEP_SHARE = 4; // a block scan pauses for at least this multiple of its working time
export const REPAIR_DELAY_MS = 2_000;
const REPAIRS_WAITING_MAX = 100_000;
const GARBAGE_MAX = 100_000; // unreferenced blocks tracked for deletion

export interface UpkeepOptions {
  readonly membership: Pick<Members, "self" | "others">;
  readonly placement: BlockPlacement;
  readonly references: References;
  readonly exchange: Pick<BlockExchange, "missingOn" | "copyTo">;
  readonly dht: Pick<Dht, "announce">;
  readonly blocks: BlockStore;
  readonly leases: Leases;
  readonly timers: Timers;
  readonly counters: Counters;
  readonly rules: { readonly isGarbage: typeof isGarbage };
  readonly gcGraceMs: number;
  /** Ends a scan or a repair pass early. */
  readonly signal: AbortSignal;
}

/** A copy of a block that `member` should have and lacks. */
interface MissingCopy {
  readonly hash: string;
  readonly member: MemberKey;
  readonly foundMs: number;
}

/** The members that did not answer during a scan, each with the number of unverified copies. */
type Unreachable = Map<MemberKey, number>;

type LastRun = { -readonly [Field in "lastRun" | "lastError"]: JobStatus[Field] };

/** Decides whether an unreferenced block may be deleted. The simulator mutates this rule. */
export function isGarbage(
  facts: { readonly isLeased: boolean; readonly isPastGrace: boolean; readonly isSynced: boolean },
): boolean {
  return !facts.isLeased && facts.isPastGrace && facts.isSynced;
}

export class Upkeep {
  readonly #options: UpkeepOptions;
  /**
   * The time at which each block was first found unreferenced. A restart resets the grace period.
   */
  readonly #unreferenced = new Map<string, number>();
  readonly #queue = new Map<string, MissingCopy>();
  #unreachable: Unreachable = new Map();
  #scannedEpoch: BlockPlacement["epoch"] | undefined;
  readonly #lastScan: LastRun = { lastRun: null, lastError: null };
  readonly #lastRepair: LastRun = { lastRun: null, lastError: null };

  constructor(options: UpkeepOptions) {
    this.#options = options;
    if (this.#isIndexShared) options.leases.onRenew = (hash) => this.#unreferenced.delete(hash);
  }

  /** The number of missing copies that this node is responsible for. */
  get missing(): number {
    return this.#unreachable.values().reduce((sum, count) => sum + count, this.#queue.size);
  }

  /** The number of missing copies, or undefined while an unfinished scan has found none. */
  get knownMissing(): number | undefined {
    return this.missing > 0 || this.isCurrent ? this.missing : undefined;
  }

  /** The number of blocks that wait for their grace period to end. */
  get waiting(): number {
    return this.#unreferenced.size;
  }

  /** Whether a scan has completed since the placement last changed. */
  get isCurrent(): boolean {
    return this.#scannedEpoch === this.#options.placement.epoch;
  }

  /** Breaks `missing` down by the member that lacks the copies. */
  missingByMember(): ReadonlyMap<MemberKey, number> {
    const counts = new Map(this.#unreachable);
    for (const { member } of this.#queue.values()) {
      counts.set(member, (counts.get(member) ?? 0) + 1);
    }
    return counts;
  }

  jobs(): JobStatus[] {
    return [
      { name: "block scan", ...this.#lastScan, backlog: this.waiting },
      { name: "block repair", ...this.#lastRepair, backlog: this.missing },
    ];
  }

  /** Records that the block is referenced, and queues it if it belongs here and is absent. */
  noteReference(hash: string): void {
    this.#unreferenced.delete(hash);
    if (this.#isAbsentHere(hash)) this.#enqueue(hash, this.#options.membership.self);
  }

  /**
   * Queues a copy that a write has missed, which would otherwise go uncounted until the next scan.
   * With a local index, the member notices that itself when it receives the record.
   */
  noteMissed(hash: string, member: MemberKey): void {
    if (this.#isIndexShared && this.#homes(hash).includes(member)) this.#enqueue(hash, member);
  }

  /** Makes one pass over all blocks. Throws ServiceUnavailable when the index is unavailable. */
  scan(): Promise<void> {
    return this.#record(this.#lastScan, this.#scan());
  }

  /**
   * Creates the queued replicas. A recent entry is postponed, because the block's writer may still
   * be sending it.
   */
  repair(): Promise<void> {
    return this.#record(this.#lastRepair, this.#repair());
  }

  /**
   * Whether references can come and go unseen between two scans. A local index reports each one to
   * `noteReference`. With a shared index, only the writer's lease reveals a new reference, so a
   * lease resets the grace period, which cannot start again until the lease has expired.
   */
  get #isIndexShared(): boolean {
    return this.#options.references.list === undefined;
  }

  async #record(last: LastRun, run: Promise<void>): Promise<void> {
    try {
      await run;
    } catch (error) {
      this.#recordError(last, error);
      throw error;
    } finally {
      last.lastRun = new Date(this.#options.timers.now()).toISOString();
    }
  }

  #recordError(last: LastRun, error: unknown): void {
    const time = new Date(this.#options.timers.now()).toISOString();
    last.lastError = { time, message: String(error) };
  }

  async #scan(): Promise<void> {
    const { placement, references, blocks, leases, timers, signal } = this.#options;
    const { epoch } = placement;
    const unreachable: Unreachable = new Map();
    if (references.list !== undefined) {
      await this.#eachBatch(references.list, (hashes) => this.#checkOwnCopies(hashes));
    }
    await this.#eachBatch((after, limit) => blocks.list(after, limit), async (hashes) => {
      // Leases are checked on both sides of the query, during which one may begin or expire.
      const isLeased = (hash: string) => this.#isIndexShared && leases.isLeased(hash);
      const leased = new Set(hashes.filter(isLeased));
      const referenced = await references.find(hashes);
      for (const hash of hashes) {
        const isInUse = referenced.has(hash) || leased.has(hash) || isLeased(hash);
        if (isInUse) this.#unreferenced.delete(hash);
        else if (this.#unreferenced.size < GARBAGE_MAX && !this.#unreferenced.has(hash)) {
          this.#unreferenced.set(hash, timers.elapsed());
        }
      }
      await this.#collectGarbage(hashes);
      await this.#checkCopies([...referenced], unreachable);
    });
    if (signal.aborted) return;
    for (const hash of this.#unreferenced.keys()) {
      if (!blocks.has(hash)) this.#unreferenced.delete(hash);
    }
    this.#unreachable = unreachable;
    this.#scannedEpoch = epoch;
  }

  async #repair(): Promise<void> {
    const { membership, references, exchange, blocks, timers, counters, signal } = this.#options;
    const dueMs = timers.elapsed() - REPAIR_DELAY_MS;
    const due = [...this.#queue].filter(([, { foundMs }]) => foundMs <= dueMs);
    const failed = new Set<MemberKey>();
    await eachLimited(due, REPAIR_CONCURRENCY, async ([key, { hash, member }]) => {
      if (signal.aborted || failed.has(member)) return;
      const isPull = member === membership.self;
      // A pull is needed only while this node lacks the block, and a push only while it has it.
      const isNeeded = blocks.has(hash) !== isPull && this.#homes(hash).includes(member) &&
        (await references.find([hash])).has(hash);
      try {
        if (isNeeded) {
          if (isPull && blocks.isFull) await passOn(this.#options, hash);
          else await exchange.copyTo(member, hash);
          counters.add("blocks_repaired");
        }
        this.#queue.delete(key);
      } catch (error) {
        ignoreUnavailable(error);
        this.#recordError(this.#lastRepair, error);
        // A block without a source affects only this entry. Any other failure, such as a full or
        // unreachable member, skips that member for the rest of the pass.
        const hasNoSource = error instanceof S3Error && error.code === "ServiceUnavailable";
        if (!hasNoSource) failed.add(member);
      }
    });
  }

  /**
   * Throttles a routine scan so that all nodes together query the index for about one batch at a
   * time. The first scan after a change of placement runs at full speed.
   */
  async #eachBatch(
    list: BlockStore["list"],
    work: (hashes: readonly string[]) => Promise<void> | void,
  ): Promise<void> {
    const { membership, timers, signal } = this.#options;
    const share = Math.max(UPKEEP_SHARE, membership.others().length);
    let busyMs = 0;
    for await (const hashes of hashBatches(list, timers)) {
      if (busyMs > 0 && this.isCurrent) await sleep(timers, share * busyMs, signal);
      if (signal.aborted) return;
      const startMs = timers.elapsed();
      await work(hashes);
      busyMs = timers.elapsed() - startMs;
    }
  }

  /**
   * Deletes the unreferenced blocks whose grace period has ended.
   *
   * A writer holds a lease on its blocks, and renews it if half of it has passed before the write
   * is acknowledged. The index's answer that a block is unreferenced is therefore trusted for a
   * quarter of the lease period.
   */
  async #collectGarbage(hashes: readonly string[]): Promise<void> {
    const { references, leases, timers, rules, gcGraceMs } = this.#options;
    const askedMs = timers.elapsed();
    const isPastGrace = (hash: string) =>
      (this.#unreferenced.get(hash) ?? Infinity) + gcGraceMs <= askedMs;
    const due = hashes.filter(isPastGrace);
    if (due.length === 0) return;
    const isCaughtUp = await succeeds(references.catchUp());
    for (const hash of await references.find(due)) this.#unreferenced.delete(hash);
    for (const hash of due) {
      const facts = {
        isLeased: leases.isLeased(hash),
        isPastGrace: isPastGrace(hash),
        isSynced: isCaughtUp && timers.elapsed() - askedMs < gcGraceMs / 4,
      };
      if (rules.isGarbage(facts)) await this.#remove(hash, "blocks_collected");
    }
  }

  /** Queues the referenced blocks that this node lacks, unless it is full and spares have them. */
  async #checkOwnCopies(referenced: readonly string[]): Promise<void> {
    const { membership: { self }, blocks } = this.#options;
    for (const hash of referenced) this.#unreferenced.delete(hash);
    const absent = referenced.filter((hash) => this.#isAbsentHere(hash));
    const uncovered = blocks.isFull ? await findUncovered(this.#options, absent) : new Set(absent);
    for (const hash of absent) {
      if (uncovered.has(hash)) this.#enqueue(hash, self);
      else this.#queue.delete(copyKey(hash, self));
    }
  }

  /** Probes the homes of referenced blocks, queues missing copies, and drops surplus ones. */
  async #checkCopies(referenced: readonly string[], unreachable: Unreachable): Promise<void> {
    const { membership: { self }, placement, leases, dht } = this.#options;
    const { epoch } = placement;
    const all = referenced.map((hash) => ({ hash, homes: this.#homes(hash) }));
    const surplus = all.filter(({ homes }) => !homes.includes(self));
    const own = this.#isIndexShared ? all.filter(({ homes }) => homes.includes(self)) : [];
    // Readers use the DHT to find a block that is stored outside its homes.
    dht.announce(surplus.map(({ hash }) => placeOfBlock(hash)));
    // Surplus copies are probed with a lease. Otherwise two nodes with different views could each
    // delete their copy because the other has one.
    const held = new Set([
      ...await this.#probe(own, "peek", unreachable),
      ...await this.#probe(surplus, "lease", unreachable),
    ]);
    for (const { hash, homes } of [...own, ...surplus]) {
      const lacking = homes.filter((home) => home !== self && !held.has(copyKey(hash, home)));
      if (this.#isIndexShared) this.#queuePushes(hash, homes, lacking, unreachable);
      const isRedundant = homes.length > 0 && lacking.length === 0 && !homes.includes(self);
      const isSafe = placement.isSettled && placement.epoch === epoch && !leases.isLeased(hash);
      if (isRedundant && isSafe) await this.#remove(hash, "blocks_handed_over");
    }
  }

  /** Only the first home that has the block sends it, or this node if no home has it. */
  #queuePushes(
    hash: string,
    homes: readonly MemberKey[],
    lacking: readonly MemberKey[],
    unreachable: Unreachable,
  ): void {
    const { self } = this.#options.membership;
    const sender = homes.find((home) => !lacking.includes(home)) ?? self;
    for (const home of homes) {
      const unverified = unreachable.get(home);
      if (sender !== self || !lacking.includes(home)) this.#queue.delete(copyKey(hash, home));
      else if (unverified === undefined) this.#enqueue(hash, home);
      else if (!this.#queue.has(copyKey(hash, home))) unreachable.set(home, unverified + 1);
    }
  }

  /** Returns the keys of the copies that the other homes confirm, with one message to each. */
  async #probe(
    placed: readonly { readonly hash: string; readonly homes: readonly MemberKey[] }[],
    mode: "peek" | "lease",
    unreachable: Unreachable,
  ): Promise<string[]> {
    const { membership, exchange } = this.#options;
    const copies = placed.flatMap(({ hash, homes }) => homes.map((home) => ({ hash, home })))
      .filter(({ home }) => home !== membership.self && !unreachable.has(home));
    const confirmed: string[] = [];
    for (const [home, asked] of Map.groupBy(copies, ({ home }) => home)) {
      const hashes = asked.map(({ hash }) => hash);
      const missing = await exchange.missingOn(home, hashes, mode).catch((error) => {
        ignoreUnavailable(error);
        unreachable.set(home, 0);
        return hashes;
      });
      for (const hash of new Set(hashes).difference(new Set(missing))) {
        confirmed.push(copyKey(hash, home));
      }
    }
    return confirmed;
  }

  #enqueue(hash: string, member: MemberKey): void {
    const key = copyKey(hash, member);
    if (this.#queue.has(key) || this.#queue.size >= REPAIRS_WAITING_MAX) return;
    this.#queue.set(key, { hash, member, foundMs: this.#options.timers.elapsed() });
  }

  async #remove(hash: string, counter: string): Promise<void> {
    const { blocks, leases, counters } = this.#options;
    this.#unreferenced.delete(hash);
    await leases.whileRemoving(hash, () => blocks.remove(hash));
    counters.add(counter);
  }

  #isAbsentHere(hash: string): boolean {
    const { blocks, membership } = this.#options;
    return !blocks.has(hash) && this.#homes(hash).includes(membership.self);
  }

  #homes(hash: string): MemberKey[] {
    return this.#options.placement.homes(placeOfBlock(hash));
  }
}

function copyKey(hash: string, member: MemberKey): string {
  return `${hash} ${member}`;
}
