/**
 * A secret key for computing MACs, which this code calls proofs, and for deriving other keys. The
 * key bytes are private, so they cannot be printed or logged.
 */

import type { Buffer } from "node:buffer";
import { createHmac } from "node:crypto";
import { isSameString } from "../../base/hashes/constant_time.ts";
import { SealKey } from "./seal_key.ts";

/** The domain separation label. A MAC for one purpose is invalid for any other. */
export type ProofPurpose =
  | "hello"
  | "welcome"
  | "call"
  | "reply"
  | "token"
  | "link"
  | "linkKey"
  | "frameKey"
  | "fingerprint"
  | "port"
  | "beacon";

// This label changes with the authenticated format, so that incompatible nodes fail authentication
// instead of misreading each other.
const PROTOCOL = "zs3 peer 2";

export class ProofKey {
  readonly #key: Uint8Array;

  /** The key must be 32 unpredictable bytes. */
  constructor(key: Uint8Array) {
    if (key.length !== 32) throw new RangeError("a proof key has 32 bytes");
    this.#key = new Uint8Array(key);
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

  /** Derives an encryption key. The facts must be unique to the sequence that it seals. */
  deriveSealKey(purpose: "linkKey" | "frameKey", facts: readonly string[]): SealKey {
    return new SealKey(this.#prove(purpose, facts));
  }

  #prove(purpose: ProofPurpose, facts: readonly string[]): Buffer {
    return createHmac("sha256", this.#key)
      .update(JSON.stringify([PROTOCOL, purpose, ...facts]))
      .digest();
  }
}
