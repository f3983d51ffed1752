/** Passes bodies to an engine. A small body carries its MD5, so it is not hashed again. */

import { hash } from "node:crypto";
import { concat } from "@std/bytes/concat";
import type { Body, BodyDigest, ByteRange, OpenObject } from "./object_store.ts";
import { KiB } from "../base/limits.ts";

export const INLINE_BODY_BYTES_MAX = 64 * KiB; // a body up to this size is read whole into memory
export const READ_WHOLE_BYTES_MAX = 64 * KiB; // a response body up to this size is not streamed

export class HashedBody implements Body {
  constructor(readonly bytes: Uint8Array<ArrayBuffer>, readonly digest: BodyDigest) {}

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array<ArrayBuffer>> {
    yield this.bytes;
  }
}

/** A body of any size that is in memory as chunks, and whose MD5 the caller has computed. */
export class HashedChunks implements Body {
  constructor(readonly chunks: readonly Uint8Array[], readonly md5: string) {}

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    yield* this.chunks;
  }
}

/** Yields the bytes of an open object, whether they are in memory or streamed. */
export async function* chunksOf(object: OpenObject, range?: ByteRange): AsyncGenerator<Uint8Array> {
  const body = object.body(range);
  yield* body instanceof Uint8Array ? [body] : body;
}

/** Reads a whole body into memory and hashes it. Throws the body's errors. */
export async function hashBody(body: Body): Promise<HashedBody> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of body) chunks.push(chunk);
  return hashBytes(chunks);
}

export function hashBytes(chunks: readonly Uint8Array[]): HashedBody {
  const bytes = joined(chunks);
  return new HashedBody(bytes, { md5: hash("md5", bytes), size: bytes.length });
}

/** Concatenates the chunks. A single chunk that fills its own buffer is not copied. */
function joined(chunks: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
  const [first] = chunks;
  if (chunks.length === 1 && first?.buffer instanceof ArrayBuffer) {
    if (first.buffer.byteLength === first.length) return new Uint8Array(first.buffer);
  }
  return concat(chunks);
}

/**
 * Passes each chunk of `body` to `consume`. If `canReuse` then returns true, the chunk is returned
 * to the body so that its buffer is reused. Throws the errors of the body and of `consume`.
 */
export async function forEachChunk(
  body: Body,
  consume: (chunk: Uint8Array) => Promise<void>,
  canReuse: () => boolean,
): Promise<void> {
  const chunks = body[Symbol.asyncIterator]();
  let next = await chunks.next();
  try {
    while (next.done !== true) {
      await consume(next.value);
      next = await chunks.next(canReuse() ? next.value : undefined);
    }
  } catch (error) {
    await chunks.return?.();
    throw error;
  }
}
