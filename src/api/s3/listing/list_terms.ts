/**
 * The parameters shared by the four bucket listings (prefix, delimiter, page size and encoding),
 * and the XML elements that echo them.
 */

import { invalidArgument } from "../../../base/errors.ts";
import { findQuery } from "../../../base/http/incoming_request.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { Checksum, ObjectInfo } from "../../../store/object_store.ts";
import { isFromMinio } from "../../../store/minio_origin.ts";
import { parseCount } from "../../protocol/parse_count.ts";
import { formatXmlDate } from "../../protocol/http_date.ts";
import { markup, type Members, text, type Xml } from "../../protocol/xml.ts";
import { storageClassOf } from "../objects/object_meta.ts";
import type { BucketCall } from "../call.ts";

/** A character that `encodeKey` changes. Most keys have none. */
const ENCODED_CHARACTER = /[^\w./~-]/;

export class ListTerms {
  readonly query: { readonly prefix: string; readonly delimiter: string; readonly limit: number };
  readonly #isUrlEncoded: boolean;
  /**
   * Whether times keep their milliseconds, as in MinIO. Synchronization tools would otherwise
   * consider every imported object older than its original.
   */
  readonly #hasMilliseconds: boolean;

  /** Parses the parameters. `limitName` is `max-keys` or `max-uploads`. Throws InvalidArgument. */
  constructor({ request, operation, services }: BucketCall, limitName: string) {
    const encoding = findQuery(request, "encoding-type");
    if (encoding && encoding !== "url") {
      const message = "Invalid Encoding Method specified in Request";
      throw invalidArgument(message, "encoding-type", encoding);
    }
    const limit = parseCount(limitName, findQuery(request, limitName), LIMITS.listKeysMax);
    this.query = {
      prefix: findQuery(request, "prefix") ?? "",
      delimiter: findQuery(request, "delimiter") ?? "",
      limit: Math.min(limit, LIMITS.listKeysMax),
    };
    this.#isUrlEncoded = encoding === "url";
    this.#hasMilliseconds = isFromMinio(services.store, operation.bucket);
  }

  /** Returns a key, prefix or delimiter, URL-encoded if the client requested that. */
  name(value: string): string {
    return this.#isUrlEncoded ? encodeKey(value) : value;
  }

  date(ms: number): string {
    return this.#hasMilliseconds ? new Date(ms).toISOString() : formatXmlDate(ms);
  }

  /** Returns the elements that echo the request. `limitElement` is the name of the page size. */
  echo(limitElement: string): Members {
    return {
      Prefix: this.name(this.query.prefix),
      Delimiter: this.name(this.query.delimiter) || undefined,
      [limitElement]: this.query.limit,
      EncodingType: this.#isUrlEncoded ? "url" : undefined,
    };
  }

  /** Returns the elements that follow an object's key. */
  objectElements({ modifiedMs, etag, size, meta }: ObjectInfo, owner: Xml): Xml {
    return markup(
      `<LastModified>${this.date(modifiedMs)}</LastModified>` +
        `<ETag>&quot;${text(etag)}&quot;</ETag>${checksumKind(meta.checksum)}` +
        `<Size>${size}</Size>${owner}<StorageClass>${text(storageClassOf(meta))}</StorageClass>`,
    );
  }

  commonPrefix(prefix: string): Xml {
    return markup(`<CommonPrefixes><Prefix>${text(this.name(prefix))}</Prefix></CommonPrefixes>`);
  }
}

function checksumKind(checksum: Checksum | undefined): string {
  if (checksum === undefined) return "";
  const { algorithm, type } = checksum;
  return `<ChecksumAlgorithm>${algorithm}</ChecksumAlgorithm><ChecksumType>${type}</ChecksumType>`;
}

/**
 * Percent-encodes everything except letters, digits, `-._~` and `/`, for `encoding-type=url`. A
 * space becomes %20, because clients disagree on whether a plus sign means a space.
 */
function encodeKey(key: string): string {
  if (!ENCODED_CHARACTER.test(key)) return key;
  return encodeURIComponent(key)
    .replaceAll("%2F", "/")
    .replace(/[!'()*]/g, (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`);
}
