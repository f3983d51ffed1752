/** Recognizes requests for MinIO's admin API. */

import { findQuery, type IncomingRequest } from "../../base/http/incoming_request.ts";

export const ADMIN_PREFIX = "/minio/admin/";

/**
 * Returns whether the request is an admin call even if a bucket has an object at the same address.
 * Admin clients sign for an empty region, which S3 clients do not.
 */
export function isMarkedAsAdminCall(request: IncomingRequest): boolean {
  const { rawPath, headers } = request;
  if (!/^\/minio\/admin\/v\d+\//.test(rawPath)) return false;
  return headers.get("authorization")?.includes("//s3/aws4_request") === true ||
    findQuery(request, "bucket") !== undefined;
}
