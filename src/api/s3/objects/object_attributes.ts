/**
 * GetObjectAttributes: returns the requested subset of an object's ETag, checksum, parts, storage
 * class and size.
 */

import type { IncomingRequest } from "../../../base/http/incoming_request.ts";
import { requireCustomerKey } from "../../../store/encryption/object_key.ts";
import { withoutPartCount } from "../../../store/rules/multipart.ts";
import type { ObjectInfo, ObjectPart } from "../../../store/object_store.ts";
import { invalidArgument, invalidRequest, parseCount } from "../../protocol/invalid_argument.ts";
import type { Handler } from "../call.ts";
import { checksumLeaves } from "../../protocol/checksums.ts";
import { formatHttpDate } from "../../protocol/http_date.ts";
import { parsePartsMax } from "../uploads/list_parts.ts";
import { readReaderKey } from "../../protocol/headers/encryption_headers.ts";
import { versionHeader } from "./object_headers.ts";
import { refuseUnsupported, storageClassOf } from "./object_meta.ts";
import type { ObjectOperation } from "../../protocol/operation.ts";
import { group, leaf, type Xml, xmlDocument, xmlReply } from "../../protocol/xml.ts";

const HEADER = "x-amz-object-attributes";
const ATTRIBUTES = ["ETag", "Checksum", "ObjectParts", "StorageClass", "ObjectSize"] as const;
type Attribute = typeof ATTRIBUTES[number];

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetObjectAttributes.html */
export const getObjectAttributes: Handler<ObjectOperation> = async (call) => {
  const { operation, request, services: { store } } = call;
  refuseUnsupported(request.headers);
  const wanted = parseAttributes(request.headers.get(HEADER));
  const page = readPartsPage(request);
  const customerKey = readReaderKey(call);
  const info = await store.head(operation);
  requireCustomerKey(info.meta.encryption, customerKey);
  const parts = wanted.has("ObjectParts") ? await store.findParts(operation) : undefined;
  const writers: Readonly<Record<Attribute, () => Xml[]>> = {
    // This is the only response in which S3 does not quote the ETag.
    ETag: () => [leaf("ETag", info.etag)],
    Checksum: () => checksumElement(info),
    ObjectParts: () => parts === undefined ? [] : [partsElement(info, parts, page)],
    StorageClass: () => [leaf("StorageClass", storageClassOf(info.meta))],
    ObjectSize: () => [leaf("ObjectSize", info.size)],
  };
  const elements = ATTRIBUTES.filter((name) => wanted.has(name)).flatMap((name) => writers[name]());
  return xmlReply(xmlDocument("GetObjectAttributesResponse", elements), {
    "last-modified": formatHttpDate(info.modifiedMs),
    ...versionHeader(info),
  });
};

interface PartsPage {
  readonly marker: number;
  readonly partsMax: number;
}

function readPartsPage({ headers }: IncomingRequest): PartsPage {
  const markerHeader = "x-amz-part-number-marker";
  const maxHeader = "x-amz-max-parts";
  return {
    marker: parseCount(markerHeader, headers.get(markerHeader), 0),
    partsMax: parsePartsMax(maxHeader, headers.get(maxHeader)),
  };
}

/** Throws InvalidRequest for a missing or empty list, and InvalidArgument for an unknown name. */
function parseAttributes(header: string | undefined): ReadonlySet<Attribute> {
  if (header === undefined || header.trim() === "") {
    throw invalidRequest(
      `The ${HEADER} header specifying the attributes to be retrieved is either missing or empty`,
    );
  }
  const wanted = new Set<Attribute>();
  for (const name of header.split(",")) {
    const known = ATTRIBUTES.find((attribute) => attribute === name.trim());
    if (known === undefined) {
      throw invalidArgument("Invalid attribute name specified.", HEADER, header);
    }
    wanted.add(known);
  }
  return wanted;
}

/** Returns the Checksum element. Only here does S3 omit a composite checksum's part count. */
function checksumElement({ meta: { checksum } }: ObjectInfo): Xml[] {
  if (checksum === undefined) return [];
  const { algorithm, type } = checksum;
  const value = withoutPartCount(checksum.value);
  return [group("Checksum", [
    ...checksumLeaves({ algorithm, value }),
    leaf("ChecksumType", type),
  ])];
}

/**
 * Returns the ObjectParts element. As in S3, it lists the individual parts only if the object has a
 * composite checksum, and otherwise contains just their count.
 */
function partsElement(info: ObjectInfo, parts: readonly ObjectPart[], page: PartsPage): Xml {
  const count = leaf("PartsCount", parts.length);
  const checksum = info.meta.checksum;
  if (checksum?.type !== "COMPOSITE") return group("ObjectParts", [count]);
  const shown = parts.slice(page.marker, page.marker + page.partsMax);
  const last = page.marker + shown.length;
  const elements = shown.map((part, index) =>
    group("Part", [
      leaf("PartNumber", page.marker + index + 1),
      leaf("Size", part.size),
      ...(part.checksum === undefined
        ? []
        : checksumLeaves({ algorithm: checksum.algorithm, value: part.checksum })),
    ])
  );
  return group("ObjectParts", [
    count,
    leaf("PartNumberMarker", page.marker),
    leaf("NextPartNumberMarker", last),
    leaf("MaxParts", page.partsMax),
    leaf("IsTruncated", shown.length > 0 && last < parts.length),
    ...elements,
  ]);
}
