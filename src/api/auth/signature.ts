/**
 * Computes the hashes and HMACs of AWS signatures. The strings that are signed are Latin-1, so each
 * code unit is one byte.
 */

import { createHash, createHmac } from "node:crypto";
import { LRUCache } from "lru-cache";
import { S3Error } from "../../base/errors.ts";
import {
  type HmacKey,
  prepareHmacKey,
  shortHmacHex,
  shortSha256Hex,
} from "../../base/hashes/short_sha256.ts";

/** The SHA-256 of an empty body. */
export const EMPTY_SHA256 = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";

/** Above this length, `node:crypto` is faster than the JavaScript implementation. */
const SHORT_BYTES_MAX = 1024;

export function sha256Hex(text: string): string {
  if (text.length <= SHORT_BYTES_MAX) return shortSha256Hex(text);
  return createHash("sha256").update(text, "latin1").digest("hex");
}

/** The precomputed HMAC state of each key, cached on first use. */
const preparedKeys = new WeakMap<Uint8Array, HmacKey>();

/** Returns the HMAC-SHA256 in hex. The key must not exceed 64 bytes. */
export function hmacHex(key: Uint8Array, text: string): string {
  if (text.length > SHORT_BYTES_MAX) {
    return createHmac("sha256", key).update(text, "latin1").digest("hex");
  }
  let prepared = preparedKeys.get(key);
  if (prepared === undefined) preparedKeys.set(key, prepared = prepareHmacKey(key));
  return shortHmacHex(prepared, text);
}

/** Returns the Version 2 signature of a string. */
export function hmacSha1Base64(secretKey: string, text: string): string {
  return createHmac("sha1", secretKey).update(text, "latin1").digest("base64");
}

export const SIGNING_KEYS_CACHED_MAX = 2000;

const signingKeys = new LRUCache<string, { readonly secretKey: string; readonly key: Uint8Array }>({
  max: SIGNING_KEYS_CACHED_MAX,
});

/** Returns the result of `deriveSigningKey` from a cache, because a derivation takes four HMACs. */
export function signingKeyOf(
  { accessKeyId, secretKey }: { readonly accessKeyId: string; readonly secretKey: string },
  { date, region, service }: Readonly<Record<"date" | "region" | "service", string>>,
): Uint8Array {
  const name = `${accessKeyId}/${date}/${region}/${service}`;
  const cached = signingKeys.get(name);
  // An access key can be given a new secret key.
  if (cached?.secretKey === secretKey) return cached.key;
  const key = deriveSigningKey(secretKey, date, region, service);
  signingKeys.set(name, { secretKey, key });
  return key;
}

/** Derives the 32-byte signing key for one date, region and service. */
export function deriveSigningKey(
  secretKey: string,
  date: string,
  region: string,
  service = "s3",
): Uint8Array {
  const dateKey = hmac(new TextEncoder().encode("AWS4" + secretKey), date);
  return hmac(hmac(hmac(dateKey, region), service), "aws4_request");
}

function hmac(key: Uint8Array, text: string): Uint8Array {
  return createHmac("sha256", key).update(text).digest();
}

/** The signed strings, under the element names of S3's error response. */
export interface SignedText {
  readonly StringToSign: string;
  readonly CanonicalRequest?: string;
}

/**
 * Builds SignatureDoesNotMatch. The error includes the strings that the server signed, so that a
 * client's author can find the difference.
 */
export function signatureMismatch(
  accessKeyId: string,
  signature: string,
  signed: SignedText | undefined,
  absentHeaders: readonly string[] = [],
): S3Error {
  return new S3Error("SignatureDoesNotMatch", {
    ...(absentHeaders.length > 0 && {
      message: "The signature does not match, and these signed headers did not arrive: " +
        `${absentHeaders.join(", ")}. A proxy may have removed them.`,
    }),
    details: { AWSAccessKeyId: accessKeyId, SignatureProvided: signature, ...signed },
  });
}
