/** Authenticated decryption with the two ciphers that MinIO uses. */

import { createDecipheriv } from "node:crypto";
import { concat } from "@std/bytes/concat";

export type Cipher = "aes-256-gcm" | "chacha20-poly1305";

export const TAG_BYTES = 16;

/** Decrypts and authenticates a ciphertext that ends with its tag. */
export function openAead(
  cipher: Cipher,
  { key, nonce, associatedData }: Record<"key" | "nonce" | "associatedData", Uint8Array>,
  sealed: Uint8Array,
): Uint8Array {
  // Both ciphers have the same interface, but Node's type declarations overload them separately.
  const name = cipher as "aes-256-gcm";
  const decipher = createDecipheriv(name, key, nonce, { authTagLength: TAG_BYTES });
  decipher.setAAD(associatedData);
  decipher.setAuthTag(sealed.subarray(-TAG_BYTES));
  return concat([decipher.update(sealed.subarray(0, -TAG_BYTES)), decipher.final()]);
}
