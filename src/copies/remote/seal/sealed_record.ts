/**
 * Encrypts the objects of an encrypted copy with ChaCha20-Poly1305. A record is a version byte, a
 * random salt, the ciphertext and the tag. The salt gives each record its own key, so the fixed
 * nonce never repeats, even if a retried upload has other content.
 */

import { Buffer } from "node:buffer";
import { randomBytes } from "node:crypto";
import { openAead, sealAead, TAG_BYTES } from "../../../base/aead.ts";
import { deriveKey } from "./recovery_key.ts";

const CIPHER = "chacha20-poly1305";
const VERSION = 1;
const SALT_BYTES = 32;
const HEADER_BYTES = 1 + SALT_BYTES;
const NONCE = new Uint8Array(12);

export const RECORD_OVERHEAD_BYTES = HEADER_BYTES + TAG_BYTES;

/**
 * Returns a buffer of its own. `context` is authenticated, so `openRecord` needs the same value.
 */
export function sealRecord(
  recoveryKey: string,
  context: string,
  content: Uint8Array,
): Buffer<ArrayBuffer> {
  const salt = randomBytes(SALT_BYTES);
  const key = deriveKey(recoveryKey, "record", salt);
  const record = Buffer.alloc(content.length + RECORD_OVERHEAD_BYTES);
  record[0] = VERSION;
  salt.copy(record, 1);
  const inputs = { key, nonce: NONCE, associatedData: associatedDataOf(context) };
  sealAead(CIPHER, inputs, content, record.subarray(HEADER_BYTES));
  return record;
}

/** Returns undefined if the record was changed, or was made for another key or context. */
export function openRecord(
  recoveryKey: string,
  context: string,
  record: Uint8Array,
): Uint8Array | undefined {
  if (record.length < RECORD_OVERHEAD_BYTES || record[0] !== VERSION) return undefined;
  const key = deriveKey(recoveryKey, "record", record.subarray(1, HEADER_BYTES));
  const inputs = { key, nonce: NONCE, associatedData: associatedDataOf(context) };
  return openAead(CIPHER, inputs, record.subarray(HEADER_BYTES));
}

function associatedDataOf(context: string): Buffer {
  return Buffer.concat([Buffer.of(VERSION), Buffer.from(context)]);
}
