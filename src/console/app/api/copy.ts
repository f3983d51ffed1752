/** Restores a version by copying it on the server. */

import { client, pathOf, type RequestHeaders } from "./client.ts";
import { decodeHeader, encodeHeader } from "./header_text.ts";
import { readConsequences } from "./in_force.ts";
import { abortUpload, beginUpload, completeUpload } from "./multipart.ts";
import {
  datesOf,
  findLinkWarnings,
  grantHeaders,
  mayHaveNullContent,
  NOT_INHERITED,
  pickHeaders,
  readHeaders,
  readTags,
  REPLACED,
} from "./object_details.ts";
import { dateOf, type Version, type VersionId } from "./objects.ts";
import { hasCode } from "./server_error.ts";
import { textOf } from "./xml.ts";

/** A version to copy, with its properties at the time when it was opened. */
interface CopySource extends VersionId {
  readonly bucket: string;
  readonly headers: Headers;
}

/** S3's limit for CopyObject. Larger objects are copied in parts. */
const WHOLE_BYTES_MAX = 5 * 2 ** 30;
/** The part size, at which the largest object of 5 TiB needs 5,120 of the 10,000 parts. */
const PART_BYTES = 2 ** 30;

async function openSource(bucket: string, version: VersionId): Promise<CopySource> {
  return { ...version, bucket, headers: await readHeaders(bucket, version) };
}

/**
 * Copies a version onto its key, with its date, metadata, tags and encryption. Resolves only when the server has
 * confirmed the copy. Throws ServerError, also if the source has changed since it was opened.
 */
async function copyObject(
  source: CopySource,
): Promise<void> {
  const { bucket, key } = source;
  const path = pathOf(bucket, key);
  const properties = pickHeaders(source.headers, (name) => NOT_INHERITED.includes(name));
  const sizeBytes = Number(source.headers.get("content-length"));
  const seconds = dateOf(datesOf(source.headers)).getTime() / 1000;
  const time = { "x-zs3-file-time": sizeBytes <= WHOLE_BYTES_MAX ? "source" : String(seconds) };
  if (sizeBytes <= WHOLE_BYTES_MAX) {
    const headers = { ...properties, ...sourceHeaders(source), ...time };
    const result = await client.read({ method: "PUT", path, headers });
    if (textOf(result, "ETag") === "") throw new Error("The server did not confirm the copy.");
    return;
  }
  const inherited = await inheritedHeaders(source);
  const upload = await beginUpload(path, { ...inherited, ...properties });
  try {
    const etags: string[] = [];
    for (let start = 0; start < sizeBytes; start += PART_BYTES) {
      const range = `bytes=${start}-${Math.min(start + PART_BYTES, sizeBytes) - 1}`;
      const query = { partNumber: etags.length + 1, uploadId: upload.uploadId };
      const headers = { ...sourceHeaders(source), "x-amz-copy-source-range": range };
      etags.push(textOf(await client.read({ method: "PUT", path, query, headers }), "ETag"));
    }
    await completeUpload(upload, etags, time);
  } catch (error) {
    await abortUpload(upload).catch(() => {}); // The first error is the one to report.
    throw error;
  }
}

/**
 * Restores a noncurrent version by copying it to a new current version. The copy is private, so
 * that a restore does not bring back a grant that has since been revoked.
 */
export async function restoreVersion(bucket: string, version: VersionId): Promise<void> {
  await copyObject(await openSource(bucket, version));
}

/**
 * Returns a warning for each thing that `restoreVersion` would destroy. Throws if the version has
 * been replaced since it was listed.
 */
export async function findRestoreLosses(
  bucket: string,
  { key, versionId = "null", sizeBytes }: Version,
): Promise<readonly string[]> {
  const headers = await readHeaders(bucket, { key, versionId });
  const isResized = Number(headers.get("content-length")) !== sizeBytes;
  if (versionId === "null" && (isResized || await isNullCurrent(bucket, key))) {
    throw new Error(
      "This version was replaced in the meantime, so nothing was restored. Reload the page.",
    );
  }
  const versions = await readConsequences({ action: "delete", bucket, keys: [key] })
    .catch(() => undefined);
  const overwrites = versionId !== "null" && !versions?.isVersioned &&
    await mayHaveNullContent(bucket, key);
  const grants = await grantHeaders(bucket, key).catch((error) =>
    hasCode(error, "NoSuchKey", "MethodNotAllowed") ? {} : Promise.reject(error)
  );
  const content = `The restore ${versions ? "overwrites" : "may overwrite"} the content that ` +
    "was written without versioning, and keeps no version of it.";
  const access = `${grants ? "This object is shared by its" : "You may not read this object's"} ` +
    "ACL. The restored version gets a private ACL, so anyone who has access only through the " +
    "present one will lose it.";
  const isPrivate = grants !== undefined && Object.keys(grants).length === 0;
  const links = findLinkWarnings(headers);
  return [...overwrites ? [content] : [], ...isPrivate ? [] : [access], ...links];
}

function isNullCurrent(bucket: string, key: string): Promise<boolean> {
  return readHeaders(bucket, { key }).then(
    (headers) => (headers.get("x-amz-version-id") ?? "null") === "null",
    // A deleted object gets 403 instead of 404 if the user may not list the whole bucket.
    (error) => hasCode(error, "403", "404") ? false : Promise.reject(error),
  );
}

function sourceHeaders({ bucket, key, versionId, headers }: CopySource): RequestHeaders {
  const query = versionId === undefined ? "" : `?versionId=${encodeURIComponent(versionId)}`;
  return {
    "x-amz-copy-source": pathOf(bucket, key) + query,
    "x-amz-copy-source-if-match": headers.get("etag") ?? "",
  };
}

/** Returns the properties that CopyObject inherits, and that a multipart copy must repeat. */
async function inheritedHeaders(source: CopySource): Promise<RequestHeaders> {
  const { bucket, key, versionId, headers } = source;
  const isInherited = (name: string) =>
    name === "content-type" || name.startsWith("x-amz-meta-") || REPLACED.includes(name);
  const inherited = Object.entries(pickHeaders(headers, isInherited))
    .map(([name, value]) => [name, encodeHeader(decodeHeader(value))]);
  const tags = await readTags(bucket, key, versionId);
  const tagging = tags.map((tag) => tag.map(encodeURIComponent).join("=")).join("&");
  return { ...Object.fromEntries(inherited), ...(tagging !== "" && { "x-amz-tagging": tagging }) };
}
