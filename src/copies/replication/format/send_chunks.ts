/** Divides stored bytes into chunks and sends them, except those of an interrupted attempt. */

import { hash } from "node:crypto";
import type { Semaphore } from "../../../base/async/semaphore.ts";
import { freeBytes } from "../../../base/bytes.ts";
import { MiB } from "../../../base/limits.ts";
import type { Body } from "../../../store/object_store.ts";
import { overlapped } from "../../remote/overlapped.ts";
import type { PartialChunks } from "../../remote/partial_uploads.ts";
import { sourceChanged, sourceDamaged } from "../../remote/source_bytes.ts";

/** This size is part of the stored format. */
export const CHUNK_BYTES = 4 * MiB;
const CHUNKS_IN_FLIGHT_MAX = 3;

export interface ChunkTransfer {
  readonly size: number;
  readonly streams: Semaphore;
  /** The progress of an earlier attempt, which this one continues. */
  readonly partial: Pick<PartialChunks, "sent">;
  /** Whether nothing refers to a chunk after `send`, so that its memory can be freed early. */
  readonly freesChunks: boolean;
  /** `wasSent` says that an earlier attempt has sent this chunk. */
  send(index: number, bytes: Uint8Array, wasSent: boolean): Promise<void>;
}

type Chunk = readonly [index: number, bytes: Uint8Array<ArrayBuffer>];

/**
 * Returns the digests of all chunks. The last chunk is sent only after `body` has ended without an
 * error. Throws SourceChanged if the earlier attempt has sent other bytes.
 */
export async function sendChunks(body: Body, transfer: ChunkTransfer): Promise<string[]> {
  const { size, streams, partial, partial: { sent: earlier = { count: 0, digest: "" } } } =
    transfer;
  const unused: Uint8Array<ArrayBuffer>[] = [];
  const send = async ([index, bytes]: Chunk): Promise<string> => {
    const digest = chunkDigestOf(bytes);
    await transfer.send(index, bytes, index < earlier.count);
    unused.push(bytes);
    return digest;
  };
  const digests: string[] = [];
  let digest = "";
  const limits = { streams, callsMax: CHUNKS_IN_FLIGHT_MAX };
  for await (const own of overlapped(divide(body, size, unused), limits, send)) {
    const count = digests.push(own);
    digest = hash("sha256", digest + own);
    if (count > earlier.count) partial.sent = { count, digest };
    else if (count === earlier.count && digest !== earlier.digest) throw sourceChanged();
  }
  if (transfer.freesChunks) unused.forEach(freeBytes);
  return digests;
}

/**
 * Binds a chunk to its version, which the seal does not do. 64 bits are enough, because the target
 * sees no digest and can substitute only authentic chunks, and they keep large histories small.
 */
export function chunkDigestOf(chunk: Uint8Array): string {
  return hash("sha256", chunk).slice(0, 16);
}

/** Fills the `unused` buffers before it allocates another one. */
async function* divide(
  body: Body,
  size: number,
  unused: Uint8Array<ArrayBuffer>[],
): AsyncGenerator<Chunk> {
  let buffer = new Uint8Array(Math.min(size, CHUNK_BYTES));
  let index = 0;
  let filled = 0;
  let total = 0;
  for await (let bytes of body) {
    if ((total += bytes.length) > size) throw sourceDamaged();
    while (bytes.length > 0) {
      if (filled === buffer.length) {
        yield [index++, buffer];
        buffer = unused.pop() ?? new Uint8Array(CHUNK_BYTES);
        filled = 0;
      }
      const piece = bytes.subarray(0, buffer.length - filled);
      buffer.set(piece, filled);
      filled += piece.length;
      bytes = bytes.subarray(piece.length);
    }
  }
  if (total < size) throw sourceDamaged();
  if (size > 0) yield [index, buffer.subarray(0, filled)];
}
