/** ListObjects and ListObjectsV2, which differ mainly in how the client requests the next page. */

import { findQuery } from "../../../base/http/incoming_request.ts";
import type { ListPage, ListPosition, ObjectInfo } from "../../../store/object_store.ts";
import { invalidArgument } from "../../protocol/invalid_argument.ts";
import { objectOwners, requireBucket } from "../buckets/bucket.ts";
import type { Call, Handler } from "../call.ts";
import {
  commonPrefix,
  echoTerms,
  type ListParameters,
  nameLeaf,
  nameText,
  objectElements,
  optionalNameLeaf,
  parseListParameters,
} from "./list_terms.ts";
import { formatToken, parseToken } from "./list_token.ts";
import { findListedMetadata, type ListedMetadata } from "./listed_metadata.ts";
import type { BucketOperation } from "../../protocol/operation.ts";
import { leaf, markup, optionalLeaf, type Xml, xmlDocument, xmlReply } from "../../protocol/xml.ts";

const START: ListPosition = { kind: "start" };
const NOTHING = optionalLeaf("", undefined);

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListObjects.html */
export const listObjects: Handler<BucketOperation> = async (call) => {
  const { operation, request, services } = call;
  const terms = parseListParameters(call, "max-keys");
  const marker = findQuery(request, "marker") ?? "";
  const ownerOf = await findOwners(call);
  const after: ListPosition = marker === "" ? START : { kind: "key", key: marker };
  const page = await services.store.list(operation.bucket, { ...terms, after });
  return xmlReply(xmlDocument("ListBucketResult", [
    leaf("Name", operation.bucket),
    nameLeaf(terms, "Marker", marker),
    ...echoTerms(terms, "MaxKeys"),
    leaf("IsTruncated", page.next !== undefined),
    optionalNameLeaf(terms, "NextMarker", page.next && positionName(page.next)),
    ...entryElements(page, terms, ownerOf),
  ]));
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListObjectsV2.html */
export const listObjectsV2: Handler<BucketOperation> = async (call) => {
  const { operation, request, services } = call;
  if (findQuery(request, "list-type") !== "2") {
    throw invalidArgument("The only list-type is 2.", "list-type");
  }
  const terms = parseListParameters(call, "max-keys");
  const token = findQuery(request, "continuation-token");
  const startAfter = findQuery(request, "start-after");
  const isOwnerShown = findQuery(request, "fetch-owner") === "true";
  const ownerOf = isOwnerShown ? await findOwners(call) : () => NOTHING;
  const after = parseAfter(token, startAfter);
  const page = await services.store.list(operation.bucket, { ...terms, after });
  const metadata = await findListedMetadata(call, page.entries);
  return xmlReply(xmlDocument("ListBucketResult", [
    leaf("Name", operation.bucket),
    ...echoTerms(terms, "MaxKeys"),
    leaf("KeyCount", page.entries.length),
    leaf("IsTruncated", page.next !== undefined),
    optionalNameLeaf(terms, "StartAfter", startAfter),
    optionalLeaf("ContinuationToken", token),
    optionalLeaf("NextContinuationToken", page.next && formatToken(page.next)),
    ...entryElements(page, terms, ownerOf, metadata),
  ]));
};

/** Returns the start position. A continuation token takes precedence over `start-after`. */
function parseAfter(
  token: string | undefined,
  startAfter: string | undefined,
): ListPosition {
  if (token !== undefined && token !== "") return parseToken(token);
  if (startAfter === undefined || startAfter === "") return START;
  return { kind: "key", key: startAfter };
}

function positionName(position: ListPosition): string | undefined {
  switch (position.kind) {
    case "start":
      return undefined;
    case "key":
      return position.key;
    case "prefix":
      return position.prefix;
  }
}

type Owners = ReturnType<typeof objectOwners>;

async function findOwners(
  { operation, caller, services }: Call<BucketOperation>,
): Promise<Owners> {
  return objectOwners(await requireBucket(services.store, operation.bucket), caller);
}

/** Returns the page's elements, with all objects before all common prefixes, as in S3. */
function entryElements(
  page: ListPage,
  terms: ListParameters,
  ownerOf: Owners,
  metadata?: ListedMetadata,
): readonly Xml[] {
  const objects: Xml[] = [];
  const prefixes: Xml[] = [];
  for (const entry of page.entries) {
    if (entry.kind === "prefix") prefixes.push(commonPrefix(terms, entry.prefix));
    else {objects.push(
        contents(entry.object, terms, ownerOf(entry.object), metadata?.get(entry.object)),
      );}
  }
  return [...objects, ...prefixes];
}

function contents(object: ObjectInfo, terms: ListParameters, owner: Xml, metadata = NOTHING): Xml {
  return markup(
    `<Contents><Key>${nameText(terms, object.key)}</Key>${
      objectElements(object, owner, terms)
    }${metadata}</Contents>`,
  );
}
