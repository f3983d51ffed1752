/** Iterates over a whole bucket, holding only one list page and one key's versions in memory. */

import { LIMITS } from "../base/limits.ts";
import type * as api from "./object_store.ts";

/** Yields the versions of each key, newest first. */
export async function* allVersions(
  store: Pick<api.ObjectStore, "listVersions">,
  bucket: string,
  options: Partial<Pick<api.VersionQuery, "prefix" | "after" | "limit" | "skipsHashing">> = {},
): AsyncGenerator<api.ListedVersionEntry[]> {
  let versions: api.ListedVersionEntry[] = [];
  let { after } = options;
  do {
    const query = { prefix: "", limit: LIMITS.listKeysMax, ...options, delimiter: "", after };
    const page = await store.listVersions(bucket, query);
    for (const entry of page.entries) {
      if (entry.kind === "prefix") continue;
      const [first] = versions;
      if (first !== undefined && infoOf(first).key !== infoOf(entry).key) {
        yield versions;
        versions = [];
      }
      versions.push(entry);
    }
    after = page.next;
  } while (after !== undefined);
  if (versions.length > 0) yield versions;
}

/** Yields the incomplete multipart uploads. The caller may abort them while iterating. */
export async function* allUploads(
  store: Pick<api.ObjectStore, "listUploads">,
  bucket: string,
): AsyncGenerator<api.UploadInfo> {
  let after: api.UploadQuery["after"];
  do {
    const query = { prefix: "", delimiter: "", after, limit: LIMITS.listKeysMax };
    const { entries, isTruncated } = await store.listUploads(bucket, query);
    after = undefined;
    for (const entry of entries) {
      if (entry.kind !== "upload") continue;
      const { upload } = entry;
      if (isTruncated) after = { key: upload.key, uploadId: upload.uploadId };
      yield upload;
    }
  } while (after !== undefined);
}

export function infoOf(version: api.ListedVersionEntry): api.ObjectInfo | api.DeleteMarker {
  return version.kind === "object" ? version.object : version.marker;
}

/** Yields every object of a bucket in UTF-8 key order, holding one list page at a time. */
export async function* allObjects(
  store: Pick<api.ObjectStore, "list">,
  bucket: string,
  { prefix = "", after: key }: { prefix?: string; after?: string | undefined } = {},
): AsyncGenerator<api.ObjectInfo> {
  let after: api.ListPosition | undefined = key ? { kind: "key", key } : { kind: "start" };
  while (after !== undefined) {
    const query: api.ListQuery = { prefix, delimiter: "", after, limit: LIMITS.listKeysMax };
    const page = await store.list(bucket, query);
    for (const entry of page.entries) if (entry.kind === "object") yield entry.object;
    after = page.next;
  }
}
