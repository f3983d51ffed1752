/** The destination that is a directory on this machine. It receives all versions of a key. */

import { ReadRateLimiter } from "../../../base/async/read_rate_limiter.ts";
import { sleep, type Timers } from "../../../base/async/timers.ts";
import { isUnreadable } from "../../../base/disk/files.ts";
import { S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import { allVersions, infoOf } from "../../../store/all_versions.ts";
import { explainMissingHash, findContentHash } from "../../../store/etag_hash.ts";
import { findObject } from "../../../store/find_object.ts";
import { INLINE_BODY_BYTES_MAX } from "../../../store/hashed_body.ts";
import { compareUtf8 } from "../../../store/names.ts";
import type { Body, ObjectInfo, OpenObject, Target } from "../../../store/object_store.ts";
import type { Store } from "../../../store/store.ts";
import type { ComparedBatch, CompareQuery, Difference } from "../../remote/compare_bucket.ts";
import type { ContentVerdict } from "../../remote/compare_content.ts";
import type { CopyResult } from "../../remote/copy_object.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import {
  type Confirmation,
  COPY_GONE,
  DAMAGED_COPY,
  type Destination,
  type ExtrasPage,
  type ExtrasQuery,
} from "../destination.ts";
import {
  compareVersion,
  findGap,
  readVersions,
  targetOf,
  toVersions,
  type Versions,
} from "./key_versions.ts";
import type { Mirror } from "./mirror.ts";
import { bodyOf, isIntact, mirrorKey } from "./mirror_key.ts";

const CHANGE_ATTEMPTS_MAX = 4; // attempts to copy a key that changes concurrently
const NO_VERSIONS: Versions = new Map();

export interface MirrorDestinationOptions {
  readonly store: Store<unknown>;
  readonly mirror: Mirror;
  readonly bytesPerSecond: number | undefined;
  readonly timers: Timers;
  readonly signal: AbortSignal | undefined;
}

type Keys = ReadonlyMap<string, Versions>;

export class MirrorDestination implements Destination {
  readonly signal: AbortSignal;
  readonly #source: Store<unknown>;
  readonly #mirror: Mirror;
  readonly #stop = new AbortController();
  readonly #rate: ReadRateLimiter | undefined;

  constructor({ store, mirror, bytesPerSecond, timers, signal }: MirrorDestinationOptions) {
    this.#source = store;
    this.#mirror = mirror;
    this.signal = signal ? AbortSignal.any([signal, this.#stop.signal]) : this.#stop.signal;
    this.#rate = bytesPerSecond === undefined
      ? undefined
      : new ReadRateLimiter(bytesPerSecond, timers, (ms, stop) => sleep(timers, ms, stop));
  }

  get path(): string {
    return this.#mirror.path;
  }

  [Symbol.dispose](): void {
    this.#stop.abort(new RemoteError("Stopped", "the copy was stopped", { isRetryable: true }));
  }

  ping(): Promise<void> {
    return this.#mirror.disk.ping();
  }

  connect(): Promise<void> {
    return this.ping();
  }

  /** Ignores the timeout, because a file operation cannot be aborted. */
  within<T>(_timeoutMs: number, operations: Promise<T>): Promise<T> {
    return operations;
  }

  async copy(target: Target, mayDelete: boolean, isResend = false): Promise<CopyResult> {
    for (let attempt = 1;; attempt++) {
      const bucket = await this.#mirror.syncBucket(target.bucket);
      if (bucket === undefined) throw new S3Error("NoSuchBucket");
      const options = {
        mayDelete,
        isResend,
        source: this.#source,
        isVersioned: bucket.versioning !== undefined,
        read: (object: OpenObject) => this.#read(object),
        admit: (info: ObjectInfo) => this.#admit(info),
      };
      try {
        return await this.#use((mirror) => mirrorKey(target, { ...options, mirror }));
      } catch (error) {
        const isChanged = error instanceof RemoteError && error.code === "SourceChanged";
        if (!isChanged || attempt === CHANGE_ATTEMPTS_MAX) throw error;
      }
    }
  }

  async *compare(bucket: string, query: CompareQuery): AsyncGenerator<ComparedBatch> {
    const { prefix, covers = () => true, isVerifying = false } = query;
    for (let { after } = query;;) {
      const keys = await listKeys(this.#source, bucket, prefix, after);
      const last = [...keys.keys()].at(-1);
      if (last === undefined) break;
      await this.#mirror.syncBucket(bucket);
      const covered = new Map([...keys].filter(([key]) => covers(key)));
      const batch = await this.#use(async (mirror) => {
        const copies = await listKeys(mirror, bucket, prefix, after, { keys: covered, last });
        return await compareKeys(covered, copies, isVerifying ? mirror : undefined);
      });
      yield { ...batch, last };
      after = last;
    }
    if (!isVerifying) await this.#mirror.markComplete(bucket);
  }

  async findExtras(bucket: string, { prefix, covers, token }: ExtrasQuery): Promise<ExtrasPage> {
    await this.#mirror.syncBucket(bucket);
    const copies = await this.#use((mirror) => listKeys(mirror, bucket, prefix, token));
    const keys: string[] = [];
    for (const key of copies.keys().filter(covers)) {
      if (await this.#source.index.find({ bucket, key }) === undefined) keys.push(key);
    }
    return { keys, token: [...copies.keys()].at(-1) };
  }

  async confirm(info: ObjectInfo): Promise<Confirmation> {
    const version = { kind: "object", info } as const;
    await this.#mirror.syncBucket(info.bucket);
    const isPresent = await this.#use(async (mirror) =>
      await hasFiles(mirror, new Map([["", version]])) &&
      compareVersion(version, await mirror.index.find(targetOf(version))) === "same"
    );
    return isPresent ? { kind: "present" } : { kind: "lost", reason: COPY_GONE };
  }

  /** Reads every version, and checks it against the hash that was verified when it was copied. */
  readBack(target: Target): Promise<ContentVerdict | undefined> {
    return this.#use(async (mirror): Promise<ContentVerdict | undefined> => {
      if (await mirror.findBucket(target.bucket) === undefined) return undefined;
      const copies = await readVersions(mirror, target, true);
      if (copies.size === 0) return undefined;
      for (const [id, copy] of copies) {
        if (await isIntact(mirror, copy)) continue;
        const now = (await readVersions(mirror, target, true)).get(id);
        return compareVersion(copy, now) === "missing"
          ? { kind: "unverified", reason: "its copy changed while it was read" }
          : { kind: "different", reason: DAMAGED_COPY };
      }
      const reason = findDoubt(copies);
      return reason === undefined ? { kind: "verified" } : { kind: "unverified", reason };
    });
  }

  /** Passes the stored bytes of the key's current copy to `consume`, which must verify them. */
  readStored({ bucket, key }: Target, consume: (body: Body) => Promise<void>): Promise<void> {
    return this.#use(async (mirror) => {
      if (!await findObject(mirror, { bucket, key })) throw new Error("it does not exist");
      using copy = await mirror.openStored({ bucket, key });
      await consume(bodyOf(copy));
    });
  }

  #use<T>(work: (mirror: Store<unknown>) => Promise<T>): Promise<T> {
    this.signal.throwIfAborted();
    return this.#mirror.disk.use(({ store }) => work(store));
  }

  async #admit({ size, meta }: ObjectInfo): Promise<Disposable | undefined> {
    // The key comes first, so that the mirror never has an object that it cannot decrypt.
    if (meta.encryption !== undefined) await this.#mirror.syncMasterKey();
    if (size <= INLINE_BODY_BYTES_MAX) return undefined;
    return await this.#mirror.streams.acquire(1, this.signal);
  }

  #read(object: OpenObject): Body {
    return bodyOf(object, async (bytes) => {
      await this.#rate?.spend(bytes, this.signal);
      this.signal.throwIfAborted();
    });
  }
}

/** Lists one batch of keys. With `only`, lists the store's versions of another batch's keys. */
async function listKeys(
  store: Store<unknown>,
  bucket: string,
  prefix: string,
  after: string | undefined,
  only?: { readonly keys: Keys; readonly last: string },
): Promise<Keys> {
  const keys = new Map<string, Versions>();
  const query = { prefix, after: after ? { key: after, versionId: undefined } : undefined };
  let count = 0;
  for await (const entries of allVersions(store, bucket, query)) {
    const [key = ""] = entries.slice(0, 1).map((entry) => infoOf(entry).key);
    if (only !== undefined && compareUtf8(key, only.last) > 0) break;
    if (only?.keys.has(key) ?? true) keys.set(key, toVersions(entries));
    count += entries.length;
    // Stopping short of a whole page avoids reading the next one.
    if (only === undefined && count >= LIMITS.listKeysMax - 1) break;
  }
  return keys;
}

/**
 * Compares the records of both sides. If the mirror's store is passed as `verified`, also checks
 * that the files exist and that the mirror has no surplus versions.
 */
async function compareKeys(
  keys: Keys,
  copiedKeys: Keys,
  verified: Store<unknown> | undefined,
): Promise<Omit<ComparedBatch, "last">> {
  const differences: Difference[] = [];
  const unverified: Omit<Difference, "kind">[] = [];
  for (const [key, versions] of keys) {
    const copies = copiedKeys.get(key) ?? NO_VERSIONS;
    const gap = findGap(versions, copies);
    const doubt = findDoubt(versions);
    if (gap !== undefined) {
      differences.push({ key, kind: copies.size === 0 ? "missing" : "different", reason: gap });
    } else if (verified === undefined) continue;
    else if (!await hasFiles(verified, copies)) {
      differences.push({ key, kind: "missing", reason: DAMAGED_COPY });
    } else if (copies.size > versions.size) {
      differences.push({ key, kind: "extra", reason: "only the mirror has some of its versions" });
    } else if (doubt !== undefined) unverified.push({ key, reason: doubt });
  }
  const others = differences.length + unverified.length;
  return {
    differences,
    unverified,
    verified: verified ? keys.size - others : 0,
    compared: keys.size,
  };
}

/** Returns whether every version has a file that is not known to be damaged. */
async function hasFiles(store: Store<unknown>, versions: Versions): Promise<boolean> {
  try {
    for (const version of versions.values()) {
      if (version.kind === "object" && await store.isDamaged(targetOf(version))) return false;
    }
    return true;
  } catch (error) {
    if (error instanceof S3Error || isUnreadable(error)) return false;
    throw error;
  }
}

/** Returns why the content of a version cannot be verified, if there is such a version. */
function findDoubt(versions: Versions): string | undefined {
  for (const { kind, info } of versions.values()) {
    if (kind === "object" && findContentHash(info) === undefined) return explainMissingHash(info);
  }
  return undefined;
}
