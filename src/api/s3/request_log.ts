/** Builds a request's log record: its operation, its caller and the reason for any rejection. */

import { ObjectDamaged } from "../../store/damaged_objects.ts";
import type { Caller, SignedCaller } from "../auth/keyring.ts";
import { withoutLinkToken } from "../auth/shared_link.ts";
import { messageOf, type S3Error } from "../../base/errors.ts";
import type { RequestInfo } from "../../base/http/http_port.ts";
import type { IncomingRequest, Sender } from "../../base/http/incoming_request.ts";
import type { RequestRecord } from "../../base/log.ts";
import type { ClaimedKey } from "./claimed_key.ts";
import type { CorsDecision } from "./cors.ts";
import { errorMessage, NO_DESCRIPTORS } from "../protocol/error_reply.ts";
import type { Address } from "../protocol/operation.ts";
import type { DeletedKey, Reply } from "../protocol/reply.ts";

/**
 * The facts collected while a request is processed. The log record and the CORS headers are built
 * from them, even if the request fails midway.
 */
export interface Progress {
  readonly sender: Sender;
  /** The request's headers, once they have been parsed. */
  headers?: IncomingRequest["headers"];
  address?: Address;
  operation?: string | undefined;
  caller?: Caller;
  claimedKey?: ClaimedKey | undefined;
  cors?: CorsDecision | undefined;
  /** Whether the page that sent the request may use the response, although it sent no Origin. */
  mayEmbed?: boolean;
  /** Whether anonymous callers can get the same object. Set only with the default credentials. */
  isPublic?: boolean;
  /** The `x-amz-copy-source` header. Set only if some bucket has access logging enabled. */
  copySource?: string | undefined;
  /** Whether the request is for MinIO's admin API, whose errors are JSON. */
  isMinioAdmin?: boolean;
  /** Builds an error's reply in another format than S3's, such as a build tool's. */
  replyToError?: (error: S3Error) => Reply;
  error?: S3Error;
  isCacheRefusal?: boolean;
}

/** One request, and what has been learned about it so far. */
export interface Exchange {
  readonly raw: Request;
  readonly info: RequestInfo;
  readonly requestId: string;
  readonly progress: Progress;
}

type Measured = Pick<
  RequestRecord,
  "requestId" | "timeMs" | "durationMs" | "method" | "receivedBytes" | "isConsole"
>;

export function describeRequest(
  measured: Measured,
  { sender, address, operation, caller, claimedKey, error, headers, isCacheRefusal }: Progress,
  reply: Reply,
): RequestRecord {
  const signer = caller?.kind === "signed" ? caller : undefined;
  const reason = error
    ? claimedKey?.refusal ?? findReason(error, caller, headers)
    : describeRefusedKeys(reply.deleted);
  const isDisputed = sender.reports?.isDisputed === true &&
    (error ? error.code === "AccessDenied" : reason !== undefined);
  return {
    ...measured,
    // SDKs declare this length for a chunked upload, which has no Content-Length.
    receivedBytes: measured.receivedBytes ??
      findLength(headers?.get("x-amz-decoded-content-length")),
    clientAddress: sender.address,
    operation: operation ?? error?.details["Operation"],
    bucket: address === undefined || address.kind === "service" ? undefined : address.bucket,
    key: address?.kind === "object" ? withoutLinkToken(address.key) : undefined,
    accessKeyId: signer?.accessKeyId,
    userName: signer?.identity && (signer.role === "admin" ? ADMINISTRATOR : signer.identity.name),
    keyGroup: signer && findKeyGroup(signer),
    ...(claimedKey !== undefined && { claimedKeyId: claimedKey.id }),
    ...(error && { ...(isCacheRefusal && { isCacheRefusal }), ...(address && findFailure(error)) }),
    status: reply.status,
    errorCode: error?.code,
    reason: isDisputed ? withProxyAdvice(reason, sender) : reason,
    deletedKeys: reply.deleted?.flatMap(({ key, error }) => error === undefined ? key : []),
    sentBytes: reply.size,
    isLaterRange: reply.status === 206 && !reply.headers["content-range"]?.startsWith("bytes 0-"),
  };
}

function withProxyAdvice(reason: string | undefined, { address }: Sender): string {
  const advice = "A policy must allow both the sender and each address and scheme in the " +
    `request's forwarding headers. If ${address} is your reverse proxy, add it to --trusted-proxy`;
  return reason === undefined ? advice : `${reason.replace(/\.$/, "")}. ${advice}`;
}

const OWN_ERRORS = ["InternalError", "ServiceFailure", "ServiceUnavailable", "StorageFull"];

/** Omits an injected error, and a damaged object, which the status reports by its name. */
function findFailure(error: S3Error): Pick<RequestRecord, "failure"> | undefined {
  const isInjected = error.status !== undefined;
  const isOwn = OWN_ERRORS.includes(error.code) || error.message === NO_DESCRIPTORS;
  if (!isOwn || isInjected || error instanceof ObjectDamaged) return;
  const message = error.message || messageOf(error.cause ?? errorMessage(error));
  return { failure: message.slice(0, QUOTED_CHARS_MAX) };
}

/** Replaces an administrator's access key in the statistics, which other users may read. */
export const ADMINISTRATOR = "(administrator)";

function findKeyGroup({ identity, role }: SignedCaller): RequestRecord["keyGroup"] {
  // Each session has a new access key, so sessions would soon fill any table of access keys.
  if (identity?.issuedMs !== undefined) return "(temporary)";
  return identity === undefined && role === "admin" ? ADMINISTRATOR : undefined;
}

/** Parses a header with a number of bytes. Returns undefined if it is absent or malformed. */
export function findLength(text: string | null | undefined): number | undefined {
  return text && /^\d{1,15}$/.test(text) ? Number(text) : undefined;
}

/**
 * Matches names that are safe to log. Feature names have no digits, and a string with digits could
 * be a secret that was sent in place of a name.
 */
const FEATURE_NAME = /^[A-Za-z-]{1,50}$/;

/**
 * Returns a reason that helps an operator understand an error code. The reason never includes a
 * value that the client sent, other than those of `describeSigned`.
 */
function findReason(
  error: S3Error,
  caller: Caller | undefined,
  headers: Progress["headers"],
): string | undefined {
  if (typeof error.cause === "string" && error.code !== "InternalError") return error.cause;
  switch (error.code) {
    case "NotImplemented":
    case "MethodNotAllowed":
      return findMissing(error);
    case "AccessDenied":
      // Any text after a colon comes from the client.
      return error.message.split(":")[0] ||
        (caller?.kind === "anonymous" ? "not signed, and not public" : undefined);
    case "ServiceUnavailable":
      return error.cause instanceof Error ? error.cause.message : undefined;
    case "AccessForbidden":
      return "no CORS rule allows the request";
    case "SignatureDoesNotMatch": {
      // This access key id is safe to log. An unknown one would be InvalidAccessKeyId.
      const accessKeyId = error.details["AWSAccessKeyId"];
      return accessKeyId &&
        `wrong signature for access key ${accessKeyId}${describeSigned(error, headers)}`;
    }
    default:
      return undefined;
  }
}

/** The most characters of one value that a reason quotes. */
const QUOTED_CHARS_MAX = 200;

/** The most keys that a reason names. */
const NAMED_KEYS_MAX = 10;

/** Names the keys that DeleteObjects refused, because its status is 200 regardless. */
function describeRefusedKeys(keys: readonly DeletedKey[] | undefined): string | undefined {
  if (keys === undefined) return undefined;
  const refused = keys.filter(({ error }) => error !== undefined);
  if (refused.length === 0) return undefined;
  const names = refused.slice(0, NAMED_KEYS_MAX)
    .map(({ key, error }) => `${key.slice(0, QUOTED_CHARS_MAX)} (${error?.code})`);
  const rest = refused.length > names.length ? `, and ${refused.length - names.length} more` : "";
  return `refused ${refused.length} of ${keys.length} keys: ${names.join(", ")}${rest}`;
}

/** Names the signed headers, and the two values that browsers and proxies most often change. */
function describeSigned({ details }: S3Error, headers: Progress["headers"]): string {
  const canonical = details["CanonicalRequest"];
  // Tokens and forms sign no headers. A form's string to sign is one line.
  if (!details["StringToSign"]?.includes("\n")) return "";
  const quote = (value: string | undefined): string =>
    value === undefined ? "(none)" : value.slice(0, QUOTED_CHARS_MAX).replace(/[^ -~]/g, "?");
  // Signature Version 2 has no canonical request, and always covers the same headers.
  const names = canonical?.split("\n").at(-2) ?? "content-md5;content-type;x-amz-*";
  return `: it signs the headers ${quote(names)}, and the request has host ` +
    `${quote(headers?.get("host"))} and content-type ${quote(headers?.get("content-type"))}`;
}

/** Returns the name of the header, parameter or sub-resource that caused a 501 or 405. */
function findMissing({ details }: S3Error): string | undefined {
  const name = details["Header"] ?? details["ArgumentName"] ?? details["ResourceType"];
  return name !== undefined && FEATURE_NAME.test(name) ? name : undefined;
}
