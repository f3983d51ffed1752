/**
 * Bounds the time of a change by another program. Such a change is dated when zs3 notices it, which
 * can be much later if the server was stopped, or if the watcher did not report it.
 */

import { DATING_ERROR_MS_MAX } from "../../store/rules/replication_queue.ts";
import type { Catalog } from "./catalog.ts";

/** The interval for storing a search. It bounds the additional uncertainty after a crash. */
const STORE_INTERVAL_MS = 12 * 3_600_000;

/** The last search of a bucket that found all known changes. */
interface Search {
  readonly startedMs: number;
  /** The start of the last search of all files, which also found the unreported changes. */
  readonly wholeMs: number;
  /** The time up to which the watcher reported nothing, or undefined if that still holds. */
  quietUntilMs: number | undefined;
}

export class SearchTimes {
  readonly #catalog: Catalog;
  readonly #searches = new Map<string, Search>();

  constructor(catalog: Catalog) {
    this.#catalog = catalog;
  }

  /** Records a search. `isQuiet` means that a watch has reported nothing since its start. */
  async noteSearch(
    bucket: string,
    startedMs: number,
    isQuiet: boolean,
    wholeMs = startedMs,
  ): Promise<void> {
    const quietUntilMs = isQuiet ? undefined : startedMs;
    this.#searches.set(bucket, { startedMs, wholeMs, quietUntilMs });
    const storedMs = this.#catalog.read.findSearchedMs(bucket) ?? -Infinity;
    if (Math.abs(startedMs - storedMs) >= STORE_INTERVAL_MS) await this.#store(bucket, startedMs);
  }

  /** Records that the watcher has reported a change, or has stopped. */
  endQuiet(bucket: string): void {
    const search = this.#searches.get(bucket);
    if (search !== undefined) search.quietUntilMs ??= Date.now();
  }

  /** Records that changes may be unreported now. It bounds their time even before any search. */
  async noteDoubt(bucket: string): Promise<void> {
    const isBounded = this.#searches.has(bucket) ||
      this.#catalog.read.findSearchedMs(bucket) !== undefined;
    if (isBounded) this.endQuiet(bucket);
    else await this.noteSearch(bucket, Date.now(), false);
  }

  /**
   * Returns the earliest possible time of a change that is noticed now, or undefined if the present
   * time is accurate enough. `ctimeMs` is the change time of the file, if that still exists.
   */
  findUnseenMs(bucket: string, ctimeMs = 0): number | undefined {
    const search = this.#searches.get(bucket);
    if (search === undefined) return this.#catalog.read.findSearchedMs(bucket);
    const { startedMs, wholeMs, quietUntilMs = Infinity } = search;
    // A file keeps its change time when its folder is moved.
    const evidenceMs = Math.min(quietUntilMs, ctimeMs > startedMs ? ctimeMs : Infinity);
    const unseenMs = evidenceMs === Infinity ? wholeMs : evidenceMs;
    return Date.now() - unseenMs > DATING_ERROR_MS_MAX ? unseenMs : undefined;
  }

  /** Stores the times from which the next process must assume that files have changed. */
  async close(): Promise<void> {
    const nowMs = Date.now();
    await Promise.all(
      this.#searches.entries().map(([bucket, { quietUntilMs = nowMs }]) =>
        this.#store(bucket, nowMs - quietUntilMs > DATING_ERROR_MS_MAX ? quietUntilMs : nowMs)
      ),
    );
  }

  /** Ignores a failure, because the earlier time that then remains is a valid bound too. */
  async #store(bucket: string, timeMs: number): Promise<void> {
    await this.#catalog.transact((change) => change.setSearchedMs(bucket, timeMs)).catch(() => {});
  }
}
