/** Rejects query parameters that do not belong to the operation, unless they are harmless. */

import { hasAuthorizationV2, SIGNED_PARAMETERS } from "../auth/signature_v2.ts";
import { signatureOfQuery } from "../auth/presigned_query.ts";
import { invalidArgument, notImplemented, S3Error } from "../../base/errors.ts";
import type { IncomingRequest, QueryParameter } from "../../base/http/incoming_request.ts";
import { isHoisted, repeatedParameter } from "./hoisted_headers.ts";
import { ALL_OPERATIONS, type ImplementedEntry } from "./operations.ts";

/** The sub-resource names of all operations. */
export const SUB_RESOURCES: ReadonlySet<string> = new Set(
  ALL_OPERATIONS.map((entry) => entry.subResource),
);
/** The other query parameters of all operations. */
const KNOWN: ReadonlySet<string> = new Set(
  ALL_OPERATIONS.flatMap(({ implementation }) => implementation?.parameters ?? []),
);

const RESERVED: ReadonlySet<string> = new Set(
  [...SUB_RESOURCES, ...KNOWN].map((name) => name.toLowerCase()),
);

/** Parameters that are always harmless: the SDKs' operation hint and SigV4 query parameters. */
const IGNORED = /^(?:x-id$|X-Amz-)/;
/** The query parameters of Signature Version 2. */
const V2_PARAMETERS = /^(?:AWSAccessKeyId|Signature|Expires)$/;
/**
 * Object headers that botocore and the AWS SDK for JavaScript v2 duplicate in a presigned URL. As
 * in S3, only the real headers take effect: https://github.com/aws/aws-sdk-js/issues/1703.
 */
const REPEATED = /^(?:Cache-Control|Content-(?:Disposition|Encoding|Language|MD5|Type))$/i;

/** The only parameter that may be repeated, once for each subscribed event type. */
const REPEATABLE = "events";

/**
 * Throws unless every query parameter belongs to the operation or is harmless.
 *
 * - A write rejects an unknown parameter that could be a future sub-resource (see `isAnnotation`).
 * - An object read ignores unknown parameters, as S3 does, which allows cache busting with `?v=2`.
 * - A bucket read ignores an unknown parameter only if it has a value, which sub-resources lack.
 * - With Signature Version 2, every signed parameter must belong to the operation, even in a read.
 *   That scheme gives `a=b&c` the same signature as one value and as two parameters.
 */
export function checkParameters(
  request: IncomingRequest,
  { name, subResource, implementation: { parameters } }: ImplementedEntry<never>,
): void {
  const isRead = request.method === "GET" || request.method === "HEAD";
  const inQuery = signatureOfQuery(request.query);
  const isV2 = inQuery === "v2" || hasAuthorizationV2(request);
  const seen = new Set<string>();
  for (const parameter of request.query) {
    if (isHarmless(parameter.name, inQuery)) continue;
    if (parameter.name === subResource || parameters.includes(parameter.name)) {
      if (seen.has(parameter.name) && parameter.name !== REPEATABLE) {
        throw repeatedParameter(parameter.name);
      }
      seen.add(parameter.name);
    } else {
      const isSignedByV2 = isV2 && SIGNED_PARAMETERS.has(parameter.name);
      const isRefused = isSignedByV2 ||
        (isRead
          ? isLikeSubResource(parameter, name)
          : !isAnnotation(parameter, request.method, name));
      if (isRefused) throw unexpectedParameter(parameter.name, name);
    }
  }
}

function isHarmless(name: string, inQuery: ReturnType<typeof signatureOfQuery>): boolean {
  if (IGNORED.test(name)) return true;
  if (inQuery === "v2" && V2_PARAMETERS.test(name)) return true;
  return inQuery !== "none" && (isHoisted(name) || REPEATED.test(name));
}

/**
 * Returns whether a write may ignore the parameter, as S3 does with `x-user=ann`. It must have a
 * value, which sub-resources lack, and must not be a misplaced header or a misspelled parameter. A
 * DELETE ignores only the `x-` names that S3 reserves for access logs. So does CreateBucket, which
 * would otherwise confirm an unknown bucket setting.
 */
function isAnnotation({ name, value }: QueryParameter, method: string, operation: string): boolean {
  const lowerCase = name.toLowerCase();
  if (isHoisted(lowerCase) || RESERVED.has(lowerCase) || REPEATED.test(name)) return false;
  if (lowerCase.startsWith("x-")) return true;
  return value !== "" && method !== "DELETE" && operation !== "CreateBucket";
}

function isLikeSubResource(parameter: QueryParameter, name: string): boolean {
  if (parameter.value !== "" || KNOWN.has(parameter.name)) return false;
  const isPlainObject = name === "GetObject" || name === "HeadObject";
  return !isPlainObject || SUB_RESOURCES.has(parameter.name);
}

function unexpectedParameter(parameter: string, operation: string): S3Error {
  if (KNOWN.has(parameter) || SUB_RESOURCES.has(parameter)) {
    return invalidArgument(
      `The query parameter ${parameter} does not belong to ${operation}.`,
      parameter,
    );
  }
  return notImplemented(`The query parameter ${parameter} is not known for ${operation}.`, {
    Operation: operation,
    ArgumentName: parameter,
  });
}
