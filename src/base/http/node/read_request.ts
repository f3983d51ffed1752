/** Converts a request of `node:http` to the `Request` that handlers expect. */

import type { IncomingMessage } from "node:http";
import { rawRequest } from "../raw_request.ts";
import { type BodyOptions, RequestBody } from "./request_body.ts";

export interface RequestOptions extends BodyOptions {
  readonly scheme: "http" | "https";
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
  const body = hasBody ? new RequestBody(incoming, options) : undefined;
  return rawRequest(method, url, headers, body, () => watchInput(incoming, options));
}

/** Returns a signal that aborts when the client closes its side, which leaves the socket open. */
function watchInput({ socket }: IncomingMessage, { completed }: BodyOptions): AbortSignal {
  if (socket.readableEnded) return AbortSignal.abort();
  const controller = new AbortController();
  const abort = (): void => controller.abort();
  socket.once("end", abort);
  void completed.then(() => socket.off("end", abort));
  return controller.signal;
}

function authorityAndPath({ url = "/", socket }: IncomingMessage, host: string | null): string {
  const [, absolute] = /^https?:\/\/(.*)/i.exec(url) ?? [];
  if (absolute !== undefined) return absolute;
  // A slash in the Host header must not become a part of the path.
  const isUsable = host !== null && /^[^/?#]+$/.test(host);
  const authority = isUsable ? host : `localhost:${socket.localPort}`;
  return url.startsWith("/") ? authority + url : `${authority}/${url}`;
}
