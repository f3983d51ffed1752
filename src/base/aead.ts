/**
 * Authenticated encryption with AES-256-GCM or ChaCha20-Poly1305, and a tag of 128 bits. The
 * system's OpenSSL does the work where it loads, and Deno elsewhere. Both give the same bytes.
 */

import { type AeadInputs, type Cipher, type Provider, TAG_BYTES } from "./cipher/provider.ts";
import { denoProvider } from "./cipher/deno_provider.ts";
import { loadOpenSsl } from "./cipher/openssl_provider.ts";

export { type Cipher, TAG_BYTES };

type Bytes = Uint8Array<ArrayBuffer>;

/** This thread's provider. It is chosen on first use, because OpenSSL takes memory. */
let chosen: Provider | undefined;

export function cipherProvider(): Provider {
  if (chosen !== undefined) return chosen;
  const openSsl = loadOpenSsl();
  return chosen = typeof openSsl === "string" ? denoProvider(openSsl) : openSsl;
}

/**
 * Returns the ciphertext, followed by its tag. They are written to `sealed`, which must be exactly
 * that long, and may begin at the same address as `plain`.
 */
export function sealAead(
  cipher: Cipher,
  inputs: AeadInputs,
  plain: Uint8Array,
  sealed: Bytes = new Uint8Array(plain.length + TAG_BYTES),
): Bytes {
  cipherProvider().seal(cipher, inputs, plain, sealed);
  return sealed;
}

/** Decrypts a ciphertext that ends with its tag. Returns undefined unless it is authentic. */
export function openAead(
  cipher: Cipher,
  inputs: AeadInputs,
  sealed: Uint8Array,
): Bytes | undefined {
  return cipherProvider().open(cipher, inputs, sealed);
}
