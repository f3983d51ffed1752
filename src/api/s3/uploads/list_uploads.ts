/** ListMultipartUploads: a paginated list of a bucket's incomplete multipart uploads. */

import { findQuery, type IncomingRequest } from "../../../base/http/incoming_request.ts";
import type { UploadEntry, UploadInfo, UploadQuery } from "../../../store/object_store.ts";
import type { Caller } from "../../auth/keyring.ts";
import { bucketOwner, ownerElement, requireBucket, unlessAnonymous } from "../buckets/bucket.ts";
import type { Handler } from "../call.ts";
import { formatXmlDate } from "../../protocol/http_date.ts";
import {
  commonPrefix,
  echoTerms,
  type ListParameters,
  nameLeaf,
  parseListParameters,
} from "../listing/list_terms.ts";
import type { BucketOperation } from "../../protocol/operation.ts";
import { group, leaf, optionalLeaf, type Xml, xmlDocument, xmlReply } from "../../protocol/xml.ts";
import { storageClassOf } from "../objects/object_meta.ts";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListMultipartUploads.html */
export const listMultipartUploads: Handler<BucketOperation> = async (call) => {
  const { operation, request, caller, services } = call;
  const { bucket } = operation;
  const terms = parseListParameters(call, "max-uploads");
  const after = parseAfter(request);
  const owner = bucketOwner(await requireBucket(services.store, bucket), caller);
  const page = await services.store.listUploads(bucket, { ...terms, after });
  return xmlReply(xmlDocument("ListMultipartUploadsResult", [
    leaf("Bucket", bucket),
    nameLeaf(terms, "KeyMarker", after?.key ?? ""),
    leaf("UploadIdMarker", after?.uploadId ?? ""),
    ...echoTerms(terms, "MaxUploads"),
    leaf("IsTruncated", page.isTruncated),
    ...nextMarkers(page.entries.at(-1), terms),
    ...page.entries.map((entry) =>
      entry.kind === "upload"
        ? upload(entry.upload, terms, owner, caller)
        : commonPrefix(terms, entry.prefix)
    ),
  ]));
};

/** Returns the start position. As in S3, `upload-id-marker` is ignored without `key-marker`. */
function parseAfter(request: IncomingRequest): UploadQuery["after"] {
  const key = findQuery(request, "key-marker") ?? "";
  const uploadId = findQuery(request, "upload-id-marker") ?? "";
  if (key === "") return undefined;
  return uploadId === "" ? { key } : { key, uploadId };
}

function nextMarkers(last: UploadEntry | undefined, terms: ListParameters): readonly Xml[] {
  switch (last?.kind) {
    case "upload":
      return [
        nameLeaf(terms, "NextKeyMarker", last.upload.key),
        leaf("NextUploadIdMarker", last.upload.uploadId),
      ];
    case "prefix":
      return [nameLeaf(terms, "NextKeyMarker", last.prefix), leaf("NextUploadIdMarker", "")];
    default:
      return [leaf("NextKeyMarker", ""), leaf("NextUploadIdMarker", "")];
  }
}

function upload(info: UploadInfo, terms: ListParameters, owner: Xml, caller: Caller): Xml {
  return group("Upload", [
    nameLeaf(terms, "Key", info.key),
    leaf("UploadId", info.uploadId),
    ownerElement("Initiator", unlessAnonymous(caller, info.initiator)),
    owner,
    leaf("StorageClass", storageClassOf(info.meta)),
    leaf("Initiated", formatXmlDate(info.initiatedMs)),
    optionalLeaf("ChecksumAlgorithm", info.checksum?.algorithm),
    optionalLeaf("ChecksumType", info.checksum?.type),
  ]);
}
