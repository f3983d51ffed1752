/** The destination that is a bucket on another S3 server. It receives only current versions. */

import { eachLimited } from "../../../base/async/concurrency.ts";
import { S3Error } from "../../../base/errors.ts";
import { systemReason } from "../../../base/start_error.ts";
import { hashStateOf, UNPROVEN } from "../../../store/etag_hash.ts";
import { findObject, requireBucket } from "../../../store/find_object.ts";
import { isKey } from "../../../store/names.ts";
import type { ObjectInfo } from "../../../store/object_store.ts";
import { targetsOf } from "../../../store/rules/replication_targets.ts";
import type { Store } from "../../../store/store.ts";
import { readBackCurrent } from "../../restore/read_back.ts";
import { ARCHIVED, isOffline } from "../../remote/archived.ts";
import { compareContent } from "../../remote/compare_content.ts";
import {
  type BeforeReplace,
  cameFrom,
  copyObject,
  type CopyResult,
  deleteCopy,
  findObstacle,
} from "../../remote/copy_object.ts";
import { findChange } from "../../remote/find_change.ts";
import { findMarker, isReplica, originOf } from "../../remote/marker.ts";
import type { RemoteBucket } from "../../remote/remote_bucket.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import { proveRoom } from "../../remote/round_trip.ts";
import { type Finding, VERIFIED } from "../../../jobs/finding.ts";
import {
  type BucketTarget,
  type CopyOptions,
  type CurrentCopy,
  type Depth,
  type ExtrasPage,
  type ExtrasQuery,
  INSPECT_CONCURRENCY,
  type KeyRange,
  type PingOptions,
} from "../targets/destination.ts";
import { type LocalKey, withoutListed } from "../format/local_keys.ts";
import { RangeListing } from "./range_listing.ts";

/** MinIO stores each object as a directory, and its listings do not descend into one. */
const UNLISTED = "the target has this object but does not list it, so a restore would miss it. " +
  "MinIO hides a/b if it also has a key a: add the target again, which copies a/b to another name";
const GONE_AT_ORIGIN = {
  kind: "unverified",
  reason: "it came from the target, which no longer has it",
} as const;
const MISSING = { kind: "missing", reason: "the target does not have this object" } as const;

export class BucketDestination implements CurrentCopy<RangeListing> {
  readonly kind = "bucket";
  readonly sharesSyncs = false;
  readonly remote: RemoteBucket;
  readonly target: BucketTarget["target"];
  readonly #store: Store<unknown>;
  readonly #bucket: string;
  /** Whether the target has an object or a delete marker, for each key that could hide others. */
  readonly #parents = new Map<string, Promise<boolean>>();

  /** Takes ownership of `remote`. */
  constructor(store: Store<unknown>, { bucket, target }: BucketTarget, remote: RemoteBucket) {
    this.remote = remote;
    this.target = target;
    this.#store = store;
    this.#bucket = bucket;
  }

  get signal(): AbortSignal {
    return this.remote.signal;
  }

  [Symbol.dispose](): void {
    this.remote[Symbol.dispose]();
  }

  async ping({ wasFull, ...options }: PingOptions = {}): Promise<void> {
    if (wasFull) await proveRoom(this.remote.client, this.remote.root);
    await this.remote.ping(options);
  }

  within<T>(timeoutMs: number, operations: Promise<T>): Promise<T> {
    return this.remote.within(timeoutMs, operations);
  }

  /** `before` lets the caller save an existing copy first. */
  async copy(
    key: string,
    { mayDelete, isResend, isUpdate, uploads, pinned }: CopyOptions,
    before?: BeforeReplace,
  ): Promise<CopyResult> {
    const address = { bucket: this.#bucket, key };
    const options = { isResend, isUpdate, uploads, pinned, beforeReplace: before };
    const result = await copyObject(this.#store, address, this.remote, options);
    if (result.outcome !== "gone" || !mayDelete) return result;
    const isSibling = (origin: string) => this.#isSibling(origin);
    const outcome = await deleteCopy(this.#store, address, this.remote, isSibling);
    return outcome === "kept" ? { ...result, outcome } : result;
  }

  async sharingLookups<T>(keys: readonly string[], work: () => Promise<T>): Promise<T> {
    using held = new DisposableStack();
    for (const key of keys) held.use(this.remote.hold(key));
    return await work();
  }

  async list(range: KeyRange): Promise<RangeListing> {
    const listing = new RangeListing(this.remote, range);
    await listing.read();
    return listing;
  }

  /** Costs a HEAD request, because listings show neither metadata nor tags. */
  async inspect(local: LocalKey, depth: Depth, listing?: RangeListing): Promise<Finding> {
    const read = () => readBackCurrent(this.remote, local.key);
    const compare = (at: Depth) => this.compare(local, at, listing);
    return await compareAndRead(local, depth, listing, compare, read);
  }

  /** Reports a failure as the key's difference, unless it concerns the whole bucket or target. */
  async compare({ versions }: LocalKey, depth: Depth, listing?: RangeListing): Promise<Finding> {
    const [current] = versions.values();
    try {
      return current?.kind === "object"
        ? await this.#compare(current.info, depth, listing)
        : VERIFIED;
    } catch (error) {
      const isGone = error instanceof S3Error && error.code === "NoSuchKey";
      if (isGone) return { kind: "unverified", reason: "it was deleted during the comparison" };
      if (error instanceof S3Error && error.code !== "InternalError") throw error;
      if (!(error instanceof RemoteError) || error.isRetryable) await this.ping();
      return { kind: "uncopyable", reason: systemReason(error) };
    }
  }

  /** Looks up each extra key on both sides, so the listing's order does not matter. */
  async findExtras({ prefix, covers, token }: ExtrasQuery): Promise<ExtrasPage> {
    const bucket = this.#bucket;
    const page = await this.remote.listPage(prefix, token);
    const covered = page.objects.map(({ key }) => key).filter(covers);
    const keys = await withoutListed(this.#store, bucket, prefix, covered);
    const found = new Set<string>();
    const foreign = new Set<string>();
    const own = keys.length > 0 && originOf(await requireBucket(this.#store, bucket));
    await eachLimited(keys, INSPECT_CONCURRENCY, async (key) => {
      if (isKey(key) && await findObject(this.#store, { bucket, key, isBackground: true })) return;
      const copy = isKey(key) ? await this.remote.head(key) : undefined;
      if (!isKey(key) || copy !== undefined) found.add(key);
      const origin = copy?.marker?.origin;
      if (origin && origin !== own && !await this.#isSibling(origin)) foreign.add(key);
    });
    return { keys: keys.filter((key) => found.has(key)), foreign, token: page.token };
  }

  async #compare(listed: ObjectInfo, depth: Depth, listing?: RangeListing): Promise<Finding> {
    const { remote } = this;
    const { bucket, key } = listed;
    // The catch-up needs no HEAD request for an unlisted key, because the copy confirms its
    // absence.
    const skipsHead = depth === "record" && listing?.has(key) === false;
    const copy = skipsHead ? undefined : await remote.head(key);
    // `findChange` requires the source to be read after the target, and a batch may be minutes old.
    const info = copy && listing
      ? await this.#store.head({ bucket, key, isBackground: true })
      : listed;
    if (await cameFrom(remote, info)) {
      if (depth === "record") return VERIFIED;
      if (copy === undefined || copy.etag !== findMarker(info)?.etag) return GONE_AT_ORIGIN;
    } else {
      const obstacle = listing && await findObstacle(info, remote);
      if (obstacle !== undefined) throw obstacle;
      if (copy === undefined) return MISSING;
      const origin = originOf(await requireBucket(this.#store, bucket));
      const change = await findChange(this.#store, info, origin, copy, remote);
      if (change !== undefined) {
        return { kind: change.kind === "newer" ? "newer" : "different", reason: change.reason };
      }
    }
    const isListed = listing ? await listing.search(key) : !await this.#isHidden(key);
    if (!isListed) return { kind: "unlisted", reason: UNLISTED };
    if (depth === "record") return VERIFIED;
    if (await isOffline(remote, key, copy)) return { kind: "archived", reason: ARCHIVED };
    return await compareContent(this.#store, info, copy, remote);
  }

  /** Returns whether `origin` is another bucket of this server that has the same target. */
  async #isSibling(origin: string): Promise<boolean> {
    if (origin === originOf(await requireBucket(this.#store, this.#bucket))) return false;
    const other = (await this.#store.listBuckets()).find((each) => originOf(each) === origin);
    return targetsOf(other?.settings).some(({ url }) => url === this.target.url);
  }

  /** Returns whether MinIO omits the key from listings. An escaped name hides nothing. */
  async #isHidden(key: string): Promise<boolean> {
    if (!(await this.remote.features()).isMinio) return false;
    const isEscaped = (it: string): boolean =>
      this.remote.locate(it).key !== this.remote.prefix + it;
    if (isEscaped(key)) return false;
    for (const { index } of key.matchAll(/(?<=[^/])\/(?!$)/g)) {
      const parent = key.slice(0, index);
      const exists = this.#parents.get(parent) ?? this.remote.isOccupied(parent);
      this.#parents.set(parent, exists);
      if (!isEscaped(parent) && await exists) return true;
    }
    return false;
  }
}

/** Inspects a key on an S3 server: compares it, and at the depth "bytes" then reads it back. */
export async function compareAndRead(
  { versions }: LocalKey,
  depth: Depth,
  listing: unknown,
  compare: (depth: Depth) => Promise<Finding>,
  restore: () => Promise<Finding | undefined>,
): Promise<Finding> {
  if (depth !== "bytes") return await compare(depth);
  // Comparing hashes can download the copy, which would exceed the budget of a drill.
  const compared = await compare(listing === undefined ? "record" : "hash");
  if (!["verified", "unverified", "different"].includes(compared.kind)) return compared;
  const restored = await restore();
  if (restored?.kind === "different") return { ...restored, needsBytes: true };
  // Reading does not reveal every difference, such as an original that is damaged.
  if (compared.kind === "different") return compared;
  const [current] = versions.values();
  const info = current?.kind === "object" ? current.info : undefined;
  if (info !== undefined && isReplica(info)) return restored ?? GONE_AT_ORIGIN;
  if (restored?.kind !== "unverified") return restored ?? MISSING;
  // A copy by release 0.3.0 may lack a hash. A new copy has one if the original does.
  return { ...restored, needsBytes: info !== undefined && hashStateOf(info) !== UNPROVEN };
}
