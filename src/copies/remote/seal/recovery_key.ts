/** Generates the recovery key of an encrypted copy, and derives all other keys from it. */

import { Buffer } from "node:buffer";
import { hkdfSync, randomBytes } from "node:crypto";

/** Crockford's base 32, which omits the letters that people confuse with digits. */
const ALPHABET = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";
/** Each character has five random bits, so a key has 200. */
const KEY_CHARS = 40;
const KEY = new RegExp(`^[${ALPHABET}]{${KEY_CHARS}}$`);
const DERIVED_BYTES = 32;

export const MALFORMED_KEY = "a recovery key has eight groups of five letters and digits";

/** The uses of the recovery key. Each is part of the stored format. */
type Purpose = "id" | "name mac" | "name cipher" | "record";

/** Returns a new key in its canonical form, which has no hyphens. */
export function generateRecoveryKey(): string {
  return Array.from(randomBytes(KEY_CHARS), (byte) => ALPHABET[byte % ALPHABET.length]).join("");
}

/** Returns the canonical form of a typed key, or undefined if it is malformed. */
export function findRecoveryKey(typed: string): string | undefined {
  const key = normalizeTyped(typed);
  return KEY.test(key) ? key : undefined;
}

/**
 * Ignores case, spaces, and the dashes and invisible characters that a word processor inserts.
 * Reads O as 0, and I and L as 1.
 */
export function normalizeTyped(typed: string): string {
  return typed.toUpperCase().replace(/[\s\p{Dash}\p{Cf}]/gu, "")
    .replaceAll("O", "0").replace(/[IL]/g, "1");
}

export function formatRecoveryKey(key: string): string {
  return key.replace(/.{5}(?!$)/g, "$&-");
}

/** Returns the public value by which a copy recognizes its key. */
export function keyIdOf(key: string): string {
  return deriveKey(key, "id").toString("hex");
}

export function deriveKey(key: string, purpose: Purpose, salt: Uint8Array = Buffer.of()): Buffer {
  return Buffer.from(hkdfSync("sha256", key, salt, `zs3 sealed 1 ${purpose}`, DERIVED_BYTES));
}
