/** The destination that is a bucket on another S3 server. It receives only current versions. */

import { eachLimited } from "../../base/async/concurrency.ts";
import { findObject } from "../../store/find_object.ts";
import { isKey } from "../../store/names.ts";
import type { ObjectInfo, ObjectStore, Target } from "../../store/object_store.ts";
import { targetsOf } from "../../store/rules/replication_targets.ts";
import { readBack } from "../import/read_back.ts";
import {
  compareBucket,
  type ComparedBatch,
  type CompareQuery,
  REMOTE_COMPARE_CONCURRENCY,
} from "../remote/compare_bucket.ts";
import type { ContentVerdict } from "../remote/compare_content.ts";
import {
  cameFrom,
  copyObject,
  type CopyResult,
  deleteCopy,
  findOrigin,
} from "../remote/copy_object.ts";
import { findChange } from "../remote/find_change.ts";
import { originOf } from "../remote/marker.ts";
import type { RemoteBucket } from "../remote/remote_bucket.ts";
import type { SourceStore } from "../remote/source_bytes.ts";
import {
  type Confirmation,
  COPY_GONE,
  type Destination,
  type ExtrasPage,
  type ExtrasQuery,
} from "./destination.ts";

type LocalStore = SourceStore & Pick<ObjectStore, "listBuckets">;

export class BucketDestination implements Destination {
  readonly remote: RemoteBucket;
  readonly #store: LocalStore;
  readonly #targetId: string;
  /** Whether the target has an object at a key, for the keys that could hide others. */
  readonly #parents = new Map<string, Promise<boolean>>();

  /** Takes ownership of `remote`. */
  constructor(store: LocalStore, targetId: string, remote: RemoteBucket) {
    this.#store = store;
    this.#targetId = targetId;
    this.remote = remote;
  }

  get signal(): AbortSignal {
    return this.remote.signal;
  }

  [Symbol.dispose](): void {
    this.remote[Symbol.dispose]();
  }

  async ping(): Promise<void> {
    await this.remote.ping();
  }

  async connect(): Promise<void> {
    await this.remote.features();
  }

  within<T>(timeoutMs: number, operations: Promise<T>): Promise<T> {
    return this.remote.within(timeoutMs, operations);
  }

  async copy(target: Target, mayDelete: boolean, isResend = false): Promise<CopyResult> {
    const result = await copyObject(this.#store, target, this.remote, isResend);
    if (result.outcome === "gone" && mayDelete) {
      const isSibling = (origin: string) => this.#isSibling(target.bucket, origin);
      await deleteCopy(this.#store, target, this.remote, isSibling);
    }
    return result;
  }

  compare(bucket: string, query: CompareQuery): AsyncIterable<ComparedBatch> {
    return compareBucket(this.#store, bucket, this.remote, query);
  }

  /** Looks up each listed key on both sides, so the listing's order does not matter. */
  async findExtras(bucket: string, { prefix, covers, token }: ExtrasQuery): Promise<ExtrasPage> {
    const page = await this.remote.listPage(prefix, { "continuation-token": token });
    const keys = page.objects.map(({ key }) => key).filter(covers);
    const found = new Set<string>();
    await eachLimited(keys, REMOTE_COMPARE_CONCURRENCY, async (key) => {
      if (isKey(key) && await findObject(this.#store, { bucket, key, isBackground: true })) return;
      if (!isKey(key) || await this.remote.head(key) !== undefined) found.add(key);
    });
    return { keys: keys.filter((key) => found.has(key)), token: page.token };
  }

  async confirm(info: ObjectInfo): Promise<Confirmation> {
    const { remote } = this;
    if (await cameFrom(remote, info)) return { kind: "present" };
    const copy = await remote.head(info.key);
    if (copy === undefined) return { kind: "lost", reason: COPY_GONE };
    const change = await findChange(info, await findOrigin(this.#store, info.bucket), copy, remote);
    if (change !== undefined) return { kind: "lost", reason: change.reason };
    return { kind: await this.#isHidden(info.key) ? "unlisted" : "present" };
  }

  readBack({ key }: Target): Promise<ContentVerdict | undefined> {
    return readBack(this.remote, key);
  }

  /** Returns whether `origin` is another bucket of this server that has the same target. */
  async #isSibling(bucket: string, origin: string): Promise<boolean> {
    if (origin === await findOrigin(this.#store, bucket)) return false;
    const other = (await this.#store.listBuckets()).find((each) => originOf(each) === origin);
    return targetsOf(other?.settings).some(({ id }) => id === this.#targetId);
  }

  /** Returns whether MinIO omits the key from listings. */
  async #isHidden(key: string): Promise<boolean> {
    if (!(await this.remote.features()).isMinio) return false;
    for (const { index } of key.matchAll(/(?<=[^/])\/(?!$)/g)) {
      const parent = key.slice(0, index);
      const exists = this.#parents.get(parent) ?? this.remote.head(parent).then(Boolean);
      this.#parents.set(parent, exists);
      if (await exists) return true;
    }
    return false;
  }
}
