/** Begins, completes and aborts multipart uploads. */

import { client, type RequestHeaders } from "./client.ts";
import { ServerError } from "./server_error.ts";
import { element, leaf, textOf } from "./xml.ts";

export interface MultipartUpload {
  readonly path: string;
  readonly uploadId: string;
}

/**
 * Begins an upload. S3 checks `condition` only on completion, so an existing object is detected
 * here too, before any part is sent. Throws PreconditionFailed in that case.
 */
export async function beginUpload(
  path: string,
  headers: RequestHeaders,
  condition: RequestHeaders = {},
): Promise<MultipartUpload> {
  const isTaken = "if-none-match" in condition &&
    await client.send({ method: "HEAD", path }).then(() => true, () => false);
  if (isTaken) throw new ServerError("PreconditionFailed", "The object already exists.");
  const root = await client.read({ method: "POST", path, query: { uploads: "" }, headers });
  return { path, uploadId: textOf(root, "UploadId") };
}

/** Completes an upload. `etags` are the ETags of its parts, in order. */
export async function completeUpload(
  { path, uploadId }: MultipartUpload,
  etags: readonly string[],
  headers: RequestHeaders = {},
): Promise<void> {
  const parts = etags.map((etag, at) =>
    element("Part", leaf("PartNumber", at + 1), leaf("ETag", etag))
  );
  const body = element("CompleteMultipartUpload", parts.join(""));
  await client.read({ method: "POST", path, query: { uploadId }, headers, body });
}

/** Aborts an upload, which deletes its parts. */
export async function abortUpload({ path, uploadId }: MultipartUpload): Promise<void> {
  await client.send({ method: "DELETE", path, query: { uploadId } });
}
