/**
 * Converts errors to responses. This is the only place that maps an error to its HTTP status and
 * XML document.
 */

import { STATUS_CODE } from "@std/http/status";
import { ERRORS } from "../../base/error_codes.ts";
import { S3Error, type S3ErrorCode } from "../../base/errors.ts";
import { isDuringShortage, isShortage } from "../../base/http/descriptor_shortage.ts";
import type { Log } from "../../base/log.ts";
import { publicVersionId } from "../../store/version_id.ts";
import { formatHttpDate } from "./http_date.ts";
import { Reply, type ReplyHeaders } from "./reply.ts";
import { plainXmlDocument, type Xml } from "./xml.ts";

/** The request details that an error document includes. `resource` is the raw path. */
export interface FailedRequest {
  readonly id: string;
  readonly method: string;
  readonly resource: string;
  /** The key that the request addresses, which NoSuchKey names unless it has its own. */
  readonly key?: string | undefined;
  /** Whether the request is for IAM or STS, which use a different error format. */
  readonly isAction?: boolean;
  /** Whether the request is for MinIO's admin API, whose errors are JSON. */
  readonly isJson?: boolean;
}

/** The message of the SlowDown that any request gets if it fails for lack of file descriptors. */
export const NO_DESCRIPTORS =
  "The server has too many open files. Please reduce your request rate.";

/**
 * Returns an S3Error unchanged, unless file descriptors have run out. Any other error is logged as
 * a fault and replaced by one that reveals no details to the client.
 */
export function toS3Error(error: unknown, requestId: string, log: Log): S3Error {
  if (error instanceof S3Error && !isShortage(error)) return error;
  const isOverloaded = isDuringShortage(error);
  log.fault(requestId, error);
  if (isOverloaded) return new S3Error("SlowDown", { message: NO_DESCRIPTORS, cause: error });
  return new S3Error("InternalError", { cause: error });
}

/** Builds the response for an error. HEAD and 304 responses have no body. Never throws. */
export function errorReply(error: S3Error, request: FailedRequest): Reply {
  const status = statusOf(error);
  const headers = headersOf(error);
  if (error.code === "NotModified") return new Reply(null, { status, headers });
  if (request.isJson && request.method !== "HEAD") {
    const fields = { Code: error.code, Message: errorMessage(error), RequestId: request.id };
    return new Reply(JSON.stringify({ ...fields, Resource: request.resource }), {
      status,
      headers: { ...headers, "content-type": "application/json" },
    });
  }
  const body = request.method === "HEAD" ? null : errorDocument(error, request);
  return new Reply(body, { status, headers: { ...headers, "content-type": "application/xml" } });
}

export function statusOf({ code, status }: S3Error): number {
  return status ?? ERRORS[code][0];
}

/** Returns the status of an error code, or undefined if zs3 does not use the code. */
export function findStatus(code: string): number | undefined {
  return Object.hasOwn(ERRORS, code) ? ERRORS[code as S3ErrorCode][0] : undefined;
}

/** Returns an error's response headers. A 503 includes Retry-After, which some clients honor. */
export function headersOf(error: S3Error): ReplyHeaders {
  const region = error.details["Region"];
  // An injected 503 has no Retry-After, so that it exercises the client's own backoff.
  const isBusy = error.status === undefined && statusOf(error) === STATUS_CODE.ServiceUnavailable;
  return {
    // SDKs re-sign the request for this region. A HEAD response has no body to carry it.
    ...(region !== undefined && { "x-amz-bucket-region": region }),
    ...(isBusy && { "retry-after": "1" }),
    ...deleteMarkerHeaders(error),
    ...error.headers,
  };
}

/** https://docs.aws.amazon.com/AmazonS3/latest/userguide/DeleteMarker.html */
function deleteMarkerHeaders({ code, deleteMarker }: S3Error): ReplyHeaders {
  if (deleteMarker === undefined) return {};
  const versionId = publicVersionId(deleteMarker.versionId);
  const headers = { "x-amz-delete-marker": "true", "x-amz-version-id": versionId };
  if (code !== "MethodNotAllowed") return headers;
  return { ...headers, allow: "DELETE", "last-modified": formatHttpDate(deleteMarker.modifiedMs) };
}

/** Returns the error's message, or the default message for its code. */
export function errorMessage(error: S3Error): string {
  return error.message === "" ? ERRORS[error.code][1] : error.message;
}

/** Returns the XML body of an error. slow_reply.ts uses it after the headers have been sent. */
export function errorDocument(error: S3Error, request: FailedRequest): Xml {
  if (request.isAction) return actionErrorDocument(error, request);
  const own = error.code === "NoSuchKey" && request.key !== undefined && { Key: request.key };
  return plainXmlDocument(
    "Error",
    { Code: error.code, Message: errorMessage(error) },
    { ...own, ...error.details },
    { Command: error.marks?.flatMap(({ kind, text }) => kind === "command" ? text : []) },
    { Resource: request.resource, RequestId: request.id },
  );
}

/** S3 error codes that have a different name in IAM and STS. */
const IAM_CODES: Partial<Record<S3ErrorCode, string>> = {
  InvalidAccessKeyId: "InvalidClientTokenId",
  InvalidToken: "InvalidClientTokenId",
};

/** https://docs.aws.amazon.com/IAM/latest/APIReference/CommonErrors.html */
function actionErrorDocument(error: S3Error, { id }: FailedRequest): Xml {
  const Type = ERRORS[error.code][0] < 500 ? "Sender" : "Receiver";
  const fields = { Type, Code: IAM_CODES[error.code] ?? error.code, Message: errorMessage(error) };
  return plainXmlDocument("ErrorResponse", { Error: fields, RequestId: id });
}
