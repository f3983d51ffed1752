/** Reads documents and objects from the source server of an import. */

import { readBytes } from "../../base/http/read_bytes.ts";
import { MiB } from "../../base/limits.ts";
import type { Body } from "../../store/object_store.ts";
import type { RemoteRequest } from "../remote/permissions.ts";
import type { RemoteBucket } from "../remote/remote_bucket.ts";
import { RemoteError, unlessStatus } from "../remote/remote_error.ts";
import type { RemoteObject } from "../remote/remote_object.ts";
import { findRoot, type XmlElement } from "../remote/response_xml.ts";
import type { StreamedResponse } from "../remote/response_body.ts";

/** A version on the server. `versionId` is the server's id. */
export interface RemotePlace {
  readonly remote: RemoteBucket;
  readonly key: string;
  readonly versionId: string | undefined;
}

/** The statuses of a subresource that is unset, or that the server does not have. */
export const ABSENT = [400, 404, 405, 501];
const DOCUMENT_BYTES_MAX = MiB; // tags, a lock or an ACL take a few kilobytes
const RESUMES_MAX = 5; // consecutive responses that end before their first byte

/** Returns a subresource of an object, or undefined if it is absent. */
export async function findSubresource(
  { remote, key, versionId }: RemotePlace,
  name: string,
): Promise<XmlElement | "denied" | "ignored" | undefined> {
  const query = { [name]: "", versionId };
  const request: RemoteRequest = { method: "GET", ...remote.locate(key), query };
  const parse = async (response: StreamedResponse) => {
    const bytes = await readBytes(response.body, DOCUMENT_BYTES_MAX);
    // A server that does not know the subresource may send the object instead.
    const isObject = response.headers["accept-ranges"] && response.headers["last-modified"];
    if (bytes === undefined || isObject) return "ignored";
    return findRoot(bytes.toString()) ?? "ignored";
  };
  try {
    return await unlessStatus(ABSENT, remote.client.read(request, parse));
  } catch (error) {
    if (error instanceof RemoteError && !error.isRetryable && error.status === 403) return "denied";
    throw error;
  }
}

/**
 * Yields an object's bytes from `start` up to, but not including, `end`. If the connection drops,
 * continues where it stopped.
 */
export async function* download(
  { remote, key, versionId }: RemotePlace,
  { etag, size }: RemoteObject,
  start = 0,
  end = size,
): Body {
  for (let offset = start, failures = 0; offset < end;) {
    const headers = {
      "accept-encoding": "identity",
      ...(etag !== "" && { "if-match": `"${etag}"` }),
      ...(end - offset < size && { range: `bytes=${offset}-${end - 1}` }),
    };
    const query = { versionId };
    const request: RemoteRequest = { method: "GET", ...remote.locate(key), query, headers };
    using response = await unlessStatus([404, 412], remote.client.open(request));
    if (response === undefined) throw new Error("it changed during the import");
    const before = offset;
    // A server may ignore the range and send the whole object (RFC 9110, section 14.2).
    const isRange = response.status === 206 ||
      Number(response.headers["content-length"]) === end - offset;
    let position = isRange ? offset : 0;
    try {
      for await (const chunk of response.body) {
        const wanted = chunk.subarray(offset - position, end < size ? end - position : undefined);
        position += chunk.length;
        offset += wanted.length;
        if (wanted.length > 0) yield wanted;
        if (position > end) return;
      }
      return;
    } catch (error) {
      failures = offset > before ? 0 : failures + 1;
      if (failures === RESUMES_MAX) throw error;
    }
  }
}
