/** Presents buckets on a running S3 server as the source of an import. */

import { hash } from "node:crypto";
import { checksumHeaderName, compositeChecksum } from "../../base/hashes/checksum.ts";
import { LIMITS } from "../../base/limits.ts";
import { allVersions } from "../../store/all_versions.ts";
import { checkKey } from "../../store/names.ts";
import type * as api from "../../store/object_store.ts";
import { findTransportError, RemoteError, unlessStatus } from "../remote/remote_error.ts";
import { DESCRIBE_HEADERS, type RemoteBucket } from "../remote/remote_bucket.ts";
import { parseRemoteObject, type RemoteObject } from "../remote/remote_object.ts";
import type { ResponseHeaders } from "../remote/s3_client.ts";
import { REMOTE_READ_ATTEMPTS_MAX, withRetries } from "../remote/with_retries.ts";
import { NULL_VERSION } from "../../store/version_id.ts";
import {
  type Evidence,
  type ImportSource,
  ImportStopped,
  type SourceObject,
} from "./import_contract.ts";
import { listCurrent, listVersioned, type RemoteVersion } from "./remote_versions.ts";

export interface SourceBucket {
  /** The bucket to create. Its name may differ from the name on the server. */
  readonly info: api.BucketInfo;
  readonly remote: RemoteBucket;
}

/** The server's side of a version that the source has handed out. */
interface Located {
  readonly remote: RemoteBucket;
  readonly remoteId: string | undefined;
  readonly described?: {
    readonly object: RemoteObject;
    readonly info: api.ObjectInfo;
    readonly parts: readonly api.ObjectPart[] | undefined;
  };
}

const NO_META: api.ObjectMeta = { headers: {}, user: {}, tags: {}, acl: "private" };
/** Makes the store encrypt the plaintext with its own master key. */
const TO_ENCRYPT = { kind: "AES256", keyId: "", wrappedKey: "" } as const;

export class RemoteSource implements ImportSource {
  readonly #buckets: ReadonlyMap<string, SourceBucket>;
  readonly #located = new WeakMap<api.VersionTarget, Located>();

  constructor(buckets: readonly SourceBucket[]) {
    this.#buckets = new Map(buckets.map((bucket) => [bucket.info.name, bucket]));
  }

  listBuckets(): Promise<readonly api.BucketInfo[]> {
    return Promise.resolve(Array.from(this.#buckets.values(), ({ info }) => info));
  }

  listKeys(bucket: string): AsyncIterable<readonly api.ListedVersionEntry[]> {
    return allVersions(this, bucket);
  }

  async has({ bucket, key, versionId }: api.VersionTarget): Promise<boolean> {
    const remote = this.#buckets.get(bucket)?.remote;
    return versionId === undefined && await read(async () => await remote?.head(key)) !== undefined;
  }

  /** Lists whole keys, whatever the query's limit is. The objects lack their metadata. */
  async listVersions(bucket: string, { after }: api.VersionQuery): Promise<api.VersionPage> {
    const source = this.#buckets.get(bucket);
    if (source === undefined) return { entries: [], next: undefined };
    const list = source.info.versioning === undefined ? listCurrent : listVersioned;
    const { versions, isTruncated } = await read(() => list(source.remote, after?.key));
    const last = isTruncated ? versions.at(-1) : undefined;
    return {
      entries: versions.map((version) => this.#entryOf(source, version)),
      next: last && { key: last.key, versionId: undefined },
    };
  }

  async describe(listed: api.ObjectInfo): Promise<api.ObjectInfo> {
    const { remote, remoteId } = this.#locate(listed);
    const { key } = listed;
    checkKey(key);
    const head = async (partNumber?: string) => {
      const query = { versionId: remoteId, partNumber };
      return (await read(() =>
        remote.call(key, { method: "HEAD", query, headers: DESCRIBE_HEADERS })
      ))
        .headers;
    };
    const headers = await unlessStatus([400], head());
    if (headers === undefined) throw new Error("the server refuses it, as it does with SSE-C");
    const object = parseRemoteObject(remote.locate(key), headers);
    // AWS encrypts every object, so the marker decides whether the original was encrypted.
    const isEncrypted = object.marker?.isEncrypted ?? object.isEncrypted;
    const insecure = isEncrypted && findTransportError(remote.client.origin);
    if (insecure) throw insecure;
    const etag = originalEtag(object);
    const parts = await readParts(etag, object, head);
    const tags = object.hasTags ? await read(() => remote.findTags(key, remoteId)) : undefined;
    const { checksum, ...meta } = object.meta;
    const kept = checksum?.type === "COMPOSITE" && parts === undefined ? undefined : checksum;
    const info: api.ObjectInfo = {
      ...listed,
      size: object.size,
      etag,
      modifiedMs: (object.marker ?? object).modifiedMs,
      partCount: parts?.length,
      meta: {
        ...NO_META,
        ...meta,
        ...(tags && { tags }),
        ...(kept && { checksum: kept }),
        ...(isEncrypted && { encryption: TO_ENCRYPT }),
      },
    };
    this.#located.set(info, { remote, remoteId, described: { object, info, parts } });
    return info;
  }

  /** Opens an object that `describe` has returned. The request is sent when the body is read. */
  open(target: api.VersionTarget): Promise<SourceObject> {
    const { remote, remoteId, described } = this.#locate(target);
    if (described === undefined) throw new TypeError("the object was not described");
    const { object, info, parts } = described;
    const isHashed = (parts !== undefined || !info.etag.includes("-")) &&
      (info.meta.encryption === undefined || (!object.hasOpaqueEtag && object.etag === info.etag));
    const evidence: Evidence = isHashed
      ? { kind: "hash", hash: info.etag }
      : { kind: "none", reason: "the server has no hash of it" };
    const body = () => download(remote, info.key, remoteId, object);
    return Promise.resolve({ info, parts, evidence, body, [Symbol.dispose]() {} });
  }

  #entryOf({ info, remote }: SourceBucket, version: RemoteVersion): api.ListedVersionEntry {
    const { key, size, isLatest, modifiedMs, versionId, remoteId } = version;
    const common = { bucket: info.name, key, modifiedMs };
    if (version.isMarker) {
      return {
        kind: "marker",
        isLatest,
        marker: { ...common, versionId: versionId ?? NULL_VERSION },
      };
    }
    const object = { ...common, versionId, size, etag: "", meta: NO_META, partCount: undefined };
    this.#located.set(object, { remote, remoteId });
    return { kind: "object", isLatest, object };
  }

  #locate(target: api.VersionTarget): Located {
    const located = this.#located.get(target);
    if (located === undefined) throw new TypeError("the object was not listed");
    return located;
  }
}

/** Yields an object's bytes. If the connection drops, continues where it stopped. */
async function* download(
  remote: RemoteBucket,
  key: string,
  versionId: string | undefined,
  { etag, size }: RemoteObject,
): api.Body {
  for (let offset = 0, failures = 0; offset < size;) {
    const headers = {
      "accept-encoding": "identity",
      "if-match": `"${etag}"`,
      ...(offset > 0 && { range: `bytes=${offset}-` }),
    };
    const request = {
      method: "GET",
      ...remote.locate(key),
      query: { versionId },
      headers,
    } as const;
    using response = await read(() => unlessStatus([404, 412], remote.client.open(request)));
    if (response === undefined) throw new Error("it changed during the import");
    const start = offset;
    try {
      for await (const chunk of response.body) {
        offset += chunk.length;
        yield chunk;
      }
      return;
    } catch (error) {
      failures = offset > start ? 0 : failures + 1;
      if (failures === REMOTE_READ_ATTEMPTS_MAX) throw asStop(error);
    }
  }
}

/** Retries a request, and stops the whole import if the server keeps failing. */
async function read<T>(request: () => Promise<T>): Promise<T> {
  try {
    return await withRetries(REMOTE_READ_ATTEMPTS_MAX, request);
  } catch (error) {
    throw asStop(error);
  }
}

function asStop(cause: unknown): unknown {
  if (!(cause instanceof RemoteError && cause.isRetryable)) return cause;
  return new ImportStopped(`${cause.message}. Run the command again to resume`, { cause });
}

/** Returns the ETag from before the replication, if the object's parts on the server allow it. */
function originalEtag({ etag, marker, hasOpaqueEtag, isEncrypted }: RemoteObject): string {
  const suffixOf = (text: string) => text.split("-")[1];
  if (marker !== undefined && [undefined, suffixOf(etag)].includes(suffixOf(marker.etag))) {
    return marker.etag;
  }
  // A suffix without parts tells the store and clients that the ETag is not an MD5.
  return hasOpaqueEtag && !isEncrypted ? `${hash("md5", etag)}-0` : etag;
}

/** Returns undefined if the object is not multipart, or if the server does not tell its parts. */
async function readParts(
  etag: string,
  { size, meta: { checksum: whole } }: RemoteObject,
  head: (partNumber: string) => Promise<ResponseHeaders>,
): Promise<api.ObjectPart[] | undefined> {
  const count = Number(etag.split("-")[1] ?? 0);
  if (count < 1 || count > LIMITS.partNumberMax) return undefined;
  const parts: api.ObjectPart[] = [];
  for (let number = 1; number <= count; number++) {
    const headers = await unlessStatus([400, 416, 501], head(String(number)));
    if (Number(headers?.["x-amz-mp-parts-count"]) !== count) return undefined;
    const checksum = whole && headers?.[checksumHeaderName(whole.algorithm)];
    parts.push({
      number,
      size: Number(headers?.["content-length"]),
      ...(checksum && { checksum }),
    });
  }
  if (parts.reduce((sum, part) => sum + part.size, 0) !== size) return undefined;
  // Garage returns the object's checksum for every part, so only proven checksums are kept.
  const checksums = parts.map(({ checksum = "" }) => checksum);
  const areProven = whole !== undefined &&
    compositeChecksum(whole.algorithm, checksums) === whole.value;
  return areProven ? parts : parts.map(({ number, size }) => ({ number, size }));
}
