/**
 * Uploads one file. Small files use a single PUT. Larger files use a multipart upload, so finished
 * parts survive a pause or a lost connection.
 */

import { client, pathOf, type RequestHeaders, type RequestOptions } from "../api/client.ts";
import {
  abortUpload,
  beginUpload,
  completeUpload,
  type MultipartUpload,
} from "../api/multipart.ts";
import { errorOf, toServerError } from "../api/server_error.ts";
import type { Destination } from "./conflicts.ts";

const MB = 1024 * 1024;
const WHOLE_BYTES_MAX = 16 * MB;
const PART_BYTES_MIN = 8 * MB;
/** The maximum number of parts, safely below S3's limit of 10,000. */
const PARTS_MAX = 9_000;
const CONCURRENT_PARTS = 3;

export class Transfer {
  readonly destination: Destination;
  readonly file: File;
  readonly #onProgress: () => void;
  /** The bytes sent so far, by zero-based part index. */
  readonly #sent = new Map<number, number>();
  /** The ETags of the finished parts, by zero-based part index. */
  #etags: string[] = [];
  #upload: MultipartUpload | undefined;

  constructor(destination: Destination, file: File, onProgress: () => void) {
    this.#onProgress = onProgress;
    this.destination = destination;
    this.file = file;
  }

  get sentBytes(): number {
    return [...this.#sent.values()].reduce((sum, bytes) => sum + bytes, 0);
  }

  /**
   * Starts the upload, or resumes it after an abort or failure. Returns false if the key is taken
   * and the user skips the file. Throws ServerError or AbortError.
   */
  async run(signal: AbortSignal): Promise<boolean> {
    const { file, destination } = this;
    const type: RequestHeaders = file.type === "" ? {} : { "content-type": file.type };
    const time = { "x-zs3-file-time": String(Math.floor(file.lastModified / 1000)) };
    const isWritten = await destination.write(signal, async (key, condition) => {
      const path = pathOf(destination.bucket, key);
      if (file.size <= WHOLE_BYTES_MAX) {
        // The condition goes into the query. With a conditional header, the browser would add a
        // Cache-Control header, which would be stored with the object.
        return await this.#send(0, { path, query: condition, headers: time }, file, signal);
      }
      if (this.#upload?.path !== path) await this.discard();
      const upload = this.#upload ??= await beginUpload(path, type, condition);
      await this.#sendParts(upload, signal);
      await completeUpload(upload, this.#etags, { ...condition, ...time });
      this.#upload = undefined;
    });
    if (!isWritten) await this.discard();
    return isWritten;
  }

  /** Aborts the multipart upload, which deletes the parts sent so far. */
  async discard(): Promise<void> {
    const upload = this.#upload;
    this.#upload = undefined;
    this.#etags = [];
    this.#sent.clear();
    if (upload !== undefined) await abortUpload(upload);
  }

  async #sendParts({ path, uploadId }: MultipartUpload, signal: AbortSignal): Promise<void> {
    const { file } = this;
    const partBytes = Math.max(PART_BYTES_MIN, Math.ceil(file.size / PARTS_MAX / MB) * MB);
    const waiting = Array.from({ length: Math.ceil(file.size / partBytes) }, (_, at) => at)
      .filter((at) => this.#etags[at] === undefined);
    const stop = new AbortController();
    const both = AbortSignal.any([signal, stop.signal]);
    const sendNext = async (): Promise<void> => {
      for (let at = waiting.shift(); at !== undefined; at = waiting.shift()) {
        const part = file.slice(at * partBytes, (at + 1) * partBytes);
        const query = { partNumber: at + 1, uploadId };
        await this.#send(at, { path, query }, part, both);
      }
    };
    try {
      await Promise.all(Array.from({ length: CONCURRENT_PARTS }, sendNext));
    } finally {
      stop.abort();
    }
  }

  async #send(at: number, options: RequestOptions, body: Blob, signal: AbortSignal): Promise<void> {
    try {
      this.#etags[at] = await sendBody(options, body, signal, (bytes) => {
        this.#sent.set(at, bytes);
        this.#onProgress();
      });
    } catch (error) {
      this.#sent.delete(at);
      throw error;
    }
  }
}

/**
 * Sends `body` to a presigned URL and returns the ETag. The browser sends the type of `body` as the
 * Content-Type. Throws ServerError, or AbortError if `signal` aborts.
 */
async function sendBody(
  { headers = {}, ...options }: Pick<RequestOptions, "path" | "query" | "headers">,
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
      for (const [name, value] of Object.entries(headers)) request.setRequestHeader(name, value);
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
