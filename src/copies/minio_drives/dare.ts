/**
 * Decrypts DARE 2.0, the format of MinIO's encrypted objects and sealed keys:
 * https://github.com/minio/sio/blob/master/DARE.md
 *
 * A stream is a sequence of packages. Each has a 16-byte header, up to 64 KiB of ciphertext and a
 * 16-byte tag. The header holds the version, the cipher, the length minus one, and the nonce.
 */

import { createHmac } from "node:crypto";
import { concat } from "@std/bytes/concat";
import { type Cipher, openAead } from "../../base/aead.ts";

const VERSION = 0x20;
const CIPHERS: readonly Cipher[] = ["aes-256-gcm", "chacha20-poly1305"];
const HEADER_BYTES = 16;
const NONCE_AT = 4;
const TAG_BYTES = 16;
const OVERHEAD_BYTES = HEADER_BYTES + TAG_BYTES;
const PACKAGE_BYTES = 65_536 + OVERHEAD_BYTES;

/** Returns the plaintext size of a stream. */
export function decryptedSize(storedSize: number): number {
  return storedSize - OVERHEAD_BYTES * Math.ceil(storedSize / PACKAGE_BYTES);
}

/** Decrypts a short stream. Throws if the key is wrong or the stream is damaged. */
export function decryptDare(stream: Uint8Array, key: Uint8Array): Uint8Array {
  const length = Math.ceil(stream.length / PACKAGE_BYTES);
  return concat(Array.from({ length }, (_, sequence) => {
    const start = sequence * PACKAGE_BYTES;
    return openPackage(stream.subarray(start, start + PACKAGE_BYTES), key, sequence);
  }));
}

/**
 * Yields the plaintext of a part. Each part of a multipart upload has its own key, which is derived
 * from `partNumber`. The caller detects truncation by the size.
 */
export async function* decryptPart(
  stored: AsyncIterable<Uint8Array>,
  objectKey: Uint8Array,
  partNumber: number | undefined,
): AsyncGenerator<Uint8Array> {
  const number = new Uint8Array(4);
  new DataView(number.buffer).setUint32(0, partNumber ?? 0, true);
  const key = partNumber === undefined ? objectKey : hmac(objectKey, number);
  let rest = new Uint8Array();
  let sequence = 0;
  for await (const block of stored) {
    rest = concat([rest, block]);
    for (; rest.length >= PACKAGE_BYTES; rest = rest.subarray(PACKAGE_BYTES)) {
      yield openPackage(rest.subarray(0, PACKAGE_BYTES), key, sequence++);
    }
  }
  if (rest.length > 0) yield openPackage(rest, key, sequence);
}

/** Returns the HMAC-SHA-256 of the concatenated inputs, with which MinIO derives all its keys. */
export function hmac(key: Uint8Array, ...inputs: readonly (Uint8Array | string)[]): Uint8Array {
  return inputs.reduce((mac, input) => mac.update(input), createHmac("sha256", key)).digest();
}

function openPackage(bytes: Uint8Array, key: Uint8Array, sequence: number): Uint8Array {
  const cipher = CIPHERS[bytes[1] ?? -1];
  if (bytes[0] !== VERSION || cipher === undefined || bytes.length <= OVERHEAD_BYTES) {
    throw new Error("its encrypted content is corrupt or has an unknown format");
  }
  const nonce = Uint8Array.from(bytes.subarray(NONCE_AT, HEADER_BYTES));
  const view = new DataView(nonce.buffer);
  view.setUint32(8, view.getUint32(8, true) ^ sequence, true);
  const associatedData = bytes.subarray(0, NONCE_AT);
  const plain = openAead(cipher, { key, nonce, associatedData }, bytes.subarray(HEADER_BYTES));
  if (plain === undefined) throw new Error("its encrypted content is corrupt");
  return plain;
}
