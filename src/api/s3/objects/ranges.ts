/**
 * Pure functions that resolve the Range and `x-amz-copy-source-range` headers against an object's
 * size.
 */

import { invalidArgument, invalidRequest, S3Error } from "../../../base/errors.ts";
import type { ByteRange } from "../../../store/object_store.ts";

export const COPY_RANGE_HEADER = "x-amz-copy-source-range";
const SINGLE_RANGE = /^bytes=(\d*)-(\d*)$/i;
const COPY_RANGE = /^bytes=(\d+)-(\d+)$/;

/**
 * Resolves a Range header, clamping its end to the object's size. Returns undefined, meaning the
 * whole object, for a malformed header, a unit other than bytes, or multiple ranges. S3 does the
 * same, and RFC 9110 §14.2 allows it. Throws InvalidRange if a well-formed range contains no byte
 * of the object.
 */
export function parseRange(header: string, size: number): ByteRange | undefined {
  const match = SINGLE_RANGE.exec(header.trim());
  if (match === null) return undefined;
  const [, first = "", last = ""] = match;
  if (first === "") return last === "" ? undefined : suffixRange(Number(last), size);
  const start = Number(first);
  const end = last === "" ? Infinity : Number(last);
  if (end < start) return undefined;
  if (start >= size) throw unsatisfiable(size);
  return { start, end: Math.min(end, size - 1) };
}

/** Formats a Content-Range value: `bytes start-end/size`. */
export function contentRange(range: ByteRange, size: number): string {
  return `bytes ${range.start}-${range.end}/${size}`;
}

/** Returns the number of bytes in the range, whose end is inclusive. */
export function rangeLength(range: ByteRange): number {
  return range.end - range.start + 1;
}

/**
 * Parses `x-amz-copy-source-range`. Unlike Range, it must have the form `bytes=first-last` and lie
 * within the source. Otherwise this throws InvalidArgument, as S3 does.
 */
export function parseCopyRange(header: string, size: number): ByteRange {
  const match = COPY_RANGE.exec(header);
  const start = Number(match?.[1]);
  const end = Number(match?.[2]);
  if (match === null || start > end) {
    throw invalidArgument(
      `The ${COPY_RANGE_HEADER} value must be of the form bytes=first-last where first and last are the zero-based offsets of the first and last bytes to copy`,
      COPY_RANGE_HEADER,
      header,
    );
  }
  if (end < size) return { start, end };
  const message = `Range specified is not valid for source object of size: ${size}`;
  throw invalidArgument(message, COPY_RANGE_HEADER, header);
}

/** Throws InvalidRequest if the copy exceeds the size limit of a single request. */
export function checkCopySize(sizeBytes: number, bytesMax: number): void {
  if (sizeBytes <= bytesMax) return;
  throw invalidRequest(
    `The specified copy source is larger than the maximum allowable size for a copy source: ${bytesMax}`,
  );
}

/** Returns the range of the last `length` bytes, or undefined (the whole) for an empty object. */
function suffixRange(length: number, size: number): ByteRange | undefined {
  if (length === 0) throw unsatisfiable(size);
  if (size === 0) return undefined;
  return { start: Math.max(0, size - length), end: size - 1 };
}

function unsatisfiable(size: number): S3Error {
  return new S3Error("InvalidRange", {
    details: { ActualObjectSize: String(size) },
    headers: { "content-range": `bytes */${size}` },
  });
}
