/**
 * Transfers blocks between nodes. A block is stored on the nodes closest to its hash, and fetched
 * from any node that has it. Every block from a peer is verified against its hash, and a corrupt
 * local copy is fetched again.
 */

import { isUnreadable } from "../../base/disk/files.ts";
import { S3Error } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { count } from "../../base/quantities.ts";
import { type Message, PeerError, PeerFault, type Reply } from "../transport/transport.ts";
import { type BlockRef, type BlockStore, findRefusal } from "./block.ts";
import { BLOCK_CALL_MS, searchBlock, type SearchOptions } from "./block_search.ts";
import type { JsonObject } from "../../base/json.ts";
import type { Dht } from "../dht/dht.ts";
import type { RunInBackground } from "../../base/async/background.ts";
import type { Leases } from "./leases.ts";
import { LostBlocks } from "./lost_blocks.ts";
import { type BlockPlacement, placeOfBlock } from "./placement.ts";
import { decodeHash, decodeHashes, malformed } from "../transport/message_fields.ts";
import type { QuorumTerms, writesNeeded } from "../members/quorum_terms.ts";
import type { MemberKey } from "../members/member.ts";
import {
  ignoreUnavailable,
  isStorageFull,
  missedWriteQuorum,
  succeeds,
  unavailable,
} from "../members/unavailable.ts";
import { WRITE_CALL_MS } from "../members/peers.ts";

const HASHES_PER_MESSAGE_MAX = 10_000;
export const BLOCK_LAG_MS = 1_000; // how long a write waits for holders beyond the quorum
const BLOCK_PUSH_CONCURRENCY = 8; // per member

export interface BlockExchangeOptions extends SearchOptions {
  readonly placement: Pick<BlockPlacement, "holders" | "spares">;
  readonly blocks: BlockStore;
  readonly leases: Leases;
  readonly dht: Pick<Dht, "announce" | "findProviders">;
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

export class BlockExchange {
  readonly lost = new LostBlocks();
  readonly #options: BlockExchangeOptions;
  readonly #pushing = new Map<MemberKey, number>();
  readonly #fetching = new Map<string, Promise<Uint8Array<ArrayBuffer>>>();

  constructor(options: BlockExchangeOptions) {
    this.#options = options;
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

  /**
   * Returns the block from the local disk or from a peer. Throws ServiceUnavailable if no reachable
   * node has it.
   */
  async fetch({ hash }: Pick<BlockRef, "hash">): Promise<Uint8Array<ArrayBuffer>> {
    const held = await this.#options.blocks.read(hash).catch(ignoreUnreadable);
    if (held !== undefined) return held;
    const fetching = this.#fetching.get(hash) ??
      this.#fetchFromPeers(hash).finally(() => this.#fetching.delete(hash));
    this.#fetching.set(hash, fetching);
    return await fetching;
  }

  /**
   * Makes a copy of the block on `member`, which may be this node. Throws PeerError, or
   * ServiceUnavailable when no reachable node has the block.
   */
  async copyTo(member: MemberKey, hash: string): Promise<void> {
    const bytes = await this.fetch({ hash });
    await this.#storeOn(member, this.#shipment([], hash, bytes));
  }

  /**
   * Renews the leases of the blocks on their holders, and on the spares if the holders are too few.
   * Returns the hashes of the blocks that a write quorum did not confirm in time.
   */
  async renew(hashes: readonly string[]): Promise<string[]> {
    const { placement, rules, terms } = this.#options;
    const holders = (hash: string) => placement.holders(placeOfBlock(hash));
    const needed = (asked: number) => rules.writesNeeded(terms, asked);
    const unconfirmed = await this.#confirm(hashes, holders, needed);
    const spares = (hash: string) => placement.spares(placeOfBlock(hash));
    if (!unconfirmed.some((hash) => spares(hash).length > 0)) return unconfirmed;
    return await this.#confirm(unconfirmed, (hash) => [...holders(hash), ...spares(hash)], needed);
  }

  /**
   * Throws ServiceUnavailable unless some reachable node has the file of each block. Asks this
   * node, then the holders, and then all members. The files are not read, so damage goes unnoticed.
   */
  async requireStored(refs: readonly BlockRef[]): Promise<void> {
    const { membership, placement, blocks } = this.#options;
    const absent = [...new Set(refs.map(({ hash }) => hash))].filter((hash) =>
      !blocks.hasFile(hash)
    );
    const holders = (hash: string) => placement.holders(placeOfBlock(hash));
    const misplaced = await this.#confirm(absent, holders, () => 1);
    const lost = await this.#confirm(misplaced, () => membership.others(), () => 1);
    if (lost.length === 0) return;
    for (const hash of lost) this.lost.add(hash);
    throw new S3Error("ServiceUnavailable", {
      message:
        `${count(lost.length, "block")} of the data cannot be found on any reachable node. ` +
        "Please try again, or upload the data again.",
    });
  }

  /** Returns whether a reachable node has the block. Unlike `requireStored`, takes no leases. */
  async isStored(hash: string): Promise<boolean> {
    const { placement, peers, blocks } = this.#options;
    if (blocks.hasFile(hash)) return true;
    for (const holder of placement.holders(placeOfBlock(hash))) {
      if (holder === this.#options.membership.self || peers.isSuspect(holder)) continue;
      const missing = await this.missingOn(holder, [hash], "peek").catch(ignoreUnavailable);
      if (missing?.length === 0) return true;
    }
    return await succeeds(this.fetch({ hash }));
  }

  /** Leases each block on the members to ask, and returns the blocks that too few of them have. */
  async #confirm(
    hashes: readonly string[],
    membersToAsk: (hash: string) => readonly MemberKey[],
    neededOf: (asked: number) => number,
  ): Promise<string[]> {
    const byMember = new Map<MemberKey, string[]>();
    /** The number of confirmations that each block still needs. */
    const needed = new Map<string, number>();
    for (const hash of hashes) {
      const members = membersToAsk(hash);
      needed.set(hash, neededOf(members.length));
      for (const member of members) {
        const list = byMember.get(member) ?? [];
        list.push(hash);
        byMember.set(member, list);
      }
    }
    const countDown = (hash: string) => {
      const left = (needed.get(hash) ?? 0) - 1;
      if (left > 0) needed.set(hash, left);
      else needed.delete(hash);
    };
    return await new Promise((resolve, reject) => {
      let open = byMember.size;
      const checkDone = () => {
        if (needed.size === 0 || open === 0) resolve(Array.from(needed.keys()));
      };
      for (const [member, list] of byMember) {
        this.#renewAllOn(member, list, countDown).catch(ignoreUnavailable).catch(reject).finally(
          () => {
            open--;
            checkDone();
          },
        );
      }
      checkDone();
    });
  }

  /**
   * Returns the blocks that the member lacks, without reading them. A "peek" takes no leases, so
   * that routine scans do not evict the leases of uploads. Throws PeerError.
   */
  async missingOn(
    member: MemberKey,
    hashes: readonly string[],
    mode: "peek" | "lease",
  ): Promise<string[]> {
    const { membership, peers } = this.#options;
    const data = { hashes: [...hashes], ...(mode === "peek" && { isPeek: true }) };
    const answer = member === membership.self
      ? this.answerRenew(data)
      : (await peers.call(member, { kind: "block.renew", data }, WRITE_CALL_MS)).data;
    return decodeHashes(answer["missing"], hashes.length);
  }

  /** The handlers of the block messages, by message kind. */
  readonly handlers = {
    "block.offer": ({ data }: Message) => this.answerOffer(data),
    "block.put": (message: Message) => this.answerPut(message),
    "block.renew": ({ data }: Message) => this.answerRenew(data),
    "block.get": ({ data }: Message) => this.answerGet(data),
  };

  /** Answers `block.offer`: leases the block, and reports whether an intact copy is stored here. */
  async answerOffer(data: JsonObject): Promise<JsonObject> {
    const hash = decodeHash(data["hash"]);
    const { leases, blocks } = this.#options;
    leases.renew(hash);
    const isHeld = !leases.isBeingRemoved(hash) &&
      await blocks.verify(hash).catch(ignoreUnreadable);
    return { isHeld: isHeld === true };
  }

  async answerPut({ data, body, bodyHash }: Reply): Promise<void> {
    const hash = decodeHash(data["hash"]);
    if (body === undefined || body.length === 0 || body.length > LIMITS.blockBytesMax) {
      throw new PeerFault("malformed", "the block is empty or too large");
    }
    try {
      await this.#storeLocally(hash, body, bodyHash === hash);
    } catch (cause) {
      // The block store throws TypeError when the bytes do not match the hash.
      if (cause instanceof TypeError) throw malformed("a block that matches its hash");
      throw cause;
    }
  }

  /**
   * Answers `block.renew`: lists the missing blocks, and renews the leases unless it is a peek. The
   * caller relies on a leased block, so its file is checked as well as the index.
   */
  answerRenew(data: JsonObject): JsonObject {
    const { blocks, leases } = this.#options;
    const hashes = decodeHashes(data["hashes"], HASHES_PER_MESSAGE_MAX);
    // The health check uses this message because every release answers it.
    if (data["isProbe"] === true) return { missing: [], outage: findRefusal(blocks) ?? null };
    const isPeek = data["isPeek"] === true;
    if (!isPeek) hashes.forEach((hash) => leases.renew(hash));
    const isHeld = (hash: string) => isPeek ? blocks.has(hash) : blocks.hasFile(hash);
    return { missing: hashes.filter((hash) => !isHeld(hash) || leases.isBeingRemoved(hash)) };
  }

  /** Answers `block.get`. Throws PeerFault "noBlock". */
  async answerGet(data: JsonObject): Promise<Reply> {
    const bytes = await this.#options.blocks.read(decodeHash(data["hash"]));
    if (bytes === undefined) throw new PeerFault("noBlock", "the block isn't here");
    this.#options.counters.add("blocks_sent");
    return { data: {}, body: bytes };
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
    if (member === this.#options.membership.self) await this.#storeLocally(hash, bytes, true);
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

  async #storeLocally(
    hash: string,
    bytes: Uint8Array<ArrayBuffer>,
    isChecked: boolean,
  ): Promise<void> {
    const { leases, blocks, dht, counters } = this.#options;
    leases.renew(hash);
    await blocks.write(hash, bytes, isChecked);
    leases.renew(hash);
    dht.announce([placeOfBlock(hash)]);
    counters.add("blocks_stored");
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

  async #renewAllOn(
    member: MemberKey,
    hashes: readonly string[],
    isHeld: (hash: string) => void,
  ): Promise<void> {
    for (let start = 0; start < hashes.length; start += HASHES_PER_MESSAGE_MAX) {
      const part = hashes.slice(start, start + HASHES_PER_MESSAGE_MAX);
      const missing = new Set(await this.missingOn(member, part, "lease"));
      for (const hash of part) if (!missing.has(hash)) isHeld(hash);
    }
  }

  async #fetchFromPeers(hash: string): Promise<Uint8Array<ArrayBuffer>> {
    const result = await searchBlock(this.#options, hash);
    if ("asked" in result) {
      this.lost.add(hash);
      throw unavailable("Reading a block of the object", 0, result.asked, 1);
    }
    this.#options.run("storing a fetched block", () => this.#storeIfHolder(hash, result.bytes));
    return result.bytes;
  }

  async #storeIfHolder(hash: string, bytes: Uint8Array<ArrayBuffer>): Promise<void> {
    const { membership, placement } = this.#options;
    if (!placement.holders(placeOfBlock(hash)).includes(membership.self)) return;
    await this.#storeLocally(hash, bytes, true);
  }
}

/** Treats a replica that cannot be read as absent, so that an intact one replaces it. */
function ignoreUnreadable(error: unknown): undefined {
  if (!isUnreadable(error)) throw error;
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
