/**
 * Finds the referenced blocks of which no node has a copy. Each node's upkeep starts from the
 * blocks that it holds, and therefore cannot notice them.
 *
 * One node compares all references with the nodes' copies, after every event in which a node may
 * have lost blocks in bulk. Single lost copies are looked up individually. A cluster without such
 * events does no work, and a clean result holds for as long as no node's inventory id changes.
 */

import type { Timers } from "../../base/async/timers.ts";
import { LIMITS } from "../../base/limits.ts";
import type { BlockStore } from "../blocks/block.ts";
import type { BlockExchange } from "../blocks/exchange/block_exchange.ts";
import { placeOfBlock } from "../blocks/placement/placement.ts";
import { hashBatches } from "../blocks/references.ts";
import { type MemberKey, nodeOf } from "../members/member.ts";
import type { Peers } from "../members/peers.ts";
import type { Database } from "./index/database.ts";
import { insertState, LOSS_SEARCH } from "./index/state_rows.ts";
import { bindQuery, statement } from "./index/statement.ts";
import type { PostgresReferences } from "./references.ts";
import type { Registry } from "./registry.ts";

const LOSS_SEARCH_BATCH_BLOCKS = 2_000;
/** A search ends when it has found this many blocks, and is repeated when half of them are back. */
export const LOST_BLOCKS_FOUND_MAX = 20_000;
const SUSPECTS_MAX = 100_000; // the number of single losses that a complete loss search replaces

const FIND_CLEAN = statement(`SELECT 1 FROM objects WHERE bucket = ${LOSS_SEARCH} AND etag = $1`);
const SAVE_CLEAN = statement(`${insertState(LOSS_SEARCH)} DO UPDATE SET etag = $3`);

export interface LossSearchOptions {
  readonly database: Pick<Database, "read">;
  /** Returns this node's answer to `node.inventory`, which is null while it starts. */
  readonly findInventory: () => string | null;
  readonly registry: Registry;
  readonly references: Pick<PostgresReferences, "find" | "read">;
  readonly exchange: Pick<BlockExchange, "missingOn" | "probe">;
  readonly peers: Pick<Peers, "ask">;
  readonly blocks: Pick<BlockStore, "generation" | "isReconciling" | "has">;
  readonly timers: Timers;
  readonly goneAfterMs: number;
  readonly signal: AbortSignal;
}

export class LossSearch {
  readonly #options: LossSearchOptions;
  #lost = new Set<string>();
  #isTruncated = false;
  /** The blocks that have lost a copy, each with the number of its latest notice. */
  readonly #suspects = new Map<string, number>();
  #notices = 0;
  #requests = 0;
  /** The value of `#state` at the start of the last complete loss search. */
  #countedState: string | undefined;
  /** The time since which each member has not answered a probe. */
  #unansweredSince = new Map<MemberKey, number>();

  constructor(options: LossSearchOptions) {
    this.#options = options;
  }

  get lost(): ReadonlySet<string> {
    return this.#lost;
  }

  /** Whether `lost` may be incomplete for another reason than an unreachable node. */
  get isPending(): boolean {
    return this.#isDue && !this.#isWaiting;
  }

  /** Schedules a complete search, because the member has restarted or its disks have changed. */
  requestFor(member: MemberKey): void {
    this.#unansweredSince.delete(member);
    this.#requests++;
  }

  /** Schedules a search for blocks that may have lost their last copy. */
  suspect(hashes: readonly string[]): void {
    if (!this.#isResponsible) {
      this.#requests++;
      return;
    }
    for (const hash of hashes) {
      if (!this.#options.blocks.has(hash)) this.#suspects.set(hash, ++this.#notices);
    }
    if (this.#suspects.size <= SUSPECTS_MAX) return;
    this.#suspects.clear();
    this.#requests++;
  }

  /** Does the work that is due. Throws if a node or the database fails in the meantime. */
  async round(): Promise<void> {
    if (!this.#isResponsible) {
      this.#countedState = undefined;
      this.#unansweredSince.clear();
    }
    if (!this.#isDue && this.#lost.size === 0) return;
    const state = this.#state;
    const members = await this.#findWitnesses();
    if (members === undefined) return;
    await this.#recheck([...this.#lost.values().take(LOSS_SEARCH_BATCH_BLOCKS)], members);
    if (this.#isWaiting || !this.#isResponsible) return;
    await this.#checkSuspects(members);
    if (state === this.#countedState && !this.#hasRoomAgain) return;
    if (await this.#countUnlessClean(members)) this.#countedState = state;
  }

  /** Returns false if a node is still starting. */
  async #countUnlessClean(members: readonly MemberKey[]): Promise<boolean> {
    const { database, peers, registry, findInventory } = this.#options;
    const replies = await Promise.all(members.map((one) => peers.ask(one, "node.inventory")));
    const ids = [findInventory(), ...replies.map((reply) => reply?.data["inventory"])];
    if (ids.includes(null)) return false;
    const key = ids.includes(undefined)
      ? undefined
      : `${ids.sort()} ${registry.nodes.map(({ id }) => id)}`;
    if (key && (await database.read(bindQuery(FIND_CLEAN, key))).length > 0) return true;
    await this.#countAll(members);
    if (key && this.#lost.size === 0) await database.read(bindQuery(SAVE_CLEAN, "", 0, key));
    return true;
  }

  /** Whether this is the first running node. */
  get #isResponsible(): boolean {
    const { nodes, self } = this.#options.registry;
    const first = nodes.find(({ silentMs, isRemoved }) =>
      silentMs < LIMITS.nodeUnreachableMs && !isRemoved
    );
    return first?.id === nodeOf(self);
  }

  /** A value that changes whenever blocks may have been lost in bulk. */
  get #state(): string {
    const { registry, blocks } = this.#options;
    return `${this.#requests} ${blocks.generation} ${registry.epoch} ${registry.liveOthers()}`;
  }

  get #isDue(): boolean {
    return this.#isResponsible &&
      (this.#state !== this.#countedState || this.#suspects.size > 0 || this.#hasRoomAgain);
  }

  get #hasRoomAgain(): boolean {
    return this.#isTruncated && this.#lost.size <= LOST_BLOCKS_FOUND_MAX / 2;
  }

  /**
   * Whether an unreachable node may still return with its copies. A recent heartbeat proves that
   * only the network path has failed. An old one proves nothing, because all heartbeats are old
   * when a whole cluster starts again.
   */
  get #isWaiting(): boolean {
    const { registry, timers, goneAfterMs } = this.#options;
    if (registry.liveOthers().some((member) => this.#unansweredSince.has(member))) return true;
    return registry.registeredOthers().some((member) =>
      timers.elapsed() - (this.#unansweredSince.get(member) ?? -Infinity) < goneAfterMs
    );
  }

  /** Returns the other members that answer, or undefined while a node is listing its files. */
  async #findWitnesses(): Promise<MemberKey[] | undefined> {
    const { registry, exchange, blocks, timers } = this.#options;
    const asked = [...new Set([...registry.registeredOthers(), ...registry.liveOthers()])];
    const replies = await Promise.all(asked.map((member) => exchange.probe(member)));
    this.#unansweredSince = new Map(
      asked.filter((_, index) => replies[index] === undefined)
        .map((member) => [member, this.#unansweredSince.get(member) ?? timers.elapsed()]),
    );
    const isListing = blocks.isReconciling || replies.some((reply) => reply?.data["isReconciling"]);
    return isListing ? undefined : asked.filter((member) => !this.#unansweredSince.has(member));
  }

  async #checkSuspects(members: readonly MemberKey[]): Promise<void> {
    const suspects = [...this.#suspects];
    for (let start = 0; start < suspects.length; start += LOSS_SEARCH_BATCH_BLOCKS) {
      const batch = suspects.slice(start, start + LOSS_SEARCH_BATCH_BLOCKS);
      await this.#recheck(batch.map(([hash]) => hash), members);
      for (const [hash, notice] of batch) {
        if (this.#suspects.get(hash) === notice) this.#suspects.delete(hash);
      }
    }
  }

  /** Updates the blocks' entries in `lost`. They move to its end, so that all take turns. */
  async #recheck(hashes: readonly string[], members: readonly MemberKey[]): Promise<void> {
    if (hashes.length === 0) return;
    const lost = await this.#findLost([...await this.#options.references.find(hashes)], members);
    for (const hash of hashes) this.#lost.delete(hash);
    for (const hash of lost) {
      if (this.#lost.size < LOST_BLOCKS_FOUND_MAX) this.#lost.add(hash);
      else this.#isTruncated = true;
    }
  }

  async #countAll(members: readonly MemberKey[]): Promise<void> {
    const { references, timers, signal } = this.#options;
    const lost: string[] = [];
    const list = references.read.bind(references);
    for await (const hashes of hashBatches(list, timers, LOSS_SEARCH_BATCH_BLOCKS)) {
      signal.throwIfAborted();
      if (lost.push(...await this.#findLost(hashes, members)) >= LOST_BLOCKS_FOUND_MAX) break;
    }
    this.#lost = new Set(lost.slice(0, LOST_BLOCKS_FOUND_MAX));
    this.#isTruncated = lost.length >= LOST_BLOCKS_FOUND_MAX;
  }

  /** Asks this node, then one home of each block, and only then all nodes. */
  async #findLost(hashes: readonly string[], members: readonly MemberKey[]): Promise<string[]> {
    const { registry, references } = this.#options;
    const all = [registry.self, ...members];
    const findHome = (hash: string) =>
      registry.homes(placeOfBlock(hash)).filter((home) => members.includes(home)).slice(0, 1);
    let absent = hashes;
    // All nodes are asked twice, because a block can move between the answers of two nodes.
    for (const choose of [() => [registry.self], findHome, () => all, () => all]) {
      absent = await this.#findAbsent(absent, choose);
    }
    return absent.length === 0 ? [] : [...await references.find(absent)];
  }

  /** Returns the blocks that none of their chosen members holds, using one message to each. */
  async #findAbsent(
    hashes: readonly string[],
    choose: (hash: string) => readonly MemberKey[],
  ): Promise<string[]> {
    const absent = new Set(hashes);
    const copies = hashes.flatMap((hash) => choose(hash).map((member) => ({ hash, member })));
    const groups = Map.groupBy(copies, ({ member }) => member);
    await Promise.all(Array.from(groups, async ([member, group]) => {
      const asked = group.map(({ hash }) => hash);
      const missing = new Set(await this.#options.exchange.missingOn(member, asked, "peek"));
      for (const hash of asked) if (!missing.has(hash)) absent.delete(hash);
    }));
    return [...absent];
  }
}
