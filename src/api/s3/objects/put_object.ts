/**
 * PutObject: atomically writes one version, with metadata from the headers and data from the body.
 * With a write offset, the body is appended to the object instead.
 */

import { causeOfUpload, type ObjectHandler } from "../call.ts";
import { invalidArgument } from "../../../base/errors.ts";
import type { HeaderMap } from "../../../base/http/incoming_request.ts";
import type { Checksum, PutRequest } from "../../../store/object_store.ts";
import { LIMITS } from "../../../base/limits.ts";
import { requireAccepted } from "../acl/accept_acl.ts";
import { isArchiveUpload } from "./archived_object.ts";
import { DEFAULT_ALGORITHM } from "../../protocol/checksums.ts";
import { findWriteCondition } from "./conditions.ts";
import { readEncryption } from "../../protocol/headers/encryption_headers.ts";
import { openIncomingBody } from "../incoming_body.ts";
import { checksumHeaders, expirationHeader, quote, writtenHeaders } from "./object_headers.ts";
import { readObjectMeta, WRITE_OFFSET_HEADER, writtenBy } from "./object_meta.ts";
import { putArchive } from "./put_archive.ts";
import { Reply } from "../../protocol/reply.ts";
import { isTolerant } from "../../protocol/tolerance.ts";
import { withArchiveClass } from "../emulator/archives.ts";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObject.html */
export const putObject: ObjectHandler = async (call) => {
  const { operation, request, caller, payload, services: { store } } = call;
  if (isArchiveUpload(request.headers)) return await putArchive(call);
  const { offset, headers } = takeWriteOffset(request.headers);
  const sent = readObjectMeta(headers, payload.contentEncoding);
  const meta = writtenBy(caller, withArchiveClass(sent, request.headers, call.services));
  if (meta.acl !== "private") await requireAccepted(meta.acl, operation.bucket, call.services);
  const condition = findWriteCondition(request.headers, isTolerant(call.services));
  const encryption = readEncryption(call);
  const incoming = openIncomingBody(call, LIMITS.putBytesMax, DEFAULT_ALGORITHM);
  /** The checksum of the body, which after an append is not that of the object. */
  let checksum: Checksum | undefined;
  const put: PutRequest = {
    bucket: operation.bucket,
    key: operation.key,
    body: incoming.body,
    cause: causeOfUpload(call),
    ...(payload.length !== undefined && { sizeHint: payload.length }),
    ...(condition !== undefined && { condition }),
    ...(encryption !== undefined && { encryption }),
    ignoresMd5: payload.contentMd5 === undefined,
    finalize: (digest) => {
      checksum = { ...incoming.check(digest), type: "FULL_OBJECT" };
      return { ...meta, checksum };
    },
  };
  const checksumAlgorithm = payload.checksumAlgorithm ?? DEFAULT_ALGORITHM;
  const info = offset === undefined
    ? await store.put(put)
    : await store.append({ ...put, offset, checksumAlgorithm });
  return new Reply(null, {
    headers: {
      ETag: quote(info.etag),
      ...checksumHeaders(checksum),
      ...(offset !== undefined && { "x-amz-object-size": String(info.size) }),
      ...writtenHeaders(info),
      ...expirationHeader(info, call.services),
    },
  });
};

/** Returns the offset of an append, and the other headers. Throws InvalidArgument. */
function takeWriteOffset(headers: HeaderMap): { offset?: number; headers: HeaderMap } {
  const text = headers.get(WRITE_OFFSET_HEADER);
  if (text === undefined) return { headers };
  if (!/^\d{1,15}$/.test(text)) {
    const message = "The write offset must be the object's size in bytes.";
    throw invalidArgument(message, WRITE_OFFSET_HEADER, text);
  }
  const others = new Map(headers);
  others.delete(WRITE_OFFSET_HEADER);
  return { offset: Number(text), headers: others };
}
