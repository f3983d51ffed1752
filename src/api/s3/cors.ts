/** Applies a bucket's CORS rules to preflights and to requests with an Origin. */

import { S3Error } from "../../base/errors.ts";
import { type IncomingRequest, splitUrl } from "../../base/http/incoming_request.ts";
import { LIMITS } from "../../base/limits.ts";
import { isLocalPage } from "../../base/http/this_machine.ts";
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

type CorsServices = Pick<Services, "store" | "usesDefaultKeys" | "console" | "settings">;

/**
 * The CORS decision for a request with an Origin. Without a matching rule, the response has no CORS
 * headers and the browser blocks it.
 */
export interface CorsDecision {
  readonly origin: string;
  readonly rule: CorsRule | undefined;
}

/** Returns the CORS decision, or undefined for a preflight or a request without an Origin. */
export async function findCorsDecision(
  request: IncomingRequest,
  operation: Operation,
  services: CorsServices,
): Promise<CorsDecision | undefined> {
  const origin = request.headers.get("origin");
  if (origin === undefined || request.method === "OPTIONS") return undefined;
  const rules = await findRules(operation, services, request, origin);
  return { origin, rule: findRule(rules, { origin, method: request.method, headers: [] }) };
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
  if (origin === null) return undefined;
  // HTTP/2 has no Host header.
  const host = request.headers.get("host") ?? splitUrl(request.url).authority;
  if (!console?.isOrigin(origin, host)) return undefined;
  return { origin, rule: rulesFor(origin)[0] };
}

export function addCorsHeaders(headers: ReplyHeaders, { origin, rule }: CorsDecision): void {
  headers.vary = headers.vary === undefined ? VARY : `${headers.vary}, ${VARY}`;
  if (rule === undefined) return;
  const exposed = rule.exposed.includes("*")
    ? Object.keys(headers).map((name) => name.toLowerCase()).sort()
    : rule.exposed;
  setAllowed(headers, origin, rule);
  if (exposed.length > 0) headers["access-control-expose-headers"] = exposed.join(", ");
}

/**
 * Handles a preflight: an unsigned OPTIONS request on any resource. Throws BadRequest if the origin
 * or method is missing, and AccessForbidden if no rule matches. A missing bucket is treated as
 * having no configuration, so that the actual request can report NoSuchBucket.
 */
export const preflight: Handler = async ({ operation, request, services }) => {
  const question = readQuestion(request);
  const rule = findRule(await findRules(operation, services, request, question.origin), question);
  if (rule === undefined) {
    throw new S3Error("AccessForbidden", {
      // S3's exact message, including its typo.
      message:
        "CORSResponse: This CORS request is not allowed. This is usually because the evalution of Origin, request method / Access-Control-Request-Method or Access-Control-Request-Headers are not whitelisted by the resource's CORS spec.",
      details: { Method: question.method, ResourceType: "BUCKET" },
      headers: { vary: VARY },
    });
  }
  const headers: ReplyHeaders = { vary: VARY };
  setAllowed(headers, question.origin, rule);
  if (question.headers.length > 0) {
    headers["access-control-allow-headers"] = question.headers.join(", ");
  }
  if (rule.maxAgeSeconds !== undefined) {
    headers["access-control-max-age"] = String(rule.maxAgeSeconds);
  }
  return new Reply(null, { headers });
};

/**
 * Sets the allow headers as S3 does. A wildcard rule sends `*` and does not allow credentials. Any
 * other rule echoes the request's origin and allows credentials.
 */
function setAllowed(headers: ReplyHeaders, origin: string, rule: CorsRule): void {
  const isForAll = rule.origins.includes("*");
  headers["access-control-allow-origin"] = isForAll ? "*" : origin;
  headers["access-control-allow-methods"] = rule.methods.join(", ");
  if (!isForAll) headers["access-control-allow-credentials"] = "true";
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
  { store, usesDefaultKeys, console, settings: { corsOrigins } }: CorsServices,
  { headers }: IncomingRequest,
  origin: string,
): Promise<readonly CorsRule[]> {
  if (console?.isOrigin(origin, headers.get("host") ?? "")) return rulesFor(origin);
  const listed = corsOrigins && OPEN_RULES.map((rule) => ({ ...rule, origins: corsOrigins }));
  if (listed && findRule(listed, { origin, method: "GET", headers: [] }) === undefined) return [];
  const bucket = operation.kind === "service"
    ? undefined
    : await store.findBucket(operation.bucket);
  if (bucket?.cors !== undefined) return parseStoredRules(bucket.cors);
  if (listed !== undefined) return listed;
  return usesDefaultKeys && !isLocalPage(origin) ? [] : OPEN_RULES;
}

/** Returns rules that allow every S3 method and header for one origin. */
function rulesFor(origin: string): readonly CorsRule[] {
  return OPEN_RULES.map((rule) => ({ ...rule, origins: [origin] }));
}

function badPreflight(message: string): S3Error {
  return new S3Error("BadRequest", { message });
}
