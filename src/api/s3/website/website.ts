/**
 * Static website hosting:
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/WebsiteHosting.html. Visitors are always
 * anonymous, even if they send credentials, and have the same access as an anonymous GetObject
 * request.
 */

import { STATUS_CODE } from "@std/http/status";
import { S3Error } from "../../../base/errors.ts";
import { percentDecode, splitUrl } from "../../../base/http/incoming_request.ts";
import { isOperatorBucketName } from "../../../store/names.ts";
import type { Services } from "../call.ts";
import { errorMessage, headersOf, statusOf, toS3Error } from "../../protocol/error_reply.ts";
import { toHeaderText } from "../../../base/http/header_text.ts";
import { REDIRECT_HEADER } from "../objects/object_meta.ts";
import { Reply, type ReplyHeaders, requireGetOrHead } from "../../protocol/reply.ts";
import type { Progress } from "../request_log.ts";
import { type Pages, requireWebsite } from "./website_document.ts";
import { errorPage } from "./error_page.ts";
import {
  isFolder,
  openPageRequest,
  type PageRequest,
  readErrorDocument,
  readPage,
} from "./page.ts";
import {
  findFolder,
  findRedirection,
  keyOfPage,
  redirectAll,
  type Redirection,
  type Visit,
} from "./routing.ts";
import { requireBucket } from "../buckets/bucket.ts";

export interface Visitor {
  /** The bucket name from the host name, not yet validated. */
  readonly bucket: string;
  readonly raw: Request;
  readonly requestId: string;
  readonly progress: Progress;
  readonly services: Services;
  /** The domains configured for websites. */
  readonly websiteDomains?: readonly string[];
  /** Counts the request against the limit for anonymous requests. Throws SlowDown. */
  readonly admit: () => void;
}

/** Handles a website request. Never rejects: errors become error pages. */
export async function serveWebsite(visitor: Visitor): Promise<Reply> {
  const { bucket, raw, progress, services } = visitor;
  progress.operation = "Website";
  progress.caller = { kind: "anonymous" };
  let errorDocument: (() => Promise<Reply>) | undefined;
  try {
    requireGetOrHead(raw);
    visitor.admit();
    if (!isOperatorBucketName(bucket)) throw new S3Error("NoSuchBucket");
    progress.address = { kind: "bucket", bucket };
    const visit = openVisit(visitor);
    if (visit.key !== "") progress.address = { kind: "object", bucket, key: visit.key };
    const website = requireWebsite(await requireBucket(services.store, bucket));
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
  const { authority, rawPath, rawQuery } = splitUrl(raw.url);
  return {
    protocol: progress.sender.isSecure ? "https" : "http",
    host: raw.headers.get("host") ?? authority,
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
