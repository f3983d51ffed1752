/**
 * Deno's own ciphers. Bulk data goes to WebCrypto, whose AES-GCM runs on another thread and takes a
 * third of the time of node:crypto's.
 */

import { createCipheriv, createDecipheriv } from "node:crypto";
import { Semaphore } from "../async/semaphore.ts";
import { freeBytes } from "../bytes.ts";
import { KiB } from "../limits.ts";
import {
  type AeadInputs,
  type Cipher,
  isOpenable,
  type Provider,
  requireSealable,
  TAG_BYTES,
} from "./provider.ts";

type Bytes = Uint8Array<ArrayBuffer>;

/** The input of one call, which spares a second buffer of the whole message's size. */
const SLICE_BYTES = 128 * KiB;
const OPTIONS = { authTagLength: TAG_BYTES };

/** Limits the calls that this thread has in WebCrypto, which holds two more buffers for each. */
const turns = new Semaphore(32);
/** The imported form of each key, for as long as its bytes are in use. */
const importedKeys = new WeakMap<Uint8Array, Promise<CryptoKey>>();

/** `obstacle` is the reason why OpenSSL is not used. */
export function denoProvider(obstacle: string): Provider {
  return { name: "Deno's own", obstacle, seal, open, sealBulk, openBulk };
}

function seal(name: Cipher, inputs: AeadInputs, plain: Uint8Array, sealed: Uint8Array): void {
  requireSealable(inputs, plain, sealed.length);
  // Both ciphers have the same interface, but Node's type declarations overload them separately.
  const cipher = createCipheriv(name as "aes-256-gcm", inputs.key, inputs.nonce, OPTIONS);
  transform(cipher.setAAD(inputs.associatedData), plain, sealed);
  cipher.final();
  sealed.set(cipher.getAuthTag(), plain.length);
}

function open(name: Cipher, inputs: AeadInputs, sealed: Uint8Array): Bytes | undefined {
  // Deno releases a decipher only in `final`, so no earlier call may throw.
  if (!isOpenable(inputs, sealed.length)) return undefined;
  const plain = new Uint8Array(sealed.length - TAG_BYTES);
  const decipher = createDecipheriv(name as "aes-256-gcm", inputs.key, inputs.nonce, OPTIONS);
  decipher.setAAD(inputs.associatedData).setAuthTag(sealed.subarray(plain.length));
  transform(decipher, sealed.subarray(0, plain.length), plain);
  try {
    decipher.final();
    return plain;
  } catch {
    return undefined;
  }
}

/** Both are stream ciphers, so `update` returns all output, and `final` only handles the tag. */
function transform(
  cipher: { update(bytes: Uint8Array): Uint8Array },
  from: Uint8Array,
  to: Uint8Array,
): void {
  for (let at = 0; at < from.length; at += SLICE_BYTES) {
    const slice = cipher.update(from.subarray(at, at + SLICE_BYTES));
    to.set(slice, at);
    // A shorter slice may share its buffer with others.
    if (slice.length === SLICE_BYTES) freeBytes(slice as Bytes);
  }
}

async function sealBulk(inputs: AeadInputs, plain: Uint8Array): Promise<Bytes> {
  requireSealable(inputs, plain, plain.length + TAG_BYTES);
  return await callWebCrypto("encrypt", inputs, plain);
}

async function openBulk(inputs: AeadInputs, sealed: Uint8Array): Promise<Bytes | undefined> {
  if (!isOpenable(inputs, sealed.length)) return undefined;
  return await callWebCrypto("decrypt", inputs, sealed).catch(() => undefined);
}

async function callWebCrypto(
  method: "encrypt" | "decrypt",
  { key, nonce, associatedData }: AeadInputs,
  bytes: Uint8Array,
): Promise<Bytes> {
  using _turn = turns.tryAcquire(1) ?? await turns.acquire(1);
  const imported = await importedKeys.getOrInsertComputed(
    key,
    () => crypto.subtle.importKey("raw", key as Bytes, "AES-GCM", false, ["encrypt", "decrypt"]),
  );
  const algorithm = { name: "AES-GCM", iv: nonce, additionalData: associatedData } as AesGcmParams;
  return new Uint8Array(await crypto.subtle[method](algorithm, imported, bytes as Bytes));
}
