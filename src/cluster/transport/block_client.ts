/**
 * The HTTP client for calls that carry a block. `fetch` copies a byte array twice and leaves one
 * copy to the garbage collector, whereas `node:http` writes it from where it is: 0.7 ms instead of
 * 1.5 ms per MiB in Deno 2.9.6.
 */

import http from "node:http";
import https from "node:https";
import { Readable } from "node:stream";
import { createSecureContext, getCACertificates } from "node:tls";
import { openRequest } from "../../base/http/open_request.ts";
import {
  type DirectClientOptions,
  PEER_IDLE_CONNECTION_MS,
  PEER_IDLE_CONNECTIONS_MAX,
} from "./direct_client.ts";
import type { SplitFrame } from "./frame.ts";

export interface BlockClientOptions extends DirectClientOptions {
  readonly scheme: "http" | "https";
}

export class BlockClient implements Disposable {
  readonly #agent: http.Agent;

  constructor({ scheme, caCerts = [] }: BlockClientOptions) {
    const pool = {
      keepAlive: true,
      maxFreeSockets: PEER_IDLE_CONNECTIONS_MAX,
      timeout: PEER_IDLE_CONNECTION_MS,
    };
    this.#agent = scheme === "http"
      ? new http.Agent(pool)
      : new https.Agent({ ...pool, ...verification(caCerts) });
  }

  /**
   * Posts the frame, and follows no redirect. Settles only when the connection no longer uses the
   * frame's bytes, so the caller may free them then. Throws the signal's reason if it is aborted.
   */
  async post(
    url: string,
    headers: Readonly<Record<string, string>>,
    { head, body }: Pick<SplitFrame, "head" | "body">,
    signal: AbortSignal,
  ): Promise<Response> {
    signal.throwIfAborted();
    const request = openRequest(new URL(url), {
      method: "POST",
      agent: this.#agent,
      headers: { ...headers, "content-length": head.length + body.length },
    });
    const abort = (): void => void request.destroy();
    signal.addEventListener("abort", abort, { once: true });
    const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
      let cause: unknown;
      const written = new Promise((resolve) => request.once("finish", resolve));
      request.on("error", (error) => cause = error);
      request.once("response", (response) => written.then(() => resolve(response)));
      request.once("close", () => {
        signal.removeEventListener("abort", abort);
        reject(signal.reason ?? cause ?? new Error("the connection was closed"));
      });
      request.write(head);
      request.end(body);
    });
    return toResponse(response);
  }

  [Symbol.dispose](): void {
    this.#agent.destroy();
  }
}

/** Returns the options that verify a peer as strictly as `fetch` does, against the same roots. */
function verification(caCerts: readonly string[]): https.AgentOptions {
  const ca = [...getCACertificates("default"), ...caCerts];
  // A shared context parses the certificates once, instead of for every connection.
  return { rejectUnauthorized: true, secureContext: createSecureContext({ ca }) };
}

/** Converts a response. Any status other than 200 is an error of the protocol, and gets no body. */
function toResponse(response: http.IncomingMessage): Response {
  if (response.statusCode !== 200) {
    response.destroy();
    return Response.error();
  }
  const headers = Object.entries(response.headers).map(([name, value]) => [name, String(value)]);
  return new Response(Readable.toWeb(response) as ReadableStream<Uint8Array>, { headers });
}
