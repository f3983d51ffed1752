/** The destination that is a directory on this machine. It receives all versions of a key. */

import type { ReadRateLimiter } from "../../../base/async/read_rate_limiter.ts";
import { S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import { explainMissingHash, findContentHash } from "../../../store/etag_hash.ts";
import { INLINE_BODY_BYTES_MAX } from "../../../store/hashed_body.ts";
import type { BucketInfo, ObjectInfo, OpenObject } from "../../../store/object_store.ts";
import type { Store } from "../../../store/store.ts";
import type { CopyResult } from "../../remote/copy_object.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import { type Finding, VERIFIED } from "../../../jobs/finding.ts";
import type {
  CopyOptions,
  Depth,
  ExtrasPage,
  ExtrasQuery,
  KeyRange,
  MirrorCopy,
  PingOptions,
} from "../targets/destination.ts";
import { type LocalKey, sizeOf, type Versions, withoutListed } from "../format/local_keys.ts";
import type { KeyChange } from "../past/next_key_past.ts";
import { keepPast } from "../past/past_keeper.ts";
import { findGap, withoutBlob } from "./compare_versions.ts";
import type { Mirror } from "./mirror.ts";
import type { MirrorContents } from "./mirror_contents.ts";
import { bodyOf, mirrorKey } from "./mirror_key.ts";
import type { Horizon } from "../past/retention.ts";
import { type CopyReader, openCopyReader } from "../past/copy_reader.ts";
import type { PastStorage } from "../past/past_storage.ts";

const CHANGE_ATTEMPTS_MAX = 4; // attempts to copy a key that changes concurrently
const NO_VERSIONS: Versions = new Map();
const DAMAGED_COPY = { reason: "a file in the mirror is missing or damaged", needsBytes: true };

export interface MirrorDestinationOptions {
  readonly store: Store<unknown>;
  readonly mirror: Mirror;
  readonly bucket: string;
  readonly rate: ReadRateLimiter | undefined;
  readonly signal: AbortSignal | undefined;
}

/** The versions in the mirror, by key. */
type Listing = ReadonlyMap<string, Versions>;

export class MirrorDestination implements MirrorCopy<Listing> {
  readonly kind = "mirror";
  readonly signal: AbortSignal;
  readonly sharesSyncs = true;
  readonly #source: Store<unknown>;
  readonly #bucket: string;
  readonly #mirror: Mirror;
  readonly #stop = new AbortController();
  readonly #rate: ReadRateLimiter | undefined;
  /** The past that all unpaced work shares, which saves a call for each key. */
  #past: { mirror: MirrorContents; createdMs: number; storage: PastStorage } | undefined;

  constructor({ store, mirror, bucket, rate, signal }: MirrorDestinationOptions) {
    this.#source = store;
    this.#bucket = bucket;
    this.#mirror = mirror;
    this.signal = signal ? AbortSignal.any([signal, this.#stop.signal]) : this.#stop.signal;
    this.#rate = rate;
  }

  [Symbol.dispose](): void {
    this.#stop.abort(new RemoteError("Stopped", "the copy was stopped", { isRetryable: true }));
  }

  ping(options?: PingOptions): Promise<void> {
    return options?.mayBeFull ? this.#mirror.disk.identify() : this.#mirror.disk.ping();
  }

  /** Ignores the timeout, because a file operation cannot be aborted. */
  within<T>(_timeoutMs: number, operations: Promise<T>): Promise<T> {
    return operations;
  }

  async copy(key: string, { keeping, ...given }: CopyOptions): Promise<CopyResult> {
    const address = { bucket: this.#bucket, key };
    for (let attempt = 1;; attempt++) {
      const bucket = await this.#syncBucket();
      const options = {
        ...given,
        source: this.#source,
        isVersioned: bucket.versioning !== undefined,
        read: (object: OpenObject) => bodyOf(object, (bytes) => this.#pace(bytes)),
        admit: (info: ObjectInfo) => this.#admit(info),
      };
      try {
        return await this.#use((mirror) => {
          const keep = keeping &&
            (async (change: KeyChange) =>
              await keepPast(await this.#sharePast(mirror, bucket), change, keeping));
          const run = () => mirrorKey(address, { ...options, keep, mirror });
          return this.#mirror.keys.run(`${bucket.name}/${key}`, run);
        });
      } catch (error) {
        const isChanged = error instanceof RemoteError && error.code === "SourceChanged";
        if (!isChanged || attempt === CHANGE_ATTEMPTS_MAX) throw error;
      }
    }
  }

  /** Shares nothing, because a lookup in the mirror's catalog needs no request. */
  sharingLookups<T>(_keys: readonly string[], work: () => Promise<T>): Promise<T> {
    return work();
  }

  async makeRoom(horizon: Horizon, beforeDeleting: () => Promise<void>): Promise<void> {
    await this.#mirror.disk.identify();
    await beforeDeleting();
    const bucket = await this.#source.findBucket(this.#bucket);
    if (bucket !== undefined) await this.#mirror.disk.directory.discardExpired(bucket, horizon);
  }

  async usePast<T>(work: (storage: PastStorage) => Promise<T>): Promise<T> {
    const bucket = await this.#syncBucket();
    const pace = this.#rate && ((bytes: number) => this.#rate?.spend(bytes, this.signal));
    return await this.#mirror.disk.use(async (mirror) =>
      work(await (pace ? mirror.openPast(bucket, pace) : this.#sharePast(mirror, bucket)))
    );
  }

  readPast<T>(atMs: number, work: (source: CopyReader) => Promise<T>): Promise<T> {
    return this.#use(async (mirror) => {
      const found = await mirror.findPastAt(this.#bucket, atMs);
      if (found === undefined) throw new S3Error("NoSuchBucket");
      return await work(await openCopyReader(found.storage, found.isComplete));
    });
  }

  async list(range: KeyRange): Promise<Listing> {
    await this.#mirror.syncBucket(this.#bucket);
    return await this.#use((mirror) => mirror.listVersions(this.#bucket, range));
  }

  async inspect({ key, versions }: LocalKey, depth: Depth, listing?: Listing): Promise<Finding> {
    const copies = listing ? listing.get(key) ?? NO_VERSIONS : await this.#findCopies(key);
    const gap = findGap(versions, copies);
    if (gap !== undefined) {
      return { kind: copies.size === 0 ? "missing" : "different", reason: gap };
    }
    // The catch-up trusts the catalog, but the eviction guard needs the files.
    if (depth === "record" && listing !== undefined) return VERIFIED;
    const all = Array.from(versions.values(), withoutBlob);
    if (!await this.#use((mirror) => mirror.hasFiles(all))) {
      return { kind: "missing", ...DAMAGED_COPY };
    }
    if (depth === "record") return VERIFIED;
    if (depth === "bytes") await this.#rate?.spend(sizeOf({ key, versions }), this.signal);
    const bucket = depth === "bytes" ? await this.#syncBucket() : undefined;
    const read = bucket && await this.#use((mirror) => mirror.readBack(bucket, key));
    if (read?.kind === "different") {
      // A second read excludes a concurrent write, and makes the mirror record the damage.
      const isIntact = await this.#use((mirror) => mirror.areIntact(all));
      return isIntact ? { ...read, kind: "unverified" } : { ...read, ...DAMAGED_COPY };
    }
    if (copies.size > versions.size) {
      return { kind: "extra", reason: "only the mirror has some of its versions" };
    }
    // Reading checks a copy against its own hash, which was computed when it was copied.
    const reason = findDoubt(depth === "bytes" ? copies : versions);
    return reason === undefined ? VERIFIED : { kind: "unverified", reason };
  }

  async findExtras({ prefix, covers, token: after }: ExtrasQuery): Promise<ExtrasPage> {
    const bucket = this.#bucket;
    await this.#mirror.syncBucket(bucket);
    return await this.#use(async (mirror) => {
      // Stopping short of a whole page avoids reading the next one.
      const size = LIMITS.listKeysMax - 1;
      const page = await mirror.listKeys(bucket, { prefix, after }, size);
      const keys: string[] = [];
      for (const key of await withoutListed(this.#source, bucket, prefix, page.filter(covers))) {
        if (!await this.#source.index.find({ bucket, key })) keys.push(key);
      }
      return { keys, token: page[size - 1] };
    });
  }

  complete(): Promise<void> {
    return this.#mirror.markComplete(this.#bucket);
  }

  recordCompleteTime(timeMs: number): Promise<void> {
    return this.#mirror.recordCompleteTime(this.#bucket, timeMs);
  }

  async #findCopies(key: string): Promise<Versions> {
    const bucket = this.#bucket;
    const isVersioned = (await this.#mirror.syncBucket(bucket))?.versioning !== undefined;
    return await this.#use((mirror) => mirror.readVersions({ bucket, key }, isVersioned));
  }

  async #syncBucket(): Promise<BucketInfo> {
    return await this.#mirror.syncBucket(this.#bucket) ??
      Promise.reject(new S3Error("NoSuchBucket"));
  }

  async #sharePast(mirror: MirrorContents, bucket: BucketInfo): Promise<PastStorage> {
    const { createdMs } = bucket;
    if (this.#past?.mirror !== mirror || this.#past.createdMs !== createdMs) {
      this.#past = { mirror, createdMs, storage: await mirror.openPast(bucket) };
    }
    return this.#past.storage;
  }

  #use<T>(work: (mirror: MirrorContents) => Promise<T>): Promise<T> {
    this.signal.throwIfAborted();
    return this.#mirror.disk.use(work);
  }

  async #admit({ size, meta }: ObjectInfo): Promise<Disposable | undefined> {
    // The key comes first, so that the mirror never has an object that it cannot decrypt.
    if (meta.encryption !== undefined) await this.#mirror.syncMasterKey();
    if (size <= INLINE_BODY_BYTES_MAX) return undefined;
    return await this.#mirror.streams.acquire(1, this.signal);
  }

  async #pace(bytes: number): Promise<void> {
    await this.#rate?.spend(bytes, this.signal);
    this.signal.throwIfAborted();
  }
}

/** Returns why the content of a version cannot be verified, if there is such a version. */
function findDoubt(versions: Versions): string | undefined {
  for (const { kind, info } of versions.values()) {
    if (kind === "object" && findContentHash(info) === undefined) return explainMissingHash(info);
  }
  return undefined;
}
