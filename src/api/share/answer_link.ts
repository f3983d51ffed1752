/** Answers `GET /_zs3/share/TOKEN/PATH` with an object, or with a folder's list or ZIP file. */

import { STATUS_CODE } from "@std/http/status";
import { accessDenied, ignoreCodes, S3Error } from "../../base/errors.ts";
import type { Handler } from "../../base/http/http_port.ts";
import {
  findQuery,
  type IncomingRequest,
  openIncomingRequest,
  percentDecode,
} from "../../base/http/incoming_request.ts";
import { isFolderPath, SHARE_PREFIX, type SharedLink } from "../auth/shared_link.ts";
import { headersOf, statusOf } from "../protocol/error_reply.ts";
import { Reply, type ReplyHeaders, requireGetOrHead } from "../protocol/reply.ts";
import { OPEN_RULES } from "../s3/buckets/cors_rules.ts";
import { type CorsDecision, findCorsDecision } from "../s3/cors.ts";
import { parseToken } from "../s3/listing/list_token.ts";
import type { Exchange } from "../s3/request_log.ts";
import { isSandboxed, refuseServiceWorker, sandboxObject } from "../s3/web_pages.ts";
import { errorPage } from "../s3/website/error_page.ts";
import type { ServerState } from "../server_state.ts";
import { folderPage, PAGE_PARAMETER, readFolderList, ZIP_PARAMETER } from "./folder_page.ts";
import { answerFolderZip } from "./folder_zip.ts";
import { verifyLink } from "./link_token.ts";
import {
  asPlainRead,
  findIndex,
  type LinkCall,
  listSharedFolder,
  notShared,
  readSharedObject,
} from "./read_shared.ts";

/** Keeps the token from other sites and search engines, and makes caches notice a revocation. */
const LINK_HEADERS: ReplyHeaders = {
  "referrer-policy": "no-referrer",
  "cache-control": "private, no-cache",
  "x-robots-tag": "noindex",
};

/** The headers of zs3's own pages, which load nothing and run no script. */
const PAGE_HEADERS: ReplyHeaders = {
  "content-type": "text/html; charset=utf-8",
  "content-security-policy": "default-src 'none'; style-src 'unsafe-inline'",
};

/** `handle` is the server's own request handler. */
export async function answerLink(
  state: ServerState,
  exchange: Exchange,
  handle: Handler,
): Promise<Reply> {
  const { services } = state;
  const { raw, info, requestId, progress } = exchange;
  progress.operation = "Share";
  progress.replyToError = (error) => replyToError(error, exchange);
  requireGetOrHead(raw);
  state.admin?.cluster?.requireReady();
  // Visitors are strangers, who must not use up the signer's share of the server.
  state.users.admit({ kind: "anonymous" }, info.completed);

  const sent = openIncomingRequest(raw, requestId, progress.sender);
  const [token = "", ...segments] = sent.rawPath.slice(SHARE_PREFIX.length).split("/");
  const caller = progress.caller = await verifyLink(token, services);
  progress.address = { kind: "bucket", bucket: caller.link.bucket };
  refuseServiceWorker(sent);
  if (findQuery(sent, "versionId")) throw accessDenied("A link gives only current versions.");

  // A page that knows the token is no foreign page. See web_pages.ts.
  progress.isPublic = progress.mayEmbed = true;
  const call = { caller, request: asPlainRead(sent), services };
  progress.cors = await decideCors(call);
  const reply = segments.length === 0
    ? redirectToFolder(sent)
    : await answerPath(state, exchange, { call, sent, handle }, parsePath(caller.link, segments));
  Object.assign(reply.headers, LINK_HEADERS);
  return reply;
}

interface Visit {
  readonly call: LinkCall;
  /** The request with its query. */
  readonly sent: IncomingRequest;
  readonly handle: Handler;
}

/** Returns the key or the folder that the segments after the token name. */
function parsePath({ path }: SharedLink, segments: readonly string[]): string {
  const names = segments.map(percentDecode);
  if (names.some((name) => name === "." || name === ".." || name.includes("/"))) throw notShared();
  return path.slice(0, path.lastIndexOf("/") + 1) + names.join("/");
}

async function answerPath(
  state: ServerState,
  exchange: Exchange,
  visit: Visit,
  path: string,
): Promise<Reply> {
  const { call, sent, handle } = visit;
  const { link } = call.caller;
  if (!isFolderPath(path)) {
    return await answerObject(exchange, call, path).catch(async (error) => {
      const isMissing = error instanceof S3Error && error.code === "NoSuchKey";
      const page = isMissing &&
        await listSharedFolder(call, `${path}/`).catch(ignoreCodes("NoSuchKey", "AccessDenied"));
      if (!page) throw error;
      return redirectToFolder(sent);
    });
  }
  if (!isFolderPath(link.path)) throw notShared();
  const index = await findIndex(call, path);
  if (index !== undefined) return await answerObject(exchange, call, index);
  if (findQuery(sent, ZIP_PARAMETER) !== undefined) {
    const { rawPath } = sent;
    return await answerFolderZip(state, exchange, { call, folder: path, rawPath, handle });
  }
  return await state.replies.list(
    { kind: "anonymous" },
    `link ${link.bucket}`,
    exchange.info.completed,
    () => answerList(exchange, visit, path),
  );
}

async function answerObject({ progress }: Exchange, call: LinkCall, key: string): Promise<Reply> {
  progress.operation = call.request.method === "HEAD" ? "HeadObject" : "GetObject";
  progress.address = { kind: "object", bucket: call.caller.link.bucket, key };
  const reply = await readSharedObject(call, key);
  if (isSandboxed(call.services)) sandboxObject(reply.headers);
  return reply;
}

async function answerList(
  { progress }: Exchange,
  { call, sent }: Visit,
  folder: string,
): Promise<Reply> {
  progress.operation = "ListObjectsV2";
  const position = findQuery(sent, PAGE_PARAMETER);
  const list = await readFolderList(call, folder, position ? parseToken(position) : undefined);
  const body = sent.method === "HEAD" ? null : folderPage(call.caller.link, folder, list);
  return new Reply(body, { headers: { ...PAGE_HEADERS } });
}

/** Adds the slash that relative links need. The location is relative, to suit any proxy. */
function redirectToFolder({ rawPath, rawQuery }: IncomingRequest): Reply {
  const name = rawPath.slice(rawPath.lastIndexOf("/") + 1);
  const location = `./${name}/${rawQuery && `?${rawQuery}`}`;
  return new Reply(null, { status: STATUS_CODE.Found, headers: { location } });
}

/**
 * Applies the bucket's CORS rules, except to a sandboxed page. Such a page has no origin that a
 * rule could name, and needs CORS for its own modules, fonts and data.
 */
async function decideCors(
  { caller, request, services }: LinkCall,
): Promise<CorsDecision | undefined> {
  const origin = request.headers.get("origin");
  if (origin === undefined) return undefined;
  if (origin === "null" && isSandboxed(services)) {
    return { origin, rule: OPEN_RULES[0], allowsCredentials: false };
  }
  const operation = { kind: "bucket", name: "GetObject", bucket: caller.link.bucket } as const;
  return await findCorsDecision(request, operation, services);
}

function replyToError(error: S3Error, { raw, requestId }: Exchange): Reply {
  const status = statusOf(error);
  const headers = { ...headersOf(error), ...LINK_HEADERS };
  // A 304 must leave the other headers of the cached response as they are.
  if (error.code === "NotModified") return new Reply(null, { status, headers });
  const body = raw.method === "HEAD" ? null : errorPage(error, { status, requestId });
  return new Reply(body, { status, headers: { ...headers, ...PAGE_HEADERS } });
}
