/**
 * The program's view of an HTTP request. Parts that a signature covers stay raw, and the rest is
 * parsed once.
 */

import { S3Error } from "../errors.ts";
import { LIMITS } from "../limits.ts";

/** A decoded query parameter. `?x` has the value "", and "+" decodes to a space. */
export interface QueryParameter {
  readonly name: string;
  readonly value: string;
}

/** Headers, or the fields of a form, by lowercase name. */
export type HeaderMap = ReadonlyMap<string, string>;

/** The remaining budget for evaluating policies for this request, in comparison steps. */
export interface PolicyBudget {
  left: number;
}

/** The client's address and transport security. */
export interface Origin {
  /** The client's IP address. It is "unknown" if a proxy's report is unreadable. */
  readonly address: string;
  readonly isSecure: boolean;
  /** "1.2" or "1.3". Unknown with `Deno.serve` and behind a trusted proxy. */
  readonly tlsVersion?: string | undefined;
}

export interface Sender extends Origin {
  readonly reports?: ProxyReports | undefined;
}

/** The reports of proxies that zs3 can neither trust nor ignore. Only policies may read them. */
export interface ProxyReports {
  /** Lists the other origins that the request may have. Policies must allow each of them too. */
  listOrigins(): readonly Origin[];
  /** Whether a policy has judged those origins and the sender differently. The log explains it. */
  isDisputed: boolean;
}

/** The two ways to read a request's body. Only one of them may be used. */
export interface RequestContent {
  /** The body as a stream, or null if the request has none. The first access creates the stream. */
  readonly body: ReadableStream<Uint8Array<ArrayBuffer>> | null;
  /** Reads the whole body in one call. */
  bytes?(): Promise<Uint8Array>;
}

export interface IncomingRequest {
  /** The `x-amz-request-id` of the response, which has 16 uppercase hex digits. */
  readonly id: string;
  /** See `Origin.address`. It is "" if the request was opened without its sender. */
  readonly clientAddress: string;
  /** Whether the client used TLS to reach this server or a trusted proxy. */
  readonly isSecure: boolean;
  /** See `Origin.tlsVersion`. */
  readonly tlsVersion?: string | undefined;
  readonly reports?: ProxyReports | undefined;
  readonly effort: PolicyBudget;
  readonly method: string;
  /** "http" or "https". */
  readonly scheme: string;
  /** The path as sent. It starts with "/", is percent-encoded and is not normalized. */
  readonly rawPath: string;
  /** The query string as sent, without the "?". */
  readonly rawQuery: string;
  readonly query: readonly QueryParameter[];
  /**
   * The headers by lowercase name. Repeated values are joined with ", ". Values hold the received
   * bytes as Latin-1 code units.
   */
  readonly headers: HeaderMap;
  /** The canned ACL that the bucket ignores. It is absent from `headers`, but policies see it. */
  readonly ignoredAcl?: string | undefined;
  /** Whether any header satisfies `isMinioHeader`. It saves ordinary requests a second scan. */
  readonly hasMinioHeaders?: boolean;
  readonly content: RequestContent;
}

const NO_SENDER: Sender = { address: "", isSecure: false };

/**
 * Returns whether a header is one of MinIO's extensions. A replication status other than REPLICA
 * means nothing in a request, and comes from clients that copy all the headers of an object.
 */
export function isMinioHeader(name: string, value: string): boolean {
  return name.startsWith("x-minio-") ||
    (name === "x-amz-replication-status" && value === "REPLICA");
}

/**
 * Parses a request. Throws InvalidURI for invalid percent-encoding or too many parameters, and
 * RequestHeaderSectionTooLarge for oversized headers.
 */
export function openIncomingRequest(
  request: Pick<Request, "method" | "url" | "headers"> & RequestContent,
  id: string,
  { address: clientAddress, isSecure, tlsVersion, reports }: Sender = NO_SENDER,
): IncomingRequest {
  const { scheme, authority, rawPath, rawQuery } = splitUrl(request.url);
  const headers = new Map<string, string>();
  let headerBytes = 0;
  let hasMinioHeaders = false;
  // `forEach` takes 2 µs, whereas iterating over the entries takes 6 µs.
  request.headers.forEach((value, name) => {
    headers.set(name, value);
    headerBytes += name.length + value.length + 4;
    hasMinioHeaders ||= isMinioHeader(name, value);
  });
  if (headerBytes > LIMITS.headerSectionBytesMax) throw new S3Error("RequestHeaderSectionTooLarge");
  // HTTP/2 replaces Host with `:authority`, but clients sign it as `host`.
  if (!headers.has("host")) headers.set("host", authority);
  return {
    id,
    clientAddress,
    isSecure,
    tlsVersion,
    reports,
    effort: { left: LIMITS.policyStepsMax },
    method: request.method,
    scheme,
    rawPath,
    rawQuery,
    query: parseQuery(rawQuery),
    headers,
    hasMinioHeaders,
    content: request,
  };
}

/** Returns the first value of a query parameter, or undefined if it is absent. */
export function findQuery(request: IncomingRequest, name: string): string | undefined {
  return request.query.find((parameter) => parameter.name === name)?.value;
}

/** Decodes percent-encoded UTF-8. Throws InvalidURI if the encoding is invalid. */
export function percentDecode(text: string): string {
  if (!text.includes("%")) return text;
  try {
    return decodeURIComponent(text);
  } catch (cause) {
    throw new S3Error("InvalidURI", {
      message: "The URI is not valid percent-encoded UTF-8.",
      cause,
    });
  }
}

export interface UrlParts {
  readonly scheme: string;
  readonly authority: string;
  readonly rawPath: string;
  readonly rawQuery: string;
}

/** Splits a URL without `new URL`, which would collapse ".." and rewrite backslashes. */
export function splitUrl(url: string): UrlParts {
  const colon = url.indexOf("://");
  const scheme = url.slice(0, colon);
  const slash = url.indexOf("/", colon + 3);
  const authority = url.slice(colon + 3, slash === -1 ? url.length : slash);
  const target = slash === -1 ? "/" : url.slice(slash);
  const mark = target.indexOf("?");
  const rawPath = mark === -1 ? target : target.slice(0, mark);
  const rawQuery = mark === -1 ? "" : target.slice(mark + 1);
  return { scheme, authority, rawPath, rawQuery };
}

/** Returns the host and port that the request addresses. HTTP/2 has no Host header. */
export function authorityOf({ headers, url }: Pick<Request, "headers" | "url">): string {
  return headers.get("host") ?? splitUrl(url).authority;
}

function parseQuery(rawQuery: string): QueryParameter[] {
  if (rawQuery === "") return [];
  const parameters: QueryParameter[] = [];
  for (const pair of rawQuery.split("&")) {
    if (pair === "") continue;
    const equals = pair.indexOf("=");
    const name = equals === -1 ? pair : pair.slice(0, equals);
    const value = equals === -1 ? "" : pair.slice(equals + 1);
    parameters.push({ name: decodeQueryText(name), value: decodeQueryText(value) });
    // Limits the work before authentication. Each parameter costs microseconds, because signature
    // verification re-encodes and sorts all parameters.
    if (parameters.length > LIMITS.queryParametersMax) {
      throw new S3Error("InvalidURI", { message: "The URI has too many query parameters." });
    }
  }
  return parameters;
}

/**
 * Decodes like an HTML form, as S3 does. Signature verification also treats "+" as a space (see
 * uri_encoding.ts).
 */
function decodeQueryText(text: string): string {
  return percentDecode(text.includes("+") ? text.replaceAll("+", " ") : text);
}
