/**
 * Signs requests with Signature Version 4. It is deliberately independent of src/api/auth, so that
 * a bug there cannot verify its own signatures.
 */

import { createHash, createHmac } from "node:crypto";

export interface Credentials {
  readonly accessKey: string;
  readonly secretKey: string;
  readonly region: string;
}

export interface Signable {
  readonly method: string;
  /** The encoded path, without the query. */
  readonly rawPath: string;
  /** The unencoded query parameters. */
  readonly query: readonly (readonly [name: string, value: string])[];
  /** The headers to sign, with lowercase names and Latin-1 values, as node:http sends them. */
  readonly headers: Readonly<Record<string, string>>;
  /** The value of x-amz-content-sha256, which must also be in `headers`. */
  readonly payloadHash: string;
}

/** Returns the Authorization header. The headers must include an `x-amz-date` that equals `now`. */
export function authorization(request: Signable, credentials: Credentials, now: Date): string {
  const time = amzDate(now);
  const scope = scopeOf(credentials, now);
  const names = Object.keys(request.headers).sort();
  const canonical = [
    request.method,
    request.rawPath,
    queryString(request.query),
    ...names.map((name) => `${name}:${request.headers[name]?.trim().replace(/ +/g, " ")}`),
    "",
    names.join(";"),
    request.payloadHash,
  ].join("\n");
  const hash = createHash("sha256").update(canonical, "latin1").digest("hex");
  const toSign = ["AWS4-HMAC-SHA256", time, scope, hash].join("\n");
  const signature = signerOf(credentials, now)(toSign);
  return `AWS4-HMAC-SHA256 Credential=${credentials.accessKey}/${scope}, ` +
    `SignedHeaders=${names.join(";")}, Signature=${signature}`;
}

export function scopeOf({ region }: Credentials, now: Date): string {
  return `${amzDate(now).slice(0, 8)}/${region}/s3/aws4_request`;
}

/** Returns a function that signs a string with the signing key of that day. */
export function signerOf(credentials: Credentials, now: Date): (toSign: string) => string {
  const secret: Uint8Array = new TextEncoder().encode(`AWS4${credentials.secretKey}`);
  const key = scopeOf(credentials, now).split("/").reduce(hmac, secret);
  return (toSign) => hmac(key, toSign).toHex();
}

/** Formats a time like `20130524T000000Z`. */
export function amzDate(now: Date): string {
  return now.toISOString().replace(/[-:]|\.\d{3}/g, "");
}

/** Returns the canonical query string, which is also the one sent. Names must be unique. */
export function queryString(query: Signable["query"]): string {
  const sorted = query.toSorted(([a], [b]) => encode(a) < encode(b) ? -1 : 1);
  return sorted.map(([name, value]) => `${encode(name)}=${encode(value)}`).join("&");
}

/** Percent-encodes every byte except the unreserved characters. */
export function encode(text: string): string {
  return encodeURIComponent(text)
    .replace(/[!'()*]/g, (char) => "%" + char.charCodeAt(0).toString(16).toUpperCase());
}

function hmac(key: Uint8Array, text: string): Uint8Array {
  return new Uint8Array(createHmac("sha256", key).update(text, "latin1").digest());
}
