/**
 * Rewrites headers and form fields to their canonical form. This happens once, before
 * authorization, so that a policy condition tests the same value that takes effect.
 */

import type { HeaderMap, IncomingRequest } from "../../base/http/incoming_request.ts";
import { trimHeaderValue } from "../../base/http/header_text.ts";
import { canonicalSpelling } from "../protocol/tolerance.ts";

/**
 * The names whose blank value is not an absent value. Without its source, a copy or rename would
 * empty its destination.
 * Without its offset, an append would overwrite the object.
 */
const KEEPS_BLANK =
  /^(?:x-amz-meta-|x-amz-(?:copy-source|rename-source|write-offset-bytes)$|authorization$|host$|key$)/;
/** The names whose blank value AWS refuses. */
const AWS_REFUSES_BLANK = /^(?:x-amz-storage-class|content-md5)$/;
/** The conditions that a write must meet. A client that has lost their value must not write. */
const PRECONDITION = /(?:^|-)if-(?:match|unmodified-since)/;
/** The values that applications send when no ACL is configured. */
const NO_ACL = /^(?:none|null)$/i;

type Respell = (value: string) => string;

const upperCase: Respell = (value) => value.toUpperCase();
const lowerCase: Respell = (value) => value.toLowerCase();
const unchanged: Respell = (value) => value;
const algorithm: Respell = (value) => canonicalSpelling(value, ["AES256", "aws:kms"]);
/** Only ACLs that grant nothing are respelled, because access is never granted on a guess. */
const acl: Respell = (value) => canonicalSpelling(value, ["private", "bucket-owner-full-control"]);
const ownership: Respell = (value) =>
  canonicalSpelling(value, ["BucketOwnerEnforced", "BucketOwnerPreferred", "ObjectWriter"]);

/** The canonical spelling of each header whose value is a single word. */
const SPELLINGS: ReadonlyMap<string, Respell> = new Map([
  ["acl", acl],
  ["content-md5", unchanged],
  ["x-amz-acl", acl],
  ["x-amz-bucket-object-lock-enabled", lowerCase],
  ["x-amz-copy-source-server-side-encryption-customer-algorithm", algorithm],
  ["x-amz-expected-bucket-owner", unchanged],
  ["x-amz-metadata-directive", upperCase],
  ["x-amz-object-lock-legal-hold", upperCase],
  ["x-amz-object-lock-mode", upperCase],
  ["x-amz-object-ownership", ownership],
  ["x-amz-server-side-encryption", algorithm],
  ["x-amz-server-side-encryption-customer-algorithm", algorithm],
  ["x-amz-storage-class", upperCase],
  ["x-amz-tagging-directive", upperCase],
]);

/** Returns the request with normalized headers. Authentication must use the original request. */
export function normalizeRequest(request: IncomingRequest, isTolerant: boolean): IncomingRequest {
  const headers = normalizeHeaders(request.headers, request.method, isTolerant);
  return headers === request.headers ? request : { ...request, headers };
}

/**
 * Drops blank values and, if `isTolerant`, respells the others. Returns `headers` itself if nothing
 * changes. Invalid values are left for their readers to refuse.
 */
export function normalizeHeaders(
  headers: HeaderMap,
  method: string,
  isTolerant: boolean,
): HeaderMap {
  let changed: Map<string, string> | undefined;
  headers.forEach((value, name) => {
    const normal = trimHeaderValue(value) === ""
      ? keepsBlank(name, method, isTolerant) ? value : undefined
      : isTolerant
      ? respell(name, value)
      : value;
    if (normal === value) return;
    changed ??= new Map(headers);
    if (normal === undefined) changed.delete(name);
    else changed.set(name, normal);
  });
  return changed ?? headers;
}

function keepsBlank(name: string, method: string, isTolerant: boolean): boolean {
  if (PRECONDITION.test(name)) return method !== "GET" && method !== "HEAD";
  return KEEPS_BLANK.test(name) || (!isTolerant && AWS_REFUSES_BLANK.test(name));
}

function respell(name: string, value: string): string | undefined {
  const spell = SPELLINGS.get(name);
  if (spell === undefined) return value;
  if (spell === acl && NO_ACL.test(value)) return undefined;
  // The runtime joins a repeated header with commas.
  const [first = "", ...repeats] = value.split(",").map((word) => spell(trimHeaderValue(word)));
  return repeats.every((word) => word === first) ? first : value;
}
