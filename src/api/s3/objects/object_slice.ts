/**
 * Selects the bytes that a read returns: the whole object, a range or one multipart upload part.
 */

import { invalidRequest, S3Error } from "../../../base/errors.ts";
import type { IncomingRequest } from "../../../base/http/incoming_request.ts";
import type {
  ByteRange,
  Checksum,
  KeyAddress,
  ObjectInfo,
  ObjectPart,
  ObjectStore,
} from "../../../store/object_store.ts";
import { isRangeFresh } from "./conditions.ts";
import { parseRange, rangeLength } from "./ranges.ts";
import { findPartNumber } from "../uploads/upload_target.ts";

/** The range or part that a read requests, before it is resolved against the object. */
export type SliceRequest =
  | {
    readonly kind: "bytes";
    readonly range: string | undefined;
    readonly ifRange: string | undefined;
  }
  | {
    readonly kind: "part";
    readonly number: number;
    readonly parts: readonly ObjectPart[] | undefined;
  };

/** The selected bytes of an object, with the metadata that applies to them. */
export interface Slice {
  /** The byte range, or undefined for the whole object. */
  readonly range: ByteRange | undefined;
  /**
   * The checksum of these bytes. It exists only for the whole object, or for one part of an object
   * with a composite checksum.
   */
  readonly checksum: Checksum | undefined;
  /** The object's number of parts, if a part of a multipart object was requested. */
  readonly partCount: number | undefined;
}

/**
 * Parses the Range header or `partNumber`. Throws InvalidArgument, InvalidRequest and the errors of
 * `findParts`.
 */
export async function readSliceRequest(
  request: IncomingRequest,
  target: KeyAddress,
  store: ObjectStore,
): Promise<SliceRequest> {
  const { headers } = request;
  const range = headers.get("range");
  const number = request.query.length === 0 ? undefined : findPartNumber(request);
  if (number === undefined) return { kind: "bytes", range, ifRange: headers.get("if-range") };
  if (range !== undefined) {
    throw invalidRequest("Cannot specify both Range header and partNumber query parameter.");
  }
  return { kind: "part", number, parts: await store.findParts(target) };
}

/** Resolves a range or part. Throws InvalidRange, InvalidPartNumber or ServiceUnavailable. */
export function sliceObject(info: ObjectInfo, wanted: SliceRequest): Slice {
  if (wanted.kind === "part") return slicePart(info, wanted.number, wanted.parts);
  const isWhole = wanted.range === undefined || !isRangeFresh(wanted.ifRange, info);
  const range = isWhole ? undefined : parseRange(wanted.range, info.size);
  const coversAll = range === undefined || rangeLength(range) === info.size;
  const checksum = coversAll ? info.meta.checksum : undefined;
  return { range, checksum, partCount: undefined };
}

/**
 * Selects a part by its 1-based position in the object, regardless of the number that it was
 * uploaded with. An object that is not multipart counts as a single part.
 */
function slicePart(
  info: ObjectInfo,
  number: number,
  parts: readonly ObjectPart[] | undefined,
): Slice {
  checkSameVersion(info, parts);
  const sizes = parts?.map((part) => part.size) ?? [info.size];
  const size = sizes[number - 1];
  if (size === undefined) {
    throw new S3Error("InvalidPartNumber", {
      details: { PartNumberRequested: String(number), ActualPartCount: String(sizes.length) },
    });
  }
  const start = sumOf(sizes.slice(0, number - 1));
  return {
    range: size === 0 ? undefined : { start, end: start + size - 1 },
    checksum: partChecksum(info, parts?.[number - 1]),
    partCount: parts?.length,
  };
}

/**
 * Throws ServiceUnavailable if the parts do not match the object. They are fetched separately, so
 * the object may have been replaced between the two lookups.
 */
function checkSameVersion(info: ObjectInfo, parts: readonly ObjectPart[] | undefined): void {
  const size = parts === undefined ? info.size : sumOf(parts.map((part) => part.size));
  if (parts?.length === info.partCount && size === info.size) return;
  throw new S3Error("ServiceUnavailable", {
    message: "The object was replaced while it was read. Please try again.",
  });
}

/**
 * Returns a part's checksum as S3 does. With a composite checksum, this is the part's own checksum.
 * Otherwise only a single-part object has one, which is the object's checksum.
 */
function partChecksum(info: ObjectInfo, part: ObjectPart | undefined): Checksum | undefined {
  const whole = info.meta.checksum;
  if (whole?.type !== "COMPOSITE") return (info.partCount ?? 1) === 1 ? whole : undefined;
  return part?.checksum === undefined ? undefined : { ...whole, value: part.checksum };
}

function sumOf(sizes: readonly number[]): number {
  return sizes.reduce((sum, size) => sum + size, 0);
}
