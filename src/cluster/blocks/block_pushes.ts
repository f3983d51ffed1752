/** Sends blocks to the nodes that should hold them, and waits for a write quorum. */

import type { RunInBackground } from "../../base/async/background.ts";
import type { Timers } from "../../base/async/timers.ts";
import type { Counters } from "../members/counters.ts";
import type { MemberKey, Members } from "../members/member.ts";
import type { Peers } from "../members/peers.ts";
import type { QuorumTerms, writesNeeded } from "../members/quorum_terms.ts";
import { isStorageFull, missedWriteQuorum, succeeds } from "../members/unavailable.ts";
import { type Message, PeerError } from "../transport/transport.ts";
import type { BlockStore } from "./block.ts";
import { BLOCK_CALL_MS } from "./block_search.ts";
import type { LocalBlocks } from "./local_blocks.ts";
import { type BlockPlacement, placeOfBlock } from "./placement.ts";

export const BLOCK_LAG_MS = 1_000; // how long a write waits for holders beyond the quorum
const BLOCK_PUSH_CONCURRENCY = 8; // per member

export interface BlockPushesOptions {
  readonly membership: Pick<Members, "self">;
  readonly placement: Pick<BlockPlacement, "holders" | "spares">;
  readonly peers: Peers;
  readonly blocks: BlockStore;
  readonly timers: Timers;
  readonly counters: Counters;
  readonly rules: { readonly writesNeeded: typeof writesNeeded };
  readonly terms: QuorumTerms;
  /** Runs work in the background. */
  readonly run: RunInBackground;
  /** Receives each holder that did not store a block which a write quorum has stored. */
  readonly onMissed?: (hash: string, holder: MemberKey) => void;
}

/** The transfer of a block to one node. */
interface Push {
  readonly member: MemberKey;
  readonly done: Promise<void>;
  /** Cancels the transfers to busy members that have not started yet. */
  readonly skip: () => void;
}

/** A block that is being sent to several nodes. */
interface Shipment {
  readonly hash: string;
  readonly bytes: Uint8Array<ArrayBuffer>;
  /** The `block.put` message, which all recipients share so that it is encoded only once. */
  readonly put: Message;
  readonly isNew: boolean;
  /** The holders that have refused the block for lack of space. */
  readonly full: MemberKey[];
  /** The spares that have not been tried. They are looked up when the first holder is full. */
  spares?: MemberKey[];
}

export class BlockPushes {
  readonly #options: BlockPushesOptions;
  readonly #local: LocalBlocks;
  readonly #pushing = new Map<MemberKey, number>();

  constructor(options: BlockPushesOptions, local: LocalBlocks) {
    this.#options = options;
    this.#local = local;
  }

  /**
   * Stores the block on its holders, or on spares in place of the full ones. Waits until a write
   * quorum has it on disk, and then up to `BLOCK_LAG_MS` for the other holders. `hash` must be
   * the hash of `bytes`, and is not recomputed. Throws ServiceUnavailable or StorageFull.
   */
  async store(hash: string, bytes: Uint8Array<ArrayBuffer>): Promise<void> {
    const { placement, rules, terms, timers, peers, run } = this.#options;
    const holders = placement.holders(placeOfBlock(hash));
    const needed = rules.writesNeeded(terms, holders.length);
    const shipment = this.#shipment(holders, hash, bytes);
    const pushes = this.#storeOnAll(holders, needed, shipment);
    const missed = (stored: number) =>
      missedWriteQuorum(
        shipment.full.map((member) => peers.describe(member)),
        stored,
        holders.length,
        needed,
      );
    await countedQuorum(pushes.map(({ done }) => done), needed, missed)
      .finally(() => pushes.forEach(({ skip }) => skip()));
    // Waiting briefly for the other holders applies backpressure. A holder that lags further is
    // marked as suspect, and repair delivers its replica later.
    const open = new Set<MemberKey>(holders);
    // The quorum has the block, so a failure of this node's own disk is only logged.
    const all = pushes.map(({ member, done }) =>
      done.catch(() => {
        this.#options.onMissed?.(hash, member);
        run("storing a block", () => done);
      }).finally(() => open.delete(member))
    );
    await new Promise<void>((resolve) => {
      const cancel = timers.after(BLOCK_LAG_MS, () => {
        for (const member of open) peers.suspect(member);
        resolve();
      });
      Promise.all(all).then(() => resolve()).finally(cancel);
    });
  }

  /** Stores the block on one member, which may be this node. Throws PeerError. */
  async storeOn(member: MemberKey, hash: string, bytes: Uint8Array<ArrayBuffer>): Promise<void> {
    await this.#storeOn(member, this.#shipment([], hash, bytes));
  }

  /**
   * Pushes the block to every holder that is not busy. Busy holders receive it only if the others
   * are too few for a quorum, if one of the others fails, or after `BLOCK_LAG_MS`. Calling
   * `skip` before then cancels the pushes to the busy holders.
   */
  #storeOnAll(
    holders: readonly MemberKey[],
    needed: number,
    shipment: Shipment,
  ): Push[] {
    const eager = holders.filter((member) => !this.#isBusy(member));
    const late = holders.filter((member) => this.#isBusy(member));
    const { promise, resolve } = Promise.withResolvers<"push" | "skip">();
    const cancel = this.#options.timers.after(BLOCK_LAG_MS, () => resolve("push"));
    const start = (order: "push" | "skip") => {
      cancel();
      resolve(order);
    };
    const skip = () => start("skip");
    if (eager.length < needed) start("push");
    const pushes = eager.map((member) => {
      const done = this.#storeOnOrPass(member, shipment);
      done.catch(() => start("push"));
      return { member, done, skip };
    });
    const deferred = late.map((member) => {
      const done = promise.then((order) => {
        if (order === "push") return this.#storeOnOrPass(member, shipment);
        throw new PeerError("unreachable", "it is busy, and not needed");
      });
      return { member, done, skip };
    });
    return [...pushes, ...deferred];
  }

  #isBusy(member: MemberKey): boolean {
    return this.#options.peers.isSuspect(member) ||
      (this.#pushing.get(member) ?? 0) >= BLOCK_PUSH_CONCURRENCY;
  }

  /** Stores the block on the holder or, if the holder is full, on the next spare that takes it. */
  async #storeOnOrPass(holder: MemberKey, shipment: Shipment): Promise<void> {
    try {
      return await this.#storeOn(holder, shipment);
    } catch (error) {
      if (!isStorageFull(error)) throw error;
    }
    shipment.full.push(holder);
    const spares = shipment.spares ??= this.#options.placement.spares(placeOfBlock(shipment.hash));
    for (let spare = spares.shift(); spare !== undefined; spare = spares.shift()) {
      if (await succeeds(this.#storeOn(spare, shipment))) return;
    }
    throw new PeerError("refused", "no spare has room for the block", "StorageFull");
  }

  async #storeOn(member: MemberKey, shipment: Shipment): Promise<void> {
    const { hash, bytes } = shipment;
    if (member === this.#options.membership.self) await this.#local.store(hash, bytes, true);
    else await this.#push(member, shipment);
  }

  /**
   * Prepares a block for sending. A block is usually on all of its holders or on none. If this node
   * is a holder and lacks the block, the block is therefore assumed to be new.
   */
  #shipment(
    holders: readonly MemberKey[],
    hash: string,
    bytes: Uint8Array<ArrayBuffer>,
  ): Shipment {
    const { membership, blocks } = this.#options;
    const isNew = holders.includes(membership.self) && !blocks.has(hash);
    return { hash, bytes, put: putMessage(hash, bytes), isNew, full: [] };
  }

  /**
   * Sends the block to the member. Unless the block is assumed to be new, it is offered first, and
   * not sent if the member already has it.
   */
  async #push(member: MemberKey, { hash, put, isNew }: Shipment): Promise<void> {
    const { peers, counters } = this.#options;
    this.#pushing.set(member, (this.#pushing.get(member) ?? 0) + 1);
    try {
      if (!isNew && await this.#isHeldBy(member, hash)) {
        counters.add("blocks_deduplicated");
        return;
      }
      await peers.call(member, put, BLOCK_CALL_MS);
      counters.add("blocks_pushed");
    } finally {
      this.#pushing.set(member, (this.#pushing.get(member) ?? 1) - 1);
    }
  }

  async #isHeldBy(member: MemberKey, hash: string): Promise<boolean> {
    const offer = { kind: "block.offer", data: { hash } };
    const { data } = await this.#options.peers.call(member, offer, BLOCK_CALL_MS);
    return data["isHeld"] === true;
  }
}

function putMessage(hash: string, body: Uint8Array<ArrayBuffer>): Message {
  return { kind: "block.put", data: { hash }, body, bodyHash: hash };
}

/** Resolves when `needed` of the promises have resolved. Rejects once that becomes impossible. */
function countedQuorum(
  promises: readonly Promise<void>[],
  needed: number,
  missed: (done: number) => Error,
): Promise<void> {
  return new Promise((resolve, reject) => {
    let done = 0;
    let open = promises.length;
    const faults: unknown[] = [];
    const checkDone = () => {
      if (done >= needed) return resolve();
      if (done + open >= needed) return;
      const own = faults.find((fault) => !(fault instanceof PeerError));
      reject(own ?? missed(done));
    };
    for (const promise of promises) {
      promise.then(() => done++, (fault) => faults.push(fault)).finally(() => {
        open--;
        checkDone();
      });
    }
    checkDone();
  });
}
