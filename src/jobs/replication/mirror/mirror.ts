/**
 * A mirror is a standalone data directory that is kept current. This file copies everything except
 * objects: buckets with their settings, users, and the generated master key. It remembers what it
 * has written, so that a check without changes does not open the mirror.
 */

import { isDeepStrictEqual } from "node:util";
import { KeyedQueue } from "../../../base/async/keyed_queue.ts";
import { Semaphore } from "../../../base/async/semaphore.ts";
import { diskFiles } from "../../../base/disk/files.ts";
import { S3Error } from "../../../base/errors.ts";
import { addToKeyFile, keyFilePath, readKeyFile } from "../../../store/encryption/key_file.ts";
import { findObject } from "../../../store/find_object.ts";
import type { QueuedEvent } from "../../../store/model.ts";
import { IDENTITIES_KEY, SYSTEM_BUCKET } from "../../../store/names.ts";
import type { BucketInfo } from "../../../store/object_store.ts";
import { parseEntry, queueOf } from "../../../store/rules/replication_queue.ts";
import { isDirectory, ruleTargets, targetsOf } from "../../../store/rules/replication_targets.ts";
import type { Store } from "../../../store/store.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import { REPLICATION_BATCH_MAX } from "../queue_drain.ts";
import { listServerTargets, SERVER_TARGETS_KEY, targetIdOf } from "../server/server_target.ts";
import { changeSystemRecord } from "../server/system_record.ts";
import { setIncomplete } from "./incomplete_buckets.ts";
import { bodyOf, mirrorKey, removeKey } from "./mirror_key.ts";
import { MirrorStore, type MirrorStoreOptions, type OpenMirror } from "./mirror_store.ts";

/** The large objects that are copied concurrently. More would only make the disks seek. */
const MIRROR_STREAMS = 8;

export interface MirrorOptions extends MirrorStoreOptions {
  readonly store: Store<unknown>;
  /** Called before a bucket is created in the mirror, which then has none of its objects. */
  readonly onEmpty: (bucket: string) => Promise<void>;
}

/** The contents of the mirror, as of one `MirrorStore.generation`. */
interface Written {
  readonly generation: unknown;
  readonly buckets: Map<string, BucketInfo>;
  /** The state of the source that was last copied, by the name of a bucket or file. */
  readonly states: Map<string, unknown>;
}

export class Mirror {
  readonly path: string;
  readonly disk: MirrorStore;
  readonly streams = new Semaphore(MIRROR_STREAMS);
  readonly #options: MirrorOptions;
  /** Serializes the changes to each bucket and file. */
  readonly #changes = new KeyedQueue();
  #written: Written | undefined;

  constructor(options: MirrorOptions) {
    this.#options = options;
    this.path = options.path;
    this.disk = new MirrorStore(options);
  }

  /** Copies the master key, the users and the server-wide targets, if they have changed. */
  async syncServer(): Promise<void> {
    const { store: source } = this.#options;
    await this.syncMasterKey();
    if (await this.syncBucket(SYSTEM_BUCKET) === undefined) return;
    const users = { bucket: SYSTEM_BUCKET, key: IDENTITIES_KEY };
    await this.#sync(`/${IDENTITIES_KEY}`, (await findObject(source, users))?.etag, async () => {
      const options = { source, isVersioned: false, mayDelete: false, read: bodyOf };
      await this.disk.use(({ store }) => mirrorKey(users, { ...options, mirror: store }));
    });
    const servers = (await listServerTargets(source)).filter((server) => !isDirectory(server));
    await this.#sync(`/${SERVER_TARGETS_KEY}`, servers, async () => {
      await this.disk.use(async ({ store }) => {
        if (isDeepStrictEqual(servers, await listServerTargets(store))) return;
        await changeSystemRecord(store, SERVER_TARGETS_KEY, () => servers);
      });
    });
  }

  /** Copies the generated master key. Like a backup, a mirror never has the configured keys. */
  async syncMasterKey(): Promise<void> {
    const { dataDir } = this.#options;
    await this.#sync("/keys", diskFiles.stat(keyFilePath(dataDir)), async () => {
      const keys = readKeyFile(dataDir, diskFiles);
      await this.disk.use(({ files }) => addToKeyFile(this.path, keys, files));
    });
  }

  /** Creates or updates the bucket in the mirror. Returns the source's bucket, if it exists. */
  async syncBucket(name: string): Promise<BucketInfo | undefined> {
    const bucket = await this.#options.store.findBucket(name);
    if (bucket === undefined || bucket.isMissing) return undefined;
    await this.#sync(name, bucket, async ({ buckets }) => {
      await this.disk.use((mirror) => this.#writeBucket(mirror, bucket));
      buckets.set(name, bucket);
    });
    return bucket;
  }

  /** Records that a comparison has reached the end of the bucket, and has copied what it found. */
  async markComplete(name: string): Promise<void> {
    await this.syncBucket(name);
    await this.disk.use(({ files }) => setIncomplete(files, this.path, name, false));
  }

  /** Makes the next `syncBucket` create the bucket again if its directory was removed by hand. */
  checkDirectory(name: string): void {
    if (diskFiles.stat(`${this.path}/${name}`) === undefined) this.#written?.states.delete(name);
  }

  /**
   * Deletes the buckets that the source has deleted. A bucket that still has objects after its
   * queued deletions is retained, because it may hold their only copies.
   */
  async removeDeleted(existing: ReadonlySet<string>): Promise<void> {
    const { buckets, states } = await this.#load();
    for (const name of [...buckets.keys()].filter((each) => !existing.has(each))) {
      await this.#changes.run(name, async () => {
        if (await this.#options.store.findBucket(name) !== undefined) return;
        await this.disk.use(async ({ store, files }) => {
          if (!await this.#removeBucket(store, name, Infinity)) return;
          await setIncomplete(files, this.path, name, false);
        });
        buckets.delete(name);
        states.delete(name);
      });
    }
  }

  /** Runs `write`, unless it has already succeeded for an equal `state`. */
  async #sync(
    name: string,
    state: unknown,
    write: (written: Written) => Promise<void>,
  ): Promise<void> {
    const written = await this.#load();
    const isDone = (): boolean => isDeepStrictEqual(written.states.get(name), state);
    if (isDone()) return;
    await this.#changes.run(name, async () => {
      if (isDone()) return;
      await write(written);
      written.states.set(name, state);
    });
  }

  async #load(): Promise<Written> {
    const { disk } = this;
    const findKnown = (): Written | undefined =>
      this.#written?.generation === disk.generation ? this.#written : undefined;
    return findKnown() ??
      await this.#changes.run(
        "",
        async () =>
          this.#written = findKnown() ?? await disk.use(async ({ store }) => ({
            generation: disk.generation ?? Symbol(),
            buckets: new Map((await store.listBuckets()).map((bucket) => [bucket.name, bucket])),
            states: new Map(),
          })),
      );
  }

  async #writeBucket({ store: mirror, files }: OpenMirror, bucket: BucketInfo): Promise<void> {
    const { name, createdMs } = bucket;
    let old = await mirror.findBucket(name);
    if (old !== undefined && old.createdMs !== createdMs && name !== SYSTEM_BUCKET) {
      // The earlier objects must not appear under the new bucket's owner and policy.
      if (!await this.#removeBucket(mirror, name, createdMs)) throw this.#earlierBucket(name);
      old = undefined;
    }
    if (old === undefined || old.isMissing) {
      await this.#options.onEmpty(name);
      if (name !== SYSTEM_BUCKET) await setIncomplete(files, this.path, name, true);
    }
    const wanted = forMirror(bucket);
    if (!isDeepStrictEqual(old, wanted)) {
      await mirror.index.changeBucket(name, () => ({ ...wanted, isMissing: false }));
    }
  }

  /** Applies the deletions that were queued until `untilMs`. Returns whether the bucket is gone. */
  async #removeBucket(mirror: Store<unknown>, bucket: string, untilMs: number): Promise<boolean> {
    const { index } = this.#options.store;
    const queue = queueOf(bucket, targetIdOf(this.path));
    const found = await mirror.findBucket(bucket);
    if (found === undefined) return true;
    let last: QueuedEvent | undefined;
    while (!found.isMissing) {
      const events = await index.listEvents(queue, REPLICATION_BATCH_MAX, last);
      last = events.at(-1);
      if (last === undefined) break;
      const deletions = events.filter((event) => {
        const { kind, timeMs } = parseEntry(event);
        return kind === "delete" && timeMs <= untilMs;
      });
      const keys = [...new Set(deletions.map(({ key }) => key))];
      await Promise.all(keys.map((key) => removeKey(mirror, { bucket, key })));
    }
    return await mirror.deleteBucket(bucket).then(() => true, (error) => {
      if (error instanceof S3Error && error.code === "BucketNotEmpty") return false;
      throw error;
    });
  }

  #earlierBucket(name: string): RemoteError {
    const message = `the mirror has objects of an earlier bucket named ${name}: move ` +
      `${this.path}/${name} and ${this.path}/.versions/${name} elsewhere`;
    return new RemoteError("EarlierBucket", message, { isRetryable: true });
  }
}

/**
 * Returns the bucket as a server on the mirror needs it. That server has no mirrors. Its other
 * targets are marked as overflowed, so that the mirror queues nothing and a comparison follows.
 */
function forMirror(bucket: BucketInfo): BucketInfo {
  const { settings: { replication: _, ...others } = {}, ...rest } = bucket;
  const targets = ruleTargets(targetsOf(bucket.settings))
    .map((target) => ({ ...target, isOverflowed: true }));
  const settings = {
    ...others,
    ...(targets.length > 0 && { replication: JSON.stringify(targets) }),
  };
  return Object.keys(settings).length === 0 ? rest : { ...rest, settings };
}
