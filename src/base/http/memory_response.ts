/** Gives a listener the body of a response that is in memory, without creating a stream. */

import { Buffer } from "node:buffer";

type Content = string | Uint8Array<ArrayBuffer> | null;

const CONTENT = Symbol("content");

type MemoryResponse = Response & { [CONTENT]?: Content };

/** Creates a response that `findContent` recognizes. The caller must not change `content`. */
export function memoryResponse(content: Content, init: ResponseInit): Response {
  const response: MemoryResponse = new Response(content, init);
  response[CONTENT] = content;
  return response;
}

/** Returns the body of a response from `memoryResponse`, or undefined for any other response. */
export function findContent(response: MemoryResponse): Uint8Array | undefined {
  const content = response[CONTENT];
  return typeof content === "string" ? Buffer.from(content) : content ?? undefined;
}
