/**
 * Defenses against hostile web pages. While the default credentials are in use, any page that the
 * local user visits could sign requests and have the browser send them to this server, so remote
 * pages may neither read nor change anything. With any credentials, an uploaded page is kept from
 * intercepting requests for other objects.
 *
 * A request that shows its page is refused. Over plain HTTP, however, a browser's request for a
 * script shows nothing, except to localhost. The response therefore restricts its own use as well.
 */

import { accessDenied, ignoreThrown, S3Error } from "../../base/errors.ts";
import { findQuery, type IncomingRequest, splitUrl } from "../../base/http/incoming_request.ts";
import { hostOf, isLocalPage, isPublicName } from "../../base/http/this_machine.ts";
import { authorize } from "./authorize.ts";
import { OPEN_RULES } from "./buckets/cors_rules.ts";
import type { Call, Services } from "./call.ts";
import { type CorsDecision, findCorsDecision, findEmbeddingOrigin } from "./cors.ts";
import { bucketOfHost } from "./recognize.ts";
import type { Exchange, Progress } from "./request_log.ts";
import type { Operation } from "../protocol/operation.ts";
import type { Reply, ReplyHeaders } from "../protocol/reply.ts";

const OWN_CREDENTIALS = "zs3 serve with --access-key and --secret-key has no such restriction.";

/** Matches URLs whose host no third party controls, and whose site includes no other host. */
const USUAL_HOST = /^https?:\/\/(?:localhost|\d+\.\d+\.\d+\.\d+)(?::\d+)?(?:\/|$)/;

/**
 * Returns whether the URL has a public host name that is not among the configured `domains`. Its
 * owner could point it at this server (DNS rebinding), and the browser would then treat the owner's
 * page as same-origin.
 */
export function hasForeignHost(url: string, domains: readonly string[]): boolean {
  if (USUAL_HOST.test(url)) return false;
  const host = hostOf(splitUrl(url).authority).toLowerCase();
  return isPublicName(host) &&
    !domains.some((domain) => host === domain || host.endsWith(`.${domain}`));
}

export function foreignHost(): S3Error {
  return accessDenied(
    "While the default credentials are in use, this server accepts only local host names and IP addresses. " +
      `Allow this host name with --domain. ${OWN_CREDENTIALS}`,
  );
}

/** Returns whether `identifyPage` is needed. A browser that this misses only gets less access. */
export function isFromBrowser({ headers }: IncomingRequest, services: Services): boolean {
  if (headers.has("origin") || headers.has("sec-fetch-site")) return true;
  return services.usesDefaultKeys && headers.get("user-agent")?.startsWith("Mozilla/") === true;
}

/** Records in `progress` the CORS decision, and whether the page may embed the response. */
export async function identifyPage(
  { services, websiteDomains }: { services: Services; websiteDomains?: readonly string[] },
  request: IncomingRequest,
  operation: Operation,
  progress: Progress,
): Promise<void> {
  progress.cors = await findCorsDecision(request, operation, services);
  if (!services.usesDefaultKeys || request.method !== "GET" || request.headers.has("origin")) {
    return;
  }
  const page = URL.parse(request.headers.get("referer") ?? "")?.origin ?? "null";
  const headers = new Map(request.headers).set("origin", page);
  const cors = progress.cors ??
    await findCorsDecision({ ...request, headers }, operation, services);
  progress.mayEmbed = isSameSite(request, page) || isAdmitted(page, cors, websiteDomains);
}

/** Chromium does not count two ports of an IP address as one site when it enforces the policy. */
function isSameSite({ headers }: IncomingRequest, page: string): boolean {
  return headers.get("sec-fetch-site") === "same-site" ||
    URL.parse(page)?.hostname === hostOf(headers.get("host") ?? "");
}

/** Throws AccessDenied if a remote web page sent the request and no CORS rule allows that page. */
export function refuseForeignPage(
  request: IncomingRequest,
  cors: CorsDecision | undefined,
  websiteDomains?: readonly string[],
  { isForBucket = true } = {},
): void {
  const { method, headers } = request;
  const isFromPage = headers.has("origin") || headers.has("sec-fetch-site");
  const page = isFromPage && method !== "OPTIONS" ? findPage(request) : undefined;
  if (page === undefined || isAdmitted(page, cors, websiteDomains)) return;
  const remedy = page === "null"
    ? "This page hides its origin, so use one host name, such as localhost, for both the page and the endpoint."
    : isForBucket
    ? "Add a CORS rule for this page to the bucket."
    : "No CORS rule applies to this path.";
  throw accessDenied(
    "While the default credentials are in use, only web pages from this machine may use this server. " +
      `${remedy} ${OWN_CREDENTIALS}`,
  );
}

function isAdmitted(
  page: string,
  cors: CorsDecision | undefined,
  websiteDomains: readonly string[] = [],
): boolean {
  if (cors?.rule !== undefined && !OPEN_RULES.includes(cors.rule)) return true;
  // A bucket's website consists of uploaded pages, even if its host name is local.
  return isLocalPage(page) && bucketOfHost(splitUrl(page).authority, websiteDomains) === undefined;
}

/**
 * Returns whether the request reads an object that needs no signature. The URL may have one anyway,
 * because libraries such as django-storages sign every URL. In `zs3 localstack`, every object is
 * public.
 */
export async function readsPublicObject(
  { operation, request, caller, services }: Pick<
    Call,
    "operation" | "request" | "caller" | "services"
  >,
): Promise<boolean> {
  // With another content type, a page could run any text as a script.
  if (operation.name !== "GetObject" || findQuery(request, "response-content-type")) return false;
  // The request's own authorization refuses an anonymous caller if the object is private.
  if (caller.kind === "anonymous") return true;
  if (!isFromBrowser(request, services) || request.headers.has("origin")) return false;
  const reading = authorize(operation, "read", {
    caller: { kind: "anonymous" },
    request,
    services,
  });
  return await reading.then(() => true, ignoreThrown(S3Error)) ?? false;
}

/** Returns whether a page loads a script or stylesheet, which any page may do if it is public. */
export function isForAsset({ headers }: IncomingRequest): boolean {
  const destination = headers.get("sec-fetch-dest");
  return (destination === "script" || destination === "style") && !headers.has("origin");
}

/** Returns whether the page has the request's own host. Module scripts and fonts send an Origin. */
export function isFromOwnHost({ headers }: IncomingRequest): boolean {
  return URL.parse(headers.get("origin") ?? "")?.host === (headers.get("host") ?? "");
}

/**
 * Throws AccessDenied if a signed request fetches a service worker script. An uploaded page that
 * is opened once could install the worker, which would then intercept every later URL under its
 * prefix, including the signatures.
 * https://www.w3.org/TR/service-workers/#service-worker-script-request
 */
export function refuseServiceWorker({ headers }: IncomingRequest): void {
  if (!headers.has("service-worker")) return;
  throw accessDenied(
    "A service worker script must be public, because it can intercept requests for other objects.",
  );
}

/** Returns whether an uploaded page would have an origin with access to credentials. */
export function isSandboxed({ usesDefaultKeys, sharesConsoleOrigin }: Services): boolean {
  return usesDefaultKeys || sharesConsoleOrigin === true;
}

/** Content types that cannot run scripts. Browsers do not display some of them in a sandbox. */
const INERT_TYPE =
  /^(?:application\/pdf|(?:application|binary)\/octet-stream|(?:audio|video)\/[\w.-]+|image\/(?:png|jpeg|gif|webp|avif))$/;

/**
 * Gives an uploaded page an opaque origin, so that its requests count as those of a foreign page.
 * With the server's own origin it could sign requests with the default credentials. The request
 * does not always show that it comes from a browser, so only the content type decides.
 */
export function sandboxObject(reply: ReplyHeaders): void {
  const type = reply["content-type"];
  if (type === undefined || INERT_TYPE.test(type)) return;
  reply["content-security-policy"] =
    "sandbox allow-scripts allow-downloads allow-modals allow-popups";
}

/** The values of `Sec-Fetch-Dest` for content that a page can display but not read. */
const MEDIA_DESTINATIONS: readonly string[] = ["image", "audio", "video"];
const DISPLAYED_TYPE = /^(?:(?:image|audio|video)\/[^,]+|application\/pdf)$/i;
const ASSET_TYPE = /^(?:text\/css|(?:text|application)\/(?:x-)?(?:java|ecma)script) *(?:;[^,]*)?$/i;

type SentHeaders = IncomingRequest["headers"] | Headers;

/**
 * Adds the headers with which the browser keeps a foreign page from reading the response, also when
 * it reuses the response from its cache. Such a page may still display media, and load a public
 * script or stylesheet. https://fetch.spec.whatwg.org/#cross-origin-resource-policy-header
 */
export function restrictForeignUse({ raw, progress }: Exchange, reply: Reply): void {
  const sent = progress.headers ?? raw.headers;
  // A page can sign a header only after a preflight, and CORS then protects the response.
  if (sent.get("authorization")?.startsWith("AWS")) return;
  const { headers } = reply;
  const type = headers["content-type"] ?? "";
  // The scripts of a private page could pass its content to the site that opened it.
  if (isForeignNavigation(sent) && !progress.isPublic && !INERT_TYPE.test(type)) {
    headers["content-security-policy"] = "sandbox";
  }
  // A 304 must leave the headers of the cached response as they are.
  if (raw.method !== "GET" || reply.status >= 300 || reply.body === null) return;
  if (progress.mayEmbed) return;
  if (DISPLAYED_TYPE.test(type) || isForForeignMedia(sent)) {
    // With `nosniff`, these types are usable neither as a script nor as a stylesheet.
    headers["x-content-type-options"] = "nosniff";
    if (!DISPLAYED_TYPE.test(type)) headers["content-type"] = "application/octet-stream";
  } else if (!progress.isPublic || !isAsset(type, progress)) {
    headers["cross-origin-resource-policy"] = "same-site";
  }
}

/** The name counts too, because SDKs upload a script without its content type by default. */
function isAsset(type: string, { address }: Progress): boolean {
  return ASSET_TYPE.test(type) || (address?.kind === "object" && address.key.endsWith(".js"));
}

function isForeignNavigation(sent: SentHeaders): boolean {
  return sent.get("sec-fetch-site") === "cross-site" && sent.get("sec-fetch-mode") === "navigate" &&
    !isLocalPage(sent.get("referer") ?? "");
}

/**
 * Returns whether a page on another site may be loading media. The answer only selects one of two
 * safe responses, so a page gains nothing by forging it.
 */
function isForForeignMedia(sent: SentHeaders): boolean {
  const site = sent.get("sec-fetch-site");
  if (site) return site === "cross-site" && isMediaRequest(sent);
  if (!sent.get("user-agent")?.startsWith("Mozilla/") || sent.has("origin")) return false;
  // Chromium's requests for audio and video accept any type, but always ask for a range.
  return /^(?:image|audio|video)\//.test(sent.get("accept") ?? "") || sent.has("range");
}

function isMediaRequest(sent: SentHeaders): boolean {
  return sent.get("sec-fetch-mode") === "no-cors" &&
    MEDIA_DESTINATIONS.includes(sent.get("sec-fetch-dest") ?? "");
}

/**
 * Returns the origin of the page that sent the request, or "null" if the page hides it. Returns
 * undefined for non-browser clients, and for requests that let a page neither read nor change
 * anything.
 */
function findPage(request: IncomingRequest): string | undefined {
  const { headers } = request;
  const origin = headers.get("origin");
  if (origin === undefined) return isForDisplay(request) ? undefined : findEmbeddingOrigin(request);
  // A referrer policy, such as Django's default, hides the origin of a form. A page on the same
  // site as an address or `localhost` differs from it only in its port.
  const server = `http://${headers.get("host")}`;
  const isSameHost = headers.get("sec-fetch-site") === "same-site" && USUAL_HOST.test(server);
  return origin === "null" && isSameHost ? server : origin;
}

/** Returns whether the request follows a link or loads media. An IAM action is never either. */
function isForDisplay({ method, headers, query }: IncomingRequest): boolean {
  const isLink = headers.get("sec-fetch-mode") === "navigate";
  return method === "GET" && (isLink || isMediaRequest(headers)) &&
    !query.some(({ name }) => name === "Action");
}
