/** Applies a bucket's CORS rules to preflights and to requests with an Origin. */

import { S3Error } from "../../base/errors.ts";
import { authorityOf, type IncomingRequest } from "../../base/http/incoming_request.ts";
import { LIMITS } from "../../base/limits.ts";
import { isLocalPage, isProxied } from "../../base/http/this_machine.ts";
import { signatureOfQuery } from "../auth/presigned_query.ts";
import type { Handler, Services } from "./call.ts";
import {
  type CorsRequest,
  type CorsRule,
  findRule,
  OPEN_RULES,
  parseStoredRules,
} from "./buckets/cors_rules.ts";
import type { Operation } from "../protocol/operation.ts";
import { Reply, type ReplyHeaders } from "../protocol/reply.ts";

/** The methods that a preflight may name. A bucket's rules can allow only the first five. */
const PREFLIGHT_METHODS = ["GET", "HEAD", "POST", "PUT", "DELETE", "PATCH", "OPTIONS"];
const VARY = "Origin, Access-Control-Request-Headers, Access-Control-Request-Method";

/** S3's exact message, including its typo. */
const NOT_ALLOWED =
  "CORSResponse: This CORS request is not allowed. This is usually because the evalution of Origin, request method / Access-Control-Request-Method or Access-Control-Request-Headers are not whitelisted by the resource's CORS spec.";
const ONLY_LOCAL = "While the default credentials are in use, a page that is not on localhost " +
  "needs a CORS rule. Add one to the bucket, or set ZS3_ACCESS_KEY and ZS3_SECRET_KEY.";

type CorsServices = Pick<Services, "store" | "usesDefaultKeys" | "console" | "settings">;

/**
 * The CORS decision for a request with an Origin. Without a matching rule, the response has no CORS
 * headers and the browser blocks it.
 */
export interface CorsDecision {
  readonly origin: string;
  readonly rule: CorsRule | undefined;
  /** Whether a page may use `credentials: "include"`. */
  readonly allowsCredentials: boolean;
}

/**
 * Returns the CORS decision, or undefined for a preflight or a request without an Origin. With the
 * default credentials, the rules also decide whether another site may embed the object.
 */
export async function findCorsDecision(
  request: IncomingRequest,
  operation: Operation,
  services: CorsServices,
): Promise<CorsDecision | undefined> {
  const { method, headers } = request;
  const origin = headers.get("origin") ??
    (services.usesDefaultKeys ? findEmbeddingOrigin(request) : undefined);
  if (origin === undefined || method === "OPTIONS") return undefined;
  return await decide({ origin, method, headers: [] }, request, operation, services);
}

/**
 * Returns the origin of a page on another site that embeds the resource, or "null" if the page
 * hides it. Browsers fetch images, scripts and styles without an Origin.
 * https://www.w3.org/TR/fetch-metadata/
 */
export function findEmbeddingOrigin({ headers }: IncomingRequest): string | undefined {
  if (headers.get("sec-fetch-site") !== "cross-site") return undefined;
  return URL.parse(headers.get("referer") ?? "")?.origin ?? "null";
}

/**
 * Returns the CORS decision for a console request that is rejected before it is parsed, so that the
 * console can read the error. Returns undefined for other origins.
 */
export function findConsoleDecision(
  request: Request,
  console: Services["console"],
): CorsDecision | undefined {
  const origin = request.headers.get("origin");
  if (origin === null || !console?.isOrigin(origin, authorityOf(request))) return undefined;
  return { origin, rule: rulesFor(origin)[0], allowsCredentials: true };
}

/**
 * Adds the headers of a decision. A response without one varies by Origin too. Otherwise a browser
 * would reuse the response to an `<img>` for a later `fetch`, and then block it.
 */
export function addCorsHeaders(headers: ReplyHeaders, decision: CorsDecision | undefined): void {
  const vary = decision === undefined ? "Origin" : VARY;
  headers.vary = headers.vary === undefined ? vary : `${headers.vary}, ${vary}`;
  if (decision?.rule === undefined) return;
  const { rule } = decision;
  const exposed = rule.exposed.includes("*")
    ? Object.keys(headers).map((name) => name.toLowerCase()).sort()
    : rule.exposed;
  setAllowed(headers, decision, rule);
  if (exposed.length > 0) headers["access-control-expose-headers"] = exposed.join(", ");
}

/**
 * Handles a preflight: an unsigned OPTIONS request on any resource. Throws BadRequest if the origin
 * or method is missing, and AccessForbidden if no rule matches. A missing bucket is treated as
 * having no configuration, so that the actual request can report NoSuchBucket.
 */
export const preflight: Handler = async ({ operation, request, services }) => {
  const question = readQuestion(request);
  const decision = await decide(question, request, operation, services);
  const { rule } = decision;
  if (rule === undefined) {
    const withOwnKeys = { ...services, usesDefaultKeys: false };
    const isForDefaults = services.usesDefaultKeys && !services.settings.localstack &&
      (await decide(question, request, operation, withOwnKeys)).rule !== undefined;
    throw new S3Error("AccessForbidden", {
      ...(isForDefaults ? { message: ONLY_LOCAL, cause: ONLY_LOCAL } : { message: NOT_ALLOWED }),
      details: { Method: question.method, ResourceType: "BUCKET" },
      headers: { vary: VARY },
    });
  }
  const headers: ReplyHeaders = { vary: VARY };
  setAllowed(headers, decision, rule);
  if (question.headers.length > 0) {
    headers["access-control-allow-headers"] = question.headers.join(", ");
  }
  if (rule.maxAgeSeconds !== undefined) {
    headers["access-control-max-age"] = String(rule.maxAgeSeconds);
  }
  return new Reply(null, { headers });
};

function setAllowed(headers: ReplyHeaders, decision: CorsDecision, rule: CorsRule): void {
  headers["access-control-allow-origin"] = decision.allowsCredentials ? decision.origin : "*";
  headers["access-control-allow-methods"] = rule.methods.join(", ");
  if (decision.allowsCredentials) headers["access-control-allow-credentials"] = "true";
}

/**
 * Finds the matching rule. As in S3, a rule that names the origin allows credentials, and a
 * bucket's rule for `*` does not. Without bucket rules, they are allowed wherever they are
 * harmless.
 */
async function decide(
  question: CorsRequest,
  request: IncomingRequest,
  operation: Operation,
  services: CorsServices,
): Promise<CorsDecision> {
  const { origin } = question;
  const { rules, isOfBucket } = await findRules(operation, services, request, origin);
  const rule = findRule(rules, question);
  const allowsCredentials = rule !== undefined &&
    (!rule.origins.includes("*") ||
      (!isOfBucket && !mayReplayCredentials(question, request, operation)));
  return { origin, rule, allowsCredentials };
}

/**
 * Returns whether a cookie, password or client certificate that the browser adds could give the
 * page access. zs3 accepts none of them from a browser, but a proxy in front of it may. A presigned
 * URL needs its signature regardless, and any page can submit a form with credentials.
 */
function mayReplayCredentials(
  { origin, method, headers: asked }: CorsRequest,
  { headers, query }: IncomingRequest,
  operation: Operation,
): boolean {
  const isForm = method === "POST" && operation.kind === "bucket" && query.length === 0;
  if (isForm || signatureOfQuery(query) !== "none") return false;
  if (isProxied(headers)) return true;
  // Cookies ignore ports, so a local page sends its own to a local server.
  if (isLocalPage(origin)) return false;
  // A proxy may not identify itself, and no header reveals a client certificate.
  const isSigned = headers.has("authorization") ||
    asked.some((name) => name.toLowerCase() === "authorization");
  return headers.has("cookie") || !isSigned;
}

function readQuestion(request: IncomingRequest): CorsRequest {
  const origin = request.headers.get("origin") ?? "";
  const method = request.headers.get("access-control-request-method");
  if (origin === "") {
    throw badPreflight("Insufficient information. Origin request header needed.");
  }
  if (method === undefined || !PREFLIGHT_METHODS.includes(method)) {
    throw badPreflight(`Invalid Access-Control-Request-Method: ${method ?? "null"}`);
  }
  const names = request.headers.get("access-control-request-headers") ?? "";
  const headers = names.split(",").map((name) => name.trim()).filter((name) => name !== "");
  // Bounds the cost of matching, since each name is compared with every allowed pattern.
  if (headers.length > LIMITS.preflightHeadersMax) {
    throw badPreflight("Access-Control-Request-Headers has too many names.");
  }
  return { origin, method, headers };
}

/**
 * Returns the rules that apply to `origin`. The console is always allowed. Other origins are
 * subject to `--cors-origins` and to the bucket's rules. Without either, every origin is allowed,
 * or only local origins while the default credentials are in use.
 */
async function findRules(
  operation: Operation,
  { store, usesDefaultKeys, console, settings: { corsOrigins, localstack } }: CorsServices,
  { headers }: IncomingRequest,
  origin: string,
): Promise<{ readonly rules: readonly CorsRule[]; readonly isOfBucket?: true }> {
  if (console?.isOrigin(origin, headers.get("host") ?? "")) return { rules: rulesFor(origin) };
  const isAdded = localstack !== undefined && includesOrigin(localstack.origins, origin);
  if (corsOrigins && !isAdded && !includesOrigin(corsOrigins, origin)) return { rules: [] };
  const bucket = operation.kind === "service" || localstack?.ignoresBucketCors
    ? undefined
    : await store.findBucket(operation.bucket);
  if (bucket?.cors !== undefined) return { rules: parseStoredRules(bucket.cors), isOfBucket: true };
  if (isAdded) return { rules: rulesFor(origin) };
  if (corsOrigins) return { rules: rulesFor(...corsOrigins) };
  return { rules: usesDefaultKeys && !isLocalPage(origin) ? [] : OPEN_RULES };
}

function includesOrigin(patterns: readonly string[], origin: string): boolean {
  return findRule(rulesFor(...patterns), { origin, method: "GET", headers: [] }) !== undefined;
}

/** Returns rules that allow every S3 method and header for these origins. */
function rulesFor(...origins: readonly string[]): readonly CorsRule[] {
  return OPEN_RULES.map((rule) => ({ ...rule, origins }));
}

function badPreflight(message: string): S3Error {
  return new S3Error("BadRequest", { message });
}
