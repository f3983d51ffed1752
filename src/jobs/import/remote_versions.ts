/** Lists the versions in a bucket on another S3 server, and gives them local ids. */

import { hash } from "node:crypto";
import { LIMITS } from "../../base/limits.ts";
import { compareUtf8 } from "../../store/names.ts";
import type { RemoteBucket } from "../remote/remote_bucket.ts";
import { RemoteError } from "../remote/remote_error.ts";
import { childrenOf, listedKey, textOf } from "../remote/response_xml.ts";
import {
  idAfter,
  importedVersionId,
  isUuid,
  isVersionId,
  NULL_VERSION,
} from "../../store/version_id.ts";

export interface RemoteVersion {
  readonly key: string;
  readonly size: number;
  readonly isMarker: boolean;
  readonly isLatest: boolean;
  readonly modifiedMs: number;
  /** The id on the server, or undefined if the bucket is not versioned. */
  readonly remoteId: string | undefined;
  /** The local id, which is the same in every import. */
  readonly versionId: string | undefined;
}

export interface RemotePage {
  /** All versions of some keys, sorted by key and then newest first. */
  readonly versions: readonly RemoteVersion[];
  readonly isTruncated: boolean;
}

/** Lists an unversioned bucket. Some servers do not implement ListObjectVersions. */
export async function listCurrent(remote: RemoteBucket, after?: string): Promise<RemotePage> {
  const versions: RemoteVersion[] = [];
  const common = { isMarker: false, isLatest: true, remoteId: undefined, versionId: undefined };
  for await (const { key, size } of remote.list("", after)) {
    if (versions.push({ ...common, key, size, modifiedMs: 0 }) === LIMITS.listKeysMax) break;
  }
  return { versions, isTruncated: versions.length === LIMITS.listKeysMax };
}

/** Lists a versioned bucket. The page never ends in the middle of a key's versions. */
export async function listVersioned(remote: RemoteBucket, after?: string): Promise<RemotePage> {
  const { client, bucket, prefix } = remote;
  const found: RemoteVersion[] = [];
  let position: Record<string, string | undefined> = { "key-marker": after && prefix + after };
  for (;;) {
    const query = { versions: "", "encoding-type": "url", prefix, ...position };
    const page = await client.callXml({ method: "GET", bucket, query }, "ListVersionsResult");
    const decode = listedKey(page);
    for (const entry of childrenOf(page, "Version", "DeleteMarker")) {
      const key = decode(textOf(entry, "Key")).slice(prefix.length);
      if (key === "" || key === after) continue;
      found.push({
        key,
        size: Number(textOf(entry, "Size") ?? 0),
        isMarker: entry.name === "DeleteMarker",
        isLatest: textOf(entry, "IsLatest") === "true",
        modifiedMs: Date.parse(textOf(entry, "LastModified") ?? ""),
        remoteId: textOf(entry, "VersionId") || NULL_VERSION,
        versionId: undefined,
      });
    }
    const keys = [...Map.groupBy(found, ({ key }) => key)].sort(([a], [b]) => compareUtf8(a, b));
    const isTruncated = textOf(page, "IsTruncated") === "true";
    // The next page may have more versions of the last key.
    if (isTruncated) keys.pop();
    if (!isTruncated || keys.length > 0) {
      return { versions: keys.flatMap(([, versions]) => withLocalIds(versions)), isTruncated };
    }
    const next = {
      "key-marker": decode(textOf(page, "NextKeyMarker")),
      "version-id-marker": textOf(page, "NextVersionIdMarker") || undefined,
    };
    if (next["key-marker"] === "" || JSON.stringify(next) === JSON.stringify(position)) {
      throw new RemoteError("NotS3", `the listing of ${client.origin} does not advance`);
    }
    position = next;
  }
}

/** Keeps the ids of zs3 and MinIO, and derives the others from the time, so that they sort. */
function withLocalIds(listed: readonly RemoteVersion[]): RemoteVersion[] {
  // Some servers list delete markers after all objects.
  const isZs3 = listed.every(({ remoteId = "" }) => isVersionId(remoteId));
  const versions = isZs3
    ? listed
    : listed.toSorted((a, b) => +b.isLatest - +a.isLatest || b.modifiedMs - a.modifiedMs);
  let rank = 0;
  return versions.toReversed().map((version, index, oldestFirst) => {
    const { remoteId: id = NULL_VERSION, modifiedMs } = version;
    // Listings may show whole seconds, so the rank orders the versions that share a time.
    rank = oldestFirst[index - 1]?.modifiedMs === modifiedMs ? rank + 1 : 0;
    if (isVersionId(id)) return { ...version, versionId: id };
    if (isUuid(id)) return { ...version, versionId: importedVersionId(modifiedMs, rank, id) };
    const suffix = rank.toString(16).padStart(5, "0") + hash("sha256", id).slice(0, 7);
    return { ...version, versionId: idAfter(modifiedMs, undefined, suffix) };
  }).reverse();
}
