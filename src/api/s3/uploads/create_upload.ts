/**
 * CreateMultipartUpload, which records the object's metadata and its checksum algorithm and type,
 * and AbortMultipartUpload.
 */

import { invalidRequest, S3Error } from "../../../base/errors.ts";
import { defaultChecksumType, isChecksumTypeAllowed } from "../../../base/hashes/checksum.ts";
import type { ObjectStore, UploadAddress, UploadInit } from "../../../store/object_store.ts";
import { lockOfNew } from "../../../store/rules/object_lock.ts";
import { requireAvailableBucket } from "../buckets/bucket.ts";
import { requireAccepted } from "../acl/accept_acl.ts";
import {
  ALGORITHM_HEADER,
  findChecksumAlgorithm,
  findChecksumType,
  TYPE_HEADER,
} from "../../protocol/checksums.ts";
import { encryptionHeaders, readEncryption } from "../../protocol/headers/encryption_headers.ts";
import { readObjectMeta, writtenBy } from "../objects/object_meta.ts";
import { accessKeyIdOf } from "../../auth/keyring.ts";
import { xmlDocument, xmlReply } from "../../protocol/xml.ts";
import { noContent } from "../../protocol/reply.ts";
import { checkInitiated, INITIATED_HEADER } from "../objects/conditions.ts";
import { uploadTarget } from "./upload_target.ts";
import type { ObjectHandler } from "../call.ts";
import type { HeaderMap } from "../../../base/http/incoming_request.ts";
import { isTolerant } from "../../protocol/tolerance.ts";
import { withArchiveClass } from "../emulator/archives.ts";

/** The number of uploads that a repeated abort searches, which is one list page. */
const SEARCHED_UPLOADS_MAX = 1000;

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_CreateMultipartUpload.html */
export const createMultipartUpload: ObjectHandler = async (call) => {
  const { bucket, key } = call.operation;
  const { caller, payload, request: { headers }, services } = call;
  const checksum = parseUploadChecksum(headers);
  const sent = readObjectMeta(headers, payload.contentEncoding);
  const meta = writtenBy(caller, withArchiveClass(sent, headers, call.services));
  if (meta.acl !== "private") await requireAccepted(meta.acl, bucket, services);
  if (meta.lock !== undefined) {
    // Fails fast, before any part is sent. The completion applies the lock.
    lockOfNew(
      meta.lock,
      await requireAvailableBucket(services.store, bucket),
      services.clock.now(),
    );
  }
  const init = { bucket, key, initiator: accessKeyIdOf(caller), meta, checksum };
  const upload = await services.store.createUpload(init, readEncryption(call));
  const result = { Bucket: bucket, Key: key, UploadId: upload.uploadId };
  return xmlReply(xmlDocument("InitiateMultipartUploadResult", result), {
    ...(checksum && { [ALGORITHM_HEADER]: checksum.algorithm, [TYPE_HEADER]: checksum.type }),
    ...encryptionHeaders(upload.meta.encryption),
  });
};

/** Returns the requested checksum algorithm and type, if any. Throws InvalidRequest. */
function parseUploadChecksum(headers: HeaderMap): UploadInit["checksum"] {
  const algorithm = findChecksumAlgorithm(headers);
  const type = findChecksumType(headers);
  if (algorithm === undefined) {
    if (type === undefined) return undefined;
    throw invalidRequest(
      `The ${TYPE_HEADER} header can only be used with the ${ALGORITHM_HEADER} header.`,
    );
  }
  if (type === undefined) return { algorithm, type: defaultChecksumType(algorithm) };
  if (isChecksumTypeAllowed(algorithm, type)) return { algorithm, type };
  throw invalidRequest(
    `The ${type} checksum type cannot be used with the ${algorithm.toLowerCase()} checksum algorithm.`,
  );
}

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_AbortMultipartUpload.html */
export const abortMultipartUpload: ObjectHandler = async (call) => {
  const { request: { headers }, services: { store } } = call;
  const target = uploadTarget(call);
  if (headers.has(INITIATED_HEADER)) checkInitiated(headers, await store.findUpload(target));
  try {
    await store.abortUpload(target);
  } catch (error) {
    const isMissing = error instanceof S3Error && error.code === "NoSuchUpload";
    if (!isMissing || !isTolerant(call.services) || !await isGone(store, target)) throw error;
  }
  return noContent();
};

/** Returns whether the upload is known not to exist under any other key of the bucket. */
async function isGone(store: ObjectStore, { bucket, uploadId }: UploadAddress): Promise<boolean> {
  const query = { prefix: "", delimiter: "", after: undefined, limit: SEARCHED_UPLOADS_MAX };
  const { entries, isTruncated } = await store.listUploads(bucket, query);
  return !isTruncated &&
    !entries.some((entry) => entry.kind === "upload" && entry.upload.uploadId === uploadId);
}
