/** Uploads a verified object to a target, with one PUT or in parts. */

import { mapValues } from "../../base/json.ts";
import { checksumHeaderName, isChecksumTypeAllowed } from "../../base/hashes/checksum.ts";
import type { Checksum, ObjectInfo } from "../../store/object_store.ts";
import { formatMarker, type Marker, MARKER_NAME } from "./marker.ts";
import type { RemoteBucket } from "./remote_bucket.ts";
import { RemoteError } from "./remote_error.ts";
import {
  activeLock,
  ENCRYPTION_HEADER,
  escapeNonAscii,
  lockHeaders,
  metadataHeaders,
  USER_PREFIX,
} from "./remote_object.ts";
import { findRoot, textElement, textOf } from "./response_xml.ts";
import { encodeQuery } from "./sign_request.ts";
import type { SourceBytes, SourcePart } from "./source_bytes.ts";
import { REMOTE_PART_ATTEMPTS_MAX, withRetries } from "./with_retries.ts";

export interface Upload {
  readonly info: ObjectInfo;
  readonly bytes: SourceBytes;
  readonly marker: Marker;
  /** The ETag of the object to replace, or undefined if the key must not exist. */
  readonly replaces: string | undefined;
}

type Headers = Record<string, string>;

/** Uploads the object. If the target refuses an optional feature, retries without that feature. */
export async function uploadObject(remote: RemoteBucket, upload: Upload): Promise<void> {
  const isConditional = remote.conditions !== "refused";
  try {
    await send(remote, upload, isConditional);
  } catch (error) {
    if (!(error instanceof RemoteError) || error.isRetryable) throw error;
    if (error.code === "MetadataTooLarge") throw metadataTooLarge(error);
    const simpler = findSimpler(upload, error);
    if (simpler !== undefined) return await uploadObject(remote, simpler);
    if (error.status !== 501 || !isConditional) throw error;
    await send(remote, upload, false);
    remote.conditions = "refused";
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
function findSimpler(upload: Upload, { code, message }: RemoteError): Upload | undefined {
  const { info } = upload;
  const { checksum, ...unchecked } = info.meta;
  if (checksum !== undefined && code !== "BadDigest" && /checksum/i.test(message)) {
    return { ...upload, info: { ...info, meta: unchecked } };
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
  const isSame = JSON.stringify(meta) === JSON.stringify(info.meta);
  return isSame ? undefined : { ...upload, info: { ...info, meta } };
}

async function send(remote: RemoteBucket, upload: Upload, isConditional: boolean): Promise<void> {
  const { info: { key, meta: { checksum } }, bytes: { isMultipart, parts }, replaces } = upload;
  const headers = await objectHeaders(remote, upload);
  const wanted: Headers = replaces === undefined
    ? { "if-none-match": "*" }
    : { "if-match": `"${replaces}"` };
  const condition = isConditional ? wanted : {};
  const [first] = parts;
  if (isMultipart || first === undefined) {
    return await sendParts(remote, upload, headers, condition);
  }
  await remote.call(key, {
    method: "PUT",
    headers: { ...headers, ...condition, ...integrityHeaders(first, checksum) },
    body: first.body,
  });
}

async function objectHeaders(remote: RemoteBucket, { info, marker }: Upload): Promise<Headers> {
  const { hasTags, hasLock } = await remote.features();
  const tags = hasTags ? encodeQuery(info.meta.tags) : "";
  const place = { ...remote.locate(info.key), size: info.size };
  return {
    ...metadataHeaders(info.meta),
    [USER_PREFIX + MARKER_NAME]: formatMarker(marker, place),
    ...(tags !== "" && { "x-amz-tagging": tags }),
    ...(hasLock && lockHeaders(activeLock(info.meta.lock))),
    ...(info.meta.encryption && { [ENCRYPTION_HEADER]: "AES256" }),
  };
}

function integrityHeaders(part: SourcePart, checksum: Checksum | undefined): Headers {
  return {
    "content-md5": part.md5,
    ...(checksum && part.checksum && { [checksumHeaderName(checksum.algorithm)]: part.checksum }),
  };
}

async function sendParts(
  remote: RemoteBucket,
  { info: { key, meta }, bytes }: Upload,
  headers: Headers,
  condition: Headers,
): Promise<void> {
  const checksum =
    meta.checksum && isChecksumTypeAllowed(meta.checksum.algorithm, meta.checksum.type)
      ? meta.checksum
      : undefined;
  const type = checksum && { "x-amz-checksum-type": checksum.type };
  const algorithm = checksum && { "x-amz-checksum-algorithm": checksum.algorithm };
  const { text } = await remote.call(key, {
    method: "POST",
    query: { uploads: "" },
    headers: { ...headers, ...algorithm, ...type },
  });
  const uploadId = textOf(findRoot(text), "UploadId") ?? "";
  try {
    let list = "";
    for (const [index, part] of bytes.parts.entries()) {
      const query = { partNumber: String(index + 1), uploadId };
      const headers = integrityHeaders(part, checksum);
      const put = () => remote.call(key, { method: "PUT", query, headers, body: part.body });
      // One dropped connection must not restart a large object.
      const response = await withRetries(REMOTE_PART_ATTEMPTS_MAX, put, remote.signal);
      const { etag = "" } = response.headers;
      const sum = checksum ? textElement(`Checksum${checksum.algorithm}`, part.checksum ?? "") : "";
      list += `<Part>${textElement("PartNumber", index + 1)}${
        textElement("ETag", etag)
      }${sum}</Part>`;
    }
    const whole = checksum?.type === "FULL_OBJECT" &&
      { ...type, [checksumHeaderName(checksum.algorithm)]: checksum.value };
    await remote.client.callXml({
      method: "POST",
      ...remote.locate(key),
      query: { uploadId },
      headers: { ...condition, ...whole },
      body: `<CompleteMultipartUpload>${list}</CompleteMultipartUpload>`,
    }, "CompleteMultipartUploadResult");
  } catch (error) {
    // The first error is the one to report. The abort fails too if the target is down.
    await remote.call(key, { method: "DELETE", query: { uploadId } }).catch(() => {});
    throw error;
  }
}
