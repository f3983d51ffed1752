/** Presents buckets on a running S3 server as the source of an import. */

import { UNPROVEN } from "../../store/etag_hash.ts";
import { checkKey } from "../../store/names.ts";
import { NULL_VERSION } from "../../store/version_id.ts";
import { ARCHIVED, isOffline } from "../remote/archived.ts";
import { HASH_HEADER } from "../remote/marker.ts";
import { DESCRIBE_HEADERS, type RemoteBucket } from "../remote/remote_bucket.ts";
import { findTransportError, unlessStatus } from "../remote/remote_error.ts";
import { ENCRYPTION_HEADER, parseRemoteObject } from "../remote/remote_object.ts";
import { type ImportSource, type SourceObject, Unsupported } from "../../jobs/import_contract.ts";
import { RemoteAttributes } from "./remote_attributes.ts";
import {
  evidenceOf,
  originalEtag,
  originalParts,
  partCountOf,
  readParts,
} from "./remote_evidence.ts";
import { download, type RemotePlace } from "./remote_read.ts";
import {
  hasVersion,
  listCurrent,
  listsInOrder,
  listVersioned,
  type RemoteVersion,
} from "./remote_versions.ts";
import type { Store } from "../../store/store.ts";
import type * as api from "../../store/object_store.ts";

export type RemoteSettings = Pick<
  api.BucketInfo,
  "versioning" | "policy" | "cors" | "tags" | "settings"
>;

export interface SourceBucket {
  /** The bucket to create. Its name may differ from the name on the server. */
  readonly info: api.BucketInfo;
  readonly remote: RemoteBucket;
  readonly attributes: RemoteAttributes;
}

export const NO_META: api.ObjectMeta = { headers: {}, user: {}, tags: {}, acl: "private" };

/** Describes the bucket `name` that receives the objects of `remote`. */
export function sourceBucket(
  name: string,
  remote: RemoteBucket,
  found: RemoteSettings,
  hasAcls: boolean,
): SourceBucket {
  const attributes = new RemoteAttributes({ hasLock: found.settings?.lock !== undefined, hasAcls });
  return { remote, attributes, info: newBucket(name, found) };
}

/** Describes a private bucket that has only the given settings. */
export function newBucket(name: string, found?: Partial<RemoteSettings>): api.BucketInfo {
  const fresh = { name, createdMs: Date.now(), owner: undefined, region: undefined };
  const unset = { versioning: undefined, policy: undefined, cors: undefined, tags: undefined };
  return { ...fresh, ...unset, acl: "private", ...found };
}

export class RemoteSource implements ImportSource {
  readonly #buckets: ReadonlyMap<string, SourceBucket>;
  readonly #store: Store<unknown>;
  /** Whether each versioned bucket is listed in key order. */
  readonly #isOrdered = new Map<string, boolean>();
  /** The functions that describe the listed objects. Each sends its requests only once. */
  readonly #openers = new WeakMap<api.VersionAddress, () => Promise<SourceObject>>();

  /** `store` is the destination, which keeps the attributes that may not be read. */
  constructor(buckets: readonly SourceBucket[], store: Store<unknown>) {
    this.#buckets = new Map(buckets.map((bucket) => [bucket.info.name, bucket]));
    this.#store = store;
  }

  listBuckets(): Promise<readonly api.BucketInfo[]> {
    return Promise.resolve(Array.from(this.#buckets.values(), ({ info }) => info));
  }

  /** The listed objects lack their metadata. */
  async *listKeys(bucket: string): AsyncGenerator<readonly api.ListedVersionEntry[]> {
    const { info, remote } = required(this.#buckets.get(bucket));
    let keys = listCurrent(remote);
    if (info.versioning !== undefined) {
      const isOrdered = this.#isOrdered.get(bucket) ?? await listsInOrder(remote);
      this.#isOrdered.set(bucket, isOrdered);
      keys = listVersioned(remote, isOrdered);
    }
    for await (const versions of keys) {
      yield versions.map((version) => this.#entryOf(bucket, version));
    }
  }

  async has({ bucket, key, versionId = NULL_VERSION }: api.VersionAddress): Promise<boolean> {
    const { info, remote } = required(this.#buckets.get(bucket));
    if (info.versioning !== undefined) return await hasVersion(remote, key, versionId);
    return versionId === NULL_VERSION && await remote.head(key) !== undefined;
  }

  async describe(listed: api.ObjectInfo): Promise<api.ObjectInfo> {
    return (await this.open(listed)).info;
  }

  open(listed: api.VersionAddress): Promise<SourceObject> {
    return required(this.#openers.get(listed))();
  }

  #entryOf(bucket: string, version: RemoteVersion): api.ListedVersionEntry {
    const { key, size, isLatest, modifiedMs, versionId, remoteId } = version;
    const common = { bucket, key, modifiedMs };
    if (version.isMarker) {
      return {
        kind: "marker",
        isLatest,
        marker: { ...common, versionId: versionId ?? NULL_VERSION },
      };
    }
    const object = { ...common, versionId, size, etag: "", meta: NO_META, partCount: undefined };
    const { remote, attributes } = required(this.#buckets.get(bucket));
    const findCopy = async (): Promise<api.ObjectMeta | undefined> => {
      const copy = await this.#store.index.find(object);
      return copy?.kind === "object" ? copy.info.meta : undefined;
    };
    const place = { remote, key, versionId: remoteId };
    let opening: Promise<SourceObject> | undefined;
    this.#openers.set(
      object,
      () => opening ??= describeRemote(place, object, attributes, findCopy),
    );
    return { kind: "object", isLatest, object };
  }
}

/** Completes a listed object, and prepares its download. Throws Unsupported and RemoteError. */
export async function describeRemote(
  place: RemotePlace,
  listed: api.ObjectInfo,
  attributes: RemoteAttributes,
  findCopy = (): Promise<api.ObjectMeta | undefined> => Promise.resolve(undefined),
): Promise<SourceObject> {
  const { remote, key, versionId } = place;
  checkKey(key);
  const head = async (partNumber?: string) => {
    const query = { versionId, partNumber };
    const request = { method: "HEAD", query, headers: DESCRIBE_HEADERS } as const;
    return (await remote.call(key, request)).headers;
  };
  const headers = await unlessStatus([400], head());
  if (headers === undefined) {
    throw new Unsupported("the server refuses it, as it does with SSE-C");
  }
  const object = parseRemoteObject(remote.locate(key), headers);
  if (await isOffline(remote, key, object, versionId)) throw new Unsupported(ARCHIVED);
  // AWS encrypts every object, so the marker decides whether the original was encrypted.
  const isEncrypted = object.marker?.isEncrypted ?? object.isEncrypted;
  const insecure = isEncrypted && findTransportError(remote.client.origin);
  if (insecure) throw new Unsupported(insecure.message);
  const described = { object, headers, parts: await readParts(object, head) };
  const etag = originalEtag(object);
  const parts = originalParts(described);
  const { checksum, lock: _lock, ...meta } = object.meta;
  const hasSameParts = parts !== undefined && parts.length === partCountOf(checksum?.value ?? "");
  const kept = checksum?.type === "COMPOSITE" && !hasSameParts ? undefined : checksum;
  // Clients take the ETag of an SSE-S3 object for its MD5, so an SSE-KMS object stays SSE-KMS.
  const kind = headers[ENCRYPTION_HEADER]?.startsWith("aws:kms") ? "aws:kms" : "AES256";
  const info: api.ObjectInfo = {
    ...listed,
    size: object.size,
    etag,
    modifiedMs: (object.marker ?? object).modifiedMs,
    partCount: parts?.length,
    meta: {
      ...NO_META,
      ...meta,
      ...await attributes.read(place, described, findCopy),
      ...(kept && { checksum: kept }),
      // Without `bytes`, the store encrypts the plaintext with its own master key.
      ...(isEncrypted && { encryption: { kind, keyId: "", wrappedKey: "" } }),
      ...(headers[HASH_HEADER] === UNPROVEN && { contentHash: UNPROVEN }),
    },
  };
  const evidence = evidenceOf(place, described);
  const body = () => download(place, object);
  const { hasChangedMetadata, savedMtimeMs: mtimeMs } = object;
  const file = mtimeMs === undefined ? undefined : { mtimeMs, mode: undefined };
  return { info, parts, evidence, hasChangedMetadata, file, body, [Symbol.dispose]() {} };
}

function required<T>(found: T | undefined): T {
  if (found === undefined) throw new TypeError("the item is not from this source");
  return found;
}
