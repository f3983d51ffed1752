/** Signs requests to another S3 server with Signature Version 4. */

import { AwsV4Signer } from "aws4fetch";
import {
  type HmacKey,
  prepareHmacKey,
  shortHmacHex,
  shortSha256Hex,
} from "../../base/hashes/short_sha256.ts";

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretKey: string;
  /** The token that belongs to temporary credentials. */
  readonly sessionToken?: string | undefined;
}

export interface UnsignedRequest {
  readonly method: string;
  readonly origin: string;
  /** The percent-encoded path. */
  readonly path: string;
  /** The percent-encoded query, with its question mark, or "". */
  readonly search: string;
  readonly headers: Readonly<Record<string, string>>;
}

/**
 * Matches the header lines that must be signed. A content type is exempt if it has whitespace runs
 * or bytes outside ASCII, because servers disagree about their canonical form.
 */
const SIGNED = /^(?:x-amz-|content-md5:|content-type:[!-~]+(?: [!-~]+)*$)/;

/** Signs with aws4fetch, and caches the signing key of the current day and region. */
export class RequestSigner {
  readonly #credentials: Credentials;
  #key: { readonly scope: string; readonly hmac: HmacKey } | undefined;

  constructor(credentials: Credentials) {
    this.#credentials = credentials;
  }

  /**
   * Returns the headers to send. The payload is unsigned, so protect it with Content-MD5. `leadMs`
   * is added to the time.
   */
  async sign(
    request: UnsignedRequest,
    region: string,
    leadMs = 0,
  ): Promise<Record<string, string>> {
    const { accessKeyId, secretKey: secretAccessKey, sessionToken } = this.#credentials;
    const token = sessionToken && { "x-amz-security-token": sessionToken };
    const headers = { ...request.headers, ...token };
    const cache = new Map<string, ArrayBuffer>();
    const signer = new AwsV4Signer({
      method: request.method,
      url: `${request.origin}/${request.search}`,
      headers: Object.entries(headers).filter((header) => SIGNED.test(header.join(":"))),
      allHeaders: true,
      service: "s3",
      accessKeyId,
      secretAccessKey,
      region,
      cache,
      datetime: new Date(Date.now() + leadMs).toISOString().replace(/[:-]|\.\d+/g, ""),
    });
    // A URL would drop the "." segments that a key may contain.
    signer.encodedPath = request.path;
    const { credentialString: scope, datetime } = signer;
    let key = this.#key;
    if (key?.scope !== scope) {
      await signer.signature();
      const bytes = new Uint8Array([...cache.values()][0] ?? []);
      key = this.#key = { scope, hmac: prepareHmacKey(bytes) };
    }
    // WebCrypto, which aws4fetch uses for these two hashes, would triple the time of signing.
    const digest = shortSha256Hex(await signer.canonicalString());
    const signature = shortHmacHex(key.hmac, `AWS4-HMAC-SHA256\n${datetime}\n${scope}\n${digest}`);
    return {
      ...headers,
      "x-amz-content-sha256": "UNSIGNED-PAYLOAD",
      "x-amz-date": datetime,
      authorization: `AWS4-HMAC-SHA256 Credential=${accessKeyId}/${scope}, ` +
        `SignedHeaders=${signer.signedHeaders}, Signature=${signature}`,
    };
  }
}

/** Percent-encodes everything except the unreserved characters of RFC 3986. */
export function encodeComponent(text: string): string {
  return encodeURIComponent(text)
    .replace(/[!'()*]/g, (unit) => `%${unit.charCodeAt(0).toString(16).toUpperCase()}`);
}

export function encodeQuery(pairs: Readonly<Record<string, string | undefined>>): string {
  return Object.entries(pairs).flatMap(([name, value]) =>
    value === undefined ? [] : `${encodeComponent(name)}=${encodeComponent(value)}`
  ).join("&");
}
