/**
 * The authentication header of a peer request or response. It holds space-separated fields, the
 * length of the body, a field that verifies the body, and a MAC over all of them. It is verified
 * before the body is read, so an unauthenticated client cannot make a node buffer data.
 */

import { createHash } from "node:crypto";
import { blake3Hex } from "../../base/hashes/blake3.ts";
import { bodyStart, type SplitFrame } from "./frame.ts";
import type { ProofKey, ProofPurpose } from "./proof_key.ts";
import { PEER_READ_WHOLE_BYTES_MAX } from "./receive.ts";

export const PEER_HEAD_CHARS_MAX = 2048; // the value of SIGNATURE_HEADER

/** The name of the HTTP header that carries the signature. */
export const SIGNATURE_HEADER = "x-zs3-peer";

export interface Signature {
  /** The fields, which are non-empty and contain no spaces. */
  readonly words: readonly string[];
  readonly bodyBytes: number;
  /** The digest of a clear body, or the salt of a sealed one (sealed_frame.ts). */
  readonly bodyCheck: string;
  /** The MAC, which also identifies the request that a response is bound to. */
  readonly proof: string;
}

export interface SignedHead {
  /** The value of the header. */
  readonly text: string;
  readonly proof: string;
}

const BODY_BYTES = /^(?:0|[1-9]\d{0,9})$/;

/**
 * Returns the header for a body that is not sealed. `context` is authenticated but not transmitted,
 * because both sides know it.
 */
export function sign(
  key: ProofKey,
  purpose: ProofPurpose,
  context: readonly string[],
  words: readonly string[],
  body: Uint8Array | SplitFrame,
): SignedHead {
  const [length, digest] = body instanceof Uint8Array
    ? [body.length, digestOf(body).digest]
    : [body.head.length + body.body.length, digestOfLong(body.head, body.bodyHash)];
  return signHead(key, purpose, context, words, length, digest);
}

export function signHead(
  key: ProofKey,
  purpose: ProofPurpose,
  context: readonly string[],
  words: readonly string[],
  bodyBytes: number,
  bodyCheck: string,
): SignedHead {
  const signed = [...words, String(bodyBytes), bodyCheck];
  const proof = key.prove(purpose, [...context, ...signed]);
  return { text: [...signed, proof].join(" "), proof };
}

/**
 * Parses a header value. Returns undefined unless its MAC is valid for this purpose and context.
 */
export function findSignature(
  key: ProofKey,
  purpose: ProofPurpose,
  context: readonly string[],
  text: string | null,
): Signature | undefined {
  if (text === null || text.length > PEER_HEAD_CHARS_MAX) return undefined;
  const signed = text.split(" ");
  const proof = signed.pop() ?? "";
  if (!key.isProof(proof, purpose, [...context, ...signed])) return undefined;
  const [bodyBytes, bodyCheck] = signed.splice(-2);
  if (bodyBytes === undefined || bodyCheck === undefined) return undefined;
  if (!BODY_BYTES.test(bodyBytes)) return undefined;
  return { words: signed, bodyBytes: Number(bodyBytes), bodyCheck, proof };
}

/**
 * Verifies a clear body against its digest, and returns undefined on a mismatch. For a long frame,
 * the result includes the BLAKE3 hash of the frame's body.
 */
export function verifyBody(
  body: Uint8Array,
  { bodyBytes, bodyCheck }: Signature,
): { readonly bodyHash: string | undefined } | undefined {
  if (body.length !== bodyBytes) return undefined;
  const { digest, bodyHash } = digestOf(body);
  return digest === bodyCheck ? { bodyHash } : undefined;
}

/**
 * Returns the hex SHA-256 of the bytes. For a long frame, the digest covers the JSON and the BLAKE3
 * hash of the body instead. That hash is the block's address, which the sender already knows and
 * the receiver must compute anyway.
 */
function digestOf(
  bytes: Uint8Array,
): { readonly digest: string; readonly bodyHash: string | undefined } {
  const start = bodyStart(bytes);
  if (bytes.length <= PEER_READ_WHOLE_BYTES_MAX || start >= bytes.length) {
    return { digest: createHash("sha256").update(bytes).digest("hex"), bodyHash: undefined };
  }
  const bodyHash = blake3Hex(bytes.subarray(start));
  return { digest: digestOfLong(bytes.subarray(0, start), bodyHash), bodyHash };
}

function digestOfLong(head: Uint8Array, bodyHash: string): string {
  return createHash("sha256").update(head).update(bodyHash).digest("hex");
}
