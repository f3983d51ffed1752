/** Lists, deletes and downloads objects, and creates folders. */

import { readVersioning } from "./bucket_settings.ts";
import { client, pathOf, type RequestHeaders, type RequestOptions } from "./client.ts";
import { hasCode } from "./server_error.ts";
import { childrenOf, element, leaf, textOf } from "./xml.ts";

/** An entry in a listing: a folder or an object. */
export interface Entry extends VersionId {
  /** The object key. A folder's key ends with "/". */
  readonly key: string;
  readonly isFolder: boolean;
  readonly sizeBytes: number;
  readonly modified: Date | undefined;
  /** The earlier date that the object's file has kept through an upload, a copy or a restore. */
  readonly fileDate?: Date | undefined;
  /**
   * The keys through which a symbolic link leads, with its target last. A target that the user may
   * not read is "". Only a listing with `needsFileDates` has any.
   */
  readonly linkChain?: readonly string[];
  /** The ETag, which a state in a copy lacks. */
  readonly etag?: string;
  /** The object as S3 lists it, if this entry comes from a history. */
  readonly present?: Entry | undefined;
  /** Whether the current version is a delete marker. */
  readonly isDeleted?: boolean;
  /** The key to which the object was moved afterwards, or "" if that key is unknown. */
  readonly movedTo?: string;
  /** The time with which a restore from the copies selects this state. */
  readonly atMs?: number;
  /** The version with the last content of a deleted object, to which no action applies. */
  readonly lastVersionId?: string | undefined;
}

/** A state in the history of an object. `isDeleted` marks a deletion. */
export interface Version extends Entry {
  readonly isLatest: boolean;
  readonly isDeleted: boolean;
  readonly modified: Date;
  /** The content type, which a listing of versions lacks. */
  readonly type?: string;
  /** The content's own date, and the end of the state. Both can differ from the listed times. */
  readonly writtenMs?: number;
  readonly untilMs?: number | undefined;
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
  /** Whether the entries need their `fileDate`, which costs the server a lookup for each. */
  readonly needsFileDates?: boolean;
  readonly token?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface VersionId {
  readonly key: string;
  readonly versionId?: string | undefined;
  /** The id of a state that only a copy has. */
  readonly stateId?: string | undefined;
}

/** An object to delete. `condition` has the elements that the server compares with it first. */
export interface Deletable extends VersionId {
  readonly condition?: readonly (string | undefined)[];
}

export interface Refusal {
  readonly code: string;
  readonly key: string;
  /** The key and the reason, as they are shown to the user. */
  readonly message: string;
}

/** The query that keeps content out of the browser's HTTP cache, which outlives the session. */
export const UNCACHED = { "response-cache-control": "no-store" };

/** The query that asks for the date that a file has kept. */
export const WITH_FILE_DATE = { "x-zs3-file-time": "true" };

export const KEYS_PER_REQUEST = 1000;

const REPLACED = "It was replaced in the meantime. Check its new content first.";

export async function listObjects(order: ListOptions): Promise<EntryPage> {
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
      ...(order.needsFileDates && WITH_FILE_DATE),
    },
    signal,
  });
  return {
    entries: [...foldersOf(root), ...childrenOf(root, "Contents").map(versionOf)],
    next: textOf(root, "NextContinuationToken") || undefined,
  };
}

/** Yields the versions of the keys with the prefix, one list page at a time. */
export async function* versionPages(bucket: string, prefix: string, delimiter?: string) {
  for (let markers = {}, isLast = false; !isLast;) {
    const query = { versions: "", "encoding-type": "url", prefix, delimiter, ...markers };
    const root = await client.read({ path: pathOf(bucket), query });
    const versions = Array.from(root.children)
      .filter(({ localName }) => localName === "Version" || localName === "DeleteMarker")
      .map(versionOf);
    const key = decodeURIComponent(textOf(root, "NextKeyMarker"));
    const id = textOf(root, "NextVersionIdMarker") || undefined;
    markers = { "key-marker": key, "version-id-marker": id };
    isLast = key === "";
    yield { folders: foldersOf(root), versions, isLast };
  }
}

function foldersOf(root: Element): readonly Entry[] {
  return childrenOf(root, "CommonPrefixes")
    .map((folder) => folderEntry(decodeURIComponent(textOf(folder, "Prefix"))));
}

export function folderEntry(key: string): Entry {
  return { key, isFolder: true, sizeBytes: 0, modified: undefined };
}

/** Returns a key up to its last slash, or "" if it has none. A folder's key is returned whole. */
export function folderOf(key: string): string {
  return key.slice(0, key.lastIndexOf("/") + 1);
}

export function isLink(entry: Entry): boolean {
  return ((entry.present ?? entry).linkChain ?? []).length > 0;
}

/** Returns the date by which an entry is shown and sorted. */
export function dateOf<Modified>(
  { fileDate, modified }: Pick<Entry, "fileDate"> & { readonly modified: Modified },
): Date | Modified {
  return fileDate ?? modified;
}

function versionOf(element: Element): Version {
  const fileTime = textOf(element, "FileTime");
  return {
    key: decodeURIComponent(textOf(element, "Key")),
    versionId: textOf(element, "VersionId") || undefined,
    isLatest: textOf(element, "IsLatest") === "true",
    isFolder: false,
    sizeBytes: Number(textOf(element, "Size")),
    etag: textOf(element, "ETag").replaceAll('"', ""),
    modified: new Date(textOf(element, "LastModified")),
    fileDate: fileTime === "" ? undefined : new Date(fileTime),
    linkChain: childrenOf(element, "Symlink").map((it) => decodeURIComponent(it.textContent)),
    isDeleted: element.localName === "DeleteMarker",
  };
}

/** Yields a whole listing, one list page at a time. */
export async function* entryPages(options: ListOptions) {
  let token: string | undefined;
  do {
    const page = await listObjects({ ...options, token });
    token = page.next;
    yield { entries: page.entries, isLast: token === undefined };
  } while (token !== undefined);
}

/**
 * Returns a deletion that the server refuses if the object is missing. With an entry's ETag, it
 * also refuses if the content has been replaced.
 */
export function ifUnchanged(entry: Entry): Deletable {
  const { key, etag, sizeBytes, modified } = entry.present ?? entry;
  // A large file that was added by hand has such an ETag only until the server has hashed it.
  const condition = etag?.endsWith("-1")
    ? [leaf("Size", sizeBytes), leaf("LastModifiedTime", modified?.toUTCString())]
    : [leaf("ETag", etag || "*")];
  return { key, condition };
}

/** Splits a list into parts that each fit into one request. */
export function* inBatches<Item>(items: readonly Item[]): Generator<readonly Item[]> {
  for (let at = 0; at < items.length; at += KEYS_PER_REQUEST) {
    yield items.slice(at, at + KEYS_PER_REQUEST);
  }
}

/** Splits keys into lists whose JSON exceeds `bytesMax` by at most one key. */
export function* splitKeys(keys: readonly string[], bytesMax: number): Generator<string[]> {
  const encoder = new TextEncoder();
  const batch: string[] = [];
  let bytes = 0;
  for (const key of keys) {
    batch.push(key);
    bytes += encoder.encode(`${JSON.stringify(key)},`).length;
    if (bytes < bytesMax) continue;
    yield batch.splice(0);
    bytes = 0;
  }
  if (batch.length > 0) yield batch;
}

/** Deletes objects in batches. Returns those that the server refused. */
export async function deleteObjects(
  bucket: string,
  versions: readonly Deletable[],
  headers: RequestHeaders = {},
): Promise<readonly Refusal[]> {
  const refused: Refusal[] = [];
  for (const batch of inBatches(versions)) {
    const objects = batch.map((it) =>
      element("Object", leaf("Key", it.key), leaf("VersionId", it.versionId), ...it.condition ?? [])
    );
    const root = await client.read({
      method: "POST",
      path: pathOf(bucket),
      query: { delete: "" },
      body: element("Delete", leaf("Quiet", "true"), ...objects),
      headers: { ...headers, "content-type": "application/xml" },
    });
    for (const error of childrenOf(root, "Error")) {
      const key = textOf(error, "Key");
      const code = textOf(error, "Code");
      const reason = code === "PreconditionFailed" ? REPLACED : textOf(error, "Message");
      refused.push({ key, code, message: `${key}: ${reason}` });
    }
  }
  return refused;
}

/**
 * Deletes emptied folders by their names. That removes the directories with permissions of their
 * own, which outlive their last file. A user who may not do that has still deleted the objects.
 */
export async function deleteFolders(bucket: string, prefixes: readonly string[]): Promise<void> {
  if (prefixes.length === 0) return;
  // A versioned bucket keeps such directories, and would only gain delete markers.
  if (await readVersioning(bucket).catch(() => "") !== "") return;
  await deleteObjects(bucket, prefixes.map((key) => ({ key })));
}

/** Deletes objects, and throws the first refusal. */
export async function deleteAll(
  bucket: string,
  versions: readonly VersionId[],
  bypassesGovernance = false,
): Promise<void> {
  const headers = bypassesGovernance ? { "x-amz-bypass-governance-retention": "true" } : undefined;
  const [refused] = await deleteObjects(bucket, versions, headers);
  if (refused !== undefined) throw new Error(refused.message);
}

/**
 * Makes the last content of a deleted object current again. Each deletion adds a delete marker, so
 * there can be several. Throws unless `marker` is still the current version.
 */
export async function removeDeleteMarkers(bucket: string, marker: VersionId): Promise<void> {
  // A policy may allow listings only with the exact prefixes of folders.
  const own = await listNewest(bucket, marker.key, marker.key).catch((error) =>
    hasCode(error, "AccessDenied")
      ? listNewest(bucket, marker.key, folderOf(marker.key))
      : Promise.reject(error)
  );
  // The ID "null" can also name content that has replaced the marker.
  if (!own[0]?.isDeleted || own[0].versionId !== (marker.versionId ?? "null")) {
    throw new Error("The object was changed in the meantime, so nothing was restored.");
  }
  const count = own.findIndex(({ isDeleted }) => !isDeleted);
  if (count < 0) throw new Error("The object has no version with content to restore.");
  for (const markers of inBatches(own.slice(0, count))) await deleteAll(bucket, markers);
}

/** Returns the versions of a key, at least as far as its last content. */
async function listNewest(bucket: string, key: string, prefix: string): Promise<Version[]> {
  const own: Version[] = [];
  for await (const { versions } of versionPages(bucket, prefix, "/")) {
    own.push(...versions.filter((it) => it.key === key));
    const isPast = own.length > 0 && versions.at(-1)?.key !== key;
    if (isPast || own.some(({ isDeleted }) => !isDeleted)) break;
  }
  return own;
}

/** Creates a folder, which is an empty object whose key ends with "/", unless it exists. */
export async function createFolder(bucket: string, prefix: string): Promise<void> {
  const headers = { "if-none-match": "*" };
  await client.send({ method: "PUT", path: pathOf(bucket, prefix), headers, body: "" })
    .catch((error) => hasCode(error, "PreconditionFailed") || Promise.reject(error));
}

/** Returns the request for the content of a version, or of a state in a copy. */
export function contentRequest(
  bucket: string,
  { key, versionId, stateId }: VersionId,
  query: RequestOptions["query"] = {},
): RequestOptions {
  return stateId === undefined
    ? { path: pathOf(bucket, key), query: { ...query, versionId } }
    : { path: "/_zs3/restore/content", query: { ...query, bucket, key, stateId } };
}
