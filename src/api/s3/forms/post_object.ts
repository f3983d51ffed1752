/**
 * PostObject: a browser upload from an HTML form, whose fields carry the signature and metadata.
 */

import { STATUS_CODE } from "@std/http/status";
import { type BucketCall, type BucketHandler, causeOf } from "../call.ts";
import { verifyCaller } from "../../auth/authenticate.ts";
import type { Caller } from "../../auth/keyring.ts";
import { checkMd5 } from "../../auth/body/payload.ts";
import {
  authenticatePostPolicy,
  checkPolicy,
  type FileSizeBounds,
  type PostFields,
} from "../../auth/post_policy.ts";
import { checkChecksum } from "../../auth/body/verified_body.ts";
import { findTimestampMs, nowFor } from "../../auth/request_time.ts";
import { S3Error } from "../../../base/errors.ts";
import type { IncomingRequest } from "../../../base/http/incoming_request.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { Body, ObjectInfo, PutRequest } from "../../../store/object_store.ts";
import { authorizeWrite } from "../authorize.ts";
import { DEFAULT_ALGORITHM } from "../../protocol/checksums.ts";
import { computeChecksum, limitBody } from "../incoming_body.ts";
import { readEncryption } from "../../protocol/headers/encryption_headers.ts";
import { withStoredKey } from "../../../store/minio_origin.ts";
import { checksumHeaders, quote, writtenHeaders } from "../objects/object_headers.ts";
import { keyUrl } from "../buckets/location.ts";
import { openForm } from "./multipart_form.ts";
import { writtenBy } from "../objects/object_meta.ts";
import { withoutIgnoredAclFields } from "../acl/minio_access.ts";
import { UNKNOWN } from "../../access/policy/facts.ts";
import { expandFilename, type FormUpload, readFormUpload } from "./post_fields.ts";
import { Reply, type ReplyHeaders } from "../../protocol/reply.ts";
import { plainXmlDocument } from "../../protocol/xml.ts";
import { isTolerant } from "../../protocol/tolerance.ts";
import { normalizeHeaders } from "../normalize_headers.ts";
import { withArchiveClass } from "../emulator/archives.ts";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/RESTObjectPOST.html */
export const postObject: BucketHandler = async (call) => {
  const { operation, request, payload, services } = call;
  if (!payload.present) throw new S3Error("MissingContentLength");
  await using form = await openForm(request.headers.get("content-type") ?? "", payload.body);
  const signed = expandFilename(form);
  const normal = normalizeHeaders(signed, request.method, isTolerant(services));
  const fields = await withoutIgnoredAclFields(normal, operation.bucket, services);
  const asked = {
    ...call,
    request: { ...request, query: [], headers: headersOf(request, normal), ignoredAcl: undefined },
  };
  const { sender, bounds } = await authenticate(asked, signed, normal);
  const upload = readFormUpload(fields);
  payload.limitStaging?.(bounds.max);
  using _memory = await call.admit(sender);
  const target = withStoredKey(services.store, { bucket: operation.bucket, key: upload.key });
  const asking = { ...asked, caller: sender };
  const confirm = () => authorizeWrite(asking, target, upload.meta);
  await confirm();
  const file = confirmed(form.file.body, confirm);
  const encryption = readEncryption({ ...asking, request: { ...request, headers: fields } });
  const meta = writtenBy(sender, withArchiveClass(upload.meta, fields, services));
  const written = { ...upload, meta };
  const info = await services.store.put({
    ...target,
    ...receive(file, written, bounds),
    cause: { ...causeOf(asking), by: "form" },
    ...(encryption && { encryption }),
  });
  return answer(fields, request, info);
};

/**
 * Returns the headers that policies see. Only the fields describe the object and the signature. No
 * field may pose as an HTTP header, and headers that a form ignores must not satisfy a policy.
 */
function headersOf({ headers }: IncomingRequest, fields: PostFields): ReadonlyMap<string, string> {
  const acl = fields.get("acl");
  return new Map([
    ...[...headers].filter(([name]) => !/^(?:x-amz-|if-|authorization$)/.test(name)),
    ...[...fields].filter(([name]) => name.startsWith("x-amz-")),
    ...(acl === undefined ? [] : [["x-amz-acl", acl] as const]),
  ]);
}

interface Permission {
  readonly sender: Caller;
  /** The allowed range of file sizes. */
  readonly bounds: FileSizeBounds;
}

/**
 * Verifies the form's signature and policy and provisionally authorizes the write. Throws their
 * errors, or AccessDenied.
 */
async function authenticate(
  call: BucketCall,
  fields: PostFields,
  normal: PostFields,
): Promise<Permission> {
  const { operation: { bucket }, services: { keyring, clock, signedRegion } } = call;
  const { caller, policy } = await verifyCaller(
    keyring,
    call.request,
    (keyring) => authenticatePostPolicy(fields, { keyring, clock, region: signedRegion }),
  );
  const target = withStoredKey(call.services.store, { bucket, key: fields.get("key") ?? "" });
  await authorizeWrite({ ...call, caller }, target, UNKNOWN);
  const timeMs = findTimestampMs(fields.get("x-amz-date") ?? "");
  const nowMs = nowFor(clock, { timeMs, form: "presigned" });
  const withBucket = (others: PostFields) => new Map([...others, ["bucket", bucket]]);
  const effective = isTolerant(call.services) ? withBucket(normal) : undefined;
  // A form without a policy is anonymous, and the check above showed that it may write here.
  const bounds = policy === undefined
    ? { min: 0, max: LIMITS.putBytesMax }
    : checkPolicy(policy, withBucket(fields), nowMs, effective);
  return { sender: caller, bounds };
}

/**
 * Yields the file and then calls `confirm`, which may throw. Authorization is repeated because the
 * bucket can change owner during the upload.
 */
async function* confirmed(file: Body, confirm: () => Promise<void>): AsyncGenerator<Uint8Array> {
  yield* file;
  await confirm();
}

function receive(
  file: Body,
  upload: FormUpload,
  bounds: FileSizeBounds,
): Pick<PutRequest, "body" | "finalize"> {
  const bytesMax = Math.min(bounds.max, LIMITS.putBytesMax);
  const algorithm = upload.checksum?.algorithm ?? DEFAULT_ALGORITHM;
  const { body, checksum } = computeChecksum(limitBody(file, bytesMax), algorithm);
  return {
    body,
    finalize: ({ md5, size }) => {
      const actual = checksum();
      if (size < bounds.min) throw tooSmall(size, bounds.min);
      checkMd5(upload.md5, md5);
      if (upload.checksum !== undefined) {
        checkChecksum(actual.algorithm, upload.checksum.value, actual.value);
      }
      return { ...upload.meta, checksum: { ...actual, type: "FULL_OBJECT" } };
    },
  };
}

/** As in S3, an invalid redirect URL is ignored and an unsupported status becomes 204. */
function answer(fields: PostFields, request: IncomingRequest, info: ObjectInfo): Reply {
  const etag = quote(info.etag);
  const location = keyUrl(request, info.key);
  const url = fields.get("success_action_redirect") ?? fields.get("redirect");
  if (url !== undefined && /^https?:\/\//i.test(url) && URL.canParse(url)) {
    const headers = { location: redirectUrl(url, info), ETag: etag };
    return new Reply(null, { status: STATUS_CODE.SeeOther, headers });
  }
  const headers: ReplyHeaders = {
    location,
    ETag: etag,
    ...checksumHeaders(info.meta.checksum),
    ...writtenHeaders(info),
  };
  const status = fields.get("success_action_status");
  if (status !== "201") return new Reply(null, { status: status === "200" ? 200 : 204, headers });
  const result = { Location: location, Bucket: info.bucket, Key: info.key, ETag: etag };
  headers["content-type"] = "application/xml";
  return new Reply(plainXmlDocument("PostResponse", result), { status: 201, headers });
}

/** Appends the new object's bucket, key and ETag to the redirect URL, as S3 does. */
function redirectUrl(url: string, info: ObjectInfo): string {
  const redirect = new URL(url);
  redirect.searchParams.append("bucket", info.bucket);
  redirect.searchParams.append("key", info.key);
  redirect.searchParams.append("etag", quote(info.etag));
  return redirect.href;
}

function tooSmall(bytes: number, bytesMin: number): S3Error {
  return new S3Error("EntityTooSmall", {
    message: "Your proposed upload is smaller than the minimum allowed size",
    details: { ProposedSize: String(bytes), MinSizeAllowed: String(bytesMin) },
  });
}
