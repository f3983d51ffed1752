/** Uploads a request body with XMLHttpRequest, because `fetch` does not report upload progress. */

import type { Client, RequestOptions } from "../api/client.ts";
import { errorOf, toServerError } from "../api/server_error.ts";

/**
 * Sends `body` to a presigned URL and returns the ETag. The browser sends the type of `body` as the
 * Content-Type. Throws ServerError, or AbortError if `signal` aborts.
 */
export async function sendBody(
  client: Client,
  options: Pick<RequestOptions, "path" | "query">,
  body: Blob,
  signal: AbortSignal,
  onSent: (bytes: number) => void,
): Promise<string> {
  const url = await client.link({ ...options, method: "PUT" });
  signal.throwIfAborted();
  const request = new XMLHttpRequest();
  const stop = () => request.abort();
  signal.addEventListener("abort", stop);
  try {
    await new Promise<void>((resolve, reject) => {
      request.open("PUT", url);
      request.upload.onprogress = ({ loaded }) => onSent(Math.min(loaded, body.size));
      request.onload = () => resolve();
      request.onerror = () => reject(new TypeError("no response"));
      request.onabort = () => reject(new DOMException("upload aborted", "AbortError"));
      request.send(body);
    });
  } catch (error) {
    throw await toServerError(error);
  } finally {
    signal.removeEventListener("abort", stop);
  }
  if (request.status >= 300) throw errorOf(request.responseText, request.status);
  onSent(body.size);
  return request.getResponseHeader("etag") ?? "";
}
