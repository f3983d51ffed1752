/** Reads a website's objects on behalf of an anonymous visitor. */

import { S3Error } from "../../../base/errors.ts";
import { type IncomingRequest, openIncomingRequest } from "../../../base/http/incoming_request.ts";
import { findObject } from "../../../store/find_object.ts";
import { checkKey, isKey } from "../../../store/names.ts";
import { authorize, authorizeRead } from "../authorize.ts";
import type { Services } from "../call.ts";
import { findCorsDecision } from "../cors.ts";
import { getObject, headObject } from "../objects/get_object.ts";
import { REDIRECT_HEADER } from "../objects/object_meta.ts";
import type { ObjectOperation } from "../../protocol/operation.ts";
import type { Reply } from "../../protocol/reply.ts";
import type { Progress } from "../request_log.ts";
import { refuseForeignPage } from "../web_pages.ts";

export interface PageRequest {
  readonly bucket: string;
  readonly request: IncomingRequest;
  readonly services: Services;
  readonly websiteDomains?: readonly string[];
  readonly progress: Progress;
}

const CALLER = { kind: "anonymous" } as const;
/** S3 API headers, which website requests ignore, as they do the query. */
const S3_HEADERS = /^(?:x-amz-|authorization$)/;
const RANGE_OR_CONDITION = /^(?:range$|if-)/;

/**
 * Parses a website request, dropping its query and S3 headers. Throws RequestHeaderSectionTooLarge.
 */
export function openPageRequest(
  { raw, requestId, ...rest }: Omit<PageRequest, "request"> & {
    readonly raw: Request;
    readonly requestId: string;
  },
): PageRequest {
  const { method, url, headers } = raw;
  const target = { method, url: url.split("?", 1)[0] ?? url, headers, body: null };
  const request = openIncomingRequest(target, requestId, rest.progress.sender);
  return { ...rest, request: withoutHeaders(request, S3_HEADERS) };
}

/** Reads an object anonymously. Throws the errors of authorization and GetObject. */
export async function readPage(page: PageRequest, key: string): Promise<Reply> {
  const { request, services, progress, websiteDomains = [] } = page;
  const operation = operationOn(page, key);
  if (request.headers.has("origin")) {
    progress.cors = await findCorsDecision(request, operation, services);
  }
  if (services.usesDefaultKeys) refuseForeignPage(request, websiteDomains, progress.cors);
  const call = { operation, request, services, caller: CALLER };
  await authorize(operation, "read", call);
  const read = request.method === "HEAD" ? headObject : getObject;
  const isWhole = await isRedirect(page, operation);
  return await read(isWhole ? { ...call, request: withoutRangeOrConditions(request) } : call);
}

/**
 * Returns whether a range or conditional request targets a redirect object. Ranges and conditions
 * do not apply to redirects.
 */
async function isRedirect(
  { request, services }: PageRequest,
  target: ObjectOperation,
): Promise<boolean> {
  if (!request.headers.keys().some((name) => RANGE_OR_CONDITION.test(name))) return false;
  return (await findObject(services.store, target))?.meta.headers[REDIRECT_HEADER] !== undefined;
}

/**
 * Reads the error document, ignoring the range and conditions, which refer to the original page.
 */
export function readErrorDocument(page: PageRequest, key: string): Promise<Reply> {
  return readPage({ ...page, request: withoutRangeOrConditions(page.request) }, key);
}

function withoutRangeOrConditions(request: IncomingRequest): IncomingRequest {
  return withoutHeaders(request, RANGE_OR_CONDITION);
}

/**
 * Returns whether `key` is a folder: no such object exists, but its index document `index` does and
 * is publicly readable.
 */
export async function isFolder(page: PageRequest, key: string, index: string): Promise<boolean> {
  const { bucket, request, services, services: { store } } = page;
  if (!isKey(index) || await findObject(store, { bucket, key }) !== undefined) return false;
  try {
    await authorizeRead({ request, services, caller: CALLER }, { bucket, key: index });
    return await findObject(store, { bucket, key: index }) !== undefined;
  } catch (error) {
    if (error instanceof S3Error && error.code === "AccessDenied") return false;
    throw error;
  }
}

function operationOn({ bucket, request }: PageRequest, key: string): ObjectOperation {
  checkKey(key);
  const name = request.method === "HEAD" ? "HeadObject" : "GetObject";
  return { kind: "object", name, bucket, key };
}

function withoutHeaders(request: IncomingRequest, names: RegExp): IncomingRequest {
  const headers = new Map([...request.headers].filter(([name]) => !names.test(name)));
  return { ...request, headers };
}
