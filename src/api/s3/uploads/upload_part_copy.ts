/** UploadPartCopy: creates a part from an existing object or from a range of it. */

import { LIMITS } from "../../../base/limits.ts";
import { usesMasterKey } from "../../../store/encryption/object_key.ts";
import type { Body, ByteRange, ObjectInfo, OpenObject } from "../../../store/object_store.ts";
import { authorizeRead } from "../authorize.ts";
import type { Call, Handler } from "../call.ts";
import { checksumLeaves } from "../checksum_xml.ts";
import { checkCopySourceConditions } from "../objects/conditions.ts";
import { withStoredKey } from "../../../store/minio_origin.ts";
import {
  checkCopySize,
  readCopySource,
  requireCopySource,
} from "../../protocol/headers/copy_source.ts";
import {
  encryptionHeaders,
  readCustomerKey,
  readSourceKey,
} from "../../protocol/headers/encryption_headers.ts";
import { formatXmlDate } from "../../protocol/http_date.ts";
import { computeChecksum } from "../incoming_body.ts";
import { quote, sourceVersionHeader } from "../objects/object_headers.ts";
import { refuseUnsupported } from "../objects/object_meta.ts";
import type { ObjectOperation } from "../../protocol/operation.ts";
import { parseCopyRange, rangeLength } from "../objects/ranges.ts";
import type { Reply } from "../../protocol/reply.ts";
import { slowXmlReply } from "../slow_reply.ts";
import { partChecksumAlgorithm } from "./upload_part.ts";
import { requirePartNumber, uploadTarget } from "./upload_target.ts";
import { leaf, xmlDocument, xmlReply } from "../../protocol/xml.ts";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_UploadPartCopy.html */
export const uploadPartCopy: Handler<ObjectOperation> = async (call) => {
  const { request, services: { store, log } } = call;
  refuseUnsupported(request.headers);
  const source = withStoredKey(store, requireCopySource(request));
  await authorizeRead(call, source);
  return slowXmlReply(
    copyPart(call, await readCopySource(store.open(source, readSourceKey(call)))),
    request,
    log,
  );
};

/** Copies the part. Takes ownership of `source` and disposes of it. */
async function copyPart(call: Call<ObjectOperation>, source: OpenObject): Promise<Reply> {
  using object = source;
  const { request, services: { store } } = call;
  const target = uploadTarget(call);
  const number = requirePartNumber(request);
  const range = planRange(request.headers, object.info, call.services.clock.now());
  const customerKey = readCustomerKey(call);
  const upload = await store.findUpload(target);
  const { body, checksum } = computeChecksum(
    bodyOf(object, range),
    partChecksumAlgorithm(upload),
  );
  const part = await store.putPart({
    ...target,
    number,
    body,
    sizeHint: range === undefined ? object.info.size : rangeLength(range),
    seal: checksum,
    mustEncrypt: usesMasterKey(object.info.meta.encryption),
    ...(customerKey !== undefined && { customerKey }),
  });
  const document = xmlDocument("CopyPartResult", [
    leaf("LastModified", formatXmlDate(part.modifiedMs)),
    leaf("ETag", quote(part.etag)),
    ...(upload.checksum === undefined ? [] : checksumLeaves(part.checksum)),
  ]);
  return xmlReply(document, {
    ...sourceVersionHeader(object.info),
    ...encryptionHeaders(upload.meta.encryption),
  });
}

/**
 * Returns the range to copy, or undefined for the whole object. Throws PreconditionFailed,
 * InvalidArgument or InvalidRequest.
 */
function planRange(
  headers: ReadonlyMap<string, string>,
  source: ObjectInfo,
  nowMs: number,
): ByteRange | undefined {
  checkCopySourceConditions(headers, source, nowMs);
  const header = headers.get("x-amz-copy-source-range");
  const range = header === undefined ? undefined : parseCopyRange(header, source.size);
  checkCopySize(range === undefined ? source.size : rangeLength(range), LIMITS.partBytesMax);
  return range;
}

async function* bodyOf(object: OpenObject, range: ByteRange | undefined): Body {
  const bytes = object.body(range);
  if (bytes instanceof Uint8Array) yield bytes;
  else yield* bytes;
}
