/** Copies an object to another name in its bucket, on the server itself if that is supported. */

import { Buffer } from "node:buffer";
import { hash } from "node:crypto";
import { MiB } from "../../base/limits.ts";
import type { KeyAddress } from "../../store/object_store.ts";
import { download, type RemotePlace } from "../import/remote_read.ts";
import type { RemoteRequest } from "./permissions.ts";
import { RemoteError, unlessStatus } from "./remote_error.ts";
import { ENCRYPTION_HEADER, type RemoteObject } from "./remote_object.ts";
import { textElement, textOf } from "./response_xml.ts";
import { encodeComponent } from "./sign_request.ts";

/** The most that one request copies, so that it ends within the client's timeout. */
const COPIED_PART_BYTES = 256 * MiB;
const RELAYED_PART_BYTES = 8 * MiB;
/** The lowest limit among the supported providers. */
const PARTS_MAX = 1000;
/** The statuses with which a server declines to copy. */
const REFUSALS = [400, 403, 404, 405, 412, 501];

/** Sends one range, or without a range the whole object. Returns the ETag of the result. */
type Send = (request: RemoteRequest, range?: readonly [number, number]) => Promise<string>;

/** Copies only the content and its encryption. Throws RemoteError. */
export async function copyWithin(
  from: RemotePlace,
  object: RemoteObject,
  to: KeyAddress,
  partBytes = COPIED_PART_BYTES,
): Promise<void> {
  const { client } = from.remote;
  const relay: Send = async (request, [start, end] = [0, object.size]) => {
    const body = Buffer.concat(await Array.fromAsync(download(from, object, start, end)));
    const headers = { ...request.headers, "content-md5": hash("md5", body, "base64") };
    return (await client.call({ ...request, headers, body })).headers.etag ?? "";
  };
  const copied = assemble(from, object, to, partBytes, copierOf(from, object)).then(() => true);
  if (await unlessStatus(REFUSALS, copied)) return;
  await assemble(from, object, to, RELAYED_PART_BYTES, relay);
}

/**
 * Has the server copy the range that starts at `start` and should equal `bytes`. Returns whether
 * its ETag proves that. Otherwise, the caller must upload the bytes over the result.
 */
export async function copyRange(
  from: RemotePlace,
  object: RemoteObject,
  to: KeyAddress,
  start: number,
  bytes: Uint8Array,
): Promise<boolean> {
  const copy = copierOf(from, object);
  const size = bytes.length;
  const range = size < object.size ? [start, start + size] as const : undefined;
  let etag = "";
  const send: Send = async (request) => etag = await copy(request, range);
  try {
    // S3 copies a range only into a part.
    await assemble(from, { ...object, size }, to, size, send, range !== undefined);
  } catch (error) {
    if (error instanceof RemoteError) return false;
    throw error;
  }
  return etag.includes(hash("md5", bytes));
}

function copierOf(from: RemotePlace, object: RemoteObject): Send {
  const { client } = from.remote;
  const { bucket, key } = from.remote.locate(from.key);
  return async (request, range) => {
    const headers = {
      ...request.headers,
      "x-amz-copy-source": `/${bucket}/${key.split("/").map(encodeComponent).join("/")}`,
      "x-amz-copy-source-if-match": `"${object.etag}"`,
      ...(range
        ? { "x-amz-copy-source-range": `bytes=${range[0]}-${range[1] - 1}` }
        : { "x-amz-metadata-directive": "REPLACE" }),
    };
    const root = range ? "CopyPartResult" : "CopyObjectResult";
    return textOf(await client.callXml({ ...request, headers }, root), "ETag") ?? "";
  };
}

async function assemble(
  { remote: { client } }: RemotePlace,
  { size, marker, isEncrypted }: RemoteObject,
  to: KeyAddress,
  partBytesMin: number,
  send: Send,
  isMultipart = size > partBytesMin,
): Promise<void> {
  const headers = {
    "content-type": "application/octet-stream",
    ...((marker?.isEncrypted ?? isEncrypted) && { [ENCRYPTION_HEADER]: "AES256" }),
  };
  if (!isMultipart) return void await send({ method: "PUT", ...to, headers });
  const partBytes = Math.max(partBytesMin, Math.ceil(size / PARTS_MAX));
  const create = { method: "POST", ...to, query: { uploads: "" }, headers } as const;
  const created = await client.callXml(create, "InitiateMultipartUploadResult");
  const upload = { ...to, query: { uploadId: textOf(created, "UploadId") ?? "" } };
  try {
    let list = "";
    for (let number = 1, start = 0; start < size; number++, start += partBytes) {
      const query = { ...upload.query, partNumber: String(number) };
      const end = Math.min(size, start + partBytes);
      const etag = await send({ method: "PUT", ...to, query }, [start, end]);
      list += `<Part>${textElement("PartNumber", number)}${textElement("ETag", etag)}</Part>`;
    }
    const body = `<CompleteMultipartUpload>${list}</CompleteMultipartUpload>`;
    await client.callXml({ method: "POST", ...upload, body }, "CompleteMultipartUploadResult");
  } catch (error) {
    // The first error is the one to report. The abort fails too if the target is down.
    await client.call({ method: "DELETE", ...upload }).catch(() => {});
    throw error;
  }
}
