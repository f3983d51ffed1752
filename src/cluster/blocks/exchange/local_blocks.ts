/** Stores and leases blocks on this node, and answers the block messages of other nodes. */

import { ignoreUnreadable } from "../../../base/disk/files.ts";
import { S3Error } from "../../../base/errors.ts";
import type { JsonObject } from "../../../base/json.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { Dht } from "../../dht/dht.ts";
import type { Counters } from "../../members/counters.ts";
import { decodeHash, decodeHashes, isCount, malformed } from "../../transport/message_fields.ts";
import { type Message, PeerFault, type Reply } from "../../transport/transport.ts";
import { type BlockStore, findHeld, findRefusal, withoutFiles } from "../block.ts";
import type { Leases } from "../ledger/leases.ts";
import { placeOfBlock } from "../placement/placement.ts";
import { NodeAudits, type NodeAuditsOptions } from "./node_audits.ts";

export const HASHES_PER_MESSAGE_MAX = 10_000;
/**
 * The share of the remaining headroom that copies may take. A nearly full node can then catch up on
 * the uploads that it has missed, while a large repair still pauses.
 */
const HEADROOM_SHARE = 0.1;

export interface LocalBlocksOptions extends NodeAuditsOptions {
  readonly blocks: BlockStore;
  readonly leases: Leases;
  readonly dht: Pick<Dht, "announce">;
  readonly counters: Counters;
}

/** Completes the storing of a block. The caller may reuse `bytes` afterward. */
type AfterStore = (hash: string, bytes: Uint8Array<ArrayBuffer>) => Promise<void> | undefined;

export class LocalBlocks {
  readonly #options: LocalBlocksOptions;
  readonly #audits: NodeAudits;
  readonly #afterStore: AfterStore | undefined;
  /** The size of the blocks that `storeCopy` is writing. */
  #copyingBytes = 0;
  /** The blocks that `storeCopy` is adding to the headroom. A pull stores its block twice. */
  readonly #borrowing = new Set<string>();
  /** The size of the copies that were stored since only the headroom has been left. */
  #borrowedBytes = 0;

  constructor(options: LocalBlocksOptions, afterStore?: AfterStore) {
    this.#afterStore = afterStore;
    this.#options = options;
    this.#audits = new NodeAudits(options);
  }

  /** Stores and leases the block on this node. `isChecked` means that the hash was verified. */
  async store(hash: string, bytes: Uint8Array<ArrayBuffer>, isChecked: boolean): Promise<void> {
    const { leases, blocks, dht, counters } = this.#options;
    leases.renew(hash);
    await blocks.write(hash, bytes, isChecked);
    leases.renew(hash);
    dht.announce([placeOfBlock(hash)]);
    counters.add("blocks_stored");
    const pending = this.#afterStore?.(hash, bytes);
    if (pending) await pending;
  }

  /** Stores a copy that no upload waits for. Throws StorageFull if uploads need the space. */
  async storeCopy(hash: string, bytes: Uint8Array<ArrayBuffer>, isChecked: boolean): Promise<void> {
    const { blocks } = this.#options;
    const isShort = (this.#measureRoom() ?? Infinity) <= this.#copyingBytes;
    if (isShort) throw new S3Error("StorageFull");
    const { length } = bytes;
    const isBorrowed = blocks.roomBytes === 0 && !blocks.has(hash) && !this.#borrowing.has(hash);
    if (isBorrowed) this.#borrowing.add(hash);
    this.#copyingBytes += length;
    try {
      await this.store(hash, bytes, isChecked);
      if (isBorrowed) this.#borrowedBytes += length;
    } finally {
      this.#copyingBytes -= length;
      if (isBorrowed) this.#borrowing.delete(hash);
    }
  }

  /** Returns the space that copies may fill, or undefined if it is unknown. */
  #measureRoom(): number | undefined {
    const { blocks } = this.#options;
    const { roomBytes } = blocks;
    if (roomBytes !== 0) {
      this.#borrowedBytes = 0;
      return roomBytes;
    }
    const shareBytes = Math.floor((blocks.uploadRoomBytes ?? 0) * HEADROOM_SHARE);
    return Math.max(0, shareBytes - this.#borrowedBytes);
  }

  /** The handlers of the block messages, by message kind. */
  readonly handlers = {
    "block.offer": ({ data }: Message) => this.answerOffer(data),
    "block.put": (message: Message) => this.answerPut(message),
    "block.renew": ({ data }: Message) => this.answerRenew(data),
    "block.get": ({ data }: Message) => this.answerGet(data),
    "block.audit": ({ data }: Message) => this.#audits.answer(data),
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
      if (data["isCopy"] === true) await this.storeCopy(hash, body, bodyHash === hash);
      else await this.store(hash, body, bodyHash === hash);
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
  async answerRenew(data: JsonObject): Promise<JsonObject> {
    const { blocks, leases } = this.#options;
    const hashes = decodeHashes(data["hashes"], HASHES_PER_MESSAGE_MAX);
    // The health check uses this message because every release answers it.
    if (data["isProbe"] === true) {
      const outage = findRefusal(blocks) ?? null;
      const space = { usedBytes: blocks.stats().bytes, roomBytes: this.#measureRoom() ?? null };
      return { missing: [], outage, ...space, isReconciling: blocks.isReconciling === true };
    }
    const isPeek = data["isPeek"] === true;
    if (!isPeek) hashes.forEach((hash) => leases.renew(hash));
    const held = isPeek ? findHeld(blocks, hashes) : undefined;
    // A removal that began before the renewal may end while the files are checked.
    const kept = hashes.filter((hash) => !leases.isBeingRemoved(hash));
    const absent = held ? kept.filter((hash) => !held.has(hash)) : await withoutFiles(blocks, kept);
    const present = new Set(kept).difference(new Set(absent));
    return { missing: hashes.filter((hash) => !present.has(hash)) };
  }

  /** Answers `block.get`. The bytes of a span are not verified. Throws PeerFault "noBlock". */
  async answerGet(data: JsonObject): Promise<Reply> {
    const { blocks, counters } = this.#options;
    const hash = decodeHash(data["hash"]);
    const { start, end } = data;
    const isSpan = isCount(start) && isCount(end) && start < end && end <= LIMITS.blockBytesMax;
    const span = isSpan ? await blocks.readSpan?.(hash, { start, end }) : undefined;
    if (span !== undefined) return { data: {}, body: span };
    const bytes = await blocks.read(hash);
    if (bytes === undefined) throw new PeerFault("noBlock", "the block isn't here");
    counters.add("blocks_sent");
    return { data: {}, body: bytes };
  }
}
