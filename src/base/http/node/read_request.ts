/** Converts a request of `node:http` to the `Request` that handlers expect. */

import type { IncomingMessage } from "node:http";
import { finished } from "node:stream";
import { rawRequest } from "../raw_request.ts";

export interface RequestOptions {
  readonly scheme: "http" | "https";
  /** Called when the handler first reads the body. */
  readonly onFirstRead: () => void;
  /** Resolves when the response is sent or the connection is closed. */
  readonly completed: Promise<void>;
}

export function readRequest(incoming: IncomingMessage, options: RequestOptions): Request {
  const { method = "GET", rawHeaders } = incoming;
  // `incoming.headers` drops repeated values of some headers, which a signature covers.
  const headers = new Headers();
  for (let at = 0; at < rawHeaders.length; at += 2) {
    headers.append(rawHeaders[at] ?? "", rawHeaders[at + 1] ?? "");
  }
  const hasBody = method !== "GET" && method !== "HEAD" &&
    (headers.has("content-length") || headers.has("transfer-encoding"));
  const url = `${options.scheme}://${authorityAndPath(incoming, headers.get("host"))}`;
  return rawRequest(method, url, headers, hasBody ? openBody(incoming, options) : null);
}

function authorityAndPath({ url = "/", socket }: IncomingMessage, host: string | null): string {
  const [, absolute] = /^https?:\/\/(.*)/i.exec(url) ?? [];
  if (absolute !== undefined) return absolute;
  // A slash in the Host header must not become a part of the path.
  const isUsable = host !== null && /^[^/?#]+$/.test(host);
  const authority = isUsable ? host : `localhost:${socket.localPort}`;
  return url.startsWith("/") ? authority + url : `${authority}/${url}`;
}

/**
 * Reads from the socket only on demand. Unlike with `Readable.toWeb`, cancelling discards the rest
 * of the body and keeps the connection, so that a client that is still sending gets its response.
 */
function openBody(
  incoming: IncomingMessage,
  { onFirstRead, completed }: RequestOptions,
): ReadableStream<Uint8Array<ArrayBuffer>> {
  let state: "unread" | "reading" | "ended" = "unread";
  const discard = () => {
    state = "ended";
    incoming.removeAllListeners("data").resume();
  };
  const startReading = (controller: ReadableStreamDefaultController) => {
    state = "reading";
    onFirstRead();
    incoming.on("data", (chunk: Uint8Array) => {
      incoming.pause();
      // Consumers retain a chunk's buffer or transfer it to another thread, so a chunk that shares
      // its buffer is copied. The parser allocates a new buffer for each chunk.
      const isWhole = chunk.length === chunk.buffer.byteLength;
      controller.enqueue(isWhole ? new Uint8Array(chunk.buffer) : new Uint8Array(chunk));
    });
    finished(incoming, (error) => {
      if (state === "ended") return;
      state = "ended";
      if (error) controller.error(error);
      else controller.close();
    });
  };
  return new ReadableStream({
    start(controller) {
      void completed.then(() => {
        if (state === "ended") return;
        controller.error(new Error("the request ended before its body was read"));
        discard();
      });
    },
    pull(controller) {
      if (state === "unread") startReading(controller);
      incoming.resume();
    },
    cancel: discard,
  }, { highWaterMark: 0 });
}
