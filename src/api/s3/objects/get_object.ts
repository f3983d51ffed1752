/**
 * GetObject and HeadObject: evaluates the conditions, selects the requested range or part, and
 * builds the response headers.
 */

import { STATUS_CODE } from "@std/http/status";
import { preconditionFailed } from "../../../store/rules/condition.ts";
import { causeOf, type ReadCall } from "../call.ts";
import type { EventName } from "../../../store/events.ts";
import { S3Error } from "../../../base/errors.ts";
import { findQuery, type IncomingRequest } from "../../../base/http/incoming_request.ts";
import { requireCustomerKey } from "../../../store/encryption/object_key.ts";
import type { ByteRange, ObjectInfo } from "../../../store/object_store.ts";
import { authorizeLink, mayReadTags } from "../authorize.ts";
import { FILE_TIME, findFileTimes, formatFileTime } from "../file_times.ts";
import { findFailedCondition } from "./conditions.ts";
import { readReaderKey } from "../../protocol/headers/encryption_headers.ts";
import { checkHeaderText, toHeaderText } from "../../../base/http/header_text.ts";
import {
  checksumHeaders,
  expirationHeader,
  notModifiedHeaders,
  objectHeaders,
  TAG_COUNT_HEADER,
} from "./object_headers.ts";
import { refuseUnsupported } from "./object_meta.ts";
import { readSliceRequest, sliceObject, type SliceRequest } from "./object_slice.ts";
import { failRead, openVerified } from "../caches/open_verified.ts";
import { addReplicationHeaders } from "../replication/read_headers.ts";
import { contentRange, rangeLength } from "./ranges.ts";
import { formatTaggingHeader } from "../../protocol/headers/tags.ts";
import { Reply, type ReplyHeaders } from "../../protocol/reply.ts";
import { preloadBody } from "../../../base/http/chunk_stream.ts";
import { retryOnChange } from "../../../store/blobs.ts";
import { refuseArchived } from "../emulator/archives.ts";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetObject.html */
export async function getObject(call: ReadCall): Promise<Reply> {
  const wanted = await prepareRead(call);
  return await retryOnChange(() => download(call, wanted));
}

async function download(call: ReadCall, wanted: SliceRequest): Promise<Reply> {
  const findStart = (info: ObjectInfo): number => planRead(call, info, wanted).range?.start ?? 0;
  // This calls `Store.open`, whose bodies check the bytes that they yield. A build cache verifies
  // the whole entry first, and reports damage as a miss.
  using object = await openVerified(call, findStart);
  if (object.info.meta.linkTarget !== undefined) await authorizeLink(call, object.info);
  refuseArchived(object.info.meta, call.services);
  const plan = planRead(call, object.info, wanted);
  await completeHeaders(call, object.info, plan.headers);
  let body = object.body(plan.range);
  if (body instanceof ReadableStream) {
    body = await preloadBody(body, plan.length).catch((error) => failRead(call, error));
  }
  reportRead("ObjectAccessed:Get", call, object.info);
  return new Reply(body, plan);
}

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_HeadObject.html */
export async function headObject(call: ReadCall): Promise<Reply> {
  const wanted = await prepareRead(call);
  const customerKey = readReaderKey(call);
  const info = await call.services.store.head(call.operation);
  if (info.meta.linkTarget !== undefined) await authorizeLink(call, info);
  requireCustomerKey(info.meta.encryption, customerKey);
  const { status, headers } = planRead(call, info, wanted);
  await completeHeaders(call, info, headers);
  reportRead("ObjectAccessed:Head", call, info);
  return new Reply(null, { status, headers });
}

function reportRead(name: EventName, call: ReadCall, info: ObjectInfo): void {
  const { readEvents, clock } = call.services;
  if (!readEvents.areWanted) return;
  const { bucket, key, versionId, size, etag } = info;
  const common = { timeMs: clock.now(), bucketOwner: undefined, cause: causeOf(call) };
  readEvents.notify({ ...common, name, bucket, key, versionId, size, etag }, info.meta);
}

/** Adds the headers that depend on the bucket's settings or on the caller. */
async function completeHeaders(
  call: ReadCall,
  info: ObjectInfo,
  headers: ReplyHeaders,
): Promise<void> {
  const { operation, services } = call;
  if (operation.versionId === undefined) Object.assign(headers, expirationHeader(info, services));
  const mtimeMs = findFileTimes(call)?.(info);
  if (mtimeMs !== undefined) headers[FILE_TIME] = formatFileTime(mtimeMs);
  if (info.meta.linkTarget !== undefined) headers["x-zs3-symlink"] = "true";
  await addReplicationHeaders(call, info, headers);
  if (TAG_COUNT_HEADER in headers) await describeTags(call, info, headers);
}

/**
 * Hides the tag count from a caller who may not read the tags. Other callers get the tags too if
 * they send MinIO's directive ACCESS, as `mc cp --preserve` does.
 */
async function describeTags(
  call: ReadCall,
  info: ObjectInfo,
  headers: ReplyHeaders,
): Promise<void> {
  if (!await mayReadTags(call, call.operation)) delete headers[TAG_COUNT_HEADER];
  else if (call.request.headers.get("x-amz-tagging-directive") === "ACCESS") {
    headers["x-amz-tagging"] = formatTaggingHeader(info.meta.tags);
  }
}

/** Validates the parts of the request that do not depend on the object. */
function prepareRead({ operation, request, services }: ReadCall): Promise<SliceRequest> {
  refuseUnsupported(request.headers);
  return readSliceRequest(request, operation, services.store);
}

interface ReadPlan {
  readonly status: 200 | 206;
  readonly headers: ReplyHeaders;
  /** The range to send, or undefined for the whole object. */
  readonly range: ByteRange | undefined;
  /** The number of bytes to send. */
  readonly length: number;
}

/**
 * Plans the response. Throws NotModified, PreconditionFailed, InvalidRange or InvalidPartNumber.
 */
function planRead(
  { request, services }: ReadCall,
  info: ObjectInfo,
  wanted: SliceRequest,
): ReadPlan {
  checkConditions(request, info, services.clock.now());
  const { range, partCount, checksum } = sliceObject(info, wanted);
  const length = range === undefined ? info.size : rangeLength(range);
  const headers = objectHeaders(info);
  if (request.query.length > 0) Object.assign(headers, overrideHeaders(request));
  headers["content-length"] = String(length);
  if (partCount !== undefined) headers["x-amz-mp-parts-count"] = String(partCount);
  if (request.headers.get("x-amz-checksum-mode")?.toUpperCase() === "ENABLED") {
    Object.assign(headers, checksumHeaders(checksum));
  }
  if (range === undefined) return { status: STATUS_CODE.OK, headers, range, length };
  headers["content-range"] = contentRange(range, info.size);
  return { status: STATUS_CODE.PartialContent, headers, range, length };
}

function checkConditions(request: IncomingRequest, info: ObjectInfo, nowMs: number): void {
  const failed = findFailedCondition(request.headers, info, nowMs);
  if (failed === undefined) return;
  if (failed === "If-None-Match" || failed === "If-Modified-Since") {
    throw new S3Error("NotModified", { headers: notModifiedHeaders(info) });
  }
  throw preconditionFailed(failed);
}

const OVERRIDE_PREFIX = "response-";

/** Query parameters that override the response header of the same name. */
export const OVERRIDE_PARAMETERS: readonly string[] = [
  ...["content-type", "content-language", "expires", "cache-control"],
  ...["content-disposition", "content-encoding"],
].map((header) => OVERRIDE_PREFIX + header);

/** Returns the overridden headers. ../authorize.ts rejects overrides in anonymous requests. */
function overrideHeaders(request: IncomingRequest): ReplyHeaders {
  const headers: ReplyHeaders = {};
  for (const parameter of OVERRIDE_PARAMETERS) {
    const value = findQuery(request, parameter);
    if (value === undefined) continue;
    headers[parameter.slice(OVERRIDE_PREFIX.length)] = checkHeaderText(
      parameter,
      toHeaderText(value),
    );
  }
  return headers;
}
