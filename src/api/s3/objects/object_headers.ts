/** Builds response headers from an ObjectInfo. get_object.ts determines the status and body. */

import { checksumHeaderName } from "../../../base/hashes/checksum.ts";
import type {
  Checksum,
  ChecksumValue,
  ObjectInfo,
  ObjectMeta,
} from "../../../store/object_store.ts";
import { NULL_VERSION, publicVersionId } from "../../../store/version_id.ts";
import type { Services } from "../call.ts";
import { isHeaderName, isHeaderValue } from "../../../base/http/header_text.ts";
import { formatHttpDate } from "../../protocol/http_date.ts";
import { encryptionHeaders } from "../../protocol/headers/encryption_headers.ts";
import { USER_METADATA_PREFIX } from "./object_meta.ts";
import type { ReplyHeaders } from "../../protocol/reply.ts";
import { lockHeaders } from "../../protocol/headers/lock_headers.ts";
import { encodeWord } from "../../../base/http/encoded_words.ts";

/** The tag count header, which is sent only to callers who may read the tags. */
export const TAG_COUNT_HEADER = "x-amz-tagging-count";

/**
 * Returns the headers of a GET or HEAD response, except for Content-Length, Content-Range and
 * checksums, which depend on the requested range.
 */
export function objectHeaders(info: ObjectInfo): ReplyHeaders {
  const { meta } = info;
  const headers = storedHeaders(info);
  headers.ETag = quote(info.etag);
  headers["last-modified"] = formatHttpDate(info.modifiedMs);
  headers["accept-ranges"] = "bytes";
  if (info.versionId !== undefined) headers["x-amz-version-id"] = publicVersionId(info.versionId);
  addUserMetadata(headers, meta.user);
  if (meta.lock !== undefined || meta.isHoldOff) Object.assign(headers, lockHeaders(meta));
  if (meta.encryption !== undefined) Object.assign(headers, encryptionHeaders(meta.encryption));
  const tagCount = Object.keys(meta.tags).length;
  if (tagCount > 0) headers[TAG_COUNT_HEADER] = String(tagCount);
  return headers;
}

/**
 * Returns the stored headers. Blank and invalid values, which earlier releases of zs3 accepted, are
 * omitted so that the object remains readable.
 */
function storedHeaders({ meta }: ObjectInfo): ReplyHeaders {
  const headers: ReplyHeaders = {};
  for (const [name, value] of Object.entries(meta.headers)) {
    if (value !== "" && isHeaderValue(value)) headers[name] = value;
  }
  return headers;
}

/**
 * Adds the user metadata. As in S3, `x-amz-missing-meta` counts the entries that are not valid
 * headers: https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetObject.html
 */
function addUserMetadata(headers: ReplyHeaders, user: ObjectMeta["user"]): void {
  let missing = 0;
  for (const [name, value] of Object.entries(user)) {
    const header = USER_METADATA_PREFIX + name;
    if (isHeaderName(header) && isHeaderValue(value)) headers[header] = encodeWord(value);
    else missing++;
  }
  if (missing > 0) headers["x-amz-missing-meta"] = String(missing);
}

/** Returns the validator and caching headers that RFC 9110 §15.4.5 requires in a 304 response. */
export function notModifiedHeaders(info: ObjectInfo): ReplyHeaders {
  const headers: ReplyHeaders = {
    ETag: quote(info.etag),
    "last-modified": formatHttpDate(info.modifiedMs),
  };
  const stored = storedHeaders(info);
  for (const name of ["cache-control", "expires"]) {
    const value = stored[name];
    if (value !== undefined) headers[name] = value;
  }
  return headers;
}

/** Returns the `x-amz-checksum-*` value and type headers, if there is a checksum. */
export function checksumHeaders(checksum: Checksum | undefined): ReplyHeaders {
  if (checksum === undefined) return {};
  return { ...checksumValueHeader(checksum), "x-amz-checksum-type": checksum.type };
}

/** Returns only the `x-amz-checksum-*` value header. Parts have no checksum type. */
export function checksumValueHeader(checksum: ChecksumValue | undefined): ReplyHeaders {
  return checksum === undefined ? {} : { [checksumHeaderName(checksum.algorithm)]: checksum.value };
}

/** Returns `x-amz-version-id`, or no header if the bucket is unversioned. */
export function versionHeader({ versionId }: Pick<ObjectInfo, "versionId">): ReplyHeaders {
  return versionId === undefined ? {} : { "x-amz-version-id": publicVersionId(versionId) };
}

/** Returns the version and encryption headers of a write. S3 omits the version id "null" there. */
export function writtenHeaders({ versionId, meta }: ObjectInfo): ReplyHeaders {
  const headers = encryptionHeaders(meta.encryption);
  return versionId === NULL_VERSION ? headers : { ...versionHeader({ versionId }), ...headers };
}

/** Returns `x-amz-expiration` if a lifecycle rule will expire the object. */
export function expirationHeader(
  info: ObjectInfo,
  { expirations }: Pick<Services, "expirations">,
): ReplyHeaders {
  const expiration = expirations.find(info);
  return expiration === undefined ? {} : { "x-amz-expiration": expiration };
}

/** Returns `x-amz-copy-source-version-id` if the copy's source has a version id. */
export function sourceVersionHeader(source: ObjectInfo | undefined): ReplyHeaders {
  const versionId = source?.versionId;
  return versionId === undefined
    ? {}
    : { "x-amz-copy-source-version-id": publicVersionId(versionId) };
}

export function quote(etag: string): string {
  return `"${etag}"`;
}
