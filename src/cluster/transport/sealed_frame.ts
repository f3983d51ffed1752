/**
 * Seals the frame of a single request or response. Each one has its own key, which is derived from
 * the cluster key and the MAC of its header. That header holds a random salt instead of the digest,
 * because the tags verify the body. Without the salt, the two replies to a replayed call would
 * share a key.
 *
 * The head and the body of a split frame are sealed as two units, so that a block is not copied
 * behind its JSON first.
 */

import { TAG_BYTES } from "../../base/aead.ts";
import type { Random } from "../../base/async/clock.ts";
import { FRAME_BYTES_MAX, PEER_BODY_BYTES_MAX } from "./frame.ts";
import type { ProofKey, ProofPurpose } from "./proof_key.ts";
import { freeIfLong } from "./receive.ts";
import { type Signature, type SignedHead, signHead, verifyBody } from "./signature.ts";
import type { Message } from "./transport.ts";

type Bytes = Uint8Array<ArrayBuffer>;

/** A frame as it is transmitted: `head`, followed by `body` if the frame is split. */
export interface Wire {
  readonly head: Bytes;
  readonly body?: Bytes | undefined;
}

/** A verified frame. If `body` is present, `bytes` has only the frame's JSON. */
export interface OpenedFrame extends Pick<Message, "body" | "bodyHash"> {
  readonly bytes: Bytes;
}

export const SEALED_FRAME_BYTES_MAX = FRAME_BYTES_MAX + 2 * TAG_BYTES;

const SALT_BYTES = 16;
/** The field that replaces the digest: the salt, and the length of the first unit. */
const SEAL_FIELD = /^sealed:[0-9a-f]+:(\d+)$/;

/** Works like `sign`, and also returns the sealed bytes, which the caller owns. */
export function sealFrame(
  { key, random }: { readonly key: ProofKey; readonly random: Random },
  purpose: ProofPurpose,
  context: readonly string[],
  words: readonly string[],
  { head, body }: Wire,
): SignedHead & Wire {
  const headBytes = head.length + TAG_BYTES;
  const wireBytes = headBytes + (body === undefined ? 0 : body.length + TAG_BYTES);
  const field = `sealed:${random.bytes(SALT_BYTES).toHex()}:${headBytes}`;
  const signed = signHead(key, purpose, context, words, wireBytes, field);
  const sealKey = key.deriveSealKey("frameKey", [signed.proof]);
  return { ...signed, head: sealKey.seal(head), body: body && sealKey.seal(body) };
}

export function isSealed({ bodyCheck }: Signature): boolean {
  return SEAL_FIELD.test(bodyCheck);
}

/**
 * Verifies a received body against its header, and decrypts it if it is sealed. Returns undefined
 * unless it is authentic. The caller must not use `wire` afterwards.
 */
export function openFrame(
  key: ProofKey,
  signature: Signature,
  wire: Bytes,
): OpenedFrame | undefined {
  const [, length] = SEAL_FIELD.exec(signature.bodyCheck) ?? [];
  if (length === undefined) {
    const verified = verifyBody(wire, signature);
    return verified && { bytes: wire, ...verified };
  }
  const firstBytes = Number(length);
  const secondBytes = wire.length - firstBytes;
  if (secondBytes < 0 || secondBytes > PEER_BODY_BYTES_MAX + TAG_BYTES) return undefined;
  const sealKey = key.deriveSealKey("frameKey", [signature.proof]);
  try {
    const bytes = sealKey.open(wire.subarray(0, firstBytes));
    if (bytes === undefined || secondBytes === 0) return bytes && { bytes };
    const body = sealKey.open(wire.subarray(firstBytes));
    return body && { bytes, body };
  } finally {
    freeIfLong(wire);
  }
}
