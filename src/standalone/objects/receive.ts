/**
 * Receives and hashes a request body. Small bodies stay in memory, and large ones go to a temp
 * file.
 */

import type { BodyMd5 } from "../../base/hashes/body_md5.ts";
import type { Body, BodyDigest } from "../../store/object_store.ts";
import type { FileEnd } from "../files/part_places.ts";
import type { SumRecorder, SumStore } from "../files/sums/sum_store.ts";
import { Spool, type SpoolOptions } from "./spool.ts";
import { forEachChunk, hashBytes, HashedBody, HashedChunks } from "../../store/hashed_body.ts";

/** A completely received body. The caller owns its temp file, if it has one. */
export type Received =
  & { readonly digest: BodyDigest }
  & (
    | { readonly kind: "bytes"; readonly bytes: Uint8Array<ArrayBuffer> }
    | { readonly kind: "temp"; readonly temp: string; readonly end: FileEnd }
  );

export interface ReceiveOptions extends SpoolOptions {
  /** The size of the largest body that stays in memory. */
  readonly bytesMax: number;
  /** The store for the sums of a body that goes to a file. */
  readonly sums?: SumStore | undefined;
  /** See `BlobTarget.contentHash`. */
  readonly contentHash?: (() => string) | undefined;
}

/**
 * Receives a body. Throws StorageFull or the body's own error, after removing the temp file unless
 * it is shared with other parts.
 */
export async function receiveBody(body: Body, options: ReceiveOptions): Promise<Received> {
  if (body instanceof HashedBody && body.bytes.length <= options.bytesMax) {
    return { kind: "bytes", ...body };
  }
  if (body instanceof HashedChunks) options = { ...options, openMd5: () => knownMd5(body.md5) };
  /** The chunks received so far, as long as the body fits in memory. */
  const held: Uint8Array[] = [];
  let size = 0;
  let spool: Spool | undefined;
  let recorder: SumRecorder | undefined;
  const take = async (chunk: Uint8Array): Promise<void> => {
    size += chunk.length;
    held.push(chunk);
    if (size <= options.bytesMax) return;
    spool ??= new Spool(options);
    recorder ??= options.sums?.record();
    for (const each of held.splice(0)) {
      recorder?.update(each);
      await spool.take(each);
    }
  };
  try {
    // The buffers of the chunks may be reused only after the spool has begun to copy them.
    await forEachChunk(body, take, () => spool !== undefined);
    if (size <= options.bytesMax) return { kind: "bytes", ...hashBytes(held) };
    const { md5, ...file } = await (spool ??= new Spool(options)).end();
    await recorder?.save(options.contentHash?.() ?? md5);
    return { kind: "temp", ...file, digest: { md5, size } };
  } catch (error) {
    await spool?.discard();
    throw error;
  } finally {
    if (recorder !== undefined) await recorder[Symbol.asyncDispose]();
  }
}

/** Returns an MD5 that ignores its input. */
export function knownMd5(md5: string): BodyMd5 {
  return {
    take: () => Promise.resolve(),
    digest: () => Promise.resolve(md5),
    [Symbol.dispose]() {},
  };
}
