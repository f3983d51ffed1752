/** The JSON of the endpoints that create, clear and remove caches, and create artifact buckets. */

export const CACHE_ACCESSES = ["write", "read"] as const;
export type CacheAccess = typeof CACHE_ACCESSES[number];

/** The body of `POST /_zs3/caches/create`. An existing cache keeps whatever is omitted. */
export interface CacheRequest {
  readonly name: string;
  /** The size, such as "50G". A new cache requires it. */
  readonly size?: string | undefined;
  /** The time after its last use at which an entry expires, such as "14d", or "off". */
  readonly unused?: string | undefined;
  /** The origin to use in the response, instead of the one that the server chooses. */
  readonly origin?: string | undefined;
  /** Whether both secret keys are replaced. */
  readonly rotates?: boolean | undefined;
  /** Whether a bucket that already has objects may become a cache, which will evict them. */
  readonly converts?: boolean | undefined;
  /** Whether the request fails if any bucket has this name. */
  readonly mustBeNew?: boolean | undefined;
}

export interface CacheLimits {
  readonly bytes: number | undefined;
  /** The expiry, or 0 for none. */
  readonly unusedMs: number | undefined;
}

/** The parts of the endpoints that depend on the server's configuration and disks. */
export interface CacheView {
  /** Accepts the same spellings as the command line. Throws InvalidArgument. */
  parseLimits(request: Pick<CacheRequest, "size" | "unused">): CacheLimits;
  /** Returns the setting that applies the cache at every start, if there is one. */
  findDeclaration(name: string): { setting: string; hasSecrets: boolean } | undefined;
  findSizeWarning(name: string, bytes: number): string | undefined;
  /** Returns the size that a bucket's quota has counted, or undefined if it has not. */
  findUsedBytes(name: string): number | undefined;
  /** Returns the folder that the configuration serves as this bucket, if there is one. */
  findFolder(name: string): { readonly isReadOnly: boolean } | undefined;
}

/** The tokens, each in the form `ACCESS_KEY:SECRET_KEY`. */
export interface CacheTokens {
  readonly writeToken: string;
  readonly readToken: string;
}

export interface Cache extends CacheTokens {
  readonly name: string;
  readonly bytes: number;
  readonly unusedMs?: number | undefined;
  /** Present if the bucket drops objects that are not replicated yet. */
  readonly dropsUnsent?: true;
  /** The change to the bucket. "converted" means that an ordinary bucket became a cache. */
  readonly outcome: "created" | "converted" | "updated" | "unchanged";
  readonly warnings: readonly string[];
}

/** The response of `POST /_zs3/caches/create`. */
export interface CreatedCache extends Cache {
  readonly url: string;
  readonly settings: readonly ToolSettings[];
}

export interface ToolSettings {
  readonly tool: string;
  /** The file or shell into which `text` is pasted. */
  readonly place: string;
  readonly text: string;
}

/** The response of `POST /_zs3/caches/clear`, which covers one batch of entries. */
export interface ClearedBatch {
  /** The number of deleted versions. */
  readonly objects: number;
  readonly bytes: number;
  /** The number of versions that Object Lock protects. */
  readonly locked: number;
  /** The value of `after` for the next request, or undefined after the last batch. */
  readonly next?: string | undefined;
}

/** The response of `POST /_zs3/caches/remove`. The last batch also deletes the bucket. */
export interface RemovedBatch extends ClearedBatch {
  /** The access keys that this request deleted. */
  readonly accessKeys: readonly string[];
  readonly isBucketDeleted: boolean;
  readonly warnings: readonly string[];
}

export const ARTIFACT_DAYS_MAX = 36_500;

/** The body of `POST /_zs3/artifacts/create`. */
export interface ArtifactsRequest extends Omit<CacheRequest, "size" | "unused"> {
  /** The number of days after its upload at which an object expires. */
  readonly days: number;
  /** The folder that expires, such as "builds/", or "/" for the whole bucket. */
  readonly prefix?: string | undefined;
  /** The size at which the bucket refuses uploads, such as "50G", or "off". */
  readonly size?: string | undefined;
}

/** The expiry and the limit of an artifact bucket. */
export interface ArtifactTerms {
  readonly name: string;
  /** The days until expiry, or null if the bucket's rule was disabled or replaced by hand. */
  readonly days: number | null;
  /** The prefix of the keys that expire, which is empty for the whole bucket. */
  readonly prefix: string;
  /** Whether conditions on tags or sizes were added to the rule by hand. */
  readonly hasConditions: boolean;
  /** Whether there is a prefix, and no rule expires any key outside it. */
  readonly keepsOthers: boolean;
  readonly sizeBytes: number | null;
}

/** An element of the response of `POST /_zs3/artifacts/list`. */
export interface ListedArtifacts extends ArtifactTerms {
  /** The size of all versions and incomplete uploads, which is what `sizeBytes` limits. */
  readonly usedBytes: number;
}

/** The response of `POST /_zs3/artifacts/create`. */
export interface ArtifactBucket extends ArtifactTerms, Pick<Cache, "outcome" | "warnings"> {
  readonly endpoint: string;
  readonly region: string;
  readonly write: BucketCredentials;
  readonly read: BucketCredentials;
}

export interface BucketCredentials {
  readonly accessKey: string;
  readonly secretKey: string;
}
