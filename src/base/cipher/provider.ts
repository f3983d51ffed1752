/** The contract of the two implementations of the ciphers. */

type Bytes = Uint8Array<ArrayBuffer>;

export type Cipher = "aes-256-gcm" | "chacha20-poly1305";
export type AeadInputs = Readonly<Record<"key" | "nonce" | "associatedData", Uint8Array>>;

export const TAG_BYTES = 16;
const KEY_BYTES = 32;
const NONCE_BYTES = 12;

export interface Provider {
  /** The implementation's name, for `zs3 doctor`. */
  readonly name: string;
  /** The reason why this is not the fast provider. */
  readonly obstacle?: string;
  /**
   * Fills `sealed`, which may begin at the same address as `plain`, with the ciphertext and its tag.
   * Throws RangeError for any wrong length.
   */
  seal(cipher: Cipher, inputs: AeadInputs, plain: Uint8Array, sealed: Uint8Array): void;
  /** Returns the plaintext in a buffer of its own, or undefined unless it is authentic. */
  open(cipher: Cipher, inputs: AeadInputs, sealed: Uint8Array): Bytes | undefined;
  /**
   * Acts like `seal` with AES-256-GCM, but may use another thread. The arguments must not change
   * until the promise settles, and the key must never change.
   */
  sealBulk(inputs: AeadInputs, plain: Uint8Array): Bytes | Promise<Bytes>;
  /** Acts like `open` with AES-256-GCM, under the conditions of `sealBulk`. */
  openBulk(inputs: AeadInputs, sealed: Uint8Array): Bytes | undefined | Promise<Bytes | undefined>;
}

/** Throws RangeError unless the key, the nonce and the output have the lengths for `plain`. */
export function requireSealable(inputs: AeadInputs, plain: Uint8Array, sealedBytes: number): void {
  if (isOpenable(inputs, sealedBytes) && sealedBytes === plain.length + TAG_BYTES) return;
  throw new RangeError("a key, nonce or output of the cipher has the wrong length");
}

/** Returns whether the lengths are valid. A stored nonce or ciphertext may be truncated. */
export function isOpenable({ key, nonce }: AeadInputs, sealedBytes: number): boolean {
  return key.length === KEY_BYTES && nonce.length === NONCE_BYTES && sealedBytes >= TAG_BYTES;
}
