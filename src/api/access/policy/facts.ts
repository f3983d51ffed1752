/**
 * The condition keys that policies can use, and their values for a request:
 * https://docs.aws.amazon.com/service-authorization/latest/reference/list_amazons3.html
 * https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_condition-keys.html
 */

import type { Clock } from "../../../base/async/clock.ts";
import { DAY_MS } from "../../../base/quantities.ts";
import { ACCOUNT, type Caller, type Claims, type Identity } from "../../auth/keyring.ts";
import { signatureOfQuery } from "../../auth/presigned_query.ts";
import { findLink } from "../../auth/shared_link.ts";
import { findTimestampMs } from "../../auth/request_time.ts";
import { plainAddress } from "../../../base/http/client_address.ts";
import {
  findQuery,
  type IncomingRequest,
  type Origin,
  type PolicyBudget,
  type ProxyReports,
} from "../../../base/http/incoming_request.ts";
import { UNKNOWN_ADDRESS } from "../../../base/http/proxy_headers.ts";
import type { ObjectMeta, Retention, Tags } from "../../../store/object_store.ts";
import { grantsOf, GROUPS, type Permission } from "../../protocol/headers/grants.ts";
import { readLock } from "../../protocol/headers/lock_headers.ts";
import { parseCopySource } from "../../protocol/headers/copy_source.ts";
import { ENCRYPTION_HEADER } from "../../protocol/headers/encryption_headers.ts";
import { parseTaggingHeader } from "../../protocol/headers/tags.ts";
import { escapeUserName } from "../identities/names.ts";

/** The value of a key that the request may have, but that cannot be determined (yet). */
export const UNKNOWN = Symbol("unknown");

/** The values of a condition key; undefined if the request lacks the key. */
export type Fact = readonly string[] | OneOf | typeof UNKNOWN | undefined;

/** A single value that is only known to be one of several. */
export interface OneOf {
  readonly oneOf: readonly string[];
}

export interface Facts {
  /** The remaining step budget for evaluating policies against this request. */
  readonly effort: PolicyBudget;
  readonly reports?: ProxyReports | undefined;
  /** Looks up a condition key. `name` must be lowercase up to its first slash; see `normalised`. */
  get(name: string): Fact;
}

/** The values that a request sets in its parsed body or form. They replace the request headers. */
export interface Written extends Partial<Pick<ObjectMeta, "acl" | "tags" | "lock">> {
  /** The tags given to a bucket, an IAM entity or a session. */
  readonly requestTags?: Tags | undefined;
  readonly removedTagKeys?: readonly string[];
  /** The location constraint of a new bucket. */
  readonly region?: string | undefined;
}

export interface FactSources {
  readonly request: IncomingRequest;
  readonly caller: Caller;
  readonly nowMs: number;
  /** The clock for the age of the signature. Without it, the age is measured at `nowMs`. */
  readonly clock?: Clock;
  readonly region: string;
  readonly versionId?: string | typeof UNKNOWN | undefined;
  /** Whether the request creates an object. */
  readonly isCreation?: boolean;
  /** Whether the request lists keys. Other operations ignore `prefix` and similar parameters. */
  readonly isListing?: boolean;
  readonly objectTags?: Tags | typeof UNKNOWN | undefined;
  /** The tags of the bucket or IAM entity that the request addresses. */
  readonly resourceTags?: Tags | undefined;
  /** The encryption headers that began the multipart upload. Its parts need not repeat them. */
  readonly uploadHeaders?: Readonly<Record<string, string>> | undefined;
  /** The values in the body: UNKNOWN until it is parsed, or undefined if only the headers apply. */
  readonly written?: Written | typeof UNKNOWN | undefined;
  /** The keys that only IAM and STS requests have, including the claims of a web identity token. */
  readonly claims?: Claims;
}

type Reader = (sources: FactSources) => Fact;

/** The latest time that has a four-digit year, which the date operators require. */
const TIME_MS_MAX = Date.UTC(9999, 11, 31, 23, 59, 59);

/** Keys whose value is the header of the same name. */
const HEADER_NAMES = /^s3:(x-amz-[a-z0-9-]+|if-match)$/;

/** Keys of AWS features that zs3 lacks. As on AWS without those features, no request has them. */
const ALWAYS_ABSENT = new Set([
  ...["aws:calledvia", "aws:calledviafirst", "aws:calledvialast", "aws:multifactorauthage"],
  ...["aws:ec2instancesourceprivateipv4", "aws:ec2instancesourcevpc", "aws:vpcsourceip"],
  ...["aws:principalorgid", "aws:principalorgpaths", "aws:resourceorgid", "aws:resourceorgpaths"],
  ...["aws:principalservicename", "aws:principalservicenameslist"],
  ...["aws:sourceaccount", "aws:sourcearn", "aws:sourceorgid", "aws:sourceorgpaths"],
  ...["aws:sourceowner", "aws:sourcevpc", "aws:sourcevpce"],
  ...["iam:associatedresourcearn", "iam:awsservicename", "iam:organizationspolicyid"],
  ...["iam:passedtoservice", "s3:inventoryaccessibleoptionalfields"],
  ...["s3:accesspointnetworkorigin", "s3:dataaccesspointaccount", "s3:dataaccesspointarn"],
  ...["s3:existingjoboperation", "s3:existingjobpriority", "s3:jobsuspendedcause"],
  ...["s3:requestjoboperation", "s3:requestjobpriority"],
]);

/** Keys whose values come from `FactSources.claims` or from the caller's session. */
const CLAIMED = new Set([
  ...["aws:federatedprovider", "aws:sourceidentity", "iam:permissionsboundary", "iam:policyarn"],
  "sts:durationseconds",
  ...["sts:externalid", "sts:rolesessionname", "sts:sourceidentity", "sts:transitivetagkeys"],
]);

/** The keys that describe where the request comes from. `Policy.readsOrigin` must cover them. */
const ORIGIN_READERS = new Map<string, (origin: Origin) => Fact>([
  ["aws:securetransport", ({ isSecure }) => [String(isSecure)]],
  [
    "aws:sourceip",
    ({ address }) => address === UNKNOWN_ADDRESS ? UNKNOWN : [plainAddress(address)],
  ],
  ["s3:tlsversion", tlsVersion],
]);

const READERS = new Map<string, Reader>([
  ...[...ORIGIN_READERS].map(([name, read]): [string, Reader] => [
    name,
    ({ request: { clientAddress: address, isSecure, tlsVersion } }) =>
      read({ address, isSecure, tlsVersion }),
  ]),
  ["aws:currenttime", ({ nowMs }) => [new Date(nowMs).toISOString()]],
  ["aws:epochtime", ({ nowMs }) => [String(Math.floor(nowMs / 1000))]],
  // Only temporary credentials have this key, and zs3 never issues them with MFA.
  ["aws:multifactorauthpresent", (sources) => tokenIssueTime(sources) && ["false"]],
  ["aws:principalaccount", ({ caller }) => [caller.kind === "signed" ? ACCOUNT : "anonymous"]],
  ["aws:principalarn", principalArn],
  ["aws:principalisawsservice", () => ["false"]],
  ["aws:principaltype", principalType],
  ["aws:referer", ({ request }) => header(request, "referer")],
  ["aws:requestedregion", fromBody((written, { region }) => [written?.region ?? region])],
  ["aws:resourceaccount", () => [ACCOUNT]],
  ["aws:tagkeys", fromBody((set) => set?.removedTagKeys ?? Object.keys(set?.requestTags ?? {}))],
  ["aws:tokenissuetime", tokenIssueTime],
  ["aws:useragent", ({ request }) => header(request, "user-agent")],
  ["aws:userid", userId],
  ["aws:username", userName],
  ["aws:viaawsservice", () => ["false"]],
  ["s3:authtype", (sources) => single(signatureOf(sources)?.authType)],
  ["s3:delimiter", listParameter("delimiter")],
  ["s3:if-none-match", ifNoneMatch],
  ["s3:locationconstraint", fromBody((written) => single(written?.region))],
  ["s3:max-keys", listParameter("max-keys")],
  ["s3:object-lock-legal-hold", fromBody(legalHold)],
  ["s3:object-lock-mode", fromRetention(({ mode }) => mode)],
  [
    "s3:object-lock-remaining-retention-days",
    fromRetention(({ untilMs }, nowMs) => String(Math.ceil((untilMs - nowMs) / DAY_MS))),
  ],
  [
    "s3:object-lock-retain-until-date",
    fromRetention(({ untilMs }) => new Date(Math.min(untilMs, TIME_MS_MAX)).toISOString()),
  ],
  ["s3:objectcreationoperation", ({ isCreation = false }) => [String(isCreation)]],
  ["s3:prefix", listParameter("prefix")],
  ["s3:requestobjecttagkeys", fromBody((set, sources) => Object.keys(newTags(set, sources)))],
  ["s3:resourceaccount", () => [ACCOUNT]],
  ["s3:signatureage", signatureAge],
  ["s3:signatureversion", (sources) => single(signatureOf(sources)?.version)],
  ["s3:versionid", ({ versionId }) => versionId === UNKNOWN ? UNKNOWN : single(versionId)],
  ["s3:x-amz-acl", fromBody(cannedAcl)],
  ["s3:x-amz-copy-source", ({ request }) => copySource(request)],
  ["s3:x-amz-grant-full-control", grantees("FULL_CONTROL")],
  ["s3:x-amz-grant-read", grantees("READ")],
  ["s3:x-amz-grant-read-acp", grantees("READ_ACP")],
  ["s3:x-amz-grant-write", grantees("WRITE")],
  ["s3:x-amz-grant-write-acp", grantees("WRITE_ACP")],
]);

/** The tags behind keys of the form `NAME/TAG-KEY`, by NAME. */
const TAG_READERS = new Map<string, (sources: FactSources) => Tags | typeof UNKNOWN | undefined>([
  ["aws:principaltag", (sources) => identityOf(sources)?.tags],
  ["aws:requesttag", fromBody((written) => written?.requestTags)],
  ["aws:resourcetag", ({ resourceTags }) => resourceTags],
  ["iam:resourcetag", ({ resourceTags }) => resourceTags],
  ["s3:buckettag", ({ resourceTags }) => resourceTags],
  ["s3:existingobjecttag", ({ objectTags }) => objectTags],
  ["s3:requestobjecttag", fromBody(newTags)],
]);

export function isFactName(name: string): boolean {
  const key = normalised(name);
  return READERS.has(key) || ALWAYS_ABSENT.has(key) || CLAIMED.has(key) || HEADER_NAMES.test(key) ||
    TAG_READERS.has(splitTagName(key)[0]);
}

/**
 * Tests for `host/path:claim`, such as "token.actions.githubusercontent.com:sub". The keys of other
 * AWS services, such as "ec2:ResourceTag/Owner", have the same form, and no request has them.
 */
export function isClaimName(name: string): boolean {
  return /^(?!(?:aws|s3|iam|sts):)[a-z0-9.-]+(?::\d+)?(?:\/[^\s:]*)?:\S+$/i.test(name);
}

/** The condition keys of one request. Each value is computed on demand. */
export class RequestFacts implements Facts {
  readonly effort: PolicyBudget;
  readonly reports: ProxyReports | undefined;
  readonly #sources: FactSources;

  constructor(sources: FactSources) {
    this.effort = sources.request.effort;
    this.reports = sources.request.reports;
    this.#sources = sources;
  }

  get(name: string): Fact {
    const sources = this.#sources;
    if (sources.written === UNKNOWN && isOfOtherWrite(name, sources.request)) return UNKNOWN;
    const read = READERS.get(name);
    if (read !== undefined) return read(sources);
    const [, headerName] = HEADER_NAMES.exec(name) ?? [];
    if (headerName !== undefined) {
      return sources.uploadHeaders !== undefined && headerName.startsWith(ENCRYPTION_HEADER)
        ? single(sources.uploadHeaders[headerName])
        : header(sources.request, headerName);
    }
    const [prefix, tagKey] = splitTagName(name);
    const readTags = TAG_READERS.get(prefix);
    if (readTags === undefined) return claim(sources, name);
    const tags = readTags(sources);
    return tags === UNKNOWN ? UNKNOWN : single(findIgnoringCase(tags, tagKey));
  }
}

/** Returns the facts that the request would have if it came from `origin`. */
export function withOrigin(facts: Facts, origin: Origin): Facts {
  const get = (name: string): Fact => {
    const read = ORIGIN_READERS.get(name);
    return read === undefined ? facts.get(name) : read(origin);
  };
  return { effort: facts.effort, get };
}

export function factOf(facts: Facts, name: string): Fact {
  return facts.get(normalised(name));
}

/** Lowercases a condition key name, except for the user-defined tag key after the first slash. */
export function normalised(name: string): string {
  const slash = name.indexOf("/");
  return slash < 0 ? name.toLowerCase() : name.slice(0, slash).toLowerCase() + name.slice(slash);
}

/** Looks up a tag or claim. Key names are case-insensitive in policies; an exact match wins. */
export function findIgnoringCase<T>(
  values: Readonly<Record<string, T>> | undefined,
  name: string,
): T | undefined {
  if (values === undefined || Object.hasOwn(values, name)) return values?.[name];
  const wanted = name.toLowerCase();
  return Object.entries(values).find(([key]) => key.toLowerCase() === wanted)?.[1];
}

/** Returns whether the key is a header of the write that a move stands for, not of the request. */
function isOfOtherWrite(name: string, request: IncomingRequest): boolean {
  // The deletion that completes a move follows a copy, which was authorized with its own headers.
  if (request.method === "DELETE") return /^s3:(?:x-amz|if)-/.test(name);
  // A rename is authorized again for each object, with the headers of a copy of that object.
  return name.startsWith("s3:x-amz-") && findQuery(request, "renameObject") !== undefined;
}

function splitTagName(name: string): [prefix: string, tagKey: string] {
  const slash = name.indexOf("/");
  return slash < 0 ? ["", ""] : [name.slice(0, slash), name.slice(slash + 1)];
}

/** Defines a key whose value can depend on the request's body. */
function fromBody<T>(
  read: (written: Written | undefined, sources: FactSources) => T,
): (sources: FactSources) => T | typeof UNKNOWN {
  return (sources) => sources.written === UNKNOWN ? UNKNOWN : read(sources.written, sources);
}

function fromRetention(read: (retention: Retention, nowMs: number) => string): Reader {
  return fromBody((written, { request, nowMs }) => {
    const { retention } = (written === undefined ? readLock(request.headers) : written.lock) ?? {};
    return retention && [read(retention, nowMs)];
  });
}

/**
 * Policies require this key in order to forbid overwrites, which only `*` prevents. Any other value
 * in a write is UNKNOWN, so that it satisfies no such policy.
 */
function ifNoneMatch({ request }: FactSources): Fact {
  const value = request.headers.get("if-none-match");
  const isRead = request.method === "GET" || request.method === "HEAD";
  return value === undefined || isRead || /^(?:\*|"\*")$/.test(value) ? single(value) : UNKNOWN;
}

function listParameter(name: string): Reader {
  return ({ request, isListing }) => isListing ? single(findQuery(request, name)) : undefined;
}

function newTags(written: Written | undefined, { request }: FactSources): Tags {
  if (written !== undefined) return written.tags ?? {};
  return parseTaggingHeader(request.headers.get("x-amz-tagging") ?? "");
}

function legalHold(written: Written | undefined, { request }: FactSources): Fact {
  const isHeld = written?.lock?.isHeld;
  if (isHeld !== undefined) return [isHeld ? "ON" : "OFF"];
  return header(request, "x-amz-object-lock-legal-hold");
}

/** "private" is also the default, so it counts only if the request names it. */
function cannedAcl(written: Written | undefined, { request }: FactSources): Fact {
  const { acl = "private" } = written ?? {};
  if (acl === "private") return single(request.ignoredAcl) ?? header(request, "x-amz-acl");
  return acl.startsWith("[") ? undefined : [acl]; // Grants have their own keys.
}

/** Defines the key of a grant header. Grants in an XML body are given in the header's format. */
function grantees(permission: Permission): Reader {
  const name = `x-amz-grant-${permission.toLowerCase().replace("_", "-")}`;
  return fromBody((written, { request }) => {
    if (request.headers.has(name) || !written?.acl?.startsWith("[")) return header(request, name);
    const found = grantsOf(written.acl, { owner: undefined, bucketOwner: undefined })
      .filter((grant) => grant.permission === permission)
      .map(({ grantee }) => `${GROUPS.includes(grantee) ? "uri" : "id"}=${grantee}`);
    return found.length === 0 ? undefined : [found.join(", ")];
  });
}

/**
 * A session stores only the claims that its policies named when it began. Any other claim of its
 * provider is UNKNOWN, so a Deny that is added later fails closed.
 */
function claim(sources: FactSources, name: string): Fact {
  const sessionClaims = identityOf(sources)?.claims;
  const found = findIgnoringCase(sources.claims, name) ?? findIgnoringCase(sessionClaims, name);
  const provider = sessionClaims?.["aws:federatedprovider"]?.[0]?.replace(/^[^/]*\//, "");
  if (found !== undefined || provider === undefined) return found;
  const prefixes = [provider.toLowerCase(), ...(sessionClaims?.["jwt:sub"] ? ["jwt"] : [])];
  return prefixes.some((each) => name.toLowerCase().startsWith(`${each}:`)) ? UNKNOWN : undefined;
}

/**
 * Deno negotiates only TLS 1.2 and 1.3, and only the `node:http` listener reports which one.
 * A trusted proxy is assumed to accept no older version.
 */
function tlsVersion(origin: Origin): Fact {
  if (origin.tlsVersion !== undefined) return [origin.tlsVersion];
  return origin.isSecure ? { oneOf: ["1.2", "1.3"] } : undefined;
}

function identityOf({ caller }: FactSources): Identity | undefined {
  return caller.kind === "signed" ? caller.identity : undefined;
}

/**
 * Returns the caller's ARN without an account ID, to match the output of `comparable` in policy.ts.
 */
function principalArn({ caller }: FactSources): Fact {
  if (caller.kind === "anonymous") return undefined;
  const { kind, name, path } = caller.identity ??
    { kind: "key", name: caller.accessKeyId, path: "/" };
  const last = kind === "user" ? escapeUserName(name) : name;
  return [`arn:aws:iam:::${kind === "role" ? "role" : "user"}${path}${last}`];
}

function principalType({ caller }: FactSources): Fact {
  if (caller.kind === "anonymous") return ["Anonymous"];
  return [caller.identity?.kind === "role" ? "AssumedRole" : "User"];
}

/** Returns the value of `aws:username`, which roles and anonymous clients do not have. */
function userName({ caller }: FactSources): Fact {
  if (caller.kind === "anonymous" || caller.identity?.kind === "role") return undefined;
  return [caller.identity?.name ?? caller.accessKeyId];
}

function userId({ caller }: FactSources): Fact {
  return [caller.kind === "signed" ? caller.identity?.id ?? caller.accessKeyId : "anonymous"];
}

function tokenIssueTime(sources: FactSources): Fact {
  const issuedMs = identityOf(sources)?.issuedMs;
  return issuedMs === undefined ? undefined : [new Date(issuedMs).toISOString()];
}

interface Signature {
  readonly authType: "REST-HEADER" | "REST-QUERY-STRING" | "POST";
  readonly version: "AWS4-HMAC-SHA256" | "AWS";
}

/**
 * Determines how the request was signed. For a form upload, `headers` holds the form fields (see
 * forms/post_object.ts).
 */
function signatureOf({ request: { headers, query }, caller }: FactSources): Signature | undefined {
  if (caller.kind === "anonymous") return undefined;
  const signature = (authType: Signature["authType"], isV4: boolean): Signature => ({
    authType,
    version: isV4 ? "AWS4-HMAC-SHA256" : "AWS",
  });
  // A policy that restricts presigned URLs must also restrict the links that the server signs.
  if (findLink(caller) !== undefined) return signature("REST-QUERY-STRING", true);
  const authorization = headers.get("authorization");
  if (authorization !== undefined) {
    return signature("REST-HEADER", authorization.startsWith("AWS4-"));
  }
  const inQuery = signatureOfQuery(query);
  if (inQuery !== "none") return signature("REST-QUERY-STRING", inQuery === "v4");
  return signature("POST", headers.has("x-amz-signature"));
}

/**
 * Returns the signature's age in milliseconds. The age of a Signature Version 2 URL or form is
 * UNKNOWN, because its creation time is not signed.
 */
function signatureAge(sources: FactSources): Fact {
  const { request, clock, caller } = sources;
  const link = findLink(caller);
  if (link !== undefined) return [String(Math.max(0, sources.nowMs - link.issuedMs))];
  const { authType, version } = signatureOf(sources) ?? {};
  if (authType === undefined) return undefined;
  if (version === "AWS" && authType !== "REST-HEADER") return UNKNOWN;
  const text = authType === "REST-QUERY-STRING"
    ? findQuery(request, "X-Amz-Date")
    : request.headers.get("x-amz-date") ?? request.headers.get("date");
  const signedMs = findTimestampMs(text ?? "") ?? Date.parse(text ?? "");
  if (Number.isNaN(signedMs)) return UNKNOWN;
  const form = authType === "REST-HEADER" ? "header" : "presigned";
  const nowMs = clock?.nowForSigner?.(signedMs, form) ?? sources.nowMs;
  return [String(Math.max(0, nowMs - signedMs))];
}

/** Returns the copy source as a decoded `bucket/key`, so that encoding cannot evade a condition. */
function copySource({ headers }: IncomingRequest): Fact {
  const text = headers.get("x-amz-copy-source");
  if (text === undefined) return undefined;
  const { bucket, key } = parseCopySource(text);
  return [`${bucket}/${key}`];
}

function header({ headers }: IncomingRequest, name: string): Fact {
  return single(headers.get(name));
}

function single(value: string | undefined): Fact {
  return value === undefined ? undefined : [value];
}
