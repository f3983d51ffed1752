/** Uploads a request body with XMLHttpRequest, because `fetch` does not report upload progress. */

import type { Client, RequestOptions } from "../api/client.ts";
import { errorOf, toServerError } from "../api/server_error.ts";

/**
 * Sends `body` in a PUT and returns the ETag. Throws ServerError, or AbortError if `signal` aborts.
 */
export async function sendBody(
  client: Client,
  options: RequestOptions,
  body: Blob,
  signal: AbortSignal,
  onSent: (bytes: number) => void,
): Promise<string> {
  const { method, url, headers } = await client.sign({ ...options, method: "PUT" });
  signal.throwIfAborted();
  const request = new XMLHttpRequest();
  const stop = () => request.abort();
  signal.addEventListener("abort", stop);
  try {
    await new Promise<void>((resolve, reject) => {
      request.open(method, url);
      headers.forEach((value, name) => request.setRequestHeader(name, value));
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
