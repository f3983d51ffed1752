/**
 * Receives and hashes a request body. Small bodies stay in memory, and large ones go to a temp
 * file.
 */

import type { BodyMd5 } from "../../base/hashes/body_md5.ts";
import type { Body, BodyDigest } from "../../store/object_store.ts";
import { Spool, type SpoolOptions } from "./spool.ts";
import { forEachChunk, hashBytes, HashedBody, HashedChunks } from "../../store/hashed_body.ts";

/** A completely received body. The caller owns its temp file, if it has one. */
export type Received =
  & { readonly digest: BodyDigest }
  & (
    | { readonly kind: "bytes"; readonly bytes: Uint8Array<ArrayBuffer> }
    | { readonly kind: "temp"; readonly temp: string }
  );

export interface ReceiveOptions extends SpoolOptions {
  /** The size of the largest body that stays in memory. */
  readonly bytesMax: number;
}

/**
 * Receives a body. Throws StorageFull or the body's own error, after removing the temp file unless
 * it is shared with other parts.
 */
export async function receiveBody(body: Body, options: ReceiveOptions): Promise<Received> {
  if (body instanceof HashedBody && body.bytes.length <= options.bytesMax) {
    return { kind: "bytes", ...body };
  }
  const receiver = new Receiver(
    body instanceof HashedChunks ? { ...options, openMd5: () => knownMd5(body.md5) } : options,
  );
  try {
    await forEachChunk(body, (chunk) => receiver.take(chunk), () => !receiver.holds);
    return await receiver.end();
  } catch (error) {
    await receiver.discard();
    throw error;
  }
}

function knownMd5(md5: string): BodyMd5 {
  return {
    take: () => Promise.resolve(),
    digest: () => Promise.resolve(md5),
    [Symbol.dispose]() {},
  };
}

class Receiver {
  readonly #options: ReceiveOptions;
  #size = 0;
  /** The chunks received so far, as long as the body fits in memory. */
  #held: Uint8Array[] = [];
  #spool: Spool | undefined;

  constructor(options: ReceiveOptions) {
    this.#options = options;
  }

  /** Whether the receiver retains the chunks, so that their buffers must not be reused. */
  get holds(): boolean {
    return this.#spool === undefined;
  }

  async take(chunk: Uint8Array): Promise<void> {
    this.#size += chunk.length;
    if (this.#spool !== undefined) await this.#spool.take(chunk);
    else {
      this.#held.push(chunk);
      if (this.#size > this.#options.bytesMax) await this.#openSpool();
    }
  }

  async end(): Promise<Received> {
    const size = this.#size;
    if (size <= this.#options.bytesMax) {
      return { kind: "bytes", ...hashBytes(this.#held) };
    }
    const spool = this.#spool ?? await this.#openSpool();
    const { temp, md5 } = await spool.end();
    return { kind: "temp", temp, digest: { md5, size } };
  }

  async discard(): Promise<void> {
    await this.#spool?.discard();
  }

  async #openSpool(): Promise<Spool> {
    const spool = new Spool(this.#options);
    this.#spool = spool;
    for (const chunk of this.#held.splice(0)) await spool.take(chunk);
    return spool;
  }
}
