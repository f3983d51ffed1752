/** Signs and serializes keep-alive HTTP requests before a load begins. */

import { createHash } from "node:crypto";
import {
  amzDate,
  authorization,
  type Credentials,
  queryString,
} from "../../tests/contract/http_store/signer.ts";
import { type Header, joinBytes, serializeHead } from "../../tests/support/clients/raw_request.ts";

/** A body and its hash, which is computed once for all requests that send the body. */
export interface Payload {
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly sha256: string;
}

export interface Draft {
  readonly method: "GET" | "HEAD" | "PUT" | "POST" | "DELETE";
  /** The path as it appears in the request line, without the query. */
  readonly path: string;
  readonly query?: readonly Header[];
  readonly headers?: readonly Header[];
  readonly payload?: Payload;
}

/** The server to send a request to, and the credentials to sign it with. */
export interface Endpoint {
  readonly port: number;
  readonly credentials: Credentials;
  /** The CA certificate in PEM format, or undefined for plain HTTP. */
  readonly caCertificate?: string | undefined;
}

export const NO_PAYLOAD = toPayload(new Uint8Array(0));

export function toPayload(bytes: Uint8Array<ArrayBuffer>): Payload {
  return { bytes, sha256: createHash("sha256").update(bytes).digest("hex") };
}

/** Returns a complete signed request. The signature is valid for 15 minutes. */
export function signWhole(draft: Draft, addressee: Endpoint): Uint8Array<ArrayBuffer> {
  const head = signHead(draft, addressee);
  return draft.payload === undefined ? head : joinBytes([head, draft.payload.bytes]);
}

/** Returns the request head with all headers signed. The caller sends the payload after it. */
export function signHead(draft: Draft, addressee: Endpoint): Uint8Array<ArrayBuffer> {
  const headers = Object.entries(signHeaders(draft, addressee));
  return serializeHead(`${draft.method} ${targetOf(draft)} HTTP/1.1`, headers);
}

/** Returns all headers of a request, including its signature. */
export function signHeaders(
  draft: Draft,
  { port, credentials }: Endpoint,
  now: Date = new Date(),
): Record<string, string> {
  const { method, path, query = [], payload = NO_PAYLOAD } = draft;
  const hasBody = payload.bytes.length > 0 || method === "PUT" || method === "POST";
  const headers = {
    host: `127.0.0.1:${port}`,
    "x-amz-date": amzDate(now),
    "x-amz-content-sha256": payload.sha256,
    ...(hasBody ? { "content-length": String(payload.bytes.length) } : {}),
    ...Object.fromEntries(draft.headers ?? []),
  };
  const signable = { method, rawPath: path, query, headers, payloadHash: payload.sha256 };
  return { ...headers, authorization: authorization(signable, credentials, now) };
}

/** Returns the path and the query as they appear in the request line. */
export function targetOf({ path, query = [] }: Draft): string {
  return query.length === 0 ? path : `${path}?${queryString(query)}`;
}
