/** Sends blocks to the nodes that should hold them, and waits for a write quorum. */

import type { RunInBackground } from "../../../base/async/background.ts";
import { type Timers, waitAtMost } from "../../../base/async/timers.ts";
import { S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import { splitBodyMemory } from "../../../base/memory.ts";
import type { Counters } from "../../members/counters.ts";
import type { MemberKey, Members } from "../../members/member.ts";
import type { Peers } from "../../members/peers.ts";
import type { QuorumTerms, writesNeeded } from "../../members/quorum_terms.ts";
import { isStorageFull, missedWriteQuorum, succeeds } from "../../members/unavailable.ts";
import { type Message, PeerError } from "../../transport/transport.ts";
import type { BlockStore } from "../block.ts";
import { BLOCK_CALL_MS } from "./block_search.ts";
import type { LocalBlocks } from "./local_blocks.ts";
import { type BlockPlacement, placeOfBlock } from "../placement/placement.ts";
import { PushWindow } from "./push_window.ts";

export const BLOCK_LAG_MS = 1_000; // how long a write waits for holders beyond the quorum
// The share of the memory for outgoing blocks that one member may occupy. It leaves room for
// writes while two members hang.
const WINDOW_SHARE = 1 / 3;
const WRITE_ENDED = new PeerError("unreachable", "the write ended before the block was sent");
const ANSWERS: readonly PeerError["reason"][] = ["refused", "failed"];
const CUT_OFF = "Only one zone has received the data, although other zones are running. " +
  "This node may be cut off from them. Please try again.";

export interface BlockPushesOptions {
  readonly membership: Pick<Members, "self">;
  readonly placement: Pick<BlockPlacement, "holders" | "spares" | "outsideOf">;
  readonly peers: Peers;
  readonly blocks: BlockStore;
  readonly timers: Timers;
  readonly counters: Counters;
  readonly rules: { readonly writesNeeded: typeof writesNeeded };
  readonly terms: QuorumTerms;
  /** The value of `--max-body-memory`. */
  readonly bodyMemoryBytesMax?: number | undefined;
  readonly run: RunInBackground;
}

/** The transfer of a block to one node. */
interface Push {
  readonly member: MemberKey;
  readonly done: Promise<void>;
}

/** A block that is being sent to several nodes. */
interface Shipment {
  readonly hash: string;
  readonly bytes: Uint8Array<ArrayBuffer>;
  /** The `block.put` message, which all recipients share so that it is encoded only once. */
  readonly put: Message;
  readonly isNew: boolean;
  readonly holders: readonly MemberKey[];
  /** All transfers that have been started or queued. They use `bytes` until they settle. */
  readonly transfers: Promise<void>[];
  /** The state of the last transfer to each member. An unreachable member has no entry. */
  readonly states: Map<MemberKey, "sending" | "stored" | "refused">;
  /** Called when a transfer has succeeded. */
  onStored?: () => void;
  /** The names of the holders that have refused the block for lack of space. */
  readonly full: string[];
  /** The number of holders that may still fail before a spare is needed for the quorum. */
  failuresLeft: number;
  /** Whether the write has already waited `BLOCK_LAG_MS` before it turned to the busy holders. */
  hasLagged?: boolean;
  /** The controller that cancels the pushes that are still queued. */
  readonly queued: AbortController;
  /** The spares that have not been tried. They are looked up when the first one is needed. */
  spares?: MemberKey[];
}

export class BlockPushes {
  readonly #options: BlockPushesOptions;
  readonly #local: LocalBlocks;
  readonly #windows = new Map<MemberKey, PushWindow>();

  constructor(options: BlockPushesOptions, local: LocalBlocks) {
    this.#options = options;
    this.#local = local;
  }

  /**
   * Stores the block on its holders, or on spares in their place. Waits until a write quorum has it
   * on disk, and then up to `BLOCK_LAG_MS` for the other holders. `hash` must be the hash of
   * `bytes`, and is not recomputed. Throws ServiceUnavailable or StorageFull.
   *
   * Calls `release` when no push uses `bytes` any more, which can be after the result has settled.
   */
  async store(
    hash: string,
    bytes: Uint8Array<ArrayBuffer>,
    release: () => void = () => {},
  ): Promise<void> {
    const { placement, rules, terms, timers } = this.#options;
    const endMs = timers.elapsed() + LIMITS.nodeUnreachableMs;
    const holders = placement.holders(placeOfBlock(hash));
    const needed = rules.writesNeeded(terms, holders.length);
    const shipment = this.#shipment(holders, needed, hash, bytes);
    const { pushes, skip } = this.#storeOnAll(needed, shipment);
    const missed = (stored: number) =>
      missedWriteQuorum(shipment.full, stored, holders.length, needed);
    try {
      await countedQuorum(pushes.map(({ done }) => done), needed, missed).finally(skip);
      await this.#awaitRest(pushes, shipment.hasLagged ? 0 : BLOCK_LAG_MS);
      if (placement.outsideOf) await this.#reachOtherZone(shipment, endMs);
    } finally {
      // No transfer starts after this, so the list is complete.
      shipment.queued.abort(WRITE_ENDED);
      Promise.allSettled(shipment.transfers).then(release);
    }
  }

  /**
   * Waits briefly for the holders beyond the quorum, which applies backpressure. A holder that lags
   * further is marked as suspect, and repair delivers its replica later.
   */
  async #awaitRest(pushes: readonly Push[], waitMs: number): Promise<void> {
    const { timers, peers, run } = this.#options;
    const open = new Set(pushes);
    // The quorum has the block, so a failure of this node's own disk is only logged.
    const all = pushes.map((push) =>
      push.done.catch(() => run("storing a block", () => push.done)).finally(() =>
        open.delete(push)
      )
    );
    await waitAtMost(timers, waitMs, Promise.all(all));
    for (const { member } of open) peers.suspect(member);
  }

  /**
   * Waits until the block is in two zones, or until no other zone is running and accepts blocks.
   * Tries one more member in each `BLOCK_LAG_MS`. Throws ServiceUnavailable after `endMs`.
   */
  async #reachOtherZone(shipment: Shipment, endMs: number): Promise<void> {
    const { placement, timers } = this.#options;
    const { hash, states } = shipment;
    for (let turn = 0;; turn++) {
      const stored = [...states.keys()].filter((member) => states.get(member) === "stored");
      const outside = placement.outsideOf?.(stored, placeOfBlock(hash))
        .filter((member) => states.get(member) !== "refused") ?? [];
      if (outside.length === 0) return;
      if (timers.elapsed() > endMs) throw new S3Error("ServiceUnavailable", { message: CUT_OFF });
      const idle = outside.filter((member) => !states.has(member));
      const next = idle[turn % idle.length];
      if (next !== undefined) this.#storeOn(next, shipment).catch(() => {});
      const arrival = new Promise<void>((resolve) => shipment.onStored = resolve);
      await waitAtMost(timers, BLOCK_LAG_MS, arrival);
    }
  }

  /** Stores a further copy on one member, which may be this node. Throws PeerError. */
  async storeOn(member: MemberKey, hash: string, bytes: Uint8Array<ArrayBuffer>): Promise<void> {
    if (member === this.#options.membership.self) return this.#local.storeCopy(hash, bytes, true);
    const { put, ...shipment } = this.#shipment([], 0, hash, bytes);
    await this.#storeOn(member, { ...shipment, put: { ...put, data: { hash, isCopy: true } } });
  }

  /**
   * Pushes the block to every holder that is not busy. Busy holders receive it only if the others
   * are too few for a quorum, if one of the others fails, or after `BLOCK_LAG_MS`. Calling
   * `skip` before then cancels the pushes to the busy holders.
   */
  #storeOnAll(needed: number, shipment: Shipment): { pushes: Push[]; skip: () => void } {
    const eager = shipment.holders.filter((member) => !this.#isBusy(member));
    const late = shipment.holders.filter((member) => this.#isBusy(member));
    const { promise, resolve } = Promise.withResolvers<"push" | "skip">();
    const cancel = this.#options.timers.after(BLOCK_LAG_MS, () => {
      shipment.hasLagged = late.length > 0;
      resolve("push");
    });
    const start = (order: "push" | "skip") => {
      cancel();
      resolve(order);
    };
    if (eager.length < needed) start("push");
    const pushes = eager.map((member) => {
      const done = this.#storeOnOrPass(member, shipment);
      done.catch(() => start("push"));
      return { member, done };
    });
    const deferred = late.map((member) => {
      const done = promise.then((order) => {
        if (order === "push") return this.#storeOnOrPass(member, shipment);
        throw new PeerError("unreachable", "it is busy, and not needed");
      });
      return { member, done };
    });
    return { pushes: [...pushes, ...deferred], skip: () => start("skip") };
  }

  #isBusy(member: MemberKey): boolean {
    return this.#options.peers.isSuspect(member) || this.#windows.get(member)?.isStalled === true;
  }

  /**
   * Stores the block on the holder. Passes it to the next spare that takes it if the holder is
   * full, or if the holder fails and the others are too few for a quorum. If the quorum needs every
   * holder, a slow one also counts as failed, and the first success of the two is used.
   */
  #storeOnOrPass(holder: MemberKey, shipment: Shipment): Promise<void> {
    const { timers, membership, peers } = this.#options;
    let onSpare: Promise<boolean> | undefined;
    const pass = (): Promise<boolean> => onSpare ??= this.#storeOnSpare(shipment);
    const done = this.#storeOn(holder, shipment).catch(async (error) => {
      if (isStorageFull(error)) {
        shipment.full.push(peers.describe(holder));
        if (await pass()) return;
        throw new PeerError("refused", "no spare has room for the block", "StorageFull");
      }
      const isNeeded = --shipment.failuresLeft < 0 && error instanceof PeerError;
      if (!(isNeeded && await pass())) throw error;
    });
    if (shipment.failuresLeft > 0 || holder === membership.self) return done;
    const isBusy = this.#isBusy(holder);
    return new Promise((resolve, reject) => {
      const cancel = timers.after(isBusy ? 0 : BLOCK_LAG_MS, () => {
        if (!isBusy) peers.suspect(holder);
        pass().then((isStored) => isStored && resolve(), reject);
      });
      done.then(resolve, reject).finally(cancel);
    });
  }

  /** Returns whether one of the spares that have not been tried has stored the block. */
  async #storeOnSpare(shipment: Shipment): Promise<boolean> {
    // The placement may have changed since the holders were chosen, and no node may count twice.
    const spares = shipment.spares ??= this.#options.placement.spares(placeOfBlock(shipment.hash))
      .filter((spare) => !shipment.holders.includes(spare));
    for (let spare = spares.shift(); spare !== undefined; spare = spares.shift()) {
      if (await succeeds(this.#storeOn(spare, shipment))) return true;
    }
    return false;
  }

  #storeOn(member: MemberKey, shipment: Shipment): Promise<void> {
    const { hash, bytes, queued, transfers, states } = shipment;
    if (queued.signal.aborted) return Promise.reject(WRITE_ENDED);
    const transfer = member === this.#options.membership.self
      ? this.#local.store(hash, bytes, true)
      : this.#windowOf(member).send(
        bytes.length,
        queued.signal,
        () => this.#push(member, shipment),
      );
    transfers.push(transfer);
    states.set(member, "sending");
    transfer.then(() => {
      states.set(member, "stored");
      shipment.onStored?.();
    }, (error) => {
      const isAnswered = !(error instanceof PeerError) || ANSWERS.includes(error.reason);
      if (isAnswered) states.set(member, "refused");
      else states.delete(member);
    });
    return transfer;
  }

  #windowOf(member: MemberKey): PushWindow {
    return this.#windows.getOrInsertComputed(member, () => {
      const { outgoingBytes } = splitBodyMemory(this.#options.bodyMemoryBytesMax);
      const bytesMax = Math.ceil(outgoingBytes * WINDOW_SHARE);
      return new PushWindow(bytesMax, this.#options.timers, BLOCK_LAG_MS);
    });
  }

  /**
   * Prepares a block for sending. A block is usually on all of its holders or on none. If this node
   * is a holder and lacks the block, the block is therefore assumed to be new.
   */
  #shipment(
    holders: readonly MemberKey[],
    needed: number,
    hash: string,
    bytes: Uint8Array<ArrayBuffer>,
  ): Shipment {
    const { membership, blocks } = this.#options;
    const isNew = holders.includes(membership.self) && !blocks.has(hash);
    return {
      hash,
      bytes,
      put: { kind: "block.put", data: { hash }, body: bytes, bodyHash: hash },
      isNew,
      holders,
      transfers: [],
      states: new Map(),
      full: [],
      failuresLeft: holders.length - needed,
      queued: new AbortController(),
    };
  }

  /**
   * Sends the block to the member. Unless the block is assumed to be new, it is offered first, and
   * not sent if the member already has it.
   */
  async #push(member: MemberKey, { hash, put, isNew }: Shipment): Promise<void> {
    const { peers, counters } = this.#options;
    const offer = { kind: "block.offer", data: { hash } };
    const reply = isNew ? undefined : await peers.call(member, offer, BLOCK_CALL_MS);
    if (reply?.data["isHeld"] === true) return counters.add("blocks_deduplicated");
    await peers.call(member, put, BLOCK_CALL_MS);
    counters.add("blocks_pushed");
  }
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
