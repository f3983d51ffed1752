/** Encrypts a body while it streams. */

import { createHash, type Hash } from "node:crypto";
import type { Body, BodyDigest } from "../object_store.ts";
import { CHUNK_BYTES, encryptChunk } from "./chunk_format.ts";

/** The number of chunks that are encrypted concurrently. */
const CONCURRENT_CHUNKS = 4;

/**
 * Encrypts `body` as one part. `trailer` receives the digest of the plaintext, and returns the
 * bytes that follow the last chunk.
 */
export async function* encryptBody(
  body: Body,
  key: CryptoKey,
  part: number,
  trailer: (digest: BodyDigest) => Uint8Array,
): AsyncGenerator<Uint8Array> {
  const md5 = createHash("md5");
  const encrypting: ReturnType<typeof encryptChunk>[] = [];
  let index = 0;
  let size = 0;
  try {
    for await (const { bytes, isLast } of fullChunks(body, md5)) {
      size += bytes.length;
      encrypting.push(encryptChunk(key, { part, index: index++, isLast }, bytes));
      if (encrypting.length === CONCURRENT_CHUNKS) yield* await encrypting.shift() ?? [];
    }
    for (const encrypted of encrypting) yield* await encrypted;
  } finally {
    await Promise.allSettled(encrypting);
  }
  yield trailer({ md5: md5.digest("hex"), size });
}

interface Chunk {
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly isLast: boolean;
}

/**
 * Splits the body into chunks of CHUNK_BYTES. A full chunk is held back until more data arrives,
 * because it could be the last one.
 */
async function* fullChunks(body: Body, md5: Hash): AsyncGenerator<Chunk> {
  let held = new Uint8Array(CHUNK_BYTES);
  let heldBytes = 0;
  for await (const chunk of recycleChunks(body)) {
    md5.update(chunk);
    for (let rest = chunk; rest.length > 0;) {
      if (heldBytes === CHUNK_BYTES) {
        yield { bytes: held, isLast: false };
        held = new Uint8Array(CHUNK_BYTES);
        heldBytes = 0;
      }
      const piece = rest.subarray(0, CHUNK_BYTES - heldBytes);
      held.set(piece, heldBytes);
      heldBytes += piece.length;
      rest = rest.subarray(piece.length);
    }
  }
  yield { bytes: held.subarray(0, heldBytes), isLast: true };
}

/**
 * Yields the body's chunks, and returns each consumed chunk to the body so its buffer is reused.
 */
async function* recycleChunks(body: Body): AsyncGenerator<Uint8Array> {
  const chunks = body[Symbol.asyncIterator]();
  let next = await chunks.next();
  try {
    while (next.done !== true) {
      yield next.value;
      next = await chunks.next(next.value);
    }
  } finally {
    if (next.done !== true) await chunks.return?.();
  }
}
