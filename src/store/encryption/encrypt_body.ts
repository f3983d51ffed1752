/** Encrypts a body while it streams. It holds one chunk while it waits for the client. */

import { allSettled } from "../../base/async/concurrency.ts";
import { freeBytes } from "../../base/bytes.ts";
import type { BodyMd5 } from "../../base/hashes/body_md5.ts";
import type { Body } from "../object_store.ts";
import { CHUNK_BYTES, type ChunkKey, encryptChunk } from "./chunk_format.ts";

/** The most plaintext that is encrypted concurrently. */
const BATCH_BYTES_MAX = 4 * CHUNK_BYTES;

type Bytes = Uint8Array<ArrayBuffer>;
/** A consumer that has copied a piece may pass it to `next`, which frees it. */
type Ciphertext = AsyncGenerator<Uint8Array, void, Uint8Array | undefined>;

/**
 * Encrypts `body` as one part. `trailer` receives the size of the plaintext, and returns the bytes
 * that follow the last chunk. `md5` receives the plaintext.
 */
export async function* encryptBody(
  body: Body,
  key: ChunkKey,
  part: number,
  trailer: (size: number) => Uint8Array,
  md5?: Pick<BodyMd5, "take">,
): Ciphertext {
  // A full chunk is held back until more data arrives, because it could be the last one.
  const held = new Uint8Array(CHUNK_BYTES);
  let heldBytes = 0;
  let index = 0;
  let size = 0;
  const encrypt = (bytes: Bytes, isLast = false) =>
    encryptChunk(key, { part, index: index++, isLast }, bytes);
  try {
    for await (const batch of batchesOf(body)) {
      size += batch.length;
      let at = Math.min(batch.length, CHUNK_BYTES - heldBytes);
      held.set(batch.subarray(0, at), heldBytes);
      heldBytes += at;
      const encrypting = at < batch.length ? [encrypt(held)] : [];
      for (; at + CHUNK_BYTES < batch.length; at += CHUNK_BYTES) {
        encrypting.push(encrypt(batch.subarray(at, at + CHUNK_BYTES)));
      }
      await allSettled<unknown>([...encrypting, md5?.take(batch)]);
      if (at === batch.length) continue;
      held.set(batch.subarray(at));
      heldBytes = batch.length - at;
      for (const encrypted of encrypting) yield* lend(await encrypted);
    }
    yield* lend(await encrypt(held.subarray(0, heldBytes), true));
  } finally {
    freeBytes(held);
  }
  yield trailer(size);
}

async function* lend(pieces: readonly Bytes[]): Ciphertext {
  for (const piece of pieces) if ((yield piece) === piece) freeBytes(piece);
}

/** Yields the body's bytes, and returns each consumed chunk to the body so its buffer is reused. */
async function* batchesOf(body: Body): AsyncGenerator<Bytes> {
  const chunks = body[Symbol.asyncIterator]();
  let next = await chunks.next();
  try {
    while (next.done !== true) {
      const chunk = next.value as Bytes;
      for (let at = 0; at < chunk.length; at += BATCH_BYTES_MAX) {
        yield chunk.subarray(at, at + BATCH_BYTES_MAX);
      }
      next = await chunks.next(chunk);
    }
  } finally {
    if (next.done !== true) await chunks.return?.();
  }
}
