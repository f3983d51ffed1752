/** Reads and writes the small objects that a server-wide target has under its reserved prefix. */

import { Buffer } from "node:buffer";
import { hash } from "node:crypto";
import { gunzipSync, gzipSync } from "node:zlib";
import { readBytes } from "../../../base/http/read_bytes.ts";
import { MiB } from "../../../base/limits.ts";
import type { RemoteBucket } from "../../remote/remote_bucket.ts";
import {
  isBucketLocked,
  RemoteError,
  unlessDamaged,
  unlessStatus,
} from "../../remote/remote_error.ts";
import { isDeletion, listRevisions, nextRevision } from "./revisions.ts";
import type { StreamedResponse } from "../../remote/response_body.ts";

/** The prefix of everything except current objects. No bucket can have this name. */
export const RESERVED = ".zs3/";

const OBJECT_BYTES_MAX = 64 * MiB;
const DOCUMENT_BYTES_MAX = 256 * MiB;
/** Stands for an encrypted record that is not authentic. No reader accepts these bytes. */
const UNAUTHENTIC = Buffer.from("damaged");

export async function putBytes(
  remote: RemoteBucket,
  key: string,
  body: Uint8Array,
  extraHeaders = {},
): Promise<void> {
  const isStored = await unlessLocked(put(remote, key, body, extraHeaders));
  const revisions = await listRevisions(remote, key);
  // A lock has expired if the object could be replaced, but its revisions still supersede it.
  if (isStored && revisions.length === 0) return;
  if ((await findNewest(remote, key, revisions))?.equals(body)) return;
  await put(remote, nextRevision(key, revisions, false), body, extraHeaders);
  await deleteInOrder(remote, revisions);
}

export async function findBytes(remote: RemoteBucket, key: string): Promise<Buffer | undefined> {
  return await findNewest(remote, key, await listRevisions(remote, key));
}

/** Deletes an object that must not be read again. */
export async function removeBytes(remote: RemoteBucket, key: string): Promise<void> {
  const isDeleted = await unlessLocked(unlessStatus([404], remote.call(key, { method: "DELETE" })));
  const revisions = await listRevisions(remote, key);
  if (isDeleted && await deleteInOrder(remote, revisions)) return;
  if (isDeletion(revisions.at(-1) ?? "")) return;
  await put(remote, nextRevision(key, revisions, true), new Uint8Array());
}

/**
 * Deletes an unused object, and returns whether the target has allowed that. A lock or a missing
 * permission only makes such objects accumulate.
 */
export async function deleteBytes(remote: RemoteBucket, key: string): Promise<boolean> {
  return await deleteInOrder(remote, [key, ...await listRevisions(remote, key)]);
}

/** Returns whether `findBytes` has returned these bytes for a record that does not decrypt. */
export function isUnauthentic(bytes: Uint8Array): boolean {
  return bytes === UNAUTHENTIC;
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

async function put(
  remote: RemoteBucket,
  key: string,
  body: Uint8Array,
  extraHeaders = {},
): Promise<void> {
  const headers = {
    ...extraHeaders,
    "content-type": "application/octet-stream",
    // An encrypted record gets the hash of its ciphertext instead.
    ...(!remote.client.dialect.seal?.encrypts(key) &&
      { "content-md5": hash("md5", body, "base64") }),
  };
  await remote.call(key, { method: "PUT", headers, body });
}

async function find(remote: RemoteBucket, key: string): Promise<Buffer | undefined> {
  const request = { method: "GET", ...remote.locate(key) } as const;
  const read = async ({ body }: StreamedResponse) =>
    await readBytes(body, OBJECT_BYTES_MAX) ?? Promise.reject(damaged(key));
  const reading = remote.client.read(request, read);
  if (!remote.isSealed) return await unlessStatus([404], reading);
  return await unlessStatus([404], unlessDamaged(reading).then((bytes) => bytes ?? UNAUTHENTIC));
}

async function findNewest(
  remote: RemoteBucket,
  key: string,
  revisions: readonly string[],
): Promise<Buffer | undefined> {
  const newest = revisions.at(-1);
  return newest !== undefined && isDeletion(newest) ? undefined : await find(remote, newest ?? key);
}

/** Stops and returns false at the first refusal, so that no superseded content reappears. */
export async function deleteInOrder(
  remote: RemoteBucket,
  keys: readonly string[],
): Promise<boolean> {
  for (const key of keys) {
    const deletion = unlessLocked(unlessStatus([404], remote.call(key, { method: "DELETE" })));
    if (!await unlessStatus([403], deletion)) return false;
  }
  return true;
}

/** Resolves to false if a bucket lock refuses the request. */
function unlessLocked(request: Promise<unknown>): Promise<boolean> {
  return request.then(() => true, (error) => isBucketLocked(error) ? false : Promise.reject(error));
}
