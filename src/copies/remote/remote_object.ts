/** Converts between an object's metadata and the headers of another S3 server. */

import { hash } from "node:crypto";
import { CHECKSUM_ALGORITHMS, checksumHeaderName } from "../../base/hashes/checksum.ts";
import { decodeWord, encodeWord, hasSeveralWords } from "../../base/http/encoded_words.ts";
import { isHeaderName, isHeaderValue } from "../../base/http/header_text.ts";
import type {
  Checksum,
  KeyAddress,
  ObjectLock,
  ObjectMeta,
  Tags,
} from "../../store/object_store.ts";
import {
  DAMAGED_HEADER,
  findMarker,
  type Marker,
  MODIFIED_HEADER,
  withoutMarker,
} from "./marker.ts";
import { RemoteError } from "./remote_error.ts";
import type { ResponseHeaders } from "./s3_client.ts";
import { parseSaved, SAVED_NAME } from "./saved_metadata.ts";

/** An object on another server, as the response to a HEAD or GET describes it. */
export interface RemoteObject {
  readonly size: number;
  readonly etag: string;
  /** Whether the ETag is not derived from the MD5, as with SSE-KMS. */
  readonly hasOpaqueEtag: boolean;
  readonly modifiedMs: number;
  /** The metadata, without the marker. */
  readonly meta: Pick<ObjectMeta, "headers" | "user" | "lock" | "checksum" | "linkTarget">;
  /** Whether the headers or the user metadata differ from those that were sent with this copy. */
  readonly hasChangedMetadata: boolean;
  readonly hasTags: boolean;
  /** The original's tags, if they are saved in the metadata because the server has no tags. */
  readonly savedTags?: Tags | undefined;
  /** The modification time of the original's file, if it is earlier than the write. */
  readonly savedMtimeMs?: number | undefined;
  readonly isEncrypted: boolean;
  /** Whether the server knows that the bytes are damaged. Only zs3 reports that. */
  readonly isDamaged: boolean;
  /** Whether the headers name an archive storage class. `isOffline` confirms what that means. */
  readonly isArchived: boolean;
  readonly marker: Marker | undefined;
}

export const USER_PREFIX = "x-amz-meta-";
export const ENCRYPTION_HEADER = "x-amz-server-side-encryption";
export const REDIRECT_HEADER = "x-amz-website-redirect-location";
const EMPTY_MD5 = "d41d8cd98f00b204e9800998ecf8427e";

/** The stored headers that every server returns as it received them. */
export const VERBATIM_HEADERS = [
  "content-type",
  "content-encoding",
  "content-disposition",
  "content-language",
  "cache-control",
];
/** The storage class is not copied, because each server has its own classes. */
const COPIED_HEADERS = [...VERBATIM_HEADERS, "expires", REDIRECT_HEADER];

/** Parses the response for the object at `address`, which names the remote bucket and key. */
export function parseRemoteObject(address: KeyAddress, headers: ResponseHeaders): RemoteObject {
  const etag = unquote(headers.etag);
  const size = parseSize(headers, etag);
  const { [SAVED_NAME]: savedText, ...user } = Object.fromEntries(
    Object.entries(headers).filter(([name]) => name.startsWith(USER_PREFIX))
      .map(([name, value = ""]) => [name.slice(USER_PREFIX.length), decodeWord(value)]),
  );
  const claimed = parseSaved(savedText);
  const hasOpaqueEtag = claimed.hasOpaqueEtag ||
    headers[ENCRYPTION_HEADER]?.startsWith("aws:kms") ||
    !/^[0-9a-f]{32}(?:-\d+)?$/.test(etag);
  const lock = findLock(headers);
  const marker = findMarker({ ...address, size, etag, meta: { user } }, hasOpaqueEtag);
  const saved = marker && claimed;
  const checksum = saved?.checksum ?? findChecksum(headers, marker);
  const returned = {
    headers: copiedHeaders({ ...headers, ...saved?.headers }),
    user: { ...withoutMarker(user), ...saved?.user },
  };
  const sent = saved?.digest === undefined ? returned : findSent(returned, saved.digest);
  return {
    size,
    etag,
    hasOpaqueEtag,
    modifiedMs: Number(headers[MODIFIED_HEADER] ?? Date.parse(headers["last-modified"] ?? "")),
    meta: {
      ...(sent ?? returned),
      ...(lock && { lock }),
      ...(checksum && { checksum }),
      ...(saved?.linkTarget !== undefined && { linkTarget: saved.linkTarget }),
    },
    hasChangedMetadata: sent === undefined,
    hasTags: Number(headers["x-amz-tagging-count"] ?? 0) > 0,
    ...(saved?.tags && { savedTags: saved.tags }),
    ...(saved?.mtimeMs !== undefined && { savedMtimeMs: saved.mtimeMs }),
    isEncrypted: headers[ENCRYPTION_HEADER] !== undefined,
    isDamaged: headers[DAMAGED_HEADER] !== undefined,
    isArchived: isArchived(headers),
    marker,
  };
}

export function isFromMinio(headers: ResponseHeaders): boolean {
  return headers.server?.startsWith("MinIO") === true;
}

/** Removes the quotes of an ETag. A digest is converted to lowercase. */
export function unquote(etag = ""): string {
  return etag.replace(/^(?:W\/)?"|"$/g, "").replace(
    /^[0-9A-F]{32}(?=-\d+$|$)/,
    (digest) => digest.toLowerCase(),
  );
}

/**
 * Returns the stored headers and user metadata to send. As in a response to GetObject, entries that
 * are not valid headers are omitted.
 */
export function metadataHeaders(
  meta: Pick<ObjectMeta, "headers" | "user">,
): Record<string, string> {
  const headers = copiedHeaders(meta.headers);
  for (const [name, value] of Object.entries(withoutMarker(meta.user))) {
    if (name === SAVED_NAME) continue;
    const header = USER_PREFIX + name;
    if (!isHeaderName(header) || !isHeaderValue(value)) continue;
    // Releases up to 0.4.0 stored a value of several encoded words without decoding it.
    headers[header] = encodeWord(hasSeveralWords(value) ? decodeWord(value) : value);
  }
  return headers;
}

/** Returns a short hash of `metadataHeaders`, which shows whether a target has changed them. */
export function digestMetadata(meta: Pick<ObjectMeta, "headers" | "user">): string {
  const { expires, ...headers } = metadataHeaders(meta);
  const entries = Object.entries(headers).sort(([a], [b]) => a < b ? -1 : 1);
  // Servers return a date in their own format.
  const text = JSON.stringify([entries, Date.parse(expires ?? "")]);
  return hash("sha256", text).slice(0, 8);
}

/** Percent-encodes the bytes of a header value that are outside ASCII. */
export function escapeNonAscii(value = ""): string {
  return value.replace(
    /[\x80-\xff]/g,
    (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}

/** Returns the part of a lock that still protects the object. S3 refuses a date in the past. */
export function activeLock({ retention, isHeld }: ObjectLock = {}): ObjectLock {
  const isRetained = retention !== undefined && retention.untilMs > Date.now();
  return { ...(isRetained && { retention }), ...(isHeld && { isHeld }) };
}

export function lockHeaders({ retention, isHeld }: ObjectLock): Record<string, string> {
  return {
    ...(retention && {
      "x-amz-object-lock-mode": retention.mode,
      "x-amz-object-lock-retain-until-date": new Date(retention.untilMs).toISOString(),
    }),
    ...(isHeld && { "x-amz-object-lock-legal-hold": "ON" }),
  };
}

/** Returns the metadata that has the digest, without an `Expires` that the server has added. */
function findSent(
  returned: Pick<ObjectMeta, "headers" | "user">,
  digest: string,
): Pick<ObjectMeta, "headers" | "user"> | undefined {
  const { expires: _, ...headers } = returned.headers;
  return [returned, { ...returned, headers }].find((meta) => hasDigest(meta, digest));
}

/** Accepts the content type that servers add to an object that has none. */
function hasDigest(meta: Pick<ObjectMeta, "headers" | "user">, digest: string): boolean {
  const { "content-type": _, ...headers } = meta.headers;
  return digestMetadata(meta) === digest || digestMetadata({ ...meta, headers }) === digest;
}

function parseSize(headers: ResponseHeaders, etag: string): number {
  // Ceph behind Apache omits a length of 0.
  const size = Number(headers["content-length"] ?? (etag === EMPTY_MD5 ? 0 : undefined));
  if (Number.isSafeInteger(size)) return size;
  const message = "the server does not state the object's size, as happens if it decompresses it";
  throw new RemoteError("NoLength", message);
}

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_HeadObject.html */
function isArchived(headers: ResponseHeaders): boolean {
  const isInArchive = ["GLACIER", "DEEP_ARCHIVE"].includes(headers["x-amz-storage-class"] ?? "") ||
    headers["x-amz-archive-status"] !== undefined;
  return isInArchive && !headers["x-amz-restore"]?.includes('ongoing-request="false"');
}

function copiedHeaders(headers: ResponseHeaders): Record<string, string> {
  const copied: Record<string, string> = {};
  for (const name of COPIED_HEADERS) {
    const value = headers[name];
    if (value && isHeaderValue(value)) copied[name] = value;
  }
  return copied;
}

function findLock(headers: ResponseHeaders): ObjectLock | undefined {
  const mode = headers["x-amz-object-lock-mode"];
  const untilMs = Date.parse(headers["x-amz-object-lock-retain-until-date"] ?? "");
  const hold = headers["x-amz-object-lock-legal-hold"];
  const isRetained = (mode === "GOVERNANCE" || mode === "COMPLIANCE") && !Number.isNaN(untilMs);
  if (!isRetained && !hold) return undefined;
  return {
    ...(isRetained && { retention: { mode, untilMs } }),
    ...(hold && { isHeld: hold === "ON" }),
  };
}

/** Omits a checksum of unknown type, because clients reject an object whose checksum is wrong. */
function findChecksum(headers: ResponseHeaders, marker: Marker | undefined): Checksum | undefined {
  const algorithm = CHECKSUM_ALGORITHMS.find((name) => checksumHeaderName(name) in headers);
  if (algorithm === undefined) return undefined;
  const [digest = "", suffix] = headers[checksumHeaderName(algorithm)]?.split("-") ?? [];
  const partCount = suffix ?? unquote(headers.etag).split("-")[1];
  const stated = suffix === undefined ? headers["x-amz-checksum-type"] : "COMPOSITE";
  if (partCount !== undefined && stated === undefined && marker === undefined) return undefined;
  const isComposite = stated === undefined ? marker?.isComposite : stated === "COMPOSITE";
  return isComposite && partCount !== undefined
    ? { algorithm, value: `${digest}-${partCount}`, type: "COMPOSITE" }
    : { algorithm, value: digest, type: "FULL_OBJECT" };
}
