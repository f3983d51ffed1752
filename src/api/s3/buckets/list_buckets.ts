/** ListBuckets: a paginated list of the buckets that the caller may see. */

import { invalidArgument } from "../../../base/errors.ts";
import { findQuery, type IncomingRequest } from "../../../base/http/incoming_request.ts";
import { LIMITS } from "../../../base/limits.ts";
import { isOperatorBucketName } from "../../../store/names.ts";
import type { BucketInfo } from "../../../store/object_store.ts";
import { parseCount } from "../../protocol/parse_count.ts";
import { filterVisibleBuckets } from "../authorize.ts";
import { bucketArn, ownerMembers, regionOf } from "./bucket.ts";
import type { Handler } from "../call.ts";
import { formatXmlDate } from "../../protocol/http_date.ts";
import { formatToken, parseToken } from "../listing/list_token.ts";
import type { ServiceOperation } from "../../protocol/operation.ts";
import { accessKeyIdOf } from "../../auth/keyring.ts";
import { element, markup, text, type Xml, xmlDocument, xmlReply } from "../../protocol/xml.ts";
import { isTolerant } from "../../protocol/tolerance.ts";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListBuckets.html */
export const listBuckets: Handler<ServiceOperation> = async ({ request, caller, services }) => {
  const { store } = services;
  const prefix = findQuery(request, "prefix");
  const limit = parseMaxBuckets(request, isTolerant(services));
  const after = parseAfter(request);
  const wantedRegion = findQuery(request, "bucket-region") ?? "";
  const wanted = (await store.listBuckets({ skipsStorage: true })).filter((bucket) =>
    (wantedRegion === "" || wantedRegion === regionOf(bucket, services)) &&
    bucket.name.startsWith(prefix ?? "") && bucket.name > after && isOperatorBucketName(bucket.name)
  );
  const found = await filterVisibleBuckets({ caller, request, services }, wanted);
  const page = found.slice(0, limit);
  const last = found.length > limit ? page.at(-1) : undefined;
  return xmlReply(xmlDocument(
    "ListAllMyBucketsResult",
    { Owner: ownerMembers(accessKeyIdOf(caller)) },
    element("Buckets", page.map((bucket) => bucketXml(bucket, regionOf(bucket, services)))),
    { Prefix: prefix, ContinuationToken: last && formatToken({ kind: "key", key: last.name }) },
  ));
};

/** The name has passed `isOperatorBucketName`, so it needs no escaping. */
function bucketXml({ name, createdMs }: BucketInfo, region: string): Xml {
  return markup(
    `<Bucket><Name>${name}</Name><CreationDate>${formatXmlDate(createdMs)}</CreationDate>` +
      `<BucketRegion>${text(region)}</BucketRegion><BucketArn>${
        bucketArn(name)
      }</BucketArn></Bucket>`,
  );
}

function parseMaxBuckets(request: IncomingRequest, clamps: boolean): number {
  const limit = parseCount("max-buckets", findQuery(request, "max-buckets"), LIMITS.bucketsMax);
  if (limit === 0 && clamps) return LIMITS.bucketsMax; // Zero is an unset number in Go.
  if (limit >= 1 && (clamps || limit <= LIMITS.bucketsMax)) return limit;
  const message = `max-buckets must be between 1 and ${LIMITS.bucketsMax}.`;
  throw invalidArgument(message, "max-buckets", String(limit));
}

/** Returns the bucket name after which the page starts, or "" for the first page. */
function parseAfter(request: IncomingRequest): string {
  const token = findQuery(request, "continuation-token");
  if (token === undefined || token === "") return "";
  const position = parseToken(token);
  return position.kind === "key" ? position.key : "";
}
