/** Parses the headers of a write request into ObjectMeta. object_headers.ts does the reverse. */

import { accessKeyIdOf, type Caller } from "../../auth/keyring.ts";
import { invalidArgument, notImplemented, S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { ObjectMeta, Tags } from "../../../store/object_store.ts";
import { isMarkerEntry } from "../../../copies/remote/marker.ts";
import { findAcl } from "../../protocol/headers/acl_headers.ts";
import { checkHeaderText, isHeaderName } from "../../../base/http/header_text.ts";
import { isHoldOff, readLock } from "../../protocol/headers/lock_headers.ts";
import { parseTaggingHeader } from "../../protocol/headers/tags.ts";
import { decodeWord } from "../../../base/http/encoded_words.ts";
import type { HeaderMap } from "../../../base/http/incoming_request.ts";

export const USER_METADATA_PREFIX = "x-amz-meta-";
export const REDIRECT_HEADER = "x-amz-website-redirect-location";
export const WRITE_OFFSET_HEADER = "x-amz-write-offset-bytes";
const DEFAULT_CONTENT_TYPE = "binary/octet-stream";

/**
 * Headers that are stored and returned verbatim. Content-Encoding is handled separately, because
 * `aws-chunked` describes the request and not the object.
 */
const STORED_HEADERS = [
  "content-disposition",
  "content-language",
  "cache-control",
  "expires",
  REDIRECT_HEADER,
] as const;

/** Headers that request guarantees that zs3 does not provide. They are rejected, not ignored. */
const REFUSED: readonly (readonly [name: string, exceptValue?: string])[] = [
  ["x-amz-object-lock-event-hold", "OFF"],
  ["x-amz-object-lock-event-hold-duration-days"],
  ["x-amz-object-lock-event-hold-duration-years"],
  ["x-amz-bucket-namespace", "global"],
];

/**
 * Parses the metadata, except for the checksum. `contentEncoding` must exclude `aws-chunked`.
 * Throws MetadataTooLarge, InvalidArgument, InvalidRedirectLocation, InvalidStorageClass,
 * NotImplemented and the errors of `parseTaggingHeader` and `findAcl`.
 */
export function readObjectMeta(
  headers: HeaderMap,
  contentEncoding: string | undefined,
): Omit<ObjectMeta, "checksum"> {
  refuseUnsupported(headers);
  const lock = readLock(headers);
  return {
    headers: readStoredHeaders(headers, contentEncoding),
    user: readUserMetadata(headers),
    tags: readTags(headers),
    acl: findAcl(headers) ?? "private",
    ...(lock && { lock }),
    ...(isHoldOff(headers) && { isHoldOff: true }),
  };
}

/**
 * Records the caller as the object's prospective owner (see store/rules/object_owner.ts). This
 * applies only to the `user` role. All other callers write on behalf of the bucket's owner.
 */
export function writtenBy<Meta extends Omit<ObjectMeta, "checksum">>(
  caller: Caller,
  meta: Meta,
): Meta {
  const owner = caller.kind === "signed" && caller.role === "user"
    ? accessKeyIdOf(caller)
    : undefined;
  return owner === undefined ? meta : { ...meta, owner };
}

/** Returns the tags in `x-amz-tagging`, or an empty set if the header is absent. */
export function readTags(headers: HeaderMap): Tags {
  const header = headers.get("x-amz-tagging");
  return header === undefined ? {} : parseTaggingHeader(header);
}

/** Throws NotImplemented for the first header that requests an unsupported feature. */
export function refuseUnsupported(headers: HeaderMap): void {
  if (headers.has(WRITE_OFFSET_HEADER)) {
    throw notImplemented(
      `Only a PutObject of a single object can append with ${WRITE_OFFSET_HEADER}.`,
      { Header: WRITE_OFFSET_HEADER },
    );
  }
  for (const [name, exceptValue] of REFUSED) {
    const value = headers.get(name);
    if (value === undefined || value === exceptValue) continue;
    throw notImplemented(
      `The header ${name} asks for a feature that this server does not have. Omit it.`,
      { Header: name },
    );
  }
}

function readStoredHeaders(
  headers: HeaderMap,
  contentEncoding: string | undefined,
): Record<string, string> {
  const contentType = headers.get("content-type") || DEFAULT_CONTENT_TYPE;
  const stored: Record<string, string> = {
    "content-type": checkHeaderText("content-type", contentType),
  };
  if (contentEncoding !== undefined) {
    stored["content-encoding"] = checkHeaderText("content-encoding", contentEncoding);
  }
  for (const name of STORED_HEADERS) {
    const value = headers.get(name);
    if (value !== undefined && value !== "") stored[name] = checkHeaderText(name, value);
  }
  const storageClass = readStorageClass(headers);
  if (storageClass !== undefined) stored[STORAGE_CLASS_HEADER] = storageClass;
  const location = stored[REDIRECT_HEADER];
  if (location === undefined || /^(?:\/|https?:\/\/)/.test(location)) return stored;
  throw new S3Error("InvalidRedirectLocation");
}

/**
 * Parses user metadata. As in S3, its size is the total bytes of the values and unprefixed names.
 * The marker of a replica is not counted, so that every object can be replicated to zs3.
 */
function readUserMetadata(headers: HeaderMap): Readonly<Record<string, string>> {
  const entries: [string, string][] = [];
  let bytes = 0;
  for (const [header, value] of headers) {
    if (!header.startsWith(USER_METADATA_PREFIX)) continue;
    // A form or presigned URL can carry such a name, but GetObject could not return it.
    if (!isHeaderName(header)) {
      throw invalidArgument("A user metadata name must be a valid HTTP header name.", header);
    }
    const name = header.slice(USER_METADATA_PREFIX.length);
    const decoded = decodeWord(checkHeaderText(header, value));
    entries.push([name, decoded]);
    if (!isMarkerEntry(name, decoded)) bytes += name.length + decoded.length;
  }
  if (bytes > LIMITS.userMetadataBytesMax) {
    throw new S3Error("MetadataTooLarge", {
      details: { MaxSizeAllowed: String(LIMITS.userMetadataBytesMax), Size: String(bytes) },
    });
  }
  return Object.fromEntries(entries);
}

/**
 * Storage classes are labels: every object is stored the same way and is readable immediately. The
 * class is stored among the object's headers, which nodes of earlier releases preserve.
 */
export const STORAGE_CLASS_HEADER = "x-amz-storage-class";

const RECORDED = [
  "REDUCED_REDUNDANCY",
  "STANDARD_IA",
  "ONEZONE_IA",
  "INTELLIGENT_TIERING",
  "GLACIER_IR",
];

/** Clients skip objects of an archive class until they are restored, so these become STANDARD. */
const AS_STANDARD = ["STANDARD", "GLACIER", "DEEP_ARCHIVE"];

/** Returns the class to record, or undefined for STANDARD. Throws InvalidStorageClass. */
function readStorageClass(headers: ReadonlyMap<string, string>): string | undefined {
  const name = headers.get(STORAGE_CLASS_HEADER);
  if (name === undefined || AS_STANDARD.includes(name)) return undefined;
  if (RECORDED.includes(name)) return name;
  throw new S3Error("InvalidStorageClass", { details: { StorageClassRequested: name } });
}

export function storageClassOf(meta: Pick<ObjectMeta, "headers">): string {
  return meta.headers[STORAGE_CLASS_HEADER] ?? "STANDARD";
}
