/** Uploads a verified object to a target, with one PUT or in parts. */

import { isChecksumTypeAllowed } from "../../base/hashes/checksum.ts";
import { mapValues } from "../../base/json.ts";
import { formatMarker, type Marker, MARKER_NAME } from "./marker.ts";
import { copyMovedObject } from "./moved_copy.ts";
import type { RemoteBucket } from "./remote_bucket.ts";
import { RemoteError } from "./remote_error.ts";
import {
  activeLock,
  digestMetadata,
  ENCRYPTION_HEADER,
  escapeNonAscii,
  lockHeaders,
  metadataHeaders,
  REDIRECT_HEADER,
  USER_PREFIX,
} from "./remote_object.ts";
import { FEW_PARTS_MAX } from "./round_trip.ts";
import { formatSaved, SAVED_NAME, type SavedMetadata } from "./saved_metadata.ts";
import { encodeQuery } from "./sign_request.ts";
import { integrityHeaders, type UploadContent, uploadParts } from "./upload_parts.ts";

export interface Upload extends UploadContent {
  readonly marker: Marker;
  /** The modification time of the object's file, if it is earlier than the write. */
  readonly mtimeMs?: number | undefined;
}

type Headers = Record<string, string>;

/** An upload whose metadata is divided into what the target stores itself and what is saved. */
interface AdaptedUpload extends Upload {
  readonly saved: SavedMetadata;
}

/**
 * Returns the number of bytes sent. What the target cannot store is saved in the copy's metadata.
 */
export async function uploadObject(remote: RemoteBucket, upload: Upload): Promise<number> {
  return await sendSimplifying(remote, await adapt(remote, upload));
}

/** Returns whether the target accepts a multipart upload with these part sizes. */
export async function acceptsParts(
  remote: RemoteBucket,
  sizes: readonly number[],
): Promise<boolean> {
  const [first = 0] = sizes;
  const isEven = sizes.every((size, at) =>
    at === sizes.length - 1 ? size <= first : size === first
  );
  return (isEven || await remote.can("hasUnevenParts")) &&
    (sizes.length <= FEW_PARTS_MAX || await remote.can("hasManyParts"));
}

/** Asks only for the capabilities that this object needs, because each may take a probe. */
async function adapt(remote: RemoteBucket, upload: Upload): Promise<AdaptedUpload> {
  const { info, bytes } = upload;
  const { checksum, tags, ...meta } = info.meta;
  const headers: Headers = { ...meta.headers };
  const moved: Headers = {};
  const move = (name: string) => {
    moved[name] = headers[name] ?? "";
    delete headers[name];
  };
  const isGzip = /gzip/i.test(headers["content-encoding"] ?? "");
  if (isGzip && !await remote.can("hasExactGzip")) move("content-encoding");
  if (headers[REDIRECT_HEADER] && !await remote.can("hasRedirects")) move(REDIRECT_HEADER);
  if (!await remote.can("hasExactHeaders")) {
    if (!headers["cache-control"]) move("cache-control");
    // Google derives Expires from Cache-Control, and ignores the value that is sent.
    moved.expires = headers.expires ?? "";
  }
  const entries = Object.entries(meta.user);
  const underscored = entries.filter(([name]) => name.includes("_"));
  const savesNames = underscored.length > 0 && !await remote.can("hasExactNames");
  const savesTags = Object.keys(tags).length > 0 && !await remote.can("hasTags");
  // A copy cannot be given a checksum, nor a multipart upload the SHA of the whole object.
  const savesChecksum = checksum !== undefined &&
    ((upload.moved ?? upload.shorter) !== undefined ||
      (bytes.isRedivided && checksum.type === "COMPOSITE") ||
      (bytes.isMultipart && !isChecksumTypeAllowed(checksum.algorithm, checksum.type)) ||
      !await remote.can("hasChecksums"));
  const kept = {
    headers,
    ...(savesNames &&
      { user: Object.fromEntries(entries.filter(([name]) => !name.includes("_"))) }),
    tags: savesTags ? {} : tags,
    ...(checksum && !savesChecksum && { checksum }),
  };
  const saved = {
    headers: moved,
    ...(savesNames && { user: Object.fromEntries(underscored) }),
    ...(savesTags && { tags }),
    ...(savesChecksum && { checksum }),
    hasOpaqueEtag: !await remote.can("hasMd5Etags"),
    // A zs3 server stores metadata unchanged, and would show the entry to its own clients.
    digest: (await remote.features()).origin === undefined ? digestMetadata(meta) : undefined,
    linkTarget: meta.linkTarget,
    mtimeMs: upload.mtimeMs,
  };
  return { ...upload, info: { ...info, meta: { ...meta, ...kept } }, saved };
}

/** If the target refuses an optional feature after all, retries without that feature. */
async function sendSimplifying(remote: RemoteBucket, upload: AdaptedUpload): Promise<number> {
  const isConditional = await remote.can("hasConditions");
  try {
    return await send(remote, upload, isConditional);
  } catch (error) {
    if (!(error instanceof RemoteError) || error.isRetryable) throw error;
    const simpler = findSimpler(upload, error);
    if (simpler !== undefined) return await sendSimplifying(remote, simpler);
    if (error.code === "MetadataTooLarge") throw metadataTooLarge(error);
    if (error.status !== 501 || !isConditional) throw error;
    const sent = await send(remote, upload, false);
    remote.knowledge.learn("hasConditions", false);
    return sent;
  }
}

/**
 * Explains a refusal of the metadata. The marker is never omitted to make room, because a copy
 * without it looks like another writer's object, which later writes and deletions leave in place.
 */
function metadataTooLarge(cause: RemoteError): RemoteError {
  const message = `the user metadata and the entry ${USER_PREFIX}${MARKER_NAME} exceed the ` +
    "target's size limit together: shorten the object's metadata";
  return new RemoteError(cause.code, message, { cause });
}

/** Returns the upload without the feature that the target refused, if it can do without it. */
function findSimpler(
  upload: AdaptedUpload,
  { code, message }: RemoteError,
): AdaptedUpload | undefined {
  const { info, saved } = upload;
  if (code === "MetadataTooLarge") {
    if (saved.mtimeMs !== undefined) return { ...upload, saved: { ...saved, mtimeMs: undefined } };
    return saved.digest ? { ...upload, saved: { ...saved, digest: undefined } } : undefined;
  }
  const { checksum, ...unchecked } = info.meta;
  if (checksum !== undefined && code !== "BadDigest" && /checksum/i.test(message)) {
    return { ...upload, info: { ...info, meta: unchecked }, saved: { ...saved, checksum } };
  }
  if (code !== "AccessDenied" && code !== "InvalidHeaderValue") return undefined;
  // Garage refuses header bytes outside ASCII, and does not fold whitespace for the signature.
  const meta = {
    ...info.meta,
    headers: mapValues(info.meta.headers, escapeNonAscii),
    user: mapValues(
      info.meta.user,
      (value) => /\t| {2}/.test(value) ? `=?UTF-8?B?${btoa(value)}?=` : value,
    ),
  };
  if (JSON.stringify(meta) === JSON.stringify(info.meta)) return undefined;
  const originals = Object.entries(info.meta.headers)
    .filter(([name, value]) => meta.headers[name] !== value);
  const headers = { ...saved.headers, ...Object.fromEntries(originals) };
  return { ...upload, info: { ...info, meta }, saved: { ...saved, headers } };
}

async function send(
  remote: RemoteBucket,
  upload: AdaptedUpload,
  isConditional: boolean,
): Promise<number> {
  const { info: { key, meta: { checksum } }, bytes, replaces, moved } = upload;
  const headers = await objectHeaders(remote, upload);
  const wanted: Headers = replaces === undefined
    ? { "if-none-match": "*" }
    : { "if-match": `"${replaces}"` };
  const condition = isConditional ? wanted : {};
  const copied = moved && await copyMovedObject(moved, key, { ...headers, ...condition });
  if (moved && copied !== undefined) {
    // Servers either hash the copy or keep the ETag. Any other result is overwritten.
    const { etag, hasOpaqueEtag } = moved.object;
    if (hasOpaqueEtag || [bytes.hash, etag].includes(copied)) return 0;
    return await send(remote, { ...upload, replaces: copied, moved: undefined }, isConditional);
  }
  const [first] = bytes.parts;
  if (bytes.isMultipart || first === undefined) {
    return await uploadParts(remote, upload, headers, condition);
  }
  await remote.call(key, {
    method: "PUT",
    headers: { ...headers, ...condition, ...integrityHeaders(first, checksum) },
    body: first.body,
  });
  return first.size;
}

async function objectHeaders(
  remote: RemoteBucket,
  { info, marker, saved }: AdaptedUpload,
): Promise<Headers> {
  const { hasLock } = await remote.features();
  const tags = encodeQuery(info.meta.tags);
  const savedText = formatSaved(saved);
  const place = { ...remote.locate(info.key), size: info.size };
  return {
    ...metadataHeaders(info.meta),
    [USER_PREFIX + MARKER_NAME]: formatMarker(marker, place),
    ...(savedText !== "" && { [USER_PREFIX + SAVED_NAME]: savedText }),
    ...(tags !== "" && { "x-amz-tagging": tags }),
    ...(hasLock && lockHeaders(activeLock(info.meta.lock))),
    ...(info.meta.encryption && { [ENCRYPTION_HEADER]: "AES256" }),
  };
}
