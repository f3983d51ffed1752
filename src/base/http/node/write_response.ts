/** Sends a `Response` through `node:http`, with backpressure. */

import type { ServerResponse } from "node:http";
import { nextTurn } from "../../async/concurrency.ts";
import { recycleChunks } from "../chunk_stream.ts";
import { listHeaders, trimHeaderValue } from "../header_text.ts";
import { MemoryResponse } from "./memory_response.ts";

export interface ResponseOptions {
  /** Resolves when the response is sent or the connection is closed. */
  readonly completed: Promise<void>;
  /** Called with the length of the body as soon as it is known. */
  readonly onLength: (bytes: number) => void;
}

/** Rejects if the body fails or contradicts its Content-Length. The caller must then disconnect. */
export async function writeResponse(
  response: Response | MemoryResponse,
  outgoing: ServerResponse,
  { completed, onLength }: ResponseOptions,
): Promise<void> {
  const end = (bytes?: Uint8Array) => {
    onLength(bytes?.length ?? 0);
    outgoing.end(bytes);
  };
  const isHead = outgoing.req.method === "HEAD";
  outgoing.statusCode = response.status;
  if (response instanceof MemoryResponse) {
    const { headers, content } = response;
    for (const name in headers) outgoing.setHeader(name, trimHeaderValue(headers[name] ?? ""));
    if (isHead || content === undefined) return end();
    requireLength(headers["content-length"] ?? null, content.length);
    return end(content);
  }

  const length = response.headers.get("content-length");
  const reader = response.body?.getReader();
  let onDrain = () => {};
  let isClosed = false;
  // This precedes the headers, so that the body is also released if one of them is refused.
  if (reader !== undefined) {
    void completed.then(() => {
      isClosed = true;
      onDrain();
      // A body that has failed rejects again here. Its error has been reported already.
      reader.cancel().catch(() => {});
    });
  }
  for (const [name, value] of listHeaders(response)) outgoing.appendHeader(name, value);
  if (reader === undefined || isHead) return end();

  const isReused = length !== null && recycleChunks(response, "reuse");
  let next = reader.read();
  if (length === null) {
    // A body that is already in memory gets a Content-Length. Any other is sent chunked, and its
    // headers do not wait for the first chunk.
    const turn = nextTurn();
    const first = await Promise.race([next, turn]);
    if (first?.done) return end();
    if (first) {
      next = reader.read();
      if ((await Promise.race([next, turn]))?.done) return end(first.value);
      outgoing.write(first.value);
    } else outgoing.flushHeaders();
  } else onLength(Number(length));

  if (!isReused) outgoing.on("drain", () => onDrain());
  let sentBytes = 0;
  for (let chunk = await next; !chunk.done && !isClosed; chunk = await reader.read()) {
    sentBytes += chunk.value.length;
    if (length !== null && sentBytes > Number(length)) break;
    const { value } = chunk;
    await new Promise<void>((resolve) => {
      onDrain = resolve;
      // The callback of a write reports that its buffer may be filled again.
      if (isReused) outgoing.write(value, () => resolve());
      else if (outgoing.write(value)) resolve();
    });
  }
  if (isClosed) return;
  requireLength(length, sentBytes);
  outgoing.end();
}

function requireLength(declared: string | null, bytes: number): void {
  if (declared === null || bytes === Number(declared)) return;
  throw new Error(`a response declared ${declared} bytes, but its body has ${bytes}`);
}
