/**
 * The missing copies that this node is responsible for, and their repair. The queue is a table in
 * the ledger's database, so its length is not limited by memory.
 */

import { eachLimited } from "../../../base/async/concurrency.ts";
import { S3Error } from "../../../base/errors.ts";
import type { Counters } from "../../members/counters.ts";
import type { MemberKey, Members } from "../../members/member.ts";
import { NO_ROOM } from "../../members/problems.ts";
import { ignoreUnavailable, isStorageFull } from "../../members/unavailable.ts";
import { PeerError } from "../../transport/transport.ts";
import { type BlockStore, hashToBytes } from "../block.ts";
import type { Leases } from "../ledger/leases.ts";
import type { Ledger } from "../ledger/ledger.ts";
import { REPAIR_CONCURRENCY } from "../ledger/lost_blocks.ts";
import { placeOfBlock } from "../placement/placement.ts";
import { BATCH_BLOCKS, isIndexShared, type References } from "../references.ts";
import type { SpareCopies, SpareCopiesOptions } from "./spare_copies.ts";

/** The age at which a missing copy is made. Until then, its writer may still be sending it. */
export const REPAIR_DELAY_MS = 2_000;
const STALLED_MS = 30_000; // the time without a finished copy after which repair counts as waiting
const ROOM = "another node with a working disk that has room";

export interface RepairQueueOptions extends SpareCopiesOptions {
  readonly membership: Pick<Members, "self" | "contactOf">;
  readonly references: References;
  readonly blocks: BlockStore;
  readonly ledger: Ledger;
  readonly leases: Leases;
  readonly counters: Counters;
  /** Ends the work early. */
  readonly signal: AbortSignal;
}

export class RepairQueue {
  readonly #options: RepairQueueOptions;
  readonly #counts = new Map<MemberKey, number>();
  readonly #spares: SpareCopies;
  /** The last hash of each member's previous batch, so that blocked copies starve no others. */
  readonly #cursors = new Map<MemberKey, string>();
  /** The obstacle that each member's previous batch met, if any. */
  readonly #waits = new Map<MemberKey, string>();
  /** The time at which the queue last shrank or was empty. */
  #progressMs = 0;

  /** Starts with an empty queue, because the scan at startup finds the missing copies again. */
  constructor(options: RepairQueueOptions, spares: SpareCopies) {
    this.#options = options;
    this.#spares = spares;
    options.ledger.statements.run("DELETE FROM missing_copies");
  }

  /** The number of missing copies, by the member that lacks them. */
  get counts(): ReadonlyMap<MemberKey, number> {
    return this.#counts;
  }

  /**
   * Lists what the repair waits for, as noun phrases. The list is empty while it makes progress.
   */
  listWaits(): string[] {
    if (this.#waits.size > 0 || this.#counts.size === 0) return [...new Set(this.#waits.values())];
    const isStalled = this.#options.ledger.nowMs - this.#progressMs > STALLED_MS;
    return isStalled ? ["a slow disk or connection"] : [];
  }

  /** Replaces the members that lack each of the blocks. */
  update(lacking: ReadonlyMap<string, readonly MemberKey[]>): void {
    if (this.#counts.size === 0 && lacking.values().every(({ length }) => length === 0)) return;
    const { ledger } = this.#options;
    const changes: [MemberKey, number][] = [];
    ledger.transact(() => {
      for (const [hash, members] of lacking) {
        for (const member of members) changes.push([member, this.#insert(member, hash)]);
        for (const member of this.#counts.keys()) {
          if (!members.includes(member)) changes.push([member, -this.#delete(member, hash)]);
        }
      }
    });
    for (const [member, change] of changes) this.#count(member, change);
  }

  /** Makes the copies that are due, serving the members in turn. `onError` gets each failure. */
  async repair(onError: (error: unknown) => void): Promise<void> {
    const { ledger, signal } = this.#options;
    const members = new Set(this.#counts.keys());
    for (const member of members) {
      members.delete(member);
      const hashes = ledger.statements.all<{ hash: Uint8Array }>(
        "SELECT hash FROM missing_copies WHERE member = ? AND hash > ? AND foundMs <= ? " +
          "ORDER BY hash LIMIT ?",
        member,
        hashToBytes(this.#cursors.get(member) ?? ""),
        ledger.nowMs - REPAIR_DELAY_MS,
        BATCH_BLOCKS,
      ).map(({ hash }) => hash.toHex());
      const last = hashes[BATCH_BLOCKS - 1];
      this.#cursors.set(member, last ?? "");
      if (hashes.length === 0 || signal.aborted) continue;
      const mayContinue = await this.#repairBatch(member, hashes, onError);
      // The loop also visits an entry that is added again.
      if (mayContinue && last !== undefined) members.add(member);
    }
  }

  /** Returns false if further batches for the member should wait for the next pass. */
  async #repairBatch(
    member: MemberKey,
    hashes: readonly string[],
    onError: (error: unknown) => void,
  ): Promise<boolean> {
    let hasFailed = false;
    const fail = (error: unknown, cause: string): undefined => {
      hasFailed = true;
      if (this.#counts.has(member)) this.#waits.set(member, cause);
      ignoreUnavailable(error);
      onError(error);
    };
    const plan = await this.#plan(member, hashes).catch((error) =>
      fail(error, error instanceof PeerError ? this.#describeWait(error, member) : "the index")
    );
    if (plan === undefined) return false;
    const possible = [...plan].filter(([, targets]) => targets.length > 0);
    if (possible.length < plan.size) {
      const room = await this.#describeRoom(member);
      fail(new S3Error("StorageFull", { message: `The repair needs ${room}.` }), room);
      if (possible.length === 0) return false;
    }
    const failed = new Set<MemberKey>();
    await eachLimited(possible, REPAIR_CONCURRENCY, async ([hash, targets]) => {
      for (const target of targets) {
        if (failed.has(target) || this.#options.signal.aborted) continue;
        try {
          return await this.#copy(member, hash, target);
        } catch (error) {
          fail(error, this.#describeWait(error, target));
          if (lacksSource(error)) return;
          failed.add(target);
        }
      }
    });
    if (!hasFailed) this.#waits.delete(member);
    return failed.size === 0;
  }

  /**
   * Removes the copies that are no longer needed from the queue. Returns the others, each with the
   * members that can take it: the home itself, or spares if the home refuses blocks.
   */
  async #plan(member: MemberKey, hashes: readonly string[]): Promise<Map<string, MemberKey[]>> {
    const { membership, placement, references, exchange, blocks, leases } = this.#options;
    const isPull = member === membership.self;
    const referenced = await references.find(hashes);
    // A pull is needed only while this node lacks the block, and a push only while it has it.
    const isWanted = (hash: string) =>
      blocks.has(hash) !== isPull && placement.homes(placeOfBlock(hash)).includes(member) &&
      (referenced.has(hash) || (isIndexShared(references) && leases.isLeased(hash)));
    const wanted = hashes.filter(isWanted);
    for (const hash of without(hashes, wanted)) this.#finish(member, hash);
    if (wanted.length === 0) return new Map();
    if (await this.#spares.isRefusing(member)) {
      const uncovered = await this.#spares.findUncovered(member, wanted);
      for (const hash of without(wanted, uncovered.keys())) this.#finishOnSpare(member, hash);
      return uncovered;
    }
    const missing = isPull ? wanted : await exchange.missingOn(member, wanted, "peek");
    for (const hash of without(wanted, missing)) {
      // A home that was only unreachable may be responsible for the block's other queued copies.
      if (this.#counts.size > 1) this.#options.ledger.noteChange(hash);
      this.#finish(member, hash);
    }
    return new Map(missing.map((hash) => [hash, [member]]));
  }

  async #copy(member: MemberKey, hash: string, target: MemberKey): Promise<void> {
    const { exchange, counters } = this.#options;
    await exchange.copyTo(target, hash);
    counters.add("blocks_repaired");
    if (target === member) this.#finish(member, hash);
    else this.#finishOnSpare(member, hash);
  }

  #describeWait(error: unknown, target: MemberKey): string {
    if (isStorageFull(error)) return ROOM;
    if (lacksSource(error)) return "a reachable node that has the blocks";
    if (!(error instanceof PeerError)) return "a disk that accepts writes";
    return `${this.#addressOf(target)} to accept blocks`;
  }

  /** Names a member that has only its headroom left. A full disk is reported elsewhere. */
  async #describeRoom(member: MemberKey): Promise<string> {
    if (this.#spares.isCutOff(member)) return ROOM;
    const { exchange, membership } = this.#options;
    if (await exchange.refusalOn(member).catch(ignoreUnavailable) !== NO_ROOM) return ROOM;
    // A peer may not know its own address. The status names the node that reports each wait.
    const place = member === membership.self ? "the local disk" : this.#addressOf(member);
    return `room on ${place}, where ${NO_ROOM}`;
  }

  #addressOf(member: MemberKey): string {
    return this.#options.membership.contactOf(member)?.address ?? member;
  }

  /** Leaves the block to the visits, which watch the spare and later bring the block home. */
  #finishOnSpare(member: MemberKey, hash: string): void {
    this.#options.ledger.noteChange(hash);
    this.#finish(member, hash);
  }

  #finish(member: MemberKey, hash: string): void {
    this.#count(member, -this.#delete(member, hash));
  }

  #insert(member: MemberKey, hash: string): number {
    const { statements, nowMs } = this.#options.ledger;
    const sql = "INSERT OR IGNORE INTO missing_copies VALUES(?, ?, ?)";
    return Number(statements.run(sql, member, hashToBytes(hash), nowMs).changes);
  }

  #delete(member: MemberKey, hash: string): number {
    const sql = "DELETE FROM missing_copies WHERE member = ? AND hash = ?";
    return Number(this.#options.ledger.statements.run(sql, member, hashToBytes(hash)).changes);
  }

  #count(member: MemberKey, change: number): void {
    const count = (this.#counts.get(member) ?? 0) + change;
    if (change < 0 || this.#counts.size === 0) this.#progressMs = this.#options.ledger.nowMs;
    if (count > 0) this.#counts.set(member, count);
    else for (const map of [this.#counts, this.#cursors, this.#waits]) map.delete(member);
  }
}

/** Returns whether no reachable node has the block, which does not affect the other blocks. */
function lacksSource(error: unknown): boolean {
  return error instanceof S3Error && error.code === "ServiceUnavailable";
}

function without(all: Iterable<string>, excluded: Iterable<string>): Set<string> {
  return new Set(all).difference(new Set(excluded));
}
