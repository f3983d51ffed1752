/** Reads the body of a request or response into a buffer whose size follows the declared length. */

import { freeBytes, openReader } from "../../base/bytes.ts";
import { KiB } from "../../base/limits.ts";
import { abortable } from "@std/async/abortable";

/** A message up to this size needs no memory reservation. */
export const PEER_READ_WHOLE_BYTES_MAX = 64 * KiB;
// In Deno 2.9.6, a read of a chunked request never ends if its buffer is too small for the framing
// of a chunk, so even the read that finds the end of the body needs room.
const READ_BYTES_MIN = 1 * KiB;

/** A Request or a Response. */
export type Incoming = Pick<Request, "headers" | "body" | "bytes">;

/**
 * Reads a body of exactly `length` bytes. Returns undefined if the length differs, the connection
 * breaks or the signal is aborted. Any unread remainder is cancelled.
 */
export async function findBytes(
  incoming: Incoming,
  length: number,
  signal: AbortSignal,
): Promise<Uint8Array<ArrayBuffer> | undefined> {
  if (signal.aborted) return undefined;
  try {
    // Reading in one call saves about 45 µs on each side, but cannot be cancelled. It is therefore
    // used only for short bodies, whose Content-Length HTTP/1.1 enforces.
    const isShort = length <= PEER_READ_WHOLE_BYTES_MAX &&
      incoming.headers.get("content-length") === String(length);
    const bytes = isShort
      ? await abortable(incoming.bytes(), signal)
      : await readPieces(incoming.body, length, signal);
    return bytes?.length === length && !signal.aborted ? bytes : undefined;
  } catch {
    return undefined; // The connection closed, or the signal was aborted.
  }
}

/** Frees the buffer of a long message now, because the garbage collector would take its time. */
export function freeIfLong(bytes: Uint8Array<ArrayBuffer> | undefined): void {
  if (bytes !== undefined && bytes.length > PEER_READ_WHOLE_BYTES_MAX) freeBytes(bytes);
}

async function readPieces(
  stream: Incoming["body"],
  length: number,
  signal: AbortSignal,
): Promise<Uint8Array<ArrayBuffer> | undefined> {
  if (stream === null) return undefined;
  const reader = openReader(stream);
  const cancel = () => void reader.cancel().catch(() => {});
  signal.addEventListener("abort", cancel, { once: true });
  try {
    return await (reader instanceof ReadableStreamBYOBReader
      ? fill(reader, length)
      : collect(reader, length));
  } finally {
    signal.removeEventListener("abort", cancel);
    cancel();
  }
}

/** Reads directly into one preallocated buffer, without copying. */
async function fill(
  reader: ReadableStreamBYOBReader,
  length: number,
): Promise<Uint8Array<ArrayBuffer> | undefined> {
  let memory = new ArrayBuffer(length + READ_BYTES_MIN);
  for (let filled = 0; filled <= length;) {
    const { done, value } = await reader.read(new Uint8Array(memory, filled));
    if (value === undefined) return undefined;
    memory = value.buffer;
    if (done) return new Uint8Array(memory, 0, filled);
    filled += value.byteLength;
  }
  return undefined;
}

/**
 * Joins the chunks. Deno delivers a body that has already arrived as one chunk with its own buffer.
 * That buffer is taken over, because a copy would leave it to the garbage collector.
 */
async function collect(
  reader: ReadableStreamDefaultReader<Uint8Array>,
  length: number,
): Promise<Uint8Array<ArrayBuffer> | undefined> {
  let bytes: Uint8Array<ArrayBuffer> | undefined;
  let filled = 0;
  for (;;) {
    const { done, value } = await reader.read();
    if (done) return bytes?.subarray(0, filled) ?? new Uint8Array();
    if (filled + value.length > length) return undefined;
    const { buffer } = value;
    if (value.length === length && buffer instanceof ArrayBuffer && buffer.byteLength === length) {
      bytes = new Uint8Array(buffer);
    } else (bytes ??= new Uint8Array(length)).set(value, filled);
    filled += value.length;
  }
}
