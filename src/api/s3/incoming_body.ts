/** Wraps request bodies for the store with a size limit and a streaming checksum. */

import { checkMd5, type Payload } from "../auth/body/payload.ts";
import { openDigest } from "../../base/hashes/checksum.ts";
import { S3Error } from "../../base/errors.ts";
import type {
  Body,
  BodyDigest,
  ChecksumAlgorithm,
  ChecksumValue,
  ObjectMeta,
  PutRequest,
} from "../../store/object_store.ts";
import { digested } from "../../store/rules/copy_plan.ts";
import { DEFAULT_ALGORITHM } from "../protocol/checksums.ts";
import { isTolerant, type ToleranceContext } from "../protocol/tolerance.ts";

/** A request body and its integrity check. */
export interface IncomingBody {
  readonly body: Body;
  /**
   * Called from `finalize` after the body ends. Throws BadDigest if Content-MD5 does not match, and
   * otherwise returns the client's checksum or the computed one.
   */
  readonly check: (digest: BodyDigest) => ChecksumValue;
}

/**
 * Opens the payload as a body of at most `bytesMax` bytes. If the client sent no checksum, one is
 * computed with `algorithm`. Throws MissingContentLength. EntityTooLarge is thrown immediately if
 * the length is declared, and otherwise while the body is read.
 */
export function openIncomingBody(
  { payload, services }: { readonly payload: Payload; readonly services: ToleranceContext },
  bytesMax: number,
  algorithm: ChecksumAlgorithm,
): IncomingBody {
  // A request without a length has an empty body (RFC 9112 §6.3).
  if (!payload.present && !isTolerant(services)) throw new S3Error("MissingContentLength");
  if (payload.length !== undefined && payload.length > bytesMax) {
    throw tooLarge(payload.length, bytesMax);
  }
  const body = payload.length === undefined ? limitBody(payload.body, bytesMax) : payload.body;
  payload.wantChecksum(algorithm);
  return {
    body,
    check: ({ md5 }) => {
      checkMd5(payload.contentMd5, md5);
      // A fully read payload always has a sent or a computed checksum.
      const checksum = payload.checksum();
      if (checksum === undefined) throw new Error("the payload ended without its checksum");
      return checksum;
    },
  };
}

/** Wraps a body so that its checksum is computed as it is read. Call `checksum` after its end. */
export function computeChecksum(body: Body, algorithm: ChecksumAlgorithm) {
  const digest = openDigest(algorithm);
  const checksum = (): ChecksumValue => ({ algorithm, value: digest.base64() });
  return { body: digested(body, digest), checksum };
}

/** Returns the fields of a write that stores `file` with `meta` and with the default checksum. */
export function withDefaultChecksum(
  file: Body,
  meta: Omit<ObjectMeta, "checksum">,
): Pick<PutRequest, "body" | "finalize"> {
  const { body, checksum } = computeChecksum(file, DEFAULT_ALGORITHM);
  return { body, finalize: () => ({ ...meta, checksum: { ...checksum(), type: "FULL_OBJECT" } }) };
}

/** Yields the body's chunks, but throws EntityTooLarge at the chunk that exceeds `bytesMax`. */
export function limitBody(body: Body, bytesMax: number): Body {
  let bytes = 0;
  return digested(body, {
    update(chunk) {
      bytes += chunk.length;
      if (bytes > bytesMax) throw tooLarge(bytes, bytesMax);
    },
  });
}

/** Returns EntityTooLarge. `bytes` is the declared size, or the size received so far. */
function tooLarge(bytes: number, bytesMax: number): S3Error {
  return new S3Error("EntityTooLarge", {
    details: { ProposedSize: String(bytes), MaxSizeAllowed: String(bytesMax) },
  });
}
