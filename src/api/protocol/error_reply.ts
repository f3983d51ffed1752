/**
 * Converts errors to responses. This is the only place that maps an error to its HTTP status and
 * XML document.
 */

import { STATUS_CODE, type StatusCode } from "@std/http/status";
import { S3Error, type S3ErrorCode } from "../../base/errors.ts";
import type { Log } from "../../base/log.ts";
import { publicVersionId } from "../../store/version_id.ts";
import { formatHttpDate } from "./http_date.ts";
import { Reply, type ReplyHeaders } from "./reply.ts";
import { group, leaf, plainXmlDocument, type Xml } from "./xml.ts";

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

/**
 * Returns an S3Error unchanged. Any other error is logged as a fault and replaced by an
 * InternalError that reveals no details to the client.
 */
export function toS3Error(error: unknown, requestId: string, log: Log): S3Error {
  if (error instanceof S3Error) return error;
  log.fault(requestId, error);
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
  const details = Object.entries({ ...own, ...error.details }).map(([name, value]) =>
    leaf(name, value)
  );
  return plainXmlDocument("Error", [
    leaf("Code", error.code),
    leaf("Message", errorMessage(error)),
    ...details,
    leaf("Resource", request.resource),
    leaf("RequestId", request.id),
  ]);
}

/** S3 error codes that have a different name in IAM and STS. */
const IAM_CODES: Partial<Record<S3ErrorCode, string>> = {
  InvalidAccessKeyId: "InvalidClientTokenId",
  InvalidToken: "InvalidClientTokenId",
};

/** https://docs.aws.amazon.com/IAM/latest/APIReference/CommonErrors.html */
function actionErrorDocument(error: S3Error, { id }: FailedRequest): Xml {
  const type = ERRORS[error.code][0] < 500 ? "Sender" : "Receiver";
  return plainXmlDocument("ErrorResponse", [
    group("Error", [
      leaf("Type", type),
      leaf("Code", IAM_CODES[error.code] ?? error.code),
      leaf("Message", errorMessage(error)),
    ]),
    leaf("RequestId", id),
  ]);
}

// The status and default message of each code, from
// https://docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html. StorageFull, which S3 lacks,
// uses the status from RFC 4918. RequestHeaderSectionTooLarge, a generic 400 in S3, uses the status
// from RFC 6585.
const ERRORS = {
  AccessControlListNotSupported: [400, "The bucket does not allow ACLs"],
  AccessDenied: [403, "Access Denied."],
  AccessForbidden: [403, "Access Forbidden."],
  AuthorizationHeaderMalformed: [400, "The authorization header is malformed."],
  AuthorizationQueryParametersError: [400, "The authorization query parameters are malformed."],
  BadDigest: [400, "The checksum you specified did not match what we received."],
  BadRequest: [400, "Bad Request."],
  BucketAlreadyExists: [409, "The requested bucket name is not available."],
  BucketAlreadyOwnedByYou: [409, "The bucket already exists and is owned by you."],
  BucketNotEmpty: [
    409,
    "The bucket you tried to delete is not empty. You must delete all versions in the bucket.",
  ],
  DeleteConflict: [409, "The entity cannot be deleted while other entities are attached to it."],
  EntityAlreadyExists: [409, "The entity already exists."],
  EntityTooLarge: [400, "Your proposed upload exceeds the maximum allowed object size."],
  EntityTooSmall: [400, "A part other than the last is smaller than the minimum of 5 MiB."],
  ExpiredToken: [400, "The provided token has expired."],
  ExpiredTokenException: [400, "The token has expired."],
  IDPCommunicationError: [400, "The identity provider could not be reached."],
  IncompleteBody: [400, "The length or framing of the body does not match the request's headers."],
  InternalError: [500, "We encountered an internal error. Please try again."],
  InvalidAccessKeyId: [403, "The access key id you provided does not exist in our records."],
  InvalidAction: [400, "There is no such action."],
  InvalidArgument: [400, "Invalid argument."],
  InvalidBucketAclWithObjectOwnership: [
    400,
    "Bucket cannot have ACLs set with ObjectOwnership's BucketOwnerEnforced setting",
  ],
  InvalidBucketName: [
    400,
    "The specified bucket is not valid: a name has 3 to 63 lower-case letters, digits, dots and dashes.",
  ],
  InvalidBucketState: [
    409,
    "An Object Lock configuration is present on this bucket, so the versioning state cannot be changed.",
  ],
  InvalidChunkSizeError: [
    400,
    "Only the last chunk is allowed to have a size less than 8192 bytes.",
  ],
  InvalidDigest: [400, "The Content-MD5 you specified is not valid."],
  InvalidIdentityToken: [400, "The identity token isn't valid."],
  InvalidLocationConstraint: [400, "The specified location constraint is not valid."],
  InvalidPart: [400, "One or more of the specified parts could not be found or has another ETag."],
  InvalidPartNumber: [416, "The requested part number is not satisfiable."],
  InvalidPartOrder: [400, "The list of parts was not in ascending order of part number."],
  InvalidPolicyDocument: [400, "The policy of the form is not valid."],
  InvalidRange: [416, "The requested range is not satisfiable."],
  InvalidRedirectLocation: [
    400,
    "The website redirect location must have a prefix of 'http://' or 'https://' or '/'.",
  ],
  InvalidRequest: [400, "Invalid request."],
  InvalidStorageClass: [400, "The storage class you specified is not valid."],
  InvalidTag: [400, "The tag provided was not a valid tag."],
  InvalidTargetBucketForLogging: [
    400,
    "The target bucket for logging does not exist, or has another owner",
  ],
  InvalidToken: [400, "The provided token is malformed or otherwise invalid."],
  InvalidURI: [400, "Couldn't parse the specified URI."],
  "KMS.NotFoundException": [400, "The encryption key does not exist."],
  KeyTooLongError: [400, "Your key is too long: at most 1024 bytes of UTF-8 are allowed."],
  LimitExceeded: [409, "A limit was exceeded."],
  MalformedACLError: [400, "The ACL is not well-formed or did not validate against our schema."],
  MalformedPOSTRequest: [
    400,
    "The body of your POST request is not well-formed multipart/form-data.",
  ],
  MalformedPolicy: [400, "This policy contains invalid Json"],
  MalformedPolicyDocument: [400, "The policy document is malformed."],
  MalformedTrailerError: [400, "The request contained trailing data that was not well-formed."],
  MalformedXML: [400, "The XML is not well-formed or did not validate against our schema."],
  MaxMessageLengthExceeded: [400, "Your request was too big."],
  MaxPostPreDataLengthExceeded: [
    400,
    "Your POST request fields preceding the upload file were too large.",
  ],
  MetadataConfigurationNotFound: [404, "The metadata configuration was not found"],
  MetadataTooLarge: [400, "Your metadata headers exceed the maximum allowed metadata size."],
  MethodNotAllowed: [405, "The specified method is not allowed against this resource."],
  MissingAuthenticationToken: [403, "The request must be signed."],
  MissingContentLength: [411, "You must provide the Content-Length HTTP header."],
  MissingSecurityHeader: [400, "Your request is missing a required header."],
  NoSuchBucket: [404, "The specified bucket does not exist."],
  NoSuchBucketPolicy: [404, "The bucket policy does not exist"],
  NoSuchCORSConfiguration: [404, "The CORS configuration does not exist."],
  NoSuchConfiguration: [404, "The specified configuration does not exist."],
  NoSuchEntity: [404, "The entity cannot be found."],
  NoSuchKey: [404, "The specified key does not exist."],
  NoSuchLifecycleConfiguration: [404, "The lifecycle configuration does not exist"],
  NoSuchObjectLockConfiguration: [
    404,
    "The specified object does not have a ObjectLock configuration",
  ],
  NoSuchPublicAccessBlockConfiguration: [
    404,
    "The public access block configuration was not found",
  ],
  NoSuchTagSet: [404, "The TagSet does not exist."],
  NoSuchUpload: [
    404,
    "The specified upload does not exist. It may have been aborted or completed.",
  ],
  NoSuchVersion: [404, "The specified version does not exist."],
  NoSuchWebsiteConfiguration: [404, "The specified bucket does not have a website configuration"],
  NotImplemented: [
    501,
    "A header or parameter you provided implies functionality that is not implemented.",
  ],
  NotModified: [304, "Not modified."],
  ObjectLockConfigurationNotFoundError: [
    404,
    "Object Lock configuration does not exist for this bucket",
  ],
  OwnershipControlsNotFoundError: [404, "The bucket ownership controls were not found"],
  PackedPolicyTooLarge: [400, "The session policies are too long."],
  PreconditionFailed: [412, "At least one of the pre-conditions you specified did not hold"],
  ReplicationConfigurationNotFoundError: [404, "The replication configuration was not found"],
  RequestHeaderSectionTooLarge: [431, "Your request header section exceeds the maximum of 8 KB."],
  RequestTimeTooSkewed: [403, "The request's time differs too much from the server's time."],
  RequestTimeout: [400, "Nothing was received from your connection within the timeout period."],
  ServerSideEncryptionConfigurationNotFoundError: [
    404,
    "The server side encryption configuration was not found",
  ],
  ServiceFailure: [500, "The request failed because of an unknown error."],
  ServiceUnavailable: [503, "The service is not able to handle the request now."],
  SignatureDoesNotMatch: [
    403,
    "The request signature we calculated does not match the signature you provided. Check your key and signing method.",
  ],
  SlowDown: [503, "Please reduce your request rate."],
  StorageFull: [507, "There is no space left to store the data. Free some space and retry."],
  TooManyBuckets: [400, "You have attempted to create more buckets than allowed."],
  ValidationError: [400, "A parameter is not valid."],
  XMinioAdminBucketQuotaExceeded: [400, "Bucket quota exceeded"],
  XMinioAdminConfigBadJSON: [400, "The JSON document is malformed."],
  XMinioAdminGroupNotEmpty: [400, "The group still has members. Remove them first."],
  XMinioAdminInvalidAccessKey: [400, "The access key is not valid."],
  XMinioAdminInvalidArgument: [400, "An argument is not valid."],
  XMinioAdminInvalidSecretKey: [400, "The secret key is not valid."],
  XMinioAdminNoSuchAccessKey: [404, "The access key does not exist."],
  XMinioAdminNoSuchGroup: [404, "The group does not exist."],
  XMinioAdminNoSuchPolicy: [404, "The policy does not exist."],
  XMinioAdminNoSuchUser: [404, "The user does not exist."],
  XMinioAdminPolicyChangeAlreadyApplied: [400, "The policy change is already in effect."],
  XMinioAdminServiceAccountNotFound: [404, "The service account does not exist."],
  XMinioAdminVersionMismatch: [426, "zs3 supports only version 3 of MinIO's admin API."],
  XMinioIAMActionNotAllowed: [403, "This change to users or policies is not allowed."],
  XMinioIAMPolicyInUse: [400, "The policy is in use. Detach it first."],
  XMinioIAMServiceAccountNotAllowed: [400, "The access key is already in use."],
  XMinioInvalidIAMCredentials: [404, "The service account does not exist."],
  XMinioMalformedIAMPolicy: [400, "The policy is malformed."],
  XAmzContentSHA256Mismatch: [
    400,
    "The provided x-amz-content-sha256 does not match what was computed.",
  ],
} as const satisfies Record<S3ErrorCode, readonly [status: StatusCode, message: string]>;
