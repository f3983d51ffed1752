/** ListObjects and ListObjectsV2, which differ mainly in how the client requests the next page. */

import { invalidArgument } from "../../../base/errors.ts";
import { findQuery } from "../../../base/http/incoming_request.ts";
import type { ListPage, ListPosition, ObjectInfo } from "../../../store/object_store.ts";
import { findOwners, type OwnerOf } from "../buckets/bucket.ts";
import { formatToken, parseToken } from "./list_token.ts";
import { type FileTimeOf, findFileTimes } from "../file_times.ts";
import { concealLinks, findLinkChains } from "./listed_links.ts";
import { findListedMetadata, type ListedMetadata } from "./listed_metadata.ts";
import { markup, text, type Xml, xmlDocument, xmlReply } from "../../protocol/xml.ts";
import { formatXmlDate } from "../../protocol/http_date.ts";
import { isTolerant } from "../../protocol/tolerance.ts";
import type { BucketHandler } from "../call.ts";
import { ListTerms } from "./list_terms.ts";

/** The facts that a listing with `x-zs3-file-time` adds. */
interface FileFacts {
  readonly fileTimeOf: FileTimeOf;
  readonly chains: ReadonlyMap<string, readonly string[]>;
}

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListObjects.html */
export const listObjects: BucketHandler = async (call) => {
  const { operation, request, services } = call;
  const terms = new ListTerms(call, "max-keys");
  const marker = findQuery(request, "marker") ?? "";
  const ownerOf = await findOwners(call);
  const after = afterKey(marker);
  const page = await services.store.list(operation.bucket, { ...terms.query, after });
  const head = {
    Name: operation.bucket,
    Marker: terms.name(marker),
    ...terms.echo("MaxKeys"),
    IsTruncated: page.next !== undefined,
    NextMarker: page.next && findMarker(page.next, terms),
  };
  const entries = entryElements(await concealLinks(call, page.entries), terms, ownerOf);
  return xmlReply(xmlDocument("ListBucketResult", head, entries));
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListObjectsV2.html */
export const listObjectsV2: BucketHandler = async (call) => {
  const { operation, request, services } = call;
  const type = findQuery(request, "list-type");
  if ((type === "" || type === "1") && isTolerant(services)) return await listObjects(call);
  if (type !== "2") throw invalidArgument("The only list-type is 2.", "list-type");
  const terms = new ListTerms(call, "max-keys");
  const token = findQuery(request, "continuation-token");
  const startAfter = findQuery(request, "start-after");
  const isOwnerShown = findQuery(request, "fetch-owner") === "true";
  const ownerOf = isOwnerShown ? await findOwners(call) : () => markup("");
  // A continuation token takes precedence over `start-after`.
  const after = token ? parseToken(token) : afterKey(startAfter);
  const page = await services.store.list(operation.bucket, { ...terms.query, after });
  const shown = await concealLinks(call, page.entries);
  const metadata = await findListedMetadata(call, shown);
  const head = {
    Name: operation.bucket,
    ...terms.echo("MaxKeys"),
    KeyCount: page.entries.length,
    IsTruncated: page.next !== undefined,
    StartAfter: startAfter && terms.name(startAfter),
    ContinuationToken: token,
    NextContinuationToken: page.next && formatToken(page.next),
  };
  const fileTimeOf = findFileTimes(call);
  const files = fileTimeOf && { fileTimeOf, chains: await findLinkChains(call, shown) };
  const entries = entryElements(shown, terms, ownerOf, metadata, files);
  return xmlReply(xmlDocument("ListBucketResult", head, entries));
};

function afterKey(key: string | undefined): ListPosition {
  return key ? { kind: "key", key } : { kind: "start" };
}

function findMarker(position: ListPosition, terms: ListTerms): string | undefined {
  if (position.kind === "start") return undefined;
  return terms.name(position.kind === "key" ? position.key : position.prefix);
}

/** Returns the page's elements, with all objects before all common prefixes, as in S3. */
function entryElements(
  entries: ListPage["entries"],
  terms: ListTerms,
  ownerOf: OwnerOf,
  metadata?: ListedMetadata,
  files?: FileFacts,
): readonly Xml[] {
  const objects: Xml[] = [];
  const prefixes: Xml[] = [];
  for (const entry of entries) {
    if (entry.kind === "prefix") prefixes.push(terms.commonPrefix(entry.prefix));
    else {
      const { object } = entry;
      const key = text(terms.name(object.key));
      const facts = terms.objectElements(object, ownerOf(object)) + (metadata?.get(object) ?? "") +
        (files ? fileElement(object, terms, files) : "");
      objects.push(markup(`<Contents><Key>${key}</Key>${facts}</Contents>`));
    }
  }
  return [...objects, ...prefixes];
}

function fileElement(object: ObjectInfo, terms: ListTerms, files: FileFacts): string {
  const chain = files.chains.get(object.key);
  if (chain) return chain.map((key) => `<Symlink>${text(terms.name(key))}</Symlink>`).join("");
  const mtimeMs = files.fileTimeOf(object);
  return mtimeMs === undefined ? "" : `<FileTime>${formatXmlDate(mtimeMs)}</FileTime>`;
}
