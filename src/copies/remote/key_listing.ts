/** Lists the keys under a prefix of another server's bucket, including those with escaped names. */

import { compareUtf8 } from "../../store/names.ts";
import type { KeyAddress } from "../../store/object_store.ts";
import type { ListPage, PageQuery } from "./bucket_view.ts";
import { compareListed, readListPage } from "./list_page.ts";
import { ESCAPED_FOLDER, type ObjectNames } from "./object_names.ts";
import { RemoteError } from "./remote_error.ts";
import { unquote } from "./remote_object.ts";
import { textOf, type XmlElement } from "./response_xml.ts";
import type { S3Client } from "./s3_client.ts";

const ESCAPED_CACHED_MS = 60_000;
/** A position can be longer than any key, which some servers refuse. */
const MARKER_BYTES_MAX = 1023;

export interface ListedObject {
  readonly key: string;
  readonly size: number;
  readonly etag: string;
}

export interface ObjectPage {
  readonly objects: readonly ListedObject[];
  /** The token for the next page, unless this is the last one. */
  readonly token?: string;
}

/** Every method throws RemoteError, which is retryable because it concerns all objects. */
export class KeyListing {
  readonly #client: S3Client;
  readonly #root: KeyAddress;
  readonly #names: ObjectNames;
  #escaped: { readonly value: Promise<ListedObject[]>; readonly expiresMs: number } | undefined;

  /** `root.key` is the prefix to which all keys and names are relative. */
  constructor(client: S3Client, root: KeyAddress, names: ObjectNames) {
    this.#client = client;
    this.#root = root;
    this.#names = names;
  }

  /** Returns a page of names. The first listing also settles the style of addressing. */
  async readNames(query: Omit<PageQuery, "bucket">): Promise<ListPage> {
    const { bucket, key: root } = this.#root;
    const { dialect } = this.#client;
    const mayNeedHost = !dialect.isListed && !dialect.route.isVirtualHost;
    const prefix = root + query.prefix;
    const after = query.after ? shorten(root + query.after) : undefined;
    try {
      const page = await readListPage(this.#client, { ...query, bucket, prefix, after });
      dialect.isListed = true;
      const entries = page.entries.map((each) => ({ ...each, name: each.name.slice(root.length) }));
      return { ...page, entries };
    } catch (cause) {
      if (!(cause instanceof RemoteError)) throw cause;
      // Servers refuse path-style addressing with many different errors.
      const isRefused = mayNeedHost && (cause.status ?? 500) < 500;
      if (isRefused && await this.#client.tryVirtualHost(bucket, prefix)) {
        return await this.readNames(query);
      }
      if (cause.isRetryable) throw cause;
      throw new RemoteError(cause.code, cause.message, { isRetryable: true, cause });
    }
  }

  /** Returns the objects that have escaped names, and teaches their keys to `names`. */
  readEscaped(isFresh: boolean): Promise<readonly ListedObject[]> {
    if (isFresh || this.#escaped === undefined || performance.now() > this.#escaped.expiresMs) {
      const value = this.#listEscaped();
      this.#escaped = { value, expiresMs: performance.now() + ESCAPED_CACHED_MS };
      value.catch(() => this.#escaped = undefined);
    }
    return this.#escaped.value;
  }

  /** Returns a page of the objects that are stored under their own keys. */
  async readPlain(query: Omit<PageQuery, "bucket">): Promise<ObjectPage> {
    const { entries, token } = await this.readNames(query);
    const { key: root } = this.#root;
    const { after } = query;
    const objects = entries
      .filter(({ name }) => name !== "" && this.#names.findKey(name) === name)
      .filter(({ name }) => !after || compareListed(this.#client, root + name, root + after) > 0)
      .map(({ name, entry }) => listedObject(name, entry));
    return { objects, ...(token !== undefined && { token }) };
  }

  /** Yields the plain objects after the key `after`, and each of `escaped` in its place. */
  async *merge(
    prefix: string,
    after: string | undefined,
    escaped: readonly ListedObject[],
    keysMax?: number,
  ): AsyncGenerator<ListedObject> {
    const descending = escaped.filter(({ key }) => compareUtf8(key, after ?? "") > 0)
      .sort((a, b) => compareUtf8(b.key, a.key));
    let token: string | undefined;
    do {
      const page = await this.readPlain({ prefix, after, token, keysMax });
      for (const object of page.objects) {
        const lastLater = descending.findLastIndex(({ key }) => compareUtf8(key, object.key) > 0);
        yield* descending.splice(lastLater + 1).reverse();
        yield object;
      }
      token = page.token;
    } while (token !== undefined);
    yield* descending.reverse();
  }

  async #listEscaped(): Promise<ListedObject[]> {
    const objects: ListedObject[] = [];
    let token: string | undefined;
    do {
      const page = await this.readNames({ prefix: ESCAPED_FOLDER, token });
      for (const { name, entry } of page.entries) {
        const key = this.#names.learn(name);
        if (key !== undefined) objects.push(listedObject(key, entry));
      }
      token = page.token;
    } while (token !== undefined);
    return objects;
  }
}

/** Returns a position that is at most `name`, and that every server accepts as a marker. */
function shorten(name: string): string {
  return name.slice(0, new TextEncoder().encodeInto(name, new Uint8Array(MARKER_BYTES_MAX)).read);
}

function listedObject(key: string, entry: XmlElement): ListedObject {
  return { key, size: Number(textOf(entry, "Size")), etag: unquote(textOf(entry, "ETag")) };
}
