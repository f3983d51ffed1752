/**
 * The library's server accepts both addressing styles under `NAME.localhost` without a setting.
 * NAME is either a bucket, or the server's own name, as in the endpoint `http://s3.localhost`.
 */

import {
  findQuery,
  type IncomingRequest,
  openIncomingRequest,
} from "../base/http/incoming_request.ts";
import { isBucketName, isOperatorBucketName } from "../store/names.ts";
import type { ObjectStore } from "../store/object_store.ts";
import { bucketOfHost } from "./s3/recognize.ts";

/** The first path segments of the APIs other than S3. */
const API_SEGMENTS = ["_zs3", "minio", "v20180820"];
const LIST_BUCKETS_PARAMETERS = ["prefix", "max-buckets", "continuation-token", "bucket-region"];

/**
 * Returns whether the host is `BUCKET.localhost`. If no bucket has that name, a request that can
 * succeed in path style is taken as such, and the others are for the missing bucket.
 */
export async function isLocalBucketHost(
  { method, url, headers }: Request,
  store: Pick<ObjectStore, "findBucket">,
): Promise<boolean> {
  const name = bucketOfHost(headers.get("host") ?? "", ["localhost"]);
  if (name === undefined || !isOperatorBucketName(name)) return false;
  if (await store.findBucket(name) !== undefined) return true;
  if (!isBucketName(name)) return false; // No request can create a bucket such as `s3`.
  const request = openIncomingRequest({ method, url, headers, body: null }, "");
  if (request.rawPath === "/") return !isServiceRequest(request);
  const [, segment = ""] = request.rawPath.split("/");
  if (API_SEGMENTS.includes(segment) || isCreateBucket(request)) return false;
  return await store.findBucket(segment) === undefined;
}

/** Returns whether a request for "/" is ListBuckets, MinIO's event stream, or for IAM or STS. */
function isServiceRequest(request: IncomingRequest): boolean {
  const { method, query } = request;
  if (method !== "GET" && method !== "POST") return method === "OPTIONS";
  if (query.some(({ name }) => name === "Action" || name === "events")) return true;
  if (method === "POST") return query.length === 0;
  return findQuery(request, "x-id") === "ListBuckets" ||
    query.every(({ name }) => LIST_BUCKETS_PARAMETERS.includes(name));
}

/** The AWS SDKs mark PutObject with `x-id` or a checksum, which rules out CreateBucket. */
function isCreateBucket(request: IncomingRequest): boolean {
  const { method, rawPath, headers } = request;
  return method === "PUT" && /^\/[^/]+\/?$/.test(rawPath) &&
    (findQuery(request, "x-id") ?? "CreateBucket") === "CreateBucket" &&
    !headers.has("x-amz-sdk-checksum-algorithm") && !headers.has("x-amz-copy-source");
}
