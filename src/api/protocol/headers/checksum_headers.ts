/**
 * The headers that select a checksum algorithm and type. Headers that carry a checksum value are
 * parsed together with the payload.
 */

import { CHECKSUM_ALGORITHMS, findAlgorithm } from "../../../base/hashes/checksum.ts";
import { S3Error } from "../../../base/errors.ts";
import type { Checksum, ChecksumAlgorithm } from "../../../store/object_store.ts";

type Headers = ReadonlyMap<string, string>;

export const ALGORITHM_HEADER = "x-amz-checksum-algorithm";
export const TYPE_HEADER = "x-amz-checksum-type";

/** The algorithm that S3 uses when the client specifies none. */
export const DEFAULT_ALGORITHM: ChecksumAlgorithm = "CRC64NVME";

/**
 * Parses the algorithm header, ignoring case. Returns undefined if it is absent. Throws
 * InvalidRequest for an unknown algorithm.
 */
export function findChecksumAlgorithm(headers: Headers): ChecksumAlgorithm | undefined {
  const text = headers.get(ALGORITHM_HEADER);
  if (text === undefined) return undefined;
  const algorithm = findAlgorithm(text);
  if (algorithm !== undefined) return algorithm;
  throw badChecksum(
    `Checksum algorithm provided is unsupported. Please try again with any of the valid types: [${
      CHECKSUM_ALGORITHMS.join(", ")
    }]`,
  );
}

/**
 * Parses the type header, ignoring case. Returns undefined if it is absent. Throws InvalidRequest.
 */
export function findChecksumType(headers: Headers): Checksum["type"] | undefined {
  const type = headers.get(TYPE_HEADER)?.toUpperCase();
  if (type === undefined || type === "COMPOSITE" || type === "FULL_OBJECT") return type;
  throw badChecksum(`Value for ${TYPE_HEADER} header is invalid.`);
}

export function badChecksum(message: string): S3Error {
  return new S3Error("InvalidRequest", { message });
}
