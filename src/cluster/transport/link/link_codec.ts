/**
 * Multiplexes messages over a stream of sealed pieces. A piece holds parts of all the
 * messages that are queued when the connection becomes writable, under one tag. A long message
 * therefore does not block short ones, and many short messages cost little more than one.
 *
 * A piece consists of the payload length (4 bytes, big-endian), the encrypted payload and its tag.
 * Each direction has its own key, and the nonce is the piece's sequence number. The payload is a
 * series of parts. Each part starts with the message number (4 bytes), the part's length (4 bytes)
 * and a flag for the last part of a message (1 byte).
 *
 * A modified, dropped, replayed or reordered piece fails verification and breaks the link. At most
 * one unverified piece is buffered.
 */

import { concat } from "@std/bytes/concat";
import { TAG_BYTES } from "../../../base/aead.ts";
import { KiB } from "../../../base/limits.ts";
import type { ProofKey } from "../proof_key.ts";
import { freeIfLong } from "../receive.ts";
import type { SealKey } from "../seal_key.ts";

const LINK_PIECE_BYTES_MAX = 256 * KiB;

/** The direction of a stream. It selects the key, so a piece cannot be reflected to its sender. */
export type LinkDirection = "calls" | "answers";

export interface LinkMessage {
  /** The id that the caller assigns to a call, and that the response repeats. */
  readonly number: number;
  readonly bytes: Uint8Array<ArrayBuffer>;
}

/** The error for a stream that fails authentication, is malformed, or exceeds a limit. */
export class LinkBroken extends Error {}

const LENGTH_BYTES = 4;
const PART_HEAD_BYTES = 9;
/** The maximum number of bytes that one message may occupy in a piece. */
const PART_BYTES_MAX = LINK_PIECE_BYTES_MAX / 4;

interface Waiting extends LinkMessage {
  sent: number;
}

interface Part {
  readonly number: number;
  readonly bytes: Uint8Array;
  readonly isLast: boolean;
}

export class LinkWriter {
  readonly #key: SealKey;
  #waiting: Waiting[] = [];

  constructor(key: ProofKey, way: LinkDirection) {
    this.#key = key.deriveSealKey("linkKey", [way]);
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  /** Queues a message. Its bytes must not change until they have all been taken. */
  add({ number, bytes }: LinkMessage): void {
    this.#waiting.push({ number, bytes, sent: 0 });
  }

  /** Encodes and returns the next piece from the queued messages. */
  take(): Uint8Array<ArrayBuffer> {
    const parts = this.#takeParts();
    const payload = parts.reduce((sum, { bytes }) => sum + PART_HEAD_BYTES + bytes.length, 0);
    const piece = new Uint8Array(LENGTH_BYTES + payload + TAG_BYTES);
    const view = new DataView(piece.buffer);
    view.setUint32(0, payload);
    let at = LENGTH_BYTES;
    for (const { number, bytes, isLast } of parts) {
      view.setUint32(at, number);
      view.setUint32(at + 4, bytes.length);
      view.setUint8(at + 8, isLast ? 1 : 0);
      piece.set(bytes, at + PART_HEAD_BYTES);
      at += PART_HEAD_BYTES + bytes.length;
    }
    this.#key.seal(piece.subarray(LENGTH_BYTES, at), piece.subarray(LENGTH_BYTES));
    return piece;
  }

  /** Takes parts in round-robin order. An unfinished message moves to the end of the queue. */
  #takeParts(): Part[] {
    const parts: Part[] = [];
    const unfinished: Waiting[] = [];
    let freeBytes = LINK_PIECE_BYTES_MAX;
    let taken = 0;
    for (const message of this.#waiting) {
      if (freeBytes <= PART_HEAD_BYTES) break;
      const { number, bytes, sent } = message;
      const count = Math.min(bytes.length - sent, PART_BYTES_MAX, freeBytes - PART_HEAD_BYTES);
      message.sent += count;
      const isLast = message.sent === bytes.length;
      parts.push({ number, bytes: bytes.subarray(sent, message.sent), isLast });
      if (!isLast) unfinished.push(message);
      freeBytes -= PART_HEAD_BYTES + count;
      taken++;
    }
    this.#waiting = [...this.#waiting.slice(taken), ...unfinished];
    return parts;
  }
}

export class LinkReader {
  readonly #key: SealKey;
  readonly #messageBytesMax: number;
  readonly #messagesMax: number;
  /** The buffered chunks of the incomplete piece. */
  #held: Uint8Array<ArrayBuffer>[] = [];
  #heldBytes = 0;
  /** The partially received messages, by number. */
  readonly #partial = new Map<number, { readonly parts: Uint8Array[]; bytes: number }>();

  /** The reader reassembles at most `messagesMax` messages at a time, of `messageBytesMax` each. */
  constructor(key: ProofKey, way: LinkDirection, messageBytesMax: number, messagesMax: number) {
    this.#key = key.deriveSealKey("linkKey", [way]);
    this.#messageBytesMax = messageBytesMax;
    this.#messagesMax = messagesMax;
  }

  /**
   * Consumes a chunk of the stream, which it overwrites, and returns the messages that the chunk
   * completes. Throws LinkBroken, after which the reader must not be used.
   */
  read(chunk: Uint8Array<ArrayBuffer>): LinkMessage[] {
    this.#held.push(chunk);
    this.#heldBytes += chunk.length;
    const messages: LinkMessage[] = [];
    for (let piece = this.#takePiece(); piece !== undefined; piece = this.#takePiece()) {
      const payload = this.#key.open(piece.subarray(LENGTH_BYTES));
      if (payload === undefined) throw new LinkBroken("a piece is not authentic");
      // The copy is cheaper than a second buffer that waits for the garbage collector.
      piece.set(payload, LENGTH_BYTES);
      freeIfLong(payload);
      for (const part of readParts(piece.subarray(LENGTH_BYTES, -TAG_BYTES))) {
        const bytes = this.#join(part);
        if (bytes !== undefined) messages.push({ number: part.number, bytes });
      }
    }
    return messages;
  }

  /** Removes and returns the next complete piece from the buffer, if there is one. */
  #takePiece(): Uint8Array<ArrayBuffer> | undefined {
    if (this.#heldBytes < LENGTH_BYTES) return undefined;
    const [first] = this.#held;
    let all = first !== undefined && first.length >= LENGTH_BYTES ? first : this.#coalesce();
    const payload = viewOf(all).getUint32(0);
    if (payload > LINK_PIECE_BYTES_MAX) throw new LinkBroken("a piece is too long");
    const length = LENGTH_BYTES + payload + TAG_BYTES;
    if (this.#heldBytes < length) return undefined;
    if (all.length < length) all = this.#coalesce();
    this.#heldBytes -= length;
    if (all.length === length) this.#held.shift();
    else this.#held[0] = all.subarray(length);
    return all.subarray(0, length);
  }

  #coalesce(): Uint8Array<ArrayBuffer> {
    const all = concat(this.#held);
    this.#held = [all];
    return all;
  }

  /**
   * Appends a part, and returns the message if it is complete. The result is a copy, because it
   * outlives the piece.
   */
  #join({ number, bytes, isLast }: Part): Uint8Array<ArrayBuffer> | undefined {
    const partial = this.#partial.get(number) ?? { parts: [], bytes: 0 };
    partial.parts.push(bytes);
    partial.bytes += bytes.length;
    if (partial.bytes > this.#messageBytesMax) throw new LinkBroken("a message is too long");
    if (isLast) {
      this.#partial.delete(number);
      return concat(partial.parts);
    }
    this.#partial.set(number, partial);
    if (this.#partial.size > this.#messagesMax) {
      throw new LinkBroken("too many concurrent messages");
    }
    return undefined;
  }
}

function readParts(payload: Uint8Array): Part[] {
  const view = viewOf(payload);
  const parts: Part[] = [];
  for (let at = 0; at < payload.length;) {
    const start = at + PART_HEAD_BYTES;
    if (start > payload.length) throw new LinkBroken("a part is truncated");
    const end = start + view.getUint32(at + 4);
    if (end > payload.length) throw new LinkBroken("a part is truncated");
    const isLast = view.getUint8(at + 8) === 1;
    parts.push({ number: view.getUint32(at), bytes: payload.subarray(start, end), isLast });
    at = end;
  }
  return parts;
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
