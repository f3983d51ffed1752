/** ListParts: a paginated list of the parts uploaded so far. */

import { findQuery } from "../../../base/http/incoming_request.ts";
import { LIMITS } from "../../../base/limits.ts";
import { parseCount } from "../../protocol/parse_count.ts";
import { formatXmlDate } from "../../protocol/http_date.ts";
import { quote } from "../objects/object_headers.ts";
import { ownerMembers, unlessAnonymous } from "../buckets/bucket.ts";
import { uploadTarget } from "./upload_target.ts";
import { xmlDocument, xmlReply } from "../../protocol/xml.ts";
import { storageClassOf } from "../objects/object_meta.ts";
import type { ObjectHandler } from "../call.ts";
import { checksumMember } from "../../protocol/checksums.ts";

/**
 * The JavaScript SDK's paginator ignores IsTruncated, and stops only at a page without a next
 * marker. Other clients, such as minio-java, cannot parse such a page.
 */
const FOLLOWS_ANY_MARKER = /\baws-sdk-js\//;

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListParts.html */
export const listParts: ObjectHandler = async (call) => {
  const { request, services: { store } } = call;
  const target = uploadTarget(call);
  const marker = parseCount("part-number-marker", findQuery(request, "part-number-marker"), 0);
  const partsMax = parsePartsMax("max-parts", findQuery(request, "max-parts"));
  const { upload, parts, isTruncated } = await store.listParts(target, marker, partsMax);
  const agent = request.headers.get("x-amz-user-agent") ?? request.headers.get("user-agent") ?? "";
  const next = parts.at(-1)?.number ?? (FOLLOWS_ANY_MARKER.test(agent) ? undefined : marker);
  const initiator = ownerMembers(unlessAnonymous(call.caller, upload.initiator));
  return xmlReply(xmlDocument("ListPartsResult", {
    Bucket: target.bucket,
    Key: target.key,
    UploadId: target.uploadId,
    Initiator: initiator,
    Owner: initiator,
    StorageClass: storageClassOf(upload.meta),
    PartNumberMarker: marker,
    NextPartNumberMarker: next,
    MaxParts: partsMax,
    IsTruncated: isTruncated,
    ChecksumAlgorithm: upload.checksum?.algorithm,
    ChecksumType: upload.checksum?.type,
    Part: parts.map((part) => ({
      PartNumber: part.number,
      LastModified: formatXmlDate(part.modifiedMs),
      ETag: quote(part.etag),
      Size: part.size,
      ...checksumMember(part.checksum),
    })),
  }));
};

/** Parses the requested page size, capped at `LIMITS.listPartsMax`. */
export function parsePartsMax(name: string, text: string | undefined): number {
  return Math.min(parseCount(name, text, LIMITS.listPartsMax), LIMITS.listPartsMax);
}
