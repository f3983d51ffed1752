/**
 * PutObject: atomically writes one version, with metadata from the headers and data from the body.
 */

import { causeOfUpload, type ObjectHandler } from "../call.ts";
import { LIMITS } from "../../../base/limits.ts";
import { requireAccepted } from "../acl/accept_acl.ts";
import { isArchiveUpload } from "./archived_object.ts";
import { DEFAULT_ALGORITHM } from "../../protocol/checksums.ts";
import { findWriteCondition } from "./conditions.ts";
import { readEncryption } from "../../protocol/headers/encryption_headers.ts";
import { openIncomingBody } from "../incoming_body.ts";
import { checksumHeaders, expirationHeader, quote, writtenHeaders } from "./object_headers.ts";
import { readObjectMeta, writtenBy } from "./object_meta.ts";
import { putArchive } from "./put_archive.ts";
import { Reply } from "../../protocol/reply.ts";
import { isTolerant } from "../../protocol/tolerance.ts";
import { withArchiveClass } from "../emulator/archives.ts";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObject.html */
export const putObject: ObjectHandler = async (call) => {
  const { operation, request, caller, payload, services: { store } } = call;
  if (isArchiveUpload(request.headers)) return await putArchive(call);
  const sent = readObjectMeta(request.headers, payload.contentEncoding);
  const meta = writtenBy(caller, withArchiveClass(sent, request.headers, call.services));
  if (meta.acl !== "private") await requireAccepted(meta.acl, operation.bucket, call.services);
  const condition = findWriteCondition(request.headers, isTolerant(call.services));
  const encryption = readEncryption(call);
  const incoming = openIncomingBody(call, LIMITS.putBytesMax, DEFAULT_ALGORITHM);
  const info = await store.put({
    bucket: operation.bucket,
    key: operation.key,
    body: incoming.body,
    cause: causeOfUpload(call),
    ...(payload.length !== undefined && { sizeHint: payload.length }),
    ...(condition !== undefined && { condition }),
    ...(encryption !== undefined && { encryption }),
    ignoresMd5: payload.contentMd5 === undefined,
    finalize: (digest) => ({
      ...meta,
      checksum: { ...incoming.check(digest), type: "FULL_OBJECT" },
    }),
  });
  return new Reply(null, {
    headers: {
      ETag: quote(info.etag),
      ...checksumHeaders(info.meta.checksum),
      ...writtenHeaders(info),
      ...expirationHeader(info, call.services),
    },
  });
};
