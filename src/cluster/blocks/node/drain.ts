/**
 * Empties a node that an operator has removed. The placement no longer includes the node, so the
 * ordinary repair copies its referenced blocks. The drain sends the others, which may belong to an
 * upload in progress or to an earlier state of the database, and counts the blocks that are left.
 *
 * A count of 0 holds for as long as the placement does, because the node passes every further block
 * on before it acknowledges it (block_exchange.ts).
 */

import { eachLimited } from "../../../base/async/concurrency.ts";
import { type Timers, waitAtMost } from "../../../base/async/timers.ts";
import type { Store } from "../../../store/store.ts";
import type { MemberKey } from "../../members/member.ts";
import type { Peers } from "../../members/peers.ts";
import { idOf, listLastKeys } from "../../members/peer_keys.ts";
import type { QuorumTerms } from "../../members/quorum_terms.ts";
import {
  type DrainProgress,
  findShortage,
  type NodeSpace,
  requireRoom,
} from "../../members/removal.ts";
import { ignoreUnavailable, succeeds } from "../../members/unavailable.ts";
import type { BlockStore } from "../block.ts";
import type { BlockExchange } from "../exchange/block_exchange.ts";
import { REPAIR_CONCURRENCY } from "../ledger/lost_blocks.ts";
import { ANY_PLACE, type BlockPlacement, placeOfBlock } from "../placement/placement.ts";
import { hashBatches, type References } from "../references.ts";

export const DRAIN_INTERVAL_MS = 1_000;
/** Exceeds the time in which Kubernetes and HAProxy, by default, act on failed health checks. */
const BALANCER_DELAY_MS = 20_000;
const PROBE_AGE_MS_MAX = 60_000; // how long a health check shows that a load balancer is in use
const KEY_SEARCH_WAIT_MS = 1_000;
const KEY_SEARCH = "the search for objects that need its master keys";

export interface DrainOptions {
  readonly placement: Pick<BlockPlacement, "homes" | "rank" | "epoch" | "isDraining">;
  readonly references: Pick<References, "find" | "catchUp">;
  readonly blocks: BlockStore;
  readonly exchange: Pick<BlockExchange, "missingOn" | "refusalOn" | "copyTo" | "probe">;
  readonly peers: Pick<Peers, "ask" | "describe">;
  readonly terms: QuorumTerms;
  readonly timers: Timers;
  readonly signal: AbortSignal;
}

/** The questions that a former member has a member answer. */
export type Delegate = Pick<Drain, "countNeeded" | "listKeyWaits">;

type MemberList = readonly { readonly member: MemberKey }[];

/** The state of one pass over this node's blocks. */
interface Pass {
  left: number;
  /** Whether the other copies are also checked on disk, and leased against deletion. */
  readonly isFinal: boolean;
  /** The members that did not answer, and are not asked again. */
  readonly unreachable: Set<MemberKey>;
}

export class Drain {
  /** The store whose objects may need this node's master keys. */
  store: Store<unknown> | undefined;
  readonly #options: DrainOptions;
  #last: DrainProgress & { readonly layout: string } | undefined;
  /** The searches whose results former members have yet to fetch, by the ids of their keys. */
  readonly #keySearches = new Map<string, Promise<string[]>>();
  #nextPassMs = 0;
  #firstPassMs = Infinity;
  #probedMs = -Infinity;

  constructor(options: DrainOptions) {
    this.#options = options;
  }

  /** Whether any load balancer has had the time to send its requests to other nodes. */
  get isUnlisted(): boolean {
    const nowMs = this.#options.timers.elapsed();
    return nowMs - this.#probedMs > PROBE_AGE_MS_MAX ||
      nowMs - this.#firstPassMs > BALANCER_DELAY_MS;
  }

  /** Records a health check, and returns whether it must fail because this node is leaving. */
  answerProbe(): boolean {
    const { timers, placement } = this.#options;
    this.#probedMs = timers.elapsed();
    return placement.isDraining === true;
  }

  /**
   * Returns the result of the last pass, of a member or else of a former one. The count is null if
   * the placement or a disk has changed since, or if only master keys or unreadable disks are left.
   */
  findProgress(isMember = true): DrainProgress {
    const { blocksLeft, waitsFor } = this.#findLastPass(isMember);
    const disks = this.#listUnreadableDisks();
    return {
      blocksLeft: blocksLeft === 0 && disks.length > 0 ? null : blocksLeft,
      waitsFor: [...waitsFor, ...disks.map(describeUnreadable)],
    };
  }

  /**
   * Makes a pass over this node's blocks, if one is due. A node that is no longer a member has no
   * current placement or index, and passes a delegate that asks a member.
   */
  async round(delegate?: Delegate): Promise<void> {
    const { blocks, timers } = this.#options;
    const isMember = delegate === undefined;
    const isDone = this.#findLastPass(isMember).blocksLeft === 0;
    const startMs = timers.elapsed();
    this.#firstPassMs = Math.min(this.#firstPassMs, startMs);
    if (isDone || blocks.isReconciling || startMs < this.#nextPassMs) return;
    const layout = this.#findLayout(isMember);
    let left = await this.#makePass(false, delegate);
    // The checks of a final pass cost a file lookup and a write for every copy of every block.
    if (left === 0 && isMember) left = await this.#makePass(true);
    if (left === undefined) return;
    const ids = this.#listKeyIds();
    const waitsFor = left === 0
      ? await (delegate?.listKeyWaits(ids) ?? this.#searchKeys(ids))
      : isMember
      ? await this.#listWaits()
      : [];
    this.#last = { layout, blocksLeft: left === 0 && waitsFor.length > 0 ? null : left, waitsFor };
    // The counting must leave at least half of the time to the copying.
    this.#nextPassMs = 2 * timers.elapsed() - startMs;
  }

  /** Throws InvalidRequest if the `remaining` members lack the room for the data of the others. */
  async requireRoom(running: MemberList, remaining: MemberList): Promise<void> {
    requireRoom(await this.#fetchSpaces(running, remaining), this.#options.terms.replicas);
  }

  /**
   * Returns a warning if the repair after the loss of a node lacks room on the `remaining`
   * members. The size of the cluster's `blockCount` blocks is estimated from this node's blocks.
   */
  async findRoomWarning(remaining: MemberList, blockCount: number): Promise<string | undefined> {
    const { blocks, terms } = this.#options;
    const stats = blocks.stats();
    const dataBytes = Math.floor(blockCount * stats.bytes / Math.max(1, stats.blocks));
    const spaces = await this.#fetchSpaces(remaining, remaining);
    const shortage = findShortage(spaces, terms.replicas, dataBytes);
    return shortage &&
      `${shortage} The other copies stay missing until you add a node or free some space.`;
  }

  /** Counts the blocks that are still needed from a former member. Throws ServiceUnavailable. */
  async countNeeded(hashes: readonly string[]): Promise<number> {
    const { references } = this.#options;
    await references.catchUp();
    const referenced = [...await references.find(hashes)];
    const pass: Pass = { left: 0, isFinal: true, unreachable: new Set() };
    return (await this.#findShort(referenced, pass)).size;
  }

  /** Lists the obstacles that a former member's keys cause. A long search outlasts the call. */
  async listKeyWaits(ids: readonly string[]): Promise<string[]> {
    const absent = ids.filter((id) => !this.#listKeyIds().includes(id));
    const name = absent.join();
    const search = this.#keySearches.get(name) ?? this.#searchKeys(absent);
    this.#keySearches.delete(name);
    const waits = await waitAtMost(this.#options.timers, KEY_SEARCH_WAIT_MS, search);
    if (waits === undefined) this.#keySearches.set(name, search);
    return waits ?? [KEY_SEARCH];
  }

  /** Returns an empty list if any node does not report its space. */
  async #fetchSpaces(running: MemberList, remaining: MemberList): Promise<NodeSpace[]> {
    const { exchange } = this.#options;
    const spaces = await Promise.all(running.map(async (node) => {
      const { usedBytes, roomBytes } = (await exchange.probe(node.member))?.data ?? {};
      if (typeof usedBytes !== "number" || typeof roomBytes !== "number") return undefined;
      return { usedBytes, roomBytes, isLeaving: !remaining.includes(node) };
    }));
    return spaces.every((space) => space !== undefined) ? spaces : [];
  }

  /** Returns the number of blocks that are left, or undefined if the node is stopping. */
  async #makePass(isFinal: boolean, delegate?: Delegate): Promise<number | undefined> {
    const { blocks, timers, signal } = this.#options;
    const pass: Pass = { left: 0, isFinal, unreachable: new Set() };
    for await (const hashes of hashBatches((after, limit) => blocks.list(after, limit), timers)) {
      if (signal.aborted) return undefined;
      pass.left += await (delegate?.countNeeded(hashes) ?? this.#handOver(hashes, pass));
    }
    return pass.left;
  }

  #findLastPass(isMember: boolean): DrainProgress {
    const last = this.#last;
    return last?.layout === this.#findLayout(isMember) ? last : { blocksLeft: null, waitsFor: [] };
  }

  #findLayout(isMember: boolean): string {
    const { blocks, placement } = this.#options;
    return [blocks.generation, isMember && placement.epoch, ...this.#listUnreadableDisks()].join();
  }

  #listUnreadableDisks(): readonly string[] {
    return this.#options.blocks.listUnreadableDisks?.() ?? [];
  }

  /** Sends the blocks that no repair will copy, and returns how many blocks lacked a copy. */
  async #handOver(hashes: readonly string[], pass: Pass): Promise<number> {
    const { references, placement, exchange, signal } = this.#options;
    const short = await this.#findShort(hashes, pass);
    if (short.size === 0) return 0;
    const referenced = await references.find([...short.keys()]);
    const unreferenced = [...short].filter(([hash]) => !referenced.has(hash));
    await eachLimited(unreferenced, REPAIR_CONCURRENCY, async ([hash, holders]) => {
      for (const member of placement.rank(placeOfBlock(hash))) {
        if (holders.size >= this.#copiesNeeded() || signal.aborted) return;
        if (holders.has(member) || pass.unreachable.has(member)) continue;
        // A block that was collected meanwhile would be reported as lost.
        if (!this.#options.blocks.has(hash)) return;
        if (await succeeds(exchange.copyTo(member, hash))) holders.add(member);
      }
    });
    return short.size;
  }

  /** Returns the blocks of which the remaining members have too few copies, with their holders. */
  async #findShort(hashes: readonly string[], pass: Pass): Promise<Map<string, Set<MemberKey>>> {
    const members = this.#options.placement.rank(ANY_PLACE);
    const holders = new Map(hashes.map((hash) => [hash, new Set(members)]));
    const needed = this.#copiesNeeded();
    const findShort = () => new Map([...holders].filter(([, { size }]) => size < needed));
    await this.#dropAbsent(holders, "peek", pass);
    const mayFinish = pass.isFinal && pass.left === 0 && findShort().size === 0;
    if (mayFinish) await this.#dropAbsent(holders, "lease", pass);
    return findShort();
  }

  /** Asks the presumed holders of each block, and removes those that do not confirm it. */
  async #dropAbsent(
    holders: ReadonlyMap<string, Set<MemberKey>>,
    mode: "peek" | "lease",
    { unreachable }: Pass,
  ): Promise<void> {
    const members = new Set(holders.values().flatMap((set) => set));
    await Promise.all(Array.from(members, async (member) => {
      const asked = [...holders].flatMap(([hash, set]) => set.has(member) ? [hash] : []);
      const missing = unreachable.has(member)
        ? undefined
        : await this.#options.exchange.missingOn(member, asked, mode).catch(ignoreUnavailable);
      if (!missing) unreachable.add(member);
      for (const hash of missing ?? asked) holders.get(hash)?.delete(member);
    }));
  }

  #copiesNeeded(): number {
    return Math.max(1, this.#options.placement.homes(ANY_PLACE).length);
  }

  #listKeyIds(): string[] {
    return this.store?.masterKeys.all.map(idOf) ?? [];
  }

  async #searchKeys(ids: readonly string[]): Promise<string[]> {
    const { placement, peers, signal } = this.#options;
    if (this.store === undefined) return [];
    const names = await listLastKeys(this.store, ids, peers, placement.rank(ANY_PLACE), signal);
    return names.map((name) =>
      `a remaining node with the master key ${name}, which objects need (add it to ` +
      "ZS3_ENCRYPTION_KEYS on the other nodes, and restart those one by one)"
    );
  }

  async #listWaits(): Promise<string[]> {
    const { placement, exchange, peers } = this.#options;
    const members = placement.rank(ANY_PLACE);
    if (members.length === 0) return ["a node to be added"];
    const waits = await Promise.all(members.map(async (member) => {
      try {
        const refusal = await exchange.refusalOn(member);
        return refusal === undefined ? [] : [`${peers.describe(member)}, where ${refusal}`];
      } catch (error) {
        ignoreUnavailable(error);
        return [`${peers.describe(member)}, which does not answer`];
      }
    }));
    return waits.flat();
  }
}

/** The removal of a stopped node counts its last copies from the index, which needs no disk. */
function describeUnreadable(path: string): string {
  return `the disk ${path}, which cannot be read and may have the last copies of blocks (mount it ` +
    "again, or if it has failed, stop the node and repeat zs3 nodes remove)";
}
