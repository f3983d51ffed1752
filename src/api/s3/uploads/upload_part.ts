/** UploadPart and UploadPartCopy: store one part, with the checksum algorithm of its upload. */

import { invalidRequest } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import type {
  Body,
  ByteRange,
  ChecksumValue,
  OpenObject,
  UploadInfo,
} from "../../../store/object_store.ts";
import { checksumMember, DEFAULT_ALGORITHM } from "../../protocol/checksums.ts";
import { computeChecksum, openIncomingBody } from "../incoming_body.ts";
import {
  checkPartEncryption,
  encryptionHeaders,
  readCustomerKey,
  readSourceKey,
} from "../../protocol/headers/encryption_headers.ts";
import { checksumValueHeader, quote, sourceVersionHeader } from "../objects/object_headers.ts";
import { refuseUnsupported } from "../objects/object_meta.ts";
import { Reply } from "../../protocol/reply.ts";
import { requirePartNumber, requireProtection, uploadTarget } from "./upload_target.ts";
import { usesMasterKey } from "../../../store/encryption/object_key.ts";
import { authorizeLink, authorizeRead } from "../authorize.ts";
import { checkCopySourceConditions } from "../objects/conditions.ts";
import { withStoredKey } from "../../../store/minio_origin.ts";
import {
  checkCopySize,
  COPY_RANGE_HEADER,
  parseCopyRange,
  rangeLength,
} from "../objects/ranges.ts";
import { requireCopySource, rethrowForCopy } from "../../protocol/headers/copy_source.ts";
import { formatXmlDate } from "../../protocol/http_date.ts";
import { slowXmlReply } from "../slow_reply.ts";
import { xmlDocument, xmlReply } from "../../protocol/xml.ts";
import type { ObjectCall, ObjectHandler } from "../call.ts";
import { isTolerant } from "../../protocol/tolerance.ts";
import { refuseArchived } from "../emulator/archives.ts";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_UploadPart.html */
export const uploadPart: ObjectHandler = async (call) => {
  const { request, payload, services: { store } } = call;
  refuseUnsupported(request.headers);
  const target = uploadTarget(call);
  const number = requirePartNumber(request);
  const customerKey = readCustomerKey(call);
  const upload = await store.findUpload(target);
  checkPartEncryption(request.headers, upload.meta.encryption);
  if (customerKey === undefined) requireProtection(upload, request.headers);
  const sent = payload.checksumAlgorithm;
  checkPartAlgorithm(upload.checksum, sent);
  const algorithm = partChecksumAlgorithm(upload);
  const incoming = openIncomingBody(call, LIMITS.partBytesMax, algorithm);
  // An upload without an algorithm accepts any part checksum, but the object gets the default
  // checksum, so that one is computed as well.
  const isOther = sent !== undefined && sent !== algorithm;
  const computed = isOther ? computeChecksum(incoming.body, algorithm) : undefined;
  const part = await store.putPart({
    ...target,
    number,
    body: computed?.body ?? incoming.body,
    ...(payload.length !== undefined && { sizeHint: payload.length }),
    ...(customerKey !== undefined && { customerKey }),
    ignoresMd5: payload.contentMd5 === undefined,
    finalize: (digest) => {
      const checksum = incoming.check(digest);
      if (computed === undefined) return checksum;
      return { ...computed.checksum(), ...(isTolerant(call.services) && { sent: checksum }) };
    },
  });
  const reportsChecksum = sent !== undefined || upload.checksum !== undefined;
  return new Reply(null, {
    headers: {
      ETag: quote(part.etag),
      ...(reportsChecksum && checksumValueHeader(payload.checksum())),
      ...encryptionHeaders(upload.meta.encryption),
    },
  });
};

/** Returns the algorithm of the stored part checksums: the upload's algorithm, or S3's default. */
function partChecksumAlgorithm(upload: UploadInfo): ChecksumValue["algorithm"] {
  return upload.checksum?.algorithm ?? DEFAULT_ALGORITHM;
}

/**
 * Throws InvalidRequest, as S3 does, if the part's checksum algorithm differs from the upload's, or
 * if a part of a COMPOSITE upload has no checksum. An upload without an algorithm accepts any.
 */
function checkPartAlgorithm(
  expected: UploadInfo["checksum"],
  sent: ChecksumValue["algorithm"] | undefined,
): void {
  if (expected === undefined || sent === expected.algorithm) return;
  if (sent === undefined && expected.type === "FULL_OBJECT") return;
  const wanted = expected.algorithm.toLowerCase();
  const actual = sent?.toLowerCase() ?? "null";
  throw invalidRequest(
    `Checksum Type mismatch occurred, expected checksum Type: ${wanted}, actual checksum Type: ${actual}`,
  );
}

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_UploadPartCopy.html */
export const uploadPartCopy: ObjectHandler = async (call) => {
  const { request, services: { store } } = call;
  refuseUnsupported(request.headers);
  const source = withStoredKey(store, requireCopySource(request));
  await authorizeRead(call, source);
  const object = await store.open({ ...source, copiedTo: call.operation }, readSourceKey(call))
    .catch(rethrowForCopy);
  return slowXmlReply(copyPart(call, object), call, [source.bucket], async () => ({
    ...sourceVersionHeader(object.info),
    ...encryptionHeaders((await store.findUpload(uploadTarget(call))).meta.encryption),
  }));
};

/** Copies the part. Takes ownership of `opened` and disposes of it. */
async function copyPart(
  call: ObjectCall,
  opened: OpenObject,
): Promise<Reply> {
  using object = opened;
  const { request, services: { store } } = call;
  const target = uploadTarget(call);
  const number = requirePartNumber(request);
  await authorizeLink(call, object.info);
  refuseArchived(object.info.meta, call.services);
  checkCopySourceConditions(request.headers, object.info, call.services.clock.now());
  const header = request.headers.get(COPY_RANGE_HEADER);
  const range = header === undefined ? undefined : parseCopyRange(header, object.info.size);
  const sizeHint = range === undefined ? object.info.size : rangeLength(range);
  checkCopySize(sizeHint, LIMITS.partBytesMax);
  const customerKey = readCustomerKey(call);
  const upload = await store.findUpload(target);
  if (customerKey === undefined) requireProtection(upload, request.headers);
  const { body, checksum } = computeChecksum(bodyOf(object, range), partChecksumAlgorithm(upload));
  const part = await store.putPart({
    ...target,
    number,
    body,
    sizeHint,
    isCopy: true,
    ignoresMd5: true,
    finalize: checksum,
    access: object.accessOfCopy,
    mustEncrypt: usesMasterKey(object.info.meta.encryption),
    ...(customerKey !== undefined && { customerKey }),
  });
  const document = xmlDocument("CopyPartResult", {
    LastModified: formatXmlDate(part.modifiedMs),
    ETag: quote(part.etag),
    ...(upload.checksum && checksumMember(part.checksum)),
  });
  return xmlReply(document, {
    ...sourceVersionHeader(object.info),
    ...encryptionHeaders(upload.meta.encryption),
  });
}

async function* bodyOf(object: OpenObject, range: ByteRange | undefined): Body {
  const bytes = object.body(range);
  if (bytes instanceof Uint8Array) yield bytes;
  else yield* bytes;
}
