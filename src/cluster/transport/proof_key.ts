/**
 * A secret key for computing MACs, which this code calls proofs. The key bytes are private, so they
 * cannot be printed or logged.
 */

import type { Buffer } from "node:buffer";
import { createHash, createHmac } from "node:crypto";
import { isSameString } from "../../base/hashes/constant_time.ts";
import { HMAC_BLOCK_BYTES, type HmacPads, hmacPads } from "../../base/hashes/hmac_pads.ts";

/** The domain separation label. A MAC for one purpose is invalid for any other. */
export type ProofPurpose =
  | "hello"
  | "welcome"
  | "call"
  | "reply"
  | "token"
  | "link"
  | "linkKey"
  | "fingerprint"
  | "port"
  | "beacon";

// This label changes with the authenticated format, so that incompatible nodes fail authentication
// instead of misreading each other.
const PROTOCOL = "zs3 peer 2";

export class ProofKey {
  readonly #key: Uint8Array;
  readonly #pads: HmacPads;

  /** The key must be 32 unpredictable bytes. */
  constructor(key: Uint8Array) {
    if (key.length !== 32) throw new RangeError("a proof key has 32 bytes");
    this.#key = new Uint8Array(key);
    this.#pads = hmacPads(key);
  }

  /**
   * Returns the hex HMAC-SHA256 of the purpose and the facts. JSON makes their encoding
   * unambiguous.
   */
  prove(purpose: ProofPurpose, facts: readonly string[]): string {
    return this.#prove(purpose, facts).toString("hex");
  }

  /** Verifies a MAC in constant time. */
  isProof(proof: string, purpose: ProofPurpose, facts: readonly string[]): boolean {
    return isSameString(this.prove(purpose, facts), proof);
  }

  /** Derives a subkey from this key and the facts. */
  derive(purpose: ProofPurpose, facts: readonly string[]): ProofKey {
    return new ProofKey(this.#prove(purpose, facts));
  }

  /**
   * Returns the HMAC-SHA256 of a fixed-length `head` followed by `bytes`. There is no domain
   * separation, so the key must be used for nothing else. This takes 11 µs, and `createHmac` 17 µs.
   */
  stamp(head: Uint8Array, bytes: Uint8Array): Uint8Array {
    const { inner, outer } = this.#pads;
    const hash = createHash("sha256").update(inner).update(head).update(bytes).digest();
    outer.set(hash, HMAC_BLOCK_BYTES);
    return createHash("sha256").update(outer).digest();
  }

  #prove(purpose: ProofPurpose, facts: readonly string[]): Buffer {
    return createHmac("sha256", this.#key)
      .update(JSON.stringify([PROTOCOL, purpose, ...facts]))
      .digest();
  }
}
