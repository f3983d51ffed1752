/** ListParts: a paginated list of the parts uploaded so far. */

import { findQuery } from "../../../base/http/incoming_request.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { PartInfo } from "../../../store/object_store.ts";
import type { Handler } from "../call.ts";
import { checksumLeaves } from "../../protocol/checksums.ts";
import { parseCount } from "../../protocol/invalid_argument.ts";
import { formatXmlDate } from "../../protocol/http_date.ts";
import { quote } from "../objects/object_headers.ts";
import type { ObjectOperation } from "../../protocol/operation.ts";
import { ownerElement, unlessAnonymous } from "../buckets/bucket.ts";
import { uploadTarget } from "./upload_target.ts";
import { group, leaf, optionalLeaf, type Xml, xmlDocument, xmlReply } from "../../protocol/xml.ts";
import { storageClassOf } from "../objects/object_meta.ts";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListParts.html */
export const listParts: Handler<ObjectOperation> = async (call) => {
  const { request, services: { store } } = call;
  const target = uploadTarget(call);
  const marker = parseCount("part-number-marker", findQuery(request, "part-number-marker"), 0);
  const partsMax = parsePartsMax("max-parts", findQuery(request, "max-parts"));
  const upload = await store.findUpload(target);
  const { parts, isTruncated } = await store.listParts(target, marker, partsMax);
  // For an empty page, S3 sends the marker 0, which makes the JavaScript SDK's paginator loop
  // forever. zs3 omits the marker on an empty page instead.
  const next = parts.at(-1)?.number;
  const initiator = unlessAnonymous(call.caller, upload.initiator);
  return xmlReply(xmlDocument("ListPartsResult", [
    leaf("Bucket", target.bucket),
    leaf("Key", target.key),
    leaf("UploadId", target.uploadId),
    ownerElement("Initiator", initiator),
    ownerElement("Owner", initiator),
    leaf("StorageClass", storageClassOf(upload.meta)),
    leaf("PartNumberMarker", marker),
    optionalLeaf("NextPartNumberMarker", next),
    leaf("MaxParts", partsMax),
    leaf("IsTruncated", isTruncated),
    optionalLeaf("ChecksumAlgorithm", upload.checksum?.algorithm),
    optionalLeaf("ChecksumType", upload.checksum?.type),
    ...parts.map(partElement),
  ]));
};

/** Parses the requested page size, capped at `LIMITS.listPartsMax`. */
export function parsePartsMax(name: string, text: string | undefined): number {
  return Math.min(parseCount(name, text, LIMITS.listPartsMax), LIMITS.listPartsMax);
}

function partElement(part: PartInfo): Xml {
  return group("Part", [
    leaf("PartNumber", part.number),
    leaf("LastModified", formatXmlDate(part.modifiedMs)),
    leaf("ETag", quote(part.etag)),
    leaf("Size", part.size),
    ...checksumLeaves(part.checksum),
  ]);
}
