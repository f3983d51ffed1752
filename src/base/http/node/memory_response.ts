/**
 * A response whose body is in memory, as plain data. Building a `Response` and reading its headers
 * and its body back would add several percent to the CPU time of a small download.
 */

import { Buffer } from "node:buffer";
import type { CreateResponse, ResponseContent, ResponseHead } from "../http_port.ts";

export class MemoryResponse {
  readonly status: number;
  readonly headers: ResponseHead["headers"];
  readonly content: Uint8Array | undefined;

  constructor(content: ResponseContent, { status, headers }: ResponseHead) {
    const isText = typeof content === "string";
    this.status = status;
    // `Response` gives a string the same default type.
    this.headers = isText ? { "content-type": "text/plain;charset=UTF-8", ...headers } : headers;
    this.content = isText ? Buffer.from(content) : content ?? undefined;
  }
}

export const memoryResponse: CreateResponse<MemoryResponse> = (content, head) =>
  new MemoryResponse(content, head);
