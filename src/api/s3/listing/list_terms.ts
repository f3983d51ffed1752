/**
 * The parameters shared by the four bucket listings (prefix, delimiter, page size and encoding),
 * and the XML elements that echo them.
 */

import { findQuery } from "../../../base/http/incoming_request.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { Checksum, ObjectInfo } from "../../../store/object_store.ts";
import { isFromMinio } from "../../../store/minio_origin.ts";
import { invalidArgument, parseCount } from "../../protocol/invalid_argument.ts";
import type { Call } from "../call.ts";
import type { BucketOperation } from "../../protocol/operation.ts";
import { formatXmlDate } from "../../protocol/http_date.ts";
import { leaf, markup, optionalLeaf, text, type Xml } from "../../protocol/xml.ts";
import { storageClassOf } from "../objects/object_meta.ts";

export interface ListParameters {
  readonly prefix: string;
  readonly delimiter: string;
  readonly limit: number;
  readonly isUrlEncoded: boolean;
  /**
   * Whether times keep their milliseconds, as in MinIO. Synchronization tools would otherwise
   * consider every imported object older than its original.
   */
  readonly hasMilliseconds: boolean;
}

/** Parses the parameters. `limitName` is `max-keys` or `max-uploads`. Throws InvalidArgument. */
export function parseListParameters(
  { request, operation, services }: Call<BucketOperation>,
  limitName: string,
): ListParameters {
  const encoding = findQuery(request, "encoding-type");
  if (encoding !== undefined && encoding !== "" && encoding !== "url") {
    throw invalidArgument(
      "Invalid Encoding Method specified in Request",
      "encoding-type",
      encoding,
    );
  }
  const limit = parseCount(limitName, findQuery(request, limitName), LIMITS.listKeysMax);
  return {
    prefix: findQuery(request, "prefix") ?? "",
    delimiter: findQuery(request, "delimiter") ?? "",
    limit: Math.min(limit, LIMITS.listKeysMax),
    isUrlEncoded: encoding === "url",
    hasMilliseconds: isFromMinio(services.store, operation.bucket),
  };
}

export function formatListedDate(terms: ListParameters, ms: number): string {
  return terms.hasMilliseconds ? new Date(ms).toISOString() : formatXmlDate(ms);
}

/** Returns a key, prefix or delimiter as XML text, URL-encoded if the client requested that. */
export function nameText(terms: ListParameters, value: string): Xml {
  return text(terms.isUrlEncoded ? encodeKey(value) : value);
}

/** Returns an element that contains `nameText(terms, value)`. */
export function nameLeaf(terms: ListParameters, element: string, value: string): Xml {
  return markup(`<${element}>${nameText(terms, value)}</${element}>`);
}

/** Returns a `nameLeaf`, or no element if the value is undefined. */
export function optionalNameLeaf(
  terms: ListParameters,
  element: string,
  value: string | undefined,
): Xml {
  return value === undefined ? optionalLeaf(element, value) : nameLeaf(terms, element, value);
}

/**
 * Returns the elements that echo the request: Prefix, Delimiter, the page size and EncodingType.
 */
export function echoTerms(terms: ListParameters, limitElement: string): readonly Xml[] {
  return [
    nameLeaf(terms, "Prefix", terms.prefix),
    optionalNameLeaf(terms, "Delimiter", terms.delimiter === "" ? undefined : terms.delimiter),
    leaf(limitElement, terms.limit),
    optionalLeaf("EncodingType", terms.isUrlEncoded ? "url" : undefined),
  ];
}

/** Returns the elements that follow an object's key in a listing. */
export function objectElements(
  { modifiedMs, etag, size, meta }: ObjectInfo,
  owner: Xml,
  terms: ListParameters,
): Xml {
  return markup(
    `<LastModified>${formatListedDate(terms, modifiedMs)}</LastModified>` +
      `<ETag>&quot;${text(etag)}&quot;</ETag>${checksumKind(meta.checksum)}` +
      `<Size>${size}</Size>${owner}<StorageClass>${text(storageClassOf(meta))}</StorageClass>`,
  );
}

function checksumKind(checksum: Checksum | undefined): string {
  if (checksum === undefined) return "";
  const { algorithm, type } = checksum;
  return `<ChecksumAlgorithm>${algorithm}</ChecksumAlgorithm><ChecksumType>${type}</ChecksumType>`;
}

export function commonPrefix(terms: ListParameters, prefix: string): Xml {
  const name = nameText(terms, prefix);
  return markup(`<CommonPrefixes><Prefix>${name}</Prefix></CommonPrefixes>`);
}

/**
 * Percent-encodes everything except letters, digits, `-._~` and `/`, for `encoding-type=url`. A
 * space becomes %20, because clients disagree on whether a plus sign means a space.
 */
function encodeKey(key: string): string {
  return encodeURIComponent(key)
    .replaceAll("%2F", "/")
    .replace(/[!'()*]/g, (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`);
}
