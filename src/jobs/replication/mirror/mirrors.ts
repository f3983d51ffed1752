/** Holds the mirrors of a standalone server, and checks each of them periodically. */

import { type Background, storeBackground } from "../../../base/async/background.ts";
import { TimeSlice } from "../../../base/async/concurrency.ts";
import { diskFiles } from "../../../base/disk/files.ts";
import { S3Error } from "../../../base/errors.ts";
import { SYSTEM_BUCKET } from "../../../store/names.ts";
import type { BucketInfo } from "../../../store/object_store.ts";
import {
  isDirectory,
  type ReplicationTarget,
  targetsOf,
} from "../../../store/rules/replication_targets.ts";
import { reasonOf } from "../key_copier.ts";
import { listServerTargets } from "../server/server_target.ts";
import { Mirror, type MirrorOptions } from "./mirror.ts";
import { MirrorDestination } from "./mirror_destination.ts";
import { hasGrant, MIRROR_REQUEST } from "./mirror_identity.ts";

export const NO_MIRRORS = "a cluster cannot be mirrored to a directory: use an S3 server as its " +
  "target, or zs3 backup";

/** The interval of the checks, which bounds the lag of settings and users. */
const MIRROR_CHECK_MS = 500;

export interface MirrorsOptions
  extends Pick<MirrorOptions, "store" | "dataDir" | "folders" | "openStore" | "timers" | "log"> {
  /** The paths that the server's configuration names. */
  readonly configured: readonly string[];
  /** Called when a mirror lacks a whole bucket. */
  readonly onEmpty: (bucket: string, path: string) => Promise<void>;
  /** Called when a bucket was created or deleted, so that the mirrors follow without delay. */
  readonly onBuckets: () => void;
}

export class Mirrors implements AsyncDisposable {
  readonly #options: MirrorsOptions;
  readonly #background: Background;
  readonly #mirrors = new Map<string, Mirror>();
  /** The buckets of each mirror that is in use, by path. */
  #wanted = new Map<string, string[]>();
  /** The last check's outages by path and bucket. SYSTEM_BUCKET stands for the whole mirror. */
  #outages = new Map<string, ReadonlyMap<string, string | undefined>>();
  #bucketCount: number | undefined;
  #wake: (() => void) | undefined;

  constructor(options: MirrorsOptions) {
    this.#options = options;
    this.#background = storeBackground(options.timers, options.log);
  }

  openDestination(target: ReplicationTarget, signal?: AbortSignal): MirrorDestination {
    const { bytesPerSecond, url } = target;
    const mirror = this.#get(url);
    return new MirrorDestination({ ...this.#options, mirror, bytesPerSecond, signal });
  }

  /**
   * Prepares a directory for `zs3 replication add`, which has left its request there. Throws
   * AccessDenied without that request, and RemoteError if the directory cannot be used.
   */
  async accept(path: string): Promise<void> {
    if (!isRequested(path)) {
      const message = "A directory can be added only in the setting replicate, or by running " +
        "zs3 replication add on the server's machine, as the server's user.";
      throw new S3Error("AccessDenied", { message });
    }
    const { disk } = this.#get(path);
    // A mirror that has targets is never replaced, because its disk may only be unmounted.
    if (this.#wanted.has(path) && hasGrant(this.#options.dataDir, path)) return await disk.ping();
    await disk.ping().catch(() => disk.create());
    await disk.ping();
  }

  /**
   * Adopts the targets of `buckets`, and deletes the other buckets from the mirrors. Call it before
   * the queues of deleted buckets are discarded.
   */
  async update(buckets: readonly BucketInfo[]): Promise<void> {
    const servers = (await listServerTargets(this.#options.store)).filter(isDirectory);
    const wanted = new Map(servers.map(({ url }): [string, string[]] => [url, []]));
    for (const { name, settings } of buckets) {
      for (const { url } of targetsOf(settings).filter(isDirectory)) {
        wanted.set(url, wanted.get(url) ?? []).get(url)?.push(name);
      }
    }
    const paths = new Set([...this.#wanted.keys(), ...wanted.keys()]);
    this.#wanted = wanted;
    if (paths.size === 0) return;
    this.#wake ??= this.#background.every("replication", MIRROR_CHECK_MS, () => this.#checkAll());
    this.#wake();
    const existing = new Set(buckets.map(({ name }) => name));
    for (const path of paths) {
      // The next check reports a mirror that is down.
      if (this.#outages.get(path)?.get(SYSTEM_BUCKET) !== undefined) continue;
      await findOutage(this.#get(path).removeDeleted(existing));
    }
  }

  /** Returns the result of the last check of a bucket or a whole mirror, if there was one. */
  find(path: string, bucket = SYSTEM_BUCKET): { readonly outage: string | undefined } | undefined {
    const outages = this.#outages.get(path);
    const outage = outages?.get(SYSTEM_BUCKET) ?? outages?.get(bucket);
    return outage !== undefined || outages?.has(bucket) ? { outage } : undefined;
  }

  /** The paths of the mirrors that are in use. */
  get paths(): string[] {
    return [...this.#wanted.keys()];
  }

  /** Returns whether the mirror has the present users, and the settings of its `buckets`. */
  isSaved(path: string, buckets: readonly BucketInfo[]): Promise<boolean> {
    return this.#get(path).isSaved(buckets);
  }

  /** Reads a mirror's users and settings back, and returns why they are not the present ones. */
  verify(path: string): Promise<string | undefined> {
    const mirror = this.#get(path);
    return mirror.disk.ping().then(() => mirror.verifyServer(this.#wanted.get(path) ?? []))
      .catch(reasonOf);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#background[Symbol.asyncDispose]();
    for (const { disk } of this.#mirrors.values()) await disk[Symbol.asyncDispose]();
  }

  #get(path: string): Mirror {
    const { configured, onEmpty } = this.#options;
    const mirror = this.#mirrors.get(path) ?? new Mirror({
      ...this.#options,
      path,
      isConfigured: configured.includes(path),
      onEmpty: (bucket) => onEmpty(bucket, path),
    });
    this.#mirrors.set(path, mirror);
    return mirror;
  }

  async #checkAll(): Promise<void> {
    const { store, onBuckets } = this.#options;
    const count = store.knownBucketCount();
    if (count !== (this.#bucketCount ?? count) && this.#wanted.size > 0) onBuckets();
    this.#bucketCount = count;
    const outages = new Map<string, ReadonlyMap<string, string | undefined>>();
    for (const [path, buckets] of this.#wanted) {
      outages.set(path, await checkMirror(this.#get(path), buckets));
    }
    this.#outages = outages;
  }
}

async function checkMirror(
  mirror: Mirror,
  buckets: readonly string[],
): Promise<Map<string, string | undefined>> {
  const outage = await findOutage(mirror.disk.ping().then(() => mirror.syncServer()));
  const outages = new Map([[SYSTEM_BUCKET, outage]]);
  const turn = new TimeSlice();
  for (const bucket of outage === undefined ? buckets : []) {
    if (turn.isOver) await turn.rest();
    mirror.checkDirectory(bucket);
    outages.set(bucket, await findOutage(mirror.syncBucket(bucket)));
  }
  return outages;
}

function findOutage(work: Promise<unknown>): Promise<string | undefined> {
  return work.then(() => undefined, reasonOf);
}

/** Treats every failure alike, so that a caller learns nothing about the server's files. */
function isRequested(path: string): boolean {
  try {
    return diskFiles.stat(`${path}/${MIRROR_REQUEST}`)?.kind === "file";
  } catch {
    return false;
  }
}
