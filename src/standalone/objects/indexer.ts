/**
 * Scans in the background the directories that have never been scanned completely, such as those of
 * a folder that already had files. Listings do not depend on this, because they scan what they
 * need.
 */

import { allSettled } from "../../base/async/concurrency.ts";
import { admitsAgain, type DailyWindow } from "../../jobs/daily_window.ts";
import type { Job, Pass } from "../../jobs/scheduler.ts";
import type { Catalog } from "../catalog/catalog.ts";
import type { DirectoryScan } from "./directory_scan.ts";

const INDEXING_CONCURRENCY = 8;
const INDEXING_INTERVAL_MS = 5_000;

export interface IndexingProgress {
  /** The number of files that scans have added to the catalog since the server started. */
  readonly filesAdded: number;
  /** The number of directories that are known to need a scan. A scan may discover more. */
  readonly foldersLeft: number;
}

export class Indexer implements Job {
  readonly name = "indexing";
  readonly intervalMs = INDEXING_INTERVAL_MS;
  readonly #catalog: Catalog;
  readonly #scan: DirectoryScan;
  readonly #window: DailyWindow | undefined;
  #expiredMs: number | undefined;
  #isRunning = false;

  constructor(catalog: Catalog, scan: DirectoryScan, window?: DailyWindow) {
    this.#window = window;
    this.#catalog = catalog;
    this.#scan = scan;
  }

  /** The progress of the current run, or undefined if there is nothing left to do. */
  get progress(): IndexingProgress | undefined {
    const foldersLeft = this.backlog();
    return foldersLeft === 0 ? undefined : { filesAdded: this.#scan.filesAdded, foldersLeft };
  }

  backlog(): number {
    const mayHaveWork = this.#isRunning || this.#scan.hasLeftWork;
    return mayHaveWork ? this.#catalog.read.countUnscanned() : 0;
  }

  /** Runs `DirectoryScan.expire` when a server starts, and once in each maintenance window. */
  async expireIfDue(): Promise<void> {
    const window = this.#window;
    const lastMs = this.#expiredMs;
    const nowMs = Date.now();
    if (!window || (lastMs !== undefined && !admitsAgain(window, lastMs, nowMs))) return;
    await allSettled(this.#catalog.read.listBucketNames().map((name) => this.#scan.expire(name)));
    this.#expiredMs = nowMs;
  }

  async run({ eachBucket, signal }: Pass): Promise<void> {
    await this.expireIfDue();
    if (!this.#scan.hasLeftWork) return;
    this.#scan.hasLeftWork = false;
    this.#isRunning = true;
    await eachBucket(async ({ name, isMissing }) => {
      if (!isMissing) await this.#indexBucket(name, signal);
    }).finally(() => this.#isRunning = false);
  }

  /**
   * Visits the directories in the order of their prefixes. Each batch is followed by its own
   * subdirectories, so only those directories are remembered that stay unscanned after a visit.
   */
  async #indexBucket(bucket: string, signal: AbortSignal): Promise<void> {
    const failed = new Set<string>();
    for (let from = ""; !signal.aborted;) {
      const batch = this.#catalog.read
        .listUnscanned(bucket, from, failed.size + INDEXING_CONCURRENCY)
        .filter(({ prefix }) => !failed.has(prefix)).slice(0, INDEXING_CONCURRENCY);
      if (batch[0] === undefined) return;
      from = batch[0].prefix;
      await allSettled(batch.map(async (directory) => {
        if (!await this.#scan.scanAll(directory, signal)) failed.add(directory.prefix);
      }));
    }
  }
}
