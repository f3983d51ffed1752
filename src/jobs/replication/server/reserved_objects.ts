/** Reads and writes the small objects that a server-wide target has under its reserved prefix. */

import { Buffer } from "node:buffer";
import { hash } from "node:crypto";
import { gunzipSync, gzipSync } from "node:zlib";
import { MiB } from "../../../base/limits.ts";
import type { RemoteBucket } from "../../remote/remote_bucket.ts";
import { RemoteError, unlessStatus } from "../../remote/remote_error.ts";

/** The prefix of everything except current objects. No bucket can have this name. */
export const RESERVED = ".zs3/";

const OBJECT_BYTES_MAX = 64 * MiB;
const DOCUMENT_BYTES_MAX = 256 * MiB;

export async function putBytes(remote: RemoteBucket, key: string, body: Uint8Array): Promise<void> {
  const headers = {
    "content-type": "application/octet-stream",
    "content-md5": hash("md5", body, "base64"),
  };
  await remote.call(key, { method: "PUT", headers, body });
}

export async function findBytes(remote: RemoteBucket, key: string): Promise<Buffer | undefined> {
  const request = { method: "GET", ...remote.locate(key) } as const;
  return await unlessStatus(
    [404],
    remote.client.read(request, async (response) => {
      const chunks: Uint8Array[] = [];
      let size = 0;
      for await (const chunk of response.body) {
        if ((size += chunk.length) > OBJECT_BYTES_MAX) throw damaged(key);
        chunks.push(chunk);
      }
      return Buffer.concat(chunks);
    }),
  );
}

/** Credentials that may not delete anything only make unused objects accumulate. */
export async function deleteBytes(remote: RemoteBucket, key: string): Promise<void> {
  await unlessStatus([403, 404], remote.call(key, { method: "DELETE" }));
}

/** Encodes a document as JSON in gzip, whose checksum reveals damage. */
export function encodeDocument(value: unknown): Uint8Array {
  return gzipSync(JSON.stringify(value));
}

/** Returns undefined if the bytes are damaged. */
export function decodeDocument<Value>(bytes: Uint8Array): Value | undefined {
  try {
    return JSON.parse(gunzipSync(bytes, { maxOutputLength: DOCUMENT_BYTES_MAX }).toString());
  } catch {
    return undefined;
  }
}

export function damaged(key: string): RemoteError {
  return new RemoteError("Damaged", `the object ${key} on the target is damaged or missing`);
}
