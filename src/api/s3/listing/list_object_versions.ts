/** ListObjectVersions: all versions and delete markers, ordered by key and then newest first. */

import { findQuery, type IncomingRequest } from "../../../base/http/incoming_request.ts";
import type { ObjectInfo, VersionEntry } from "../../../store/object_store.ts";
import { NULL_VERSION, publicVersionId } from "../../../store/version_id.ts";
import { invalidArgument } from "../../protocol/invalid_argument.ts";
import { objectOwners, requireBucket } from "../buckets/bucket.ts";
import type { Handler } from "../call.ts";
import {
  commonPrefix,
  echoTerms,
  formatListedDate,
  type ListParameters,
  nameLeaf,
  nameText,
  objectElements,
  parseListParameters,
} from "./list_terms.ts";
import { findListedMetadata, type ListedMetadata } from "./listed_metadata.ts";
import type { BucketOperation } from "../../protocol/operation.ts";
import { checkVersionId } from "../../protocol/headers/version_id.ts";
import {
  group,
  leaf,
  markup,
  optionalLeaf,
  text,
  type Xml,
  xmlDocument,
  xmlReply,
} from "../../protocol/xml.ts";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListObjectVersions.html */
export const listObjectVersions: Handler<BucketOperation> = async (call) => {
  const { operation, request, caller, services } = call;
  const terms = parseListParameters(call, "max-keys");
  const { keyMarker, versionIdMarker } = parseMarkers(request);
  const ownerOf = objectOwners(await requireBucket(services.store, operation.bucket), caller);
  const versionId = versionIdMarker === "" ? undefined : checkVersionId(versionIdMarker);
  const after = keyMarker === "" ? undefined : { key: keyMarker, versionId };
  const page = await services.store.listVersions(operation.bucket, { ...terms, after });
  const { entries, next } = page;
  const metadata = await findListedMetadata(call, entries);
  return xmlReply(xmlDocument("ListVersionsResult", [
    leaf("Name", operation.bucket),
    nameLeaf(terms, "KeyMarker", keyMarker),
    leaf("VersionIdMarker", versionIdMarker),
    ...echoTerms(terms, "MaxKeys"),
    leaf("IsTruncated", next !== undefined),
    ...(next === undefined ? [] : [
      nameLeaf(terms, "NextKeyMarker", next.key),
      optionalLeaf("NextVersionIdMarker", next.versionId),
    ]),
    ...entries.map((entry) => entryElement(entry, terms, ownerOf, metadata)),
  ]));
};

function parseMarkers(request: IncomingRequest): { keyMarker: string; versionIdMarker: string } {
  const keyMarker = findQuery(request, "key-marker") ?? "";
  const versionIdMarker = findQuery(request, "version-id-marker") ?? "";
  if (versionIdMarker !== "" && keyMarker === "") {
    throw invalidArgument(
      "A version-id marker cannot be specified without a key marker.",
      "version-id-marker",
      versionIdMarker,
    );
  }
  return { keyMarker, versionIdMarker };
}

function entryElement(
  entry: VersionEntry,
  terms: ListParameters,
  ownerOf: ReturnType<typeof objectOwners>,
  metadata: ListedMetadata | undefined,
): Xml {
  switch (entry.kind) {
    case "prefix":
      return commonPrefix(terms, entry.prefix);
    case "object": {
      const { object, isLatest } = entry;
      const facts = objectElements(object, ownerOf(object), terms) + (metadata?.get(object) ?? "");
      return markup(`<Version>${versionElements(object, isLatest, terms)}${facts}</Version>`);
    }
    case "marker": {
      const { marker, isLatest } = entry;
      return group("DeleteMarker", [
        versionElements(marker, isLatest, terms),
        leaf("LastModified", formatListedDate(terms, marker.modifiedMs)),
        ownerOf(marker),
      ]);
    }
  }
}

function versionElements(
  { key, versionId }: Pick<ObjectInfo, "key" | "versionId">,
  isLatest: boolean,
  terms: ListParameters,
): Xml {
  const id = text(publicVersionId(versionId ?? NULL_VERSION));
  return markup(
    `<Key>${nameText(terms, key)}</Key><VersionId>${id}</VersionId>` +
      `<IsLatest>${isLatest}</IsLatest>`,
  );
}
