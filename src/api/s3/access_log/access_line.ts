/**
 * Formats a request as a line of S3's server access log:
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/LogFormat.html. Fields that zs3 does not
 * know (the cipher suite, the TLS version and whether an ACL was required) are logged as "-".
 */

import { splitUrl } from "../../../base/http/incoming_request.ts";
import type { RequestRecord } from "../../../base/log.ts";
import { withoutLinkToken } from "../../auth/shared_link.ts";
import { encodePath } from "../buckets/location.ts";
import type { ReplyHeaders } from "../../protocol/reply.ts";

export interface Access {
  readonly record: RequestRecord;
  /** The request. `url` is undefined for an implied access, such as the read of a copy source. */
  readonly request: Pick<Request, "headers"> & { readonly url: string | undefined };
  readonly replyHeaders: ReplyHeaders;
  /** The time until the last byte of the response was sent. */
  readonly totalMs: number;
  /** The bucket's owner. */
  readonly owner: string | undefined;
  readonly region: string;
}

export function accessLine(access: Access): string {
  const { record, request: { url, headers }, replyHeaders, totalMs, owner, region } = access;
  const { rawPath, rawQuery } = splitUrl(url ?? "");
  const target = withoutSecrets(rawQuery === "" ? rawPath : `${rawPath}?${rawQuery}`);
  return [
    field(owner),
    field(record.bucket),
    `[${formatTime(record.timeMs)}]`,
    record.clientAddress,
    field(record.accessKeyId),
    record.requestId,
    operationOf(record),
    record.key === undefined ? "-" : encodePath(record.key),
    url === undefined ? "-" : quoted(`${record.method} ${target} HTTP/1.1`),
    record.status,
    field(record.errorCode),
    record.sentBytes || "-",
    findObjectSize(access) ?? "-",
    Math.round(totalMs),
    // Turnaround time starts at the last byte of the request, which is not recorded for bodies.
    record.receivedBytes ? "-" : Math.round(record.durationMs),
    quoted(withoutSecrets(headers.get("referer") ?? "-")),
    quoted(headers.get("user-agent") ?? "-"),
    field(replyHeaders["x-amz-version-id"]),
    "-",
    ...signatureOf(headers.get("authorization") ?? "", rawQuery),
    field(headers.get("host") ?? undefined),
    "-",
    "-",
    "-",
    field(region),
  ].join(" ") + "\n";
}

/** Log names that cannot be derived from the operation's name. */
const OPERATIONS: ReadonlyMap<string, string> = new Map([
  ["AbortMultipartUpload", "DELETE.UPLOAD"],
  ["CompleteMultipartUpload", "POST.UPLOAD"],
  ["CopyObject", "COPY.OBJECT"],
  ["CreateMultipartUpload", "POST.UPLOADS"],
  ["DeleteObjects", "POST.MULTI_OBJECT_DELETE"],
  ["GetObjectAcl", "GET.ACL"],
  ["ListMultipartUploads", "GET.UPLOADS"],
  ["ListObjects", "GET.BUCKET"],
  ["ListObjectsV2", "GET.BUCKET"],
  ["ListObjectVersions", "GET.BUCKETVERSIONS"],
  ["ListParts", "GET.UPLOAD"],
  ["PreflightBucket", "OPTIONS.PREFLIGHT"],
  ["PreflightObject", "OPTIONS.PREFLIGHT"],
  ["ReadForCopy", "COPY.OBJECT_GET"],
  ["ReadForPartCopy", "COPY.PART_GET"],
  ["PutObjectAcl", "PUT.ACL"],
  ["UploadPart", "PUT.PART"],
  ["UploadPartCopy", "COPY.PART"],
]);
const RESOURCES: ReadonlyMap<string, string> = new Map([
  ["LOGGING", "LOGGING_STATUS"],
  ["POLICY", "BUCKETPOLICY"],
]);

/** Returns the log's operation field, such as `REST.GET.OBJECT` or `WEBSITE.GET.OBJECT`. */
function operationOf({ method, operation = "" }: RequestRecord): string {
  if (operation === "Website") return `WEBSITE.${method}.OBJECT`;
  if (operation === "DeletedKey") return "BATCH.DELETE.OBJECT";
  const known = OPERATIONS.get(operation);
  if (known !== undefined) return `REST.${known}`;
  const resource = operation
    .replace(/^(?:Create|Delete|Get|Head|Post|Put)/, "")
    .replace(/^Bucket(?=.)|(?<=.)Configuration$/g, "")
    .replace(/(?<=[a-z])(?=[A-Z])/g, "_").toUpperCase();
  return `REST.${method}.${RESOURCES.get(resource) ?? (resource || "BUCKET")}`;
}

function findObjectSize(
  { record, request: { headers }, replyHeaders }: Access,
): string | number | undefined {
  if (record.errorCode !== undefined) return undefined;
  if (record.operation === "PutObject") {
    return headers.get("x-amz-decoded-content-length") ?? record.receivedBytes;
  }
  if (replyHeaders["accept-ranges"] === undefined) return undefined;
  return replyHeaders["content-range"]?.split("/")[1] ?? replyHeaders["content-length"];
}

/** Returns the signature version, cipher suite and authentication type fields. */
function signatureOf(authorization: string, query: string): readonly string[] {
  if (authorization.startsWith("AWS4-")) return ["SigV4", "-", "AuthHeader"];
  if (authorization.startsWith("AWS ")) return ["SigV2", "-", "AuthHeader"];
  if (/(?:^|&)X-Amz-Signature=/i.test(query)) return ["SigV4", "-", "QueryString"];
  if (/(?:^|&)Signature=/.test(query)) return ["SigV2", "-", "QueryString"];
  return ["-", "-", "-"];
}

/**
 * Query parameters whose values are redacted. Anyone who reads a presigned URL can use it, and the
 * URL may contain session tokens and SSE-C keys.
 */
const SECRET_PARAMETER = /signature|token|customer-key/i;

function withoutSecrets(sent: string): string {
  const url = withoutLinkToken(sent);
  const mark = url.indexOf("?");
  if (mark === -1) return url;
  const parameters = url.slice(mark + 1).split("&").map((parameter) => {
    const [name = ""] = parameter.split("=", 1);
    // A percent-encoded name could hide a secret parameter, so it is redacted too.
    const isSecret = SECRET_PARAMETER.test(name) || name.includes("%");
    return isSecret ? `${name}=-` : parameter;
  });
  return `${url.slice(0, mark)}?${parameters.join("&")}`;
}

/** Formats a time as `06/Feb/2019:00:00:38 +0000`. */
function formatTime(ms: number): string {
  const [, day, month, year, time] = new Date(ms).toUTCString().split(" ");
  return `${day}/${month}/${year}:${time} +0000`;
}

function quoted(text: string): string {
  return `"${text.replace(/["\\]|[^\x20-\x7e]+/gu, encodeURIComponent)}"`;
}

/** Escapes an unquoted field. Spaces are escaped because they separate the fields. */
function field(text: string | undefined): string {
  if (text === undefined || text === "") return "-";
  return text.replace(/["\\]|[^\x21-\x7e]+/gu, encodeURIComponent);
}
