/** Lists, deletes and downloads objects, and creates folders. */

import { type Client, pathOf } from "./client.ts";
import { childrenOf, element, leaf, textOf } from "./xml.ts";

/** An entry in a listing: a folder or an object. */
export interface Entry extends VersionId {
  /** The object key. A folder's key ends with "/". */
  readonly key: string;
  readonly isFolder: boolean;
  readonly sizeBytes: number;
  readonly modified: Date | undefined;
  /** Whether the current version is a delete marker. */
  readonly isDeleted?: boolean;
}

export interface EntryPage {
  readonly entries: readonly Entry[];
  /** The continuation token for the next page, or undefined on the last page. */
  readonly next: string | undefined;
}

export interface ListOptions {
  readonly bucket: string;
  readonly prefix?: string;
  /** The delimiter. Defaults to "/"; an empty string lists recursively. */
  readonly delimiter?: string;
  readonly token?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface VersionId {
  readonly key: string;
  readonly versionId?: string | undefined;
}

const KEYS_PER_REQUEST = 1000;

export async function listObjects(client: Client, order: ListOptions): Promise<EntryPage> {
  const { bucket, prefix = "", delimiter = "/", token, signal } = order;
  const root = await client.read({
    path: pathOf(bucket),
    query: {
      "list-type": 2,
      "encoding-type": "url", // Keys can contain characters that XML cannot represent.
      "max-keys": KEYS_PER_REQUEST,
      prefix,
      delimiter: delimiter || undefined,
      "continuation-token": token,
    },
    signal,
  });
  return {
    entries: [...foldersOf(root), ...childrenOf(root, "Contents").map(entryOf)],
    next: textOf(root, "NextContinuationToken") || undefined,
  };
}

/**
 * Lists a folder like `listObjects`, but includes keys whose current version is a delete marker.
 */
export async function listWithDeleted(client: Client, order: ListOptions): Promise<EntryPage> {
  const { bucket, prefix = "", delimiter = "/", token, signal } = order;
  const [keyMarker, idMarker] = token === undefined ? [] : JSON.parse(token);
  const root = await client.read({
    path: pathOf(bucket),
    query: {
      "versions": "",
      "encoding-type": "url",
      prefix,
      "delimiter": delimiter || undefined,
      "key-marker": keyMarker,
      "version-id-marker": idMarker,
    },
    signal,
  });
  const newest = Array.from(root.children).filter((child) => textOf(child, "IsLatest") === "true");
  const next = decodeURIComponent(textOf(root, "NextKeyMarker"));
  const nextId = textOf(root, "NextVersionIdMarker") || undefined;
  return {
    entries: [...foldersOf(root), ...newest.map(entryOf)],
    next: next === "" ? undefined : JSON.stringify([next, nextId]),
  };
}

function foldersOf(root: Element): readonly Entry[] {
  return childrenOf(root, "CommonPrefixes").map((folder) => ({
    key: decodeURIComponent(textOf(folder, "Prefix")),
    isFolder: true,
    sizeBytes: 0,
    modified: undefined,
  }));
}

function entryOf(element: Element): Entry {
  return {
    key: decodeURIComponent(textOf(element, "Key")),
    isFolder: false,
    sizeBytes: Number(textOf(element, "Size")),
    modified: new Date(textOf(element, "LastModified")),
    isDeleted: element.localName === "DeleteMarker",
  };
}

/** Yields a whole listing, one list page at a time. */
export async function* entryPages(
  client: Client,
  options: ListOptions,
): AsyncGenerator<readonly Entry[]> {
  let token: string | undefined;
  do {
    const page = await listObjects(client, { ...options, token });
    yield page.entries;
    token = page.next;
  } while (token !== undefined);
}

/** Deletes objects in batches. Returns a "key: reason" string for each object that failed. */
export async function deleteObjects(
  client: Client,
  bucket: string,
  versions: readonly VersionId[],
): Promise<readonly string[]> {
  const refused: string[] = [];
  for (let at = 0; at < versions.length; at += KEYS_PER_REQUEST) {
    const objects = versions.slice(at, at + KEYS_PER_REQUEST).map(({ key, versionId }) =>
      element("Object", leaf("Key", key), leaf("VersionId", versionId))
    );
    const root = await client.read({
      method: "POST",
      path: pathOf(bucket),
      query: { delete: "" },
      body: element("Delete", leaf("Quiet", "true"), ...objects),
      headers: { "content-type": "application/xml" },
    });
    for (const error of childrenOf(root, "Error")) {
      refused.push(`${textOf(error, "Key")}: ${textOf(error, "Message")}`);
    }
  }
  return refused;
}

/** Creates a folder, which is an empty object whose key ends with "/". */
export async function createFolder(client: Client, bucket: string, prefix: string): Promise<void> {
  await client.send({ method: "PUT", path: pathOf(bucket, prefix), headers: {}, body: "" });
}

/** Returns a presigned download URL. The file is saved under the last segment of the key. */
export async function downloadLink(
  client: Client,
  bucket: string,
  { key, versionId }: VersionId,
): Promise<string> {
  const name = encodeURIComponent(key.replace(/^.*\/(?=.)/, ""));
  return await client.link({
    path: pathOf(bucket, key),
    query: { versionId, "response-content-disposition": `attachment; filename*=UTF-8''${name}` },
  });
}
