/**
 * Serves the statistics of caches and access keys, as a report and as metrics. The metrics cover
 * only this server, also in a cluster.
 */

import type { AccessKeyStats, CacheStatsReport } from "../../api/admin/cache_stats.ts";
import { KeyedQueue } from "../../base/async/keyed_queue.ts";
import { sleep, type Timers, waitAtMost } from "../../base/async/timers.ts";
import { S3Error } from "../../base/errors.ts";
import type { Exposition, Sample } from "../../base/metrics/exposition.ts";
import type { PeerUsage } from "../../cluster/members/peer_usage.ts";
import type { Quotas } from "../../jobs/quotas/quotas.ts";
import type { ObjectStore } from "../../store/object_store.ts";
import { findQuota, isCache } from "../../store/quota.ts";
import { reportCaches, type ReportedCache } from "./cache_report.ts";
import {
  type CacheCounter,
  type CacheSnapshot,
  NodeUsage,
  type UsageSnapshot,
} from "./node_usage.ts";
import type { UsageBatch } from "./usage_counter.ts";
import { LIMITS } from "../../base/limits.ts";
import { compose, markCommand } from "../../base/marks.ts";
import { exposeValues } from "./descriptions.ts";

const LIST_MS_MAX = 1_500; // shorter than the timeout of a peer that asks for the counts
/** The longest that a report waits for the size of a cache that has just been opened. */
const SIZE_WAIT_MS = 500;
const SIZE_POLL_MS = 20;

export interface CacheStatisticsOptions {
  readonly store: Pick<ObjectStore, "listBuckets" | "knownSettings">;
  readonly quotas: Pick<Quotas, "describeCache">;
  /** The exchange with the other nodes. Undefined on a single server. */
  readonly peers: Pick<PeerUsage, "own" | "ask"> | undefined;
  /** Collects the counts of all threads, and passes them to `add`. */
  readonly collect: () => Promise<unknown>;
  readonly timers: Timers;
}

export class CacheStatistics {
  readonly #options: CacheStatisticsOptions;
  readonly #usage: NodeUsage;
  /** Orders the listings, so that an outdated one cannot discard the counts of a new cache. */
  readonly #queue = new KeyedQueue();

  constructor(options: CacheStatisticsOptions) {
    const { quotas, peers, timers } = this.#options = options;
    this.#usage = new NodeUsage(timers.now(), (bucket) => quotas.describeCache(bucket));
    if (peers === undefined) return;
    peers.own = async (bucket) => {
      await this.#update();
      return new TextEncoder().encode(JSON.stringify(this.#usage.snapshot(bucket)));
    };
  }

  /** Adds the threads' counts. It lists the buckets only if a cache has been used. */
  add(batches: readonly UsageBatch[]): Promise<void> {
    const { store, timers } = this.#options;
    return this.#queue.run("", async () => {
      const used = batches.flatMap(({ buckets }) => buckets);
      if (used.some(({ bucket }) => isCache(store.knownSettings(bucket)))) await this.#findCaches();
      this.#usage.add(timers.now(), batches);
    });
  }

  /** Reports one cache or all, for the whole cluster. Throws NoSuchBucket or ServiceUnavailable. */
  async report(bucket: string | undefined): Promise<CacheStatsReport> {
    const { peers, timers } = this.#options;
    const [all, answers] = await Promise.all([this.#update(), peers?.ask(bucket)]);
    if (all === undefined) {
      const refusal = compose(
        "The buckets cannot be listed at the moment. See ",
        markCommand("zs3 status"),
        ".",
      );
      throw new S3Error("ServiceUnavailable", refusal);
    }
    const caches = all.filter(({ name }) => bucket === undefined || name === bucket);
    if (bucket !== undefined && caches.length === 0) {
      throw new S3Error("NoSuchBucket", { message: "There is no cache with this name." });
    }
    await this.#awaitSizes(caches);
    const others = (answers ?? []).flatMap(({ body }): UsageSnapshot[] =>
      body?.length ? [JSON.parse(new TextDecoder().decode(body))] : []
    );
    return reportCaches({
      caches,
      snapshots: [this.#usage.snapshot(bucket), ...others],
      missing: answers?.filter(({ body }) => !body?.length).map(({ address }) => address),
      historyEndMs: bucket === undefined ? undefined : timers.now(),
    });
  }

  /** Adds the counts of the last collection. The caches are absent while they cannot be listed. */
  async expose(metrics: Exposition, namesAccessKeys: boolean): Promise<void> {
    const caches = await this.#queue.run("", () => this.#findCaches());
    const snapshot = this.#usage.snapshot();
    if (caches !== undefined) exposeCaches(metrics, caches, snapshot.caches);
    if (namesAccessKeys) exposeAccessKeys(metrics, snapshot.accessKeys);
  }

  async #update(): Promise<ReportedCache[] | undefined> {
    await this.#options.collect();
    return await this.#queue.run("", () => this.#findCaches());
  }

  /** Lists the caches. Returns undefined during a store outage, which the status reports. */
  async #findCaches(): Promise<ReportedCache[] | undefined> {
    const { store, timers } = this.#options;
    const buckets = await waitAtMost(timers, LIST_MS_MAX, store.listBuckets()).catch(() =>
      undefined
    );
    const caches = buckets?.flatMap(({ name, createdMs, settings }) => {
      const quota = findQuota(settings);
      return quota?.whenFull === "evict" ? [{ name, createdMs, quota }] : [];
    });
    if (caches !== undefined) this.#usage.setCaches(caches);
    return caches;
  }

  async #awaitSizes(caches: readonly ReportedCache[]): Promise<void> {
    const { quotas, timers } = this.#options;
    const deadlineMs = timers.elapsed() + SIZE_WAIT_MS;
    let waiting = caches;
    while (timers.elapsed() < deadlineMs) {
      waiting = waiting.filter(({ name }) => quotas.describeCache(name)?.isCounted === false);
      if (waiting.length === 0) return;
      await sleep(timers, SIZE_POLL_MS);
    }
  }
}

/** Adds the first LIMITS.bucketsMeasuredMax caches by name, and the number of all caches. */
function exposeCaches(
  metrics: Exposition,
  caches: readonly ReportedCache[],
  snapshots: readonly CacheSnapshot[],
): void {
  const measured = snapshots.slice(0, LIMITS.bucketsMeasuredMax);
  const samples = (name: CacheCounter | "usedBytes", divisor = 1): Sample[] =>
    measured.flatMap(({ bucket, [name]: value = null }) =>
      value === null ? [] : [[{ bucket }, value / divisor] as const]
    );
  exposeValues(metrics, {
    zs3_caches: [[{}, caches.length]],
    zs3_cache_hits_total: samples("hits"),
    zs3_cache_misses_total: samples("misses"),
    zs3_cache_refused_total: samples("refused"),
    zs3_cache_served_bytes_total: samples("servedBytes"),
    zs3_cache_size_bytes: caches.slice(0, LIMITS.bucketsMeasuredMax)
      .map(({ name, quota }) => [{ bucket: name }, quota.bytes]),
    zs3_cache_used_bytes: samples("usedBytes"),
    zs3_cache_evictions_total: samples("evictions"),
    zs3_cache_evicted_bytes_total: samples("evictedBytes"),
    zs3_cache_evicted_age_seconds_total: samples("evictedAgeMsSum", 1000),
    zs3_cache_expirations_total: samples("expirations"),
  });
}

function exposeAccessKeys(metrics: Exposition, rows: readonly AccessKeyStats[]): void {
  const samples = (name: Exclude<keyof AccessKeyStats, "accessKey" | "user">): Sample[] =>
    rows.map((row) => [{ access_key: row.accessKey, user: row.user ?? "" }, row[name]]);
  exposeValues(metrics, {
    zs3_access_key_requests_total: samples("requests"),
    zs3_access_key_received_bytes_total: samples("receivedBytes"),
    zs3_access_key_sent_bytes_total: samples("sentBytes"),
    zs3_access_key_unmeasured_requests_total: samples("unmeasuredRequests"),
  });
}
