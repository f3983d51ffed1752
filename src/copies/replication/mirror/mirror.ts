/**
 * A mirror is a standalone data directory that is kept current. This file copies everything except
 * objects: buckets with their settings, users, and the generated master key. It remembers what it
 * has written, so that a check without changes does not open the mirror.
 */

import { isDeepStrictEqual } from "node:util";
import { eachLimited } from "../../../base/async/concurrency.ts";
import { KeyedQueue } from "../../../base/async/keyed_queue.ts";
import { Semaphore } from "../../../base/async/semaphore.ts";
import { SYSTEM_BUCKET } from "../../../store/names.ts";
import type { BucketInfo } from "../../../store/object_store.ts";
import { isRebuilt } from "../../../store/rules/rebuilt_buckets.ts";
import { matchRemovals, removalsOf } from "../../../store/rules/replication_queue.ts";
import {
  followsRemovals,
  type KeepSettings,
  ruleTargets,
  targetsOf,
} from "../../../store/rules/replication_targets.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import { keepPast } from "../past/past_keeper.ts";
import { readQueue } from "../sync/lost_copies.ts";
import { targetIdOf } from "../targets/server_target.ts";
import type { MirrorContents } from "./mirror_contents.ts";
import { damagedCatalog } from "./mirror_identity.ts";
import { removeVersions } from "./mirror_key.ts";
import { MirrorStore, type MirrorStoreOptions } from "./mirror_store.ts";
import { masterKeyFile, type ServerFile, systemFiles } from "./server_files.ts";
import { findIntactBucketPast } from "../past/past_storage.ts";

/** The large objects that are copied concurrently. More would only make the disks seek. */
const MIRROR_STREAMS = 8;

export interface MirrorOptions extends MirrorStoreOptions {
  /** Called before a bucket is created in the mirror, which then has none of its objects. */
  readonly onEmpty: (bucket: string, wasWritten: boolean) => Promise<void>;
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
  /** Serializes the copying of `BUCKET/KEY` with the removal of its bucket. */
  readonly keys = new KeyedQueue();
  readonly #options: MirrorOptions;
  /** Serializes the changes to each bucket and file. */
  readonly #changes = new KeyedQueue();
  readonly #masterKey: ServerFile;
  readonly #records: readonly ServerFile[];
  /** The creation times of the buckets that this process has written to any disk at this path. */
  readonly #createdMs = new Map<string, number>();
  #written: Written | undefined;

  constructor(options: MirrorOptions) {
    this.#options = options;
    this.path = options.path;
    this.disk = new MirrorStore(options);
    this.#masterKey = masterKeyFile(options.dataDir);
    this.#records = systemFiles(options.store, options.dataDir, options.path);
  }

  /**
   * Copies the master key, the users and the server-wide targets, if they have changed. It
   * also notices those of `buckets` that were removed from the mirror.
   */
  async syncServer(buckets: readonly string[] = []): Promise<void> {
    await this.syncMasterKey();
    await this.#checkDirectories([SYSTEM_BUCKET, ...buckets]);
    if (await this.syncBucket(SYSTEM_BUCKET) === undefined) return;
    const states = [];
    for (const file of this.#records) states.push(await file.readState());
    // The receipt comes first, so that the mirror never has users that the receipt predates.
    await this.disk.updateReceipt(states);
    for (const [at, { name, write }] of this.#records.entries()) {
      await this.#sync(name, states[at], () => this.disk.use(write));
    }
  }

  async syncMasterKey(): Promise<void> {
    const { name, readState, write } = this.#masterKey;
    await this.#sync(name, await readState(), () => this.disk.use(write));
  }

  /** Returns whether the present users and settings have been copied. Does not open the mirror. */
  async isSaved(buckets: readonly BucketInfo[]): Promise<boolean> {
    const states = this.#findWritten()?.states;
    if (states === undefined) return false;
    for (const { name, readState } of [this.#masterKey, ...this.#records]) {
      if (!isDeepStrictEqual(states.get(name), await readState())) return false;
    }
    return buckets.every((it) => it.isMissing || isDeepStrictEqual(states.get(it.name), it));
  }

  /**
   * Reads the users and settings back, and returns why they are not the present ones. The next
   * check then writes them again. Throws RemoteError if the mirror is down.
   */
  async verifyServer(buckets: readonly string[]): Promise<string | undefined> {
    const lost: string[] = [];
    const confirm = (name: string, isCopied: (mirror: MirrorContents) => Promise<boolean>) =>
      this.#changes.run(name, async () => {
        if (await this.disk.use(isCopied)) return;
        this.#written?.states.delete(name);
        lost.push(name);
      });
    await this.syncServer();
    const records = await this.syncBucket(SYSTEM_BUCKET) === undefined ? [] : this.#records;
    for (const { name, isCopied } of [this.#masterKey, ...records]) await confirm(name, isCopied);
    for (const name of buckets) {
      if (await this.syncBucket(name) === undefined) continue;
      await confirm(name, async (mirror) => {
        const bucket = this.#written?.buckets.get(name);
        return isDeepStrictEqual(await mirror.findBucket(name), bucket && forMirror(bucket));
      });
    }
    if (lost.length === 0) return undefined;
    return `the mirror lacks an intact copy of ${lost.join(", ")}: zs3 writes it again`;
  }

  /** Creates or updates the bucket in the mirror. Returns the source's bucket, if it exists. */
  async syncBucket(name: string): Promise<BucketInfo | undefined> {
    const bucket = await this.#options.store.findBucket(name);
    if (bucket === undefined || bucket.isMissing) return undefined;
    await this.#sync(name, bucket, async ({ buckets }) => {
      await this.disk.use((mirror) => this.#writeBucket(mirror, bucket));
      buckets.set(name, bucket);
      this.#createdMs.set(name, bucket.createdMs);
    });
    return bucket;
  }

  /** Records that a comparison has reached the end of the bucket, and has copied what it found. */
  async markComplete(name: string): Promise<void> {
    await this.syncBucket(name);
    await this.disk.use((mirror) => mirror.setIncomplete(name, false));
  }

  async recordCompleteTime(name: string, timeMs: number): Promise<void> {
    if (await this.syncBucket(name) === undefined) return;
    const write = (mirror: MirrorContents) => mirror.setCompleteMs(name, timeMs);
    await this.#changes.run(name, () => this.disk.use(write));
  }

  /** Makes the next `syncBucket` create each bucket again whose directory was removed by hand. */
  async #checkDirectories(buckets: readonly string[]): Promise<void> {
    for (const name of await this.disk.directory.findMissing(buckets)) {
      const records = name === SYSTEM_BUCKET ? this.#records : [];
      for (const lost of [{ name }, ...records]) this.#written?.states.delete(lost.name);
    }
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
        await this.disk.use(async (mirror) => {
          if (!await this.#removeBucket(mirror, name, Infinity)) return;
          await mirror.setIncomplete(name, false);
          await mirror.setCompleteMs(name, undefined);
        });
        buckets.delete(name);
        this.#createdMs.delete(name);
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

  #findWritten(): Written | undefined {
    return this.#written?.generation === this.disk.generation ? this.#written : undefined;
  }

  async #load(): Promise<Written> {
    const read = async (mirror: MirrorContents): Promise<Written> => ({
      generation: this.disk.generation ?? Symbol(),
      buckets: new Map((await mirror.listBuckets()).map((bucket) => [bucket.name, bucket])),
      states: new Map(),
    });
    const load = async () => this.#written = this.#findWritten() ?? await this.disk.use(read);
    return this.#findWritten() ?? await this.#changes.run("", load);
  }

  async #writeBucket(mirror: MirrorContents, bucket: BucketInfo): Promise<void> {
    const { name, createdMs } = bucket;
    let old = await mirror.findBucket(name);
    if (old !== undefined && old.createdMs !== createdMs && name !== SYSTEM_BUCKET) {
      // The earlier objects must not appear under the new bucket's owner and policy.
      if (!await this.#removeBucket(mirror, name, createdMs)) {
        if (isRebuilt(old)) throw damagedCatalog(this.path);
        const message = `the mirror has objects of an earlier bucket named ${name}: move ` +
          `${this.path}/${name} and ${this.path}/.versions/${name} elsewhere`;
        throw new RemoteError("EarlierBucket", message, { isRetryable: true });
      }
      old = undefined;
    }
    if (old === undefined || old.isMissing) {
      await this.#options.onEmpty(name, this.#createdMs.get(name) === createdMs);
      this.#createdMs.delete(name);
    }
    await mirror.writeBucket(forMirror(bucket), old);
  }

  /** Applies the deletions that were queued until `untilMs`. Returns whether the bucket is gone. */
  async #removeBucket(mirror: MirrorContents, bucket: string, untilMs: number): Promise<boolean> {
    const { store, timers } = this.#options;
    const found = await mirror.findBucket(bucket);
    if (found === undefined) return true;
    const past = await mirror.openPast(found);
    const settings: KeepSettings = await findIntactBucketPast(past) ?? {};
    const { keepMs } = settings;
    const kinds = followsRemovals(settings) ? ["delete", "missing"] : ["delete"];
    const usage = { objects: 0, bytes: 0 };
    const queued = found.isMissing
      ? []
      : await readQueue(store, bucket, { id: targetIdOf(this.path) });
    await eachLimited([...queued], MIRROR_STREAMS, async ([key, entries]) => {
      const changesMs = entries.map(({ timeMs }) => timeMs).filter((ms) => ms <= untilMs);
      if (!entries.some(({ kind, timeMs }) => kinds.includes(kind) && timeMs <= untilMs)) return;
      await this.keys.run(`${bucket}/${key}`, async () => {
        const change = { key, next: undefined, isDestructive: true };
        if (keepMs) await keepPast(past, change, { keepMs, nowMs: timers.now(), changesMs, usage });
        const isNamed = matchRemovals(removalsOf(entries), kinds.includes("missing"));
        await removeVersions(mirror, { bucket, key }, found.versioning && isNamed);
      });
    });
    return await mirror.deleteBucket(found, keepMs ? Math.min(untilMs, timers.now()) : undefined);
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
