/** The reads that a link makes. Each is authorized as a request of the link's signer. */

import { accessDenied, ignoreCodes, S3Error } from "../../base/errors.ts";
import type { IncomingRequest } from "../../base/http/incoming_request.ts";
import { LIMITS } from "../../base/limits.ts";
import { findObject } from "../../store/find_object.ts";
import { withStoredKey } from "../../store/minio_origin.ts";
import { checkKey, isKey } from "../../store/names.ts";
import type { ListEntry, ListPage, ListPosition } from "../../store/object_store.ts";
import { isShared, type LinkCaller } from "../auth/shared_link.ts";
import type { ObjectOperation } from "../protocol/operation.ts";
import type { Reply } from "../protocol/reply.ts";
import { authorize } from "../s3/authorize.ts";
import type { Services } from "../s3/call.ts";
import { FILE_TIME } from "../s3/file_times.ts";
import { concealLinks } from "../s3/listing/listed_links.ts";
import { getObject, headObject } from "../s3/objects/get_object.ts";

export interface LinkCall {
  readonly caller: LinkCaller;
  /** The result of `asPlainRead`. */
  readonly request: IncomingRequest;
  readonly services: Services;
}

export const INDEX_NAME = "index.html";

/** The headers that select features of S3, and credentials, which may be those of a proxy. */
const IGNORED_HEADERS = /^(?:x-amz-|x-minio-|x-zs3-|authorization$)/;

/**
 * Removes S3's headers, and the query, in which pages put values for their own scripts. Only the
 * request for a file's date remains, which the entries of a ZIP file need.
 */
export function asPlainRead(request: IncomingRequest): IncomingRequest {
  const headers = new Map([...request.headers].filter(([name]) => !IGNORED_HEADERS.test(name)));
  const query = request.query.filter(({ name }) => name === FILE_TIME);
  return { ...request, headers, hasMinioHeaders: false, query, rawQuery: "" };
}

/** Gives one of many decisions its own budget of policy steps, as if it were a request. */
export function asOwnRequest(call: LinkCall, query = call.request.query): LinkCall {
  return { ...call, request: { ...call.request, query, effort: { left: LIMITS.policyStepsMax } } };
}

/** Returns the key of a folder's `index.html`, or undefined if it has none. */
export async function findIndex(
  { caller, services }: LinkCall,
  folder: string,
): Promise<string | undefined> {
  const key = folder + INDEX_NAME;
  if (!isKey(key)) return undefined;
  const finding = findObject(services.store, { bucket: caller.link.bucket, key });
  // The authorization of the listing decides whether the caller may learn of a missing bucket.
  return await finding.catch(ignoreCodes("NoSuchBucket")) && key;
}

/** Answers a GET or HEAD of the current version. Throws the errors of GetObject. */
export async function readSharedObject(call: LinkCall, key: string): Promise<Reply> {
  const { caller: { link }, request, services } = call;
  checkKey(key);
  const address = withStoredKey(services.store, { bucket: link.bucket, key });
  if (!isShared(link, address.key)) throw notShared();
  const isHead = request.method === "HEAD";
  const name = isHead ? "HeadObject" : "GetObject";
  const operation: ObjectOperation = { ...address, kind: "object", name };
  await authorize(operation, "read", call);
  return await (isHead ? headObject : getObject)({ ...call, operation });
}

/**
 * Returns a page of a folder's entries, without the symbolic links that cannot be followed. Throws
 * AccessDenied, or NoSuchKey if no key starts with `prefix`.
 */
export async function listSharedFolder(
  call: LinkCall,
  prefix: string,
  after: ListPosition = { kind: "start" },
): Promise<ListPage> {
  const { caller: { link }, services: { store } } = call;
  if (!isShared(link, prefix)) throw notShared();
  const limit = LIMITS.listKeysMax;
  const query = Object.entries({ prefix, "delimiter": "/", "max-keys": String(limit) })
    .map(([name, value]) => ({ name, value }));
  const operation = { kind: "bucket", name: "ListObjectsV2", bucket: link.bucket } as const;
  await authorize(operation, "list", asOwnRequest(call, query));
  const page = await store.list(link.bucket, { prefix, delimiter: "/", after, limit });
  if (page.entries.length === 0 && page.next === undefined && after.kind === "start") {
    throw new S3Error("NoSuchKey", { message: "The folder is empty or does not exist." });
  }
  const shown = await concealLinks(call, page.entries);
  return { ...page, entries: page.entries.filter((entry, index) => entry === shown[index]) };
}

export function pathOfEntry(entry: ListEntry): string {
  return entry.kind === "prefix" ? entry.prefix : entry.object.key;
}

/** Returns the last name in a folder's path, or the bucket's name if there is none. */
export function folderNameOf(bucket: string, folder: string): string {
  return folder.split("/").at(-2) || bucket;
}

export function notShared(): S3Error {
  return accessDenied("This address is not part of the link.");
}
