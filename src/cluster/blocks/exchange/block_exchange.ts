/**
 * Transfers blocks between nodes. A block is stored on the nodes closest to its hash, and fetched
 * from any node that has it. Every block from a peer is verified against its hash, and a corrupt
 * local copy is fetched again.
 */

import { NO_ROOM } from "../../members/problems.ts";
import { ignoreCodes, S3Error } from "../../../base/errors.ts";
import type { JsonObject } from "../../../base/json.ts";
import { count } from "../../../base/quantities.ts";
import type { MemberKey } from "../../members/member.ts";
import { WRITE_CALL_MS } from "../../members/peers.ts";
import { ignoreUnavailable, succeeds, unavailable } from "../../members/unavailable.ts";
import { decodeHashes } from "../../transport/message_fields.ts";
import type { Reply } from "../../transport/transport.ts";
import { type BlockRef, type BlockSpan, withoutFiles } from "../block.ts";
import { BlockPushes, type BlockPushesOptions } from "./block_pushes.ts";
import { searchBlock, type SearchOptions } from "./block_search.ts";
import { HASHES_PER_MESSAGE_MAX, LocalBlocks, type LocalBlocksOptions } from "./local_blocks.ts";
import { LostBlocks } from "../ledger/lost_blocks.ts";
import { type BlockPlacement, placeOfBlock } from "../placement/placement.ts";
import { ignoreUnreadable } from "../../../base/disk/files.ts";

export type BlockExchangeOptions = SearchOptions & BlockPushesOptions & LocalBlocksOptions & {
  readonly placement: Pick<BlockPlacement, "isDraining">;
};

const PROBE = { hashes: [], isProbe: true };

export class BlockExchange {
  readonly lost = new LostBlocks();
  readonly local: LocalBlocks;
  readonly #options: BlockExchangeOptions;
  readonly #pushes: BlockPushes;
  readonly #fetching = new Map<string, Promise<Uint8Array<ArrayBuffer>>>();
  readonly #holders = (hash: string) => this.#options.placement.holders(placeOfBlock(hash));

  constructor(options: BlockExchangeOptions) {
    this.#options = options;
    // A writer may not know yet that this node is draining, and the node may be about to leave.
    const passOn = (hash: string, bytes: Uint8Array): Promise<void> | undefined =>
      options.placement.isDraining ? this.store(hash, new Uint8Array(bytes)) : undefined;
    this.local = new LocalBlocks(options, passOn);
    this.#pushes = new BlockPushes(options, this.local);
  }

  /** Stores the block on a write quorum of nodes. See `BlockPushes.store`. */
  store(hash: string, bytes: Uint8Array<ArrayBuffer>, release?: () => void): Promise<void> {
    return this.#pushes.store(hash, bytes, release);
  }

  /**
   * Returns the block from the local disk or from a peer, in a buffer that the caller owns and may
   * free. Throws ServiceUnavailable if no reachable node has it.
   */
  async fetch({ hash }: Pick<BlockRef, "hash">): Promise<Uint8Array<ArrayBuffer>> {
    // An unreadable replica counts as absent, so that an intact one replaces it.
    const held = await this.#options.blocks.read(hash).catch(ignoreUnreadable);
    if (held !== undefined) return held;
    const fetch = () => this.#fetchFromPeers(hash).finally(() => this.#fetching.delete(hash));
    // Concurrent readers and the write of the local replica share the peer's bytes.
    return new Uint8Array(await this.#fetching.getOrInsertComputed(hash, fetch));
  }

  /**
   * Returns unverified bytes of a block from the local disk or a holder, or undefined if none of
   * them answers promptly. The caller owns the buffer.
   */
  async fetchSpan(hash: string, span: BlockSpan): Promise<Uint8Array<ArrayBuffer> | undefined> {
    const { blocks, membership, peers } = this.#options;
    const held = await blocks.readSpan?.(hash, span).catch(ignoreUnreadable);
    if (held !== undefined) return held;
    for (const holder of this.#holders(hash)) {
      if (holder === membership.self || peers.isSuspect(holder)) continue;
      const body = (await peers.ask(holder, "block.get", { hash, ...span }))?.body;
      if (body === undefined) continue;
      // A node that does not know spans sends the whole block.
      return body.length > span.end - span.start ? body.subarray(span.start, span.end) : body;
    }
    return undefined;
  }

  /**
   * Makes a copy of the block on `member`, which may be this node. Throws PeerError, or
   * ServiceUnavailable when no reachable node has the block.
   */
  async copyTo(member: MemberKey, hash: string): Promise<void> {
    const bytes = await this.fetch({ hash });
    await this.#pushes.storeOn(member, hash, bytes);
  }

  /**
   * Renews the leases of the blocks on their holders, and on the spares if the holders are too few.
   * Returns the hashes of the blocks that a write quorum did not confirm in time.
   */
  async renew(hashes: readonly string[]): Promise<string[]> {
    const { placement, rules, terms } = this.#options;
    const needed = (asked: number) => rules.writesNeeded(terms, asked);
    const unconfirmed = await this.#confirm(hashes, this.#holders, needed);
    const spares = (hash: string) => placement.spares(placeOfBlock(hash));
    if (!unconfirmed.some((hash) => spares(hash).length > 0)) return unconfirmed;
    const both = (hash: string) => [...this.#holders(hash), ...spares(hash)];
    return await this.#confirm(unconfirmed, both, needed);
  }

  /**
   * Throws ServiceUnavailable unless some reachable node has the file of each block. Asks this
   * node, then the holders, and then all members. The files are not read, so damage goes unnoticed.
   */
  async requireStored(refs: readonly BlockRef[]): Promise<void> {
    const { membership, blocks } = this.#options;
    const absent = await withoutFiles(blocks, [...new Set(refs.map(({ hash }) => hash))]);
    const misplaced = await this.#confirm(absent, this.#holders, () => 1);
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
    const { peers, blocks } = this.#options;
    if (await blocks.hasFile(hash)) return true;
    for (const holder of this.#holders(hash)) {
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
      for (const member of members) byMember.getOrInsert(member, []).push(hash);
    }
    const countDown = (hash: string) => {
      const left = (needed.get(hash) ?? 0) - 1;
      if (left > 0) needed.set(hash, left);
      else needed.delete(hash);
    };
    const enough = Promise.withResolvers<void>();
    const renewals = Array.from(byMember, async ([member, list]) => {
      await this.#renewAllOn(member, list, countDown).catch(ignoreUnavailable);
      if (needed.size === 0) enough.resolve();
    });
    await Promise.race([enough.promise, Promise.all(renewals)]);
    return [...needed.keys()];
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
    const data = { hashes: [...hashes], ...(mode === "peek" && { isPeek: true }) };
    return decodeHashes((await this.#askRenew(member, data))["missing"], hashes.length);
  }

  /** Returns the reason why the member accepts no copies, if there is one. Throws PeerError. */
  async refusalOn(member: MemberKey): Promise<string | undefined> {
    const { outage, roomBytes } = await this.#askRenew(member, PROBE);
    if (typeof outage === "string") return outage;
    return roomBytes === 0 ? NO_ROOM : undefined;
  }

  /** Returns the member's state and space, or undefined unless it answers promptly. */
  async probe(member: MemberKey): Promise<Reply | undefined> {
    const { membership, peers } = this.#options;
    if (member === membership.self) return { data: await this.local.answerRenew(PROBE) };
    return await peers.ask(member, "block.renew", PROBE);
  }

  async #askRenew(member: MemberKey, data: JsonObject): Promise<JsonObject> {
    const { membership, peers } = this.#options;
    if (member === membership.self) return await this.local.answerRenew(data);
    return (await peers.call(member, { kind: "block.renew", data }, WRITE_CALL_MS)).data;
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
    const { membership, run } = this.#options;
    if (this.#holders(hash).includes(membership.self)) {
      run(
        "storing a fetched block",
        () => this.local.storeCopy(hash, result.bytes, true).catch(ignoreCodes("StorageFull")),
      );
    }
    return result.bytes;
  }
}
