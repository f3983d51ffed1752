/** Parses the body checksum that a request sends in a header or announces as a trailer. */

import { invalidRequest } from "../../../base/errors.ts";
import {
  type ChecksumAlgorithm,
  findAlgorithm,
  findAlgorithmOfHeader,
  parseChecksumValue,
} from "../../../base/hashes/checksum.ts";
import { findQuery, type IncomingRequest } from "../../../base/http/incoming_request.ts";
import type { ChecksumValue } from "../../../store/object_store.ts";

export interface DeclaredChecksum {
  readonly algorithm: ChecksumAlgorithm;
  /** The base64 value, or undefined if it is sent in the trailer. */
  readonly value: string | undefined;
}

/**
 * Returns the checksum declared in the headers or for the trailer, if any. Throws InvalidRequest if
 * there are several, if the value is malformed, or if the algorithm differs from
 * `x-amz-sdk-checksum-algorithm`.
 */
export function findDeclaredChecksum(
  request: IncomingRequest,
  trailerNames: readonly string[],
): DeclaredChecksum | undefined {
  if (isCompleteMultipartUpload(request)) return undefined;
  const declared = [...checksumsOfHeaders(request.headers), ...trailerNames.map(checksumOfTrailer)];
  const checksum = atMostOneChecksum(declared);
  if (checksum !== undefined) checkAnnouncedAlgorithm(request, checksum.algorithm);
  return checksum;
}

/** Returns the only checksum in the list, if any. Throws InvalidRequest if there are several. */
export function atMostOneChecksum<T>(checksums: readonly T[]): T | undefined {
  if (checksums.length <= 1) return checksums[0];
  throw invalidRequest(
    "Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.",
  );
}

/**
 * Detects CompleteMultipartUpload, whose checksum headers describe the assembled object and not the
 * XML request body.
 */
function isCompleteMultipartUpload(request: IncomingRequest): boolean {
  return request.method === "POST" && findQuery(request, "uploadId") !== undefined;
}

/**
 * Parses the checksums in headers, or in form fields with the same names. Like S3, this ignores
 * checksums that an SDK moved into the query of a presigned URL, because they were computed over an
 * empty body. Throws InvalidRequest.
 */
export function checksumsOfHeaders(headers: ReadonlyMap<string, string>): ChecksumValue[] {
  const found: ChecksumValue[] = [];
  for (const [name, value] of headers) {
    if (!name.startsWith("x-amz-checksum-") || CHECKSUM_OPTION_HEADERS.has(name)) continue;
    const algorithm = findAlgorithmOfHeader(name);
    if (algorithm === undefined) {
      throw invalidRequest(`The algorithm type you specified in ${name} header is invalid.`);
    }
    found.push({ algorithm, value: parseChecksumValue(algorithm, value) });
  }
  return found;
}

const CHECKSUM_OPTION_HEADERS: ReadonlySet<string> = new Set([
  "x-amz-checksum-algorithm",
  "x-amz-checksum-mode",
  "x-amz-checksum-type",
]);

function checksumOfTrailer(name: string): DeclaredChecksum {
  const algorithm = findAlgorithmOfHeader(name);
  if (algorithm === undefined) throw new RangeError(`${name} is not a checksum header`);
  return { algorithm, value: undefined };
}

function checkAnnouncedAlgorithm(request: IncomingRequest, algorithm: ChecksumAlgorithm): void {
  const announced = request.headers.get("x-amz-sdk-checksum-algorithm");
  if (announced === undefined || findAlgorithm(announced) === algorithm) return;
  throw invalidRequest("Value for x-amz-sdk-checksum-algorithm header is invalid.");
}
