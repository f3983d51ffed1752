/**
 * Encrypts users' secret keys and session tokens with AES-256-GCM and a random data key. The data
 * key is stored wrapped by a key derived from a configured secret, and is rotated when that secret
 * changes.
 */

import { Buffer } from "node:buffer";
import { randomBytes } from "node:crypto";
import { LRUCache } from "lru-cache";
import { openAead, sealAead } from "../../../base/aead.ts";
import { deriveScryptKey } from "../../../base/hashes/scrypt.ts";

/** The encrypted data key. Both fields are base64. */
export interface WrappedKey {
  readonly salt: string;
  readonly sealed: string;
}

const KEY_BYTES = 32;
const NONCE_BYTES = 12;

/** Recently derived keys. A start needs the same key to open, check and export the identities. */
const derivedKeys = new LRUCache<string, Uint8Array>({ max: 32 });

export function newDataKey(): Uint8Array {
  return randomBytes(KEY_BYTES);
}

/**
 * Encrypts `text`. `purpose` is authenticated as associated data, so `unseal` needs the same value.
 */
export function seal(key: Uint8Array, text: string, purpose: string): string {
  const nonce = randomBytes(NONCE_BYTES);
  const inputs = { key, nonce, associatedData: Buffer.from(purpose) };
  const sealed = sealAead("aes-256-gcm", inputs, Buffer.from(text));
  return Buffer.concat([nonce, sealed]).toBase64({ alphabet: "base64url" });
}

/** Decrypts the output of `seal`. Returns undefined if the key, purpose or ciphertext is wrong. */
export function unseal(key: Uint8Array, sealed: string, purpose: string): string | undefined {
  try {
    const bytes = Uint8Array.fromBase64(sealed, { alphabet: "base64url" });
    const nonce = bytes.subarray(0, NONCE_BYTES);
    const inputs = { key, nonce, associatedData: Buffer.from(purpose) };
    const plain = openAead("aes-256-gcm", inputs, bytes.subarray(NONCE_BYTES));
    return plain && Buffer.from(plain).toString();
  } catch {
    return undefined;
  }
}

export async function wrapKey(dataKey: Uint8Array, secret: string): Promise<WrappedKey> {
  const salt = randomBytes(NONCE_BYTES).toString("base64");
  const key = await deriveKey(secret, salt);
  return { salt, sealed: seal(key, dataKey.toBase64(), "data key") };
}

/** Decrypts the data key. Returns undefined if it was wrapped with a different secret. */
export async function unwrapKey(
  { salt, sealed }: WrappedKey,
  secret: string,
): Promise<Uint8Array | undefined> {
  const text = unseal(await deriveKey(secret, salt), sealed, "data key");
  return text === undefined ? undefined : Uint8Array.fromBase64(text);
}

/** Decrypts the data key with the first of `secrets` that fits, and returns that secret's index. */
export async function unwrapWithAny(wrapped: WrappedKey, secrets: readonly string[]) {
  for (const [index, secret] of secrets.entries()) {
    const key = await unwrapKey(wrapped, secret);
    if (key !== undefined) return { key, index };
  }
  return undefined;
}

/** Derives a key with scrypt, which is deliberately slow, because people choose these secrets. */
async function deriveKey(secret: string, salt: string): Promise<Uint8Array> {
  const name = JSON.stringify([secret, salt]);
  const key = derivedKeys.get(name) ??
    await deriveScryptKey(secret, `zs3 users ${salt}`, KEY_BYTES);
  derivedKeys.set(name, key);
  return key;
}
