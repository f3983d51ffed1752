/**
 * Static website hosting:
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/WebsiteHosting.html. Visitors are always
 * anonymous, even if they send credentials, and have the same access as an anonymous GetObject
 * request.
 */

import { STATUS_CODE } from "@std/http/status";
import { ignoreCodes, S3Error } from "../../../base/errors.ts";
import {
  authorityOf,
  type IncomingRequest,
  openIncomingRequest,
  percentDecode,
  splitUrl,
} from "../../../base/http/incoming_request.ts";
import { checkKey, isKey, isOperatorBucketName } from "../../../store/names.ts";
import type { Services } from "../call.ts";
import { errorMessage, headersOf, statusOf, toS3Error } from "../../protocol/error_reply.ts";
import { toHeaderText } from "../../../base/http/header_text.ts";
import { REDIRECT_HEADER } from "../objects/object_meta.ts";
import { Reply, type ReplyHeaders, requireGetOrHead } from "../../protocol/reply.ts";
import type { Exchange } from "../request_log.ts";
import { type Pages, requireWebsite } from "./website_document.ts";
import { errorPage } from "./error_page.ts";
import {
  findFolder,
  findRedirection,
  keyOfPage,
  redirectAll,
  type Redirection,
  type Visit,
} from "./routing.ts";
import { requireAvailableBucket } from "../buckets/bucket.ts";
import { findObject } from "../../../store/find_object.ts";
import { authorize, authorizeRead } from "../authorize.ts";
import { getObject, headObject } from "../objects/get_object.ts";
import type { ObjectOperation } from "../../protocol/operation.ts";
import {
  identifyPage,
  isForAsset,
  isFromBrowser,
  isFromOwnHost,
  refuseForeignPage,
} from "../web_pages.ts";

export interface Visitor extends Exchange {
  /** The bucket name from the host name, not yet validated. */
  readonly bucket: string;
  readonly services: Services;
  /** Counts the request against the limit for anonymous requests. Throws SlowDown. */
  readonly admit: () => void;
}

interface PageRequest extends Visitor {
  readonly request: IncomingRequest;
}

const CALLER = { kind: "anonymous" } as const;
/** S3 API headers, which website requests ignore, as they do the query. */
const S3_HEADERS = /^(?:x-amz-|authorization$)/;
const RANGE_OR_CONDITION = /^(?:range$|if-)/;

/** Handles a website request. Never rejects: errors become error pages. */
export async function serveWebsite(visitor: Visitor): Promise<Reply> {
  const { bucket, raw, progress, services } = visitor;
  progress.operation = "Website";
  progress.caller = CALLER;
  let errorDocument: (() => Promise<Reply>) | undefined;
  try {
    requireGetOrHead(raw);
    visitor.admit();
    if (!isOperatorBucketName(bucket)) throw new S3Error("NoSuchBucket");
    progress.address = { kind: "bucket", bucket };
    const visit = openVisit(visitor);
    if (visit.key !== "") progress.address = { kind: "object", bucket, key: visit.key };
    const website = requireWebsite(await requireAvailableBucket(services.store, bucket));
    if (website.kind === "elsewhere") return redirect(redirectAll(website, visit));
    const page = openPageRequest(visitor);
    const { errorKey } = website;
    if (errorKey !== undefined) errorDocument = () => readErrorDocument(page, errorKey);
    return await showPage(page, website, visit);
  } catch (cause) {
    return await showError(visitor, cause, errorDocument);
  }
}

/** Parses the request's URL. Throws InvalidURI. */
function openVisit({ raw, progress }: Visitor): Visit {
  const { rawPath, rawQuery } = splitUrl(raw.url);
  return {
    protocol: progress.sender.isSecure ? "https" : "http",
    host: authorityOf(raw),
    key: percentDecode(rawPath.slice(1)),
    query: rawQuery === "" ? "" : `?${rawQuery}`,
  };
}

async function showPage(page: PageRequest, website: Pages, visit: Visit): Promise<Reply> {
  const before = findRedirection(website.rules, visit);
  if (before !== undefined) return redirect(before);
  try {
    const reply = await readPage(page, keyOfPage(visit.key, website.index));
    const location = reply.headers[REDIRECT_HEADER];
    if (location === undefined) return reply;
    if (reply.body instanceof ReadableStream) await reply.body.cancel();
    return redirect({ status: STATUS_CODE.MovedPermanently, location });
  } catch (error) {
    if (!(error instanceof S3Error)) throw error;
    const after = await findErrorRedirection(page, website, visit, statusOf(error));
    if (after === undefined) throw error;
    return redirect(after);
  }
}

/** Returns the redirect for a failed read: to the folder of the same name, or by a routing rule. */
async function findErrorRedirection(
  page: PageRequest,
  { index, rules }: Pages,
  visit: Visit,
  status: number,
): Promise<Redirection | undefined> {
  const folder = status === 403 || status === 404 ? findFolder(visit) : undefined;
  if (folder !== undefined && await isFolder(page, visit.key, `${visit.key}/${index}`)) {
    return folder;
  }
  return findRedirection(rules, visit, status);
}

function redirect({ status, location }: Redirection): Reply {
  return new Reply(null, { status, headers: { location } });
}

async function showError(
  { raw: { method }, requestId, progress, services }: Visitor,
  cause: unknown,
  errorDocument: (() => Promise<Reply>) | undefined,
): Promise<Reply> {
  const error = toS3Error(cause, requestId, services.log);
  const status = statusOf(error);
  progress.error = error;
  if (status < 400) return new Reply(null, { status, headers: headersOf(error) });
  const headers: ReplyHeaders = {
    ...headersOf(error),
    "x-amz-error-code": error.code,
    "x-amz-error-message": toHeaderText(errorMessage(error)),
  };
  let inDocument: S3Error | undefined;
  if (status < 500 && errorDocument !== undefined) {
    try {
      return asError(await errorDocument(), status, headers);
    } catch (failure) {
      inDocument = toS3Error(failure, requestId, services.log);
    }
  }
  headers["content-type"] = "text/html; charset=utf-8";
  const body = method === "HEAD" ? null : errorPage(error, { status, requestId }, inDocument);
  return new Reply(body, { status, headers });
}

/**
 * Serves the error document with the error's status. Its validators are removed so that browsers do
 * not cache it as the requested page.
 */
function asError(document: Reply, status: number, headers: ReplyHeaders): Reply {
  const { ETag: _etag, "last-modified": _time, "accept-ranges": _ranges, ...own } =
    document.headers;
  return new Reply(document.body, { status, headers: { ...own, ...headers } });
}

/**
 * Parses a website request, dropping its query and S3 headers. Throws RequestHeaderSectionTooLarge.
 */
function openPageRequest(visitor: Visitor): PageRequest {
  const { raw: { method, url, headers }, requestId, progress } = visitor;
  const target = { method, url: url.split("?", 1)[0] ?? url, headers, body: null };
  const request = openIncomingRequest(target, requestId, progress.sender);
  return { ...visitor, request: withoutHeaders(request, S3_HEADERS) };
}

/** Reads an object anonymously. Throws the errors of authorization and GetObject. */
async function readPage(page: PageRequest, key: string): Promise<Reply> {
  const { bucket, request, services, progress } = page;
  checkKey(key);
  const name = request.method === "HEAD" ? "HeadObject" : "GetObject";
  const operation: ObjectOperation = { kind: "object", name, bucket, key };
  if (isFromBrowser(request, services)) {
    await identifyPage({ services }, request, operation, progress);
  }
  if (services.usesDefaultKeys) {
    progress.isPublic = true;
    if (!isForAsset(request) && !isFromOwnHost(request)) refuseForeignPage(request, progress.cors);
  }
  const call = { operation, request, services, caller: CALLER };
  await authorize(operation, "read", call);
  const read = request.method === "HEAD" ? headObject : getObject;
  if (!await isRedirect(page, operation)) return await read(call);
  return await read({ ...call, request: withoutHeaders(request, RANGE_OR_CONDITION) });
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
function readErrorDocument(page: PageRequest, key: string): Promise<Reply> {
  return readPage({ ...page, request: withoutHeaders(page.request, RANGE_OR_CONDITION) }, key);
}

/**
 * Returns whether `key` is a folder: no such object exists, but its index document `index` does and
 * is publicly readable.
 */
async function isFolder(page: PageRequest, key: string, index: string): Promise<boolean> {
  const { bucket, request, services, services: { store } } = page;
  if (!isKey(index) || await findObject(store, { bucket, key }) !== undefined) return false;
  const document = await authorizeRead({ request, services, caller: CALLER }, {
    bucket,
    key: index,
  })
    .then(() => findObject(store, { bucket, key: index })).catch(ignoreCodes("AccessDenied"));
  return document !== undefined;
}

function withoutHeaders(request: IncomingRequest, names: RegExp): IncomingRequest {
  const headers = new Map([...request.headers].filter(([name]) => !names.test(name)));
  return { ...request, headers };
}
