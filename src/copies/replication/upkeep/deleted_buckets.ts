/** Counts and expires the copies of deleted buckets, and counts all others that nothing updates. */

import { type Background, storeBackground } from "../../../base/async/background.ts";
import { DAY_MS } from "../../../base/quantities.ts";
import { SYSTEM_BUCKET } from "../../../store/names.ts";
import type { EventQueue } from "../../../store/model.ts";
import { queueOf, removalsOf } from "../../../store/rules/replication_queue.ts";
import { isDirectory } from "../../../store/rules/replication_targets.ts";
import { readQueue } from "../sync/lost_copies.ts";
import { type BucketId, originOf } from "../../remote/marker.ts";
import { isTargetFull, RemoteError } from "../../remote/remote_error.ts";
import { encodeDocument } from "../format/reserved_objects.ts";
import { BUCKET_PAST, type BucketPast } from "../past/bucket_past.ts";
import { expireKeys } from "../past/expiry.ts";
import { PAST_MANIFEST } from "../past/past_manifest.ts";
import { placeRecorded } from "../past/past_clock.ts";
import { findBucketPast, type PastStorage } from "../past/past_storage.ts";
import type { KeepSettings } from "../../../store/rules/replication_targets.ts";
import type { Sites, SitesOptions } from "../sites.ts";
import { type Holds, unexplainedRemoval } from "../targets/holds.ts";
import { covers, deriveTarget, type ServerTarget } from "../targets/server_target.ts";
import {
  changeDeletedEntries,
  type DeletedEntry,
  hasKeptPast,
  listDeletedEntries,
} from "../targets/deleted_entries.ts";

interface DeletedBucketsOptions extends Pick<SitesOptions, "store" | "timers" | "log" | "isOwn"> {
  readonly sites: Sites;
  readonly holds: Holds;
}

const PAST_LOST = "its past is missing from the copy: add the target again to accept that";
const RETRY_MS = 60_000;

export class DeletedBuckets implements AsyncDisposable {
  readonly #options: DeletedBucketsOptions;
  readonly #background: Background;
  /** The circumstances of the last run for each URL, and the elapsed time of the next run. */
  readonly #runs = new Map<string, { readonly state: string; dueMs?: number }>();
  /** The result of `#measureOthers` for each URL, which is reused for a day. */
  readonly #others = new Map<string, { readonly state: string; readonly bytes: number }>();

  constructor(options: DeletedBucketsOptions) {
    this.#options = options;
    this.#background = storeBackground(options.timers, options.log);
  }

  /** Starts the runs that are due, for the mirrors and for the targets that may be written to. */
  update(servers: readonly ServerTarget[], buckets: readonly BucketId[]): void {
    const { sites, holds, timers, isOwn } = this.#options;
    if (!isOwn(SYSTEM_BUCKET)) return;
    for (const url of new Set([...servers.map(({ url }) => url), ...sites.directories])) {
      const server = servers.find((it) => it.url === url);
      const state = [holds.revision, server?.addedMs, buckets.map((it) => it.createdMs)].join();
      const last = this.#runs.get(url) ?? { state, dueMs: -Infinity };
      if (last.dueMs === undefined || (last.state === state && timers.elapsed() < last.dueMs)) {
        continue;
      }
      this.#runs.set(url, { state });
      this.#background.run("replication past", async () => {
        let pauseMs = RETRY_MS;
        try {
          const hasDeleted = await this.#run(url, server);
          pauseMs = hasDeleted ? Math.min(server?.keepMs || DAY_MS, DAY_MS) : Infinity;
        } catch (error) {
          // The site reports an outage.
          if (!(error instanceof RemoteError)) throw error;
        } finally {
          this.#runs.set(url, { state, dueMs: timers.elapsed() + pauseMs });
        }
      });
    }
  }

  /** Returns whether the queue is that of a deleted bucket whose copy has not been examined yet. */
  async needsQueue(servers: readonly ServerTarget[], queue: EventQueue): Promise<boolean> {
    const { store, sites } = this.#options;
    const { bucket, target } = queue;
    const server = servers.find((it) =>
      queueOf(bucket, deriveTarget(it, bucket, 0).id).target === target
    );
    // A mirror applies the queue when it deletes its own bucket.
    if (server === undefined || isDirectory(server)) return false;
    const known = (await listDeletedEntries(store)).filter(({ url }) => url === server.url);
    const deleted = await sites.ofServer(server).listDeleted();
    return deleted.some((it) => it.name === bucket && !known.map(originOf).includes(originOf(it)));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#background[Symbol.asyncDispose]();
  }

  /** Returns whether any deleted bucket remains. */
  async #run(url: string, server: ServerTarget | undefined): Promise<boolean> {
    const { store, sites, holds } = this.#options;
    const site = sites.ofServer({ url });
    const known = (await listDeletedEntries(store)).filter((it) => it.url === url);
    const left: DeletedEntry[] = [];
    const visit = async (bucket: BucketId, isUnknown?: true): Promise<void> => {
      const { name, createdMs, origin } = bucket;
      const isSame = (other: BucketId): boolean => originOf(other) === originOf(bucket);
      const present = await store.findBucket(name);
      if (left.some(isSame) || (present && isSame(present))) return;
      const old = known.find(isSame);
      const deletedMs = placeRecorded(holds.clock, old?.deletedMs ?? holds.clock.nowMs);
      const entry = { url, name, createdMs, origin, deletedMs, isUnknown, bytes: 0 };
      const kept = await site.usePast(entry, async (storage) => {
        const found = await findBucketPast(storage);
        const record = found === "damaged" ? undefined : found;
        const isExplained = old
          ? old.isExplained
          : server && await this.#isExplained(storage, name, server);
        const bytes = await this.#expire(storage, { ...entry, isExplained }, record, server);
        const seenFor = record?.keepMs && !isUnknown ? server?.addedMs : old?.seenFor;
        const isExpected = old && server && hasKeptPast({ ...old, deletedMs }, server, holds);
        const failure = isExpected ? found ? old.failure : PAST_LOST : undefined;
        return bytes > 0 || failure
          ? { ...entry, bytes, seenFor, failure, isExplained }
          : undefined;
      });
      if (kept) left.push(kept);
      else await site.forget(entry);
    };
    for (const bucket of await site.listDeleted()) await visit(bucket);
    for (const bucket of known) if (bucket.isUnknown && server?.keepMs) await visit(bucket, true);
    const bytes = server?.keepMs && await this.#measureOthers(server, left, visit);
    if (bytes) left.push({ url, name: "", createdMs: 0, deletedMs: 0, bytes });
    if (known.length + left.length > 0) {
      await changeDeletedEntries(store, (all) => [...all.filter((it) => it.url !== url), ...left]);
    }
    return left.some(({ name }) => name !== "");
  }

  /** Compares the copy with the deletions that were still queued, as after `aws s3 rb --force`. */
  async #isExplained(storage: PastStorage, name: string, server: ServerTarget): Promise<boolean> {
    const queued = await readQueue(this.#options.store, name, deriveTarget(server, name, 0));
    const deleted = [...queued].filter(([, all]) => all.some(({ kind }) => kind === "delete"));
    const unsent = new Map(deleted.map(([key, entries]) => [key, removalsOf(entries)]));
    return unsent.size > 0 && await storage.findUndeleted(unsent) === undefined;
  }

  /** Has `visit` add the unknown buckets to `deleted`, and returns the size of what remains. */
  async #measureOthers(
    server: ServerTarget,
    deleted: readonly BucketId[],
    visit: (bucket: BucketId, isUnknown: true) => Promise<void>,
  ): Promise<number> {
    const { store, sites, timers } = this.#options;
    const state = [server.addedMs, Math.floor(timers.elapsed() / DAY_MS)].join();
    const last = this.#others.get(server.url);
    if (last?.state === state) return last.bytes;
    const covered = (await store.listBuckets()).filter((bucket) => covers(server, bucket));
    const findOthers = () => sites.ofServer(server).findOthers([...covered, ...deleted]);
    const others = await findOthers();
    const { length } = deleted;
    for (const bucket of others.buckets) await visit(bucket, true);
    const { bytes } = deleted.length > length ? await findOthers() : others;
    this.#others.set(server.url, { state, bytes });
    return bytes;
  }

  /** Returns the bytes that remain. A bucket's own mirror has its settings only in the record. */
  async #expire(
    storage: PastStorage,
    entry: DeletedEntry,
    record: BucketPast | undefined,
    server: KeepSettings | undefined,
  ): Promise<number> {
    const { store, holds } = this.#options;
    const { url, name, deletedMs, isUnknown } = entry;
    const isReused = async (): Promise<boolean> => await store.findBucket(name) !== undefined;
    const { keepMs = Infinity, expiresRemovals } = server ?? record ?? {};
    const horizon = () => holds.horizonOf(name, keepMs);
    const horizonMs = horizon().expiredMs;
    const copy = { bucket: name, url, origin: originOf(entry) };
    const confirm = (key: string) => holds.confirm(unexplainedRemoval(copy, key, deletedMs));
    const mayDelete = expiresRemovals && (keepMs > 0 || record?.keepMs !== 0);
    // A mirror without any object of the bucket has only its past, which always expires.
    const isDue = deletedMs <= horizonMs && (mayDelete || storage.holdsPaths);
    const key = isDue && !(mayDelete && entry.isExplained)
      ? await storage.findUndeleted()
      : undefined;
    // An object whose deletion was never seen may be the last copy, so the owner must accept that.
    if (isDue && (key === undefined || (mayDelete && await confirm(key)))) {
      // A concurrent verification would otherwise report the records as lost.
      await storage.delete(PAST_MANIFEST);
      await storage.remove(isReused);
    } else if (record !== undefined && !isUnknown && horizonMs > record.sinceMs) {
      const unlessFull = (error: unknown) => isTargetFull(error) || Promise.reject(error);
      // A restore must learn of the new horizon first, but a full target needs the deletions more.
      if (horizonMs > (record.horizonMs ?? 0)) {
        const expired = { ...record, horizonMs, purgedMs: horizonMs };
        await storage.write(BUCKET_PAST, encodeDocument(expired)).catch(unlessFull);
      }
      await expireKeys(storage, {
        keepMs,
        expiresRemovals,
        horizon,
        confirm,
        nowMs: holds.clock.nowMs,
        usage: { objects: 0, bytes: 0 },
        count: { objects: 0, bytes: 0 },
        signal: this.#background.signal,
        exists: isReused,
        exclusively: (_key, work) => work(),
      });
    }
    return await storage.measure(storage.holdsPaths || !await isReused());
  }
}
