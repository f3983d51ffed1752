/** Parses `x-amz-content-sha256`, which declares the framing of a body and how it is verified. */

import { S3Error } from "../../../base/errors.ts";
import { invalidArgument } from "../../protocol/invalid_argument.ts";

export type PayloadMode =
  /** An unframed body. `sha256` is its declared hash, if any, as 64 lowercase hex digits. */
  | { readonly kind: "plain"; readonly sha256: string | undefined }
  /** A body with `aws-chunked` framing. Chunk signatures and the trailer are both optional. */
  | { readonly kind: "chunked"; readonly isSigned: boolean; readonly hasTrailer: boolean };

const UNSIGNED: PayloadMode = { kind: "plain", sha256: undefined };

const NAMED_MODES: ReadonlyMap<string, PayloadMode> = new Map<string, PayloadMode>([
  ["UNSIGNED-PAYLOAD", UNSIGNED],
  ["STREAMING-AWS4-HMAC-SHA256-PAYLOAD", { kind: "chunked", isSigned: true, hasTrailer: false }],
  [
    "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER",
    { kind: "chunked", isSigned: true, hasTrailer: true },
  ],
  ["STREAMING-UNSIGNED-PAYLOAD-TRAILER", { kind: "chunked", isSigned: false, hasTrailer: true }],
]);

/** The mode of anonymous clients that use `aws-chunked` without `x-amz-content-sha256`. */
export const UNSIGNED_CHUNKS: PayloadMode = { kind: "chunked", isSigned: false, hasTrailer: true };

/**
 * Parses the header. Throws NotImplemented for ECDSA signatures, and InvalidArgument for a value
 * that is neither a known mode nor a SHA-256.
 */
export function parsePayloadMode(contentSha256: string | undefined): PayloadMode {
  if (contentSha256 === undefined) return UNSIGNED;
  if (/^[0-9a-fA-F]{64}$/.test(contentSha256)) {
    return { kind: "plain", sha256: contentSha256.toLowerCase() };
  }
  const mode = NAMED_MODES.get(contentSha256);
  if (mode !== undefined) return mode;
  if (contentSha256.startsWith("STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD")) {
    throw new S3Error("NotImplemented", {
      message: "Chunks signed with Signature Version 4A (ECDSA) are not implemented.",
    });
  }
  throw invalidArgument(
    `x-amz-content-sha256 must be ${[...NAMED_MODES.keys()].join(", ")} or a valid sha256 value.`,
    "x-amz-content-sha256",
    contentSha256,
  );
}
