/**
 * The missing copies that this node is responsible for, and their repair. The queue is a table in
 * the ledger's database, so its length is not limited by memory.
 */

import { eachLimited } from "../../../base/async/concurrency.ts";
import { S3Error } from "../../../base/errors.ts";
import type { Counters } from "../../members/counters.ts";
import type { MemberKey } from "../../members/member.ts";
import { ignoreUnavailable } from "../../members/unavailable.ts";
import { type BlockStore, bytesToHash, hashToBytes } from "../block.ts";
import type { Leases } from "../ledger/leases.ts";
import type { Ledger } from "../ledger/ledger.ts";
import { REPAIR_CONCURRENCY } from "../ledger/lost_blocks.ts";
import { type OverflowOptions, passOn } from "./overflow.ts";
import { placeOfBlock } from "../placement/placement.ts";
import { BATCH_BLOCKS, isIndexShared, type References } from "../references.ts";

/** The age at which a missing copy is made. Until then, its writer may still be sending it. */
export const REPAIR_DELAY_MS = 2_000;

export interface RepairQueueOptions extends OverflowOptions {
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

  /** Starts with an empty queue, because the scan at startup finds the missing copies again. */
  constructor(options: RepairQueueOptions) {
    this.#options = options;
    options.ledger.statements.run("DELETE FROM missing_copies");
  }

  /** The number of missing copies, by the member that lacks them. */
  get counts(): ReadonlyMap<MemberKey, number> {
    return this.#counts;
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
    const cursors = new Map(this.#counts.keys().map((member) => [member, ""]));
    for (const [member, after] of cursors) {
      cursors.delete(member);
      const hashes = ledger.statements.all<{ hash: Uint8Array }>(
        "SELECT hash FROM missing_copies WHERE member = ? AND hash > ? AND foundMs <= ? " +
          "ORDER BY hash LIMIT ?",
        member,
        hashToBytes(after),
        ledger.nowMs - REPAIR_DELAY_MS,
        BATCH_BLOCKS,
      ).map(({ hash }) => bytesToHash(hash));
      const last = hashes.at(-1);
      if (last === undefined || signal.aborted) continue;
      // The loop also visits an entry that is added again.
      if (await this.#repairBatch(member, hashes, onError)) cursors.set(member, last);
    }
  }

  /** Returns false if the member accepts no copies now, for example because it is full. */
  async #repairBatch(
    member: MemberKey,
    hashes: readonly string[],
    onError: (error: unknown) => void,
  ): Promise<boolean> {
    let isAccepting = true;
    const fail = (error: unknown) => {
      ignoreUnavailable(error);
      onError(error);
      // A block without a source affects only its own entry.
      if (!(error instanceof S3Error && error.code === "ServiceUnavailable")) isAccepting = false;
    };
    const needed = await this.#dropNeedless(member, hashes).catch(fail);
    if (needed === undefined) return false;
    await eachLimited(needed, REPAIR_CONCURRENCY, async (hash) => {
      if (isAccepting && !this.#options.signal.aborted) await this.#copy(member, hash).catch(fail);
    });
    return isAccepting;
  }

  /** Removes the copies that are no longer needed from the queue, and returns the others. */
  async #dropNeedless(member: MemberKey, hashes: readonly string[]): Promise<readonly string[]> {
    const { membership, placement, references, exchange, blocks, leases } = this.#options;
    const keepOnly = (kept: readonly string[], from: readonly string[]) => {
      for (const hash of new Set(from).difference(new Set(kept))) this.#finish(member, hash);
      return kept;
    };
    const isPull = member === membership.self;
    const referenced = await references.find(hashes);
    // A pull is needed only while this node lacks the block, and a push only while it has it.
    const isWanted = (hash: string) =>
      blocks.has(hash) !== isPull && placement.homes(placeOfBlock(hash)).includes(member) &&
      (referenced.has(hash) || (isIndexShared(references) && leases.isLeased(hash)));
    const wanted = keepOnly(hashes.filter(isWanted), hashes);
    if (isPull || wanted.length === 0) return wanted;
    return keepOnly(await exchange.missingOn(member, wanted, "peek"), wanted);
  }

  async #copy(member: MemberKey, hash: string): Promise<void> {
    const { membership, exchange, blocks, ledger, counters } = this.#options;
    if (member === membership.self && blocks.isFull) {
      await passOn(this.#options, hash);
      ledger.noteChange(hash); // Later visits bring the block home when there is room.
    } else await exchange.copyTo(member, hash);
    counters.add("blocks_repaired");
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
    if (count > 0) this.#counts.set(member, count);
    else this.#counts.delete(member);
  }
}
