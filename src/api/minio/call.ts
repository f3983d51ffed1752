/** The types of the calls of MinIO's admin API, and readers for their parameters. */

import { S3Error } from "../../base/errors.ts";
import { findQuery } from "../../base/http/incoming_request.ts";
import { isOperatorBucketName } from "../../store/names.ts";
import type { OperatorView } from "../admin/operator_endpoints.ts";
import type { ActionContext } from "../access/authorize_admin.ts";
import type { Services } from "../s3/call.ts";

/** An authenticated request. */
export interface AdminContext extends ActionContext {
  readonly services: Services;
}

/** An authorized request whose body has been received and verified. */
export interface AdminCall extends AdminContext {
  /** The body, already decrypted if the table marks it as encrypted. */
  readonly body: Uint8Array;
  readonly operator: OperatorView | undefined;
  /** Authenticates and authorizes the caller again, and throws if either now fails. */
  readonly confirm: () => Promise<void>;
}

/** A row of the table in calls.ts. */
export interface AdminRoute {
  /** The operation's name in the log and the metrics. */
  readonly name: string;
  /** The required policy action without its `admin:` prefix, or a function that throws. */
  readonly access: string | ((context: AdminContext) => Promise<void>);
  /** Returns a `Reply`, the value to send as JSON, or nothing for an empty 200 response. */
  readonly handle: (call: AdminCall) => Promise<unknown>;
  /** The bodies that are encrypted with the caller's secret key. */
  readonly encrypted: "request" | "reply" | "both" | undefined;
}

/** Returns a query parameter. Throws XMinioAdminInvalidArgument if it is missing or empty. */
export function requireParameter({ request }: AdminContext, name: string): string {
  const value = findQuery(request, name);
  if (value) return value;
  throw invalidAdminArgument(`The query parameter ${name} is missing.`);
}

/** Returns the query parameter `bucket`. Throws InvalidBucketName. */
export function requireBucketName({ request }: AdminContext): string {
  const bucket = findQuery(request, "bucket") ?? "";
  if (isOperatorBucketName(bucket)) return bucket;
  throw new S3Error("InvalidBucketName");
}

/** Returns all values of a query parameter that may be repeated. */
export function listParameter({ request }: AdminContext, name: string): string[] {
  return request.query.filter((each) => each.name === name).map(({ value }) => value);
}

export function invalidAdminArgument(message: string): S3Error {
  return new S3Error("XMinioAdminInvalidArgument", { message });
}
