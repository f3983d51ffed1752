/** UploadPart: stores one part, with the checksum algorithm that was chosen for the upload. */

import type { PayloadChecksum } from "../../auth/body/payload.ts";
import { S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { UploadInfo } from "../../../store/object_store.ts";
import type { Handler } from "../call.ts";
import { DEFAULT_ALGORITHM } from "../../protocol/headers/checksum_headers.ts";
import { computeChecksum, openIncomingBody } from "../incoming_body.ts";
import {
  checkPartEncryption,
  encryptionHeaders,
  readCustomerKey,
} from "../../protocol/headers/encryption_headers.ts";
import { checksumValueHeader, quote } from "../objects/object_headers.ts";
import { refuseUnsupported } from "../objects/object_meta.ts";
import type { ObjectOperation } from "../../protocol/operation.ts";
import { Reply } from "../../protocol/reply.ts";
import { requirePartNumber, uploadTarget } from "./upload_target.ts";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_UploadPart.html */
export const uploadPart: Handler<ObjectOperation> = async (call) => {
  const { request, payload, services: { store } } = call;
  refuseUnsupported(request.headers);
  const target = uploadTarget(call);
  const number = requirePartNumber(request);
  const customerKey = readCustomerKey(call);
  const upload = await store.findUpload(target);
  checkPartEncryption(request.headers, upload.meta.encryption);
  const sent = payload.checksumAlgorithm;
  checkPartAlgorithm(upload.checksum, sent);
  const algorithm = partChecksumAlgorithm(upload);
  const incoming = openIncomingBody(payload, LIMITS.partBytesMax, algorithm);
  // An upload without an algorithm accepts any part checksum, but the object gets the default
  // checksum, so that one is computed as well.
  const isOther = sent !== undefined && sent !== algorithm;
  const computed = isOther ? computeChecksum(incoming.body, algorithm) : undefined;
  const part = await store.putPart({
    ...target,
    number,
    body: computed?.body ?? incoming.body,
    ...(incoming.sizeHint !== undefined && { sizeHint: incoming.sizeHint }),
    ...(customerKey !== undefined && { customerKey }),
    seal: (digest) => {
      const checksum = incoming.check(digest);
      return computed?.checksum() ?? checksum;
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
export function partChecksumAlgorithm(upload: UploadInfo): PayloadChecksum["algorithm"] {
  return upload.checksum?.algorithm ?? DEFAULT_ALGORITHM;
}

/**
 * Throws InvalidRequest, as S3 does, if the part's checksum algorithm differs from the upload's, or
 * if a part of a COMPOSITE upload has no checksum. An upload without an algorithm accepts any.
 */
function checkPartAlgorithm(
  expected: UploadInfo["checksum"],
  sent: PayloadChecksum["algorithm"] | undefined,
): void {
  if (expected === undefined || sent === expected.algorithm) return;
  if (sent === undefined && expected.type === "FULL_OBJECT") return;
  throw new S3Error("InvalidRequest", {
    message:
      `Checksum Type mismatch occurred, expected checksum Type: ${expected.algorithm.toLowerCase()}, actual checksum Type: ${
        sent?.toLowerCase() ?? "null"
      }`,
  });
}
