/** Defines a streamed response of another server, and reads it into memory. */

import { Buffer } from "node:buffer";
import { readBytes } from "../../base/http/read_bytes.ts";
import type { Body } from "../../store/object_store.ts";

/**
 * A response whose body the caller reads as a stream. Disposing of the response closes the
 * connection, unless the whole body was read.
 */
export interface StreamedResponse extends Disposable {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | undefined>>;
  readonly body: Body;
}

/** Returns a response whose body is already in memory. */
export function bufferedResponse(
  { status, headers }: Pick<StreamedResponse, "status" | "headers">,
  chunks: readonly Uint8Array[] = [],
): StreamedResponse {
  async function* read(): Body {
    yield* chunks;
  }
  return { status, headers, body: read(), [Symbol.dispose]() {} };
}

/**
 * Works like `readBytes`, but fills one buffer of the declared length. Pieces that were retained
 * until the end would outlive the cheap garbage collections, and double the memory.
 */
export async function readDeclaredBytes(
  { headers, body }: StreamedResponse,
  bytesMax: number,
): Promise<Buffer | undefined> {
  const length = Number(headers["content-length"]);
  if (!(length <= bytesMax)) return await readBytes(body, bytesMax);
  const bytes = Buffer.alloc(length);
  let size = 0;
  for await (const chunk of body) {
    bytes.set(chunk, size);
    size += chunk.length;
  }
  return bytes.subarray(0, size);
}
