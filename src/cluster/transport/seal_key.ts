/**
 * Encrypts and authenticates the traffic between nodes. The cipher is ChaCha20-Poly1305, because it
 * is fast with and without OpenSSL, and on processors without AES instructions.
 */

import { openAead, sealAead } from "../../base/aead.ts";

type Bytes = Uint8Array<ArrayBuffer>;

const CIPHER = "chacha20-poly1305";
const NONCE_BYTES = 12;
const NO_DATA = new Uint8Array();

/**
 * A key for one sequence of sealed units, such as the pieces in one direction of a link. The nonce
 * is a unit's position, so the units open only in the order in which they were sealed. The sender
 * and the receiver each have an instance, and the key bytes MUST seal no other sequence.
 */
export class SealKey {
  readonly #key: Bytes;
  readonly #nonce = new Uint8Array(NONCE_BYTES);
  readonly #position = new DataView(this.#nonce.buffer);
  #count = 0n;

  constructor(key: Uint8Array) {
    this.#key = new Uint8Array(key);
  }

  /** Returns the next unit's ciphertext and tag, in `sealed` if given. That may begin at `plain`. */
  seal(plain: Bytes, sealed?: Bytes): Bytes {
    return sealAead(CIPHER, this.#next(), plain, sealed);
  }

  /** Returns the plaintext of the next unit, or undefined unless the unit is authentic. */
  open(sealed: Bytes): Bytes | undefined {
    return openAead(CIPHER, this.#next(), sealed);
  }

  #next(): Record<"key" | "nonce" | "associatedData", Bytes> {
    this.#position.setBigUint64(0, ++this.#count);
    return { key: this.#key, nonce: this.#nonce, associatedData: NO_DATA };
  }
}
