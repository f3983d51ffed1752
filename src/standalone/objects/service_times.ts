/**
 * Tracks when each bucket was last in service. No disk shows whether it is empty because of an
 * accident or a replacement, so a refill undoes the removals by hand in the hour before that time.
 */

import type { Clock } from "../../base/async/clock.ts";
import { unlessThrown } from "../../base/errors.ts";
import { HOUR_MS } from "../../base/quantities.ts";
import type { Catalog } from "../catalog/catalog.ts";
import type { RemovedRow } from "../catalog/catalog_removals.ts";
import type { FileTree } from "../files/file_tree.ts";

export interface ServiceTimesOptions {
  readonly catalog: Catalog;
  readonly tree: FileTree;
  readonly clock: Clock;
}

/** The removals by hand in a bucket's last hour of service. */
export interface LastRemovals {
  /** The start of that hour. */
  readonly sinceMs: number;
  /** Yields the files whose keys have no object, the last one to be removed first. */
  list(): Iterable<RemovedFile>;
  has(key: string): boolean;
  /** Returns whether a request has deleted or replaced the key's file. */
  wasRequested(key: string): boolean;
}

export interface RemovedFile extends RemovedRow {
  /** The file's new key, if it was moved. */
  readonly movedTo: string | undefined;
}

const ACCIDENT_MS = HOUR_MS;

export class ServiceTimes {
  readonly #options: ServiceTimesOptions;
  /** The time at which each bucket's directory was last found, until `save` has handled it. */
  readonly #foundMs = new Map<string, number>();

  constructor(options: ServiceTimesOptions) {
    this.#options = options;
  }

  noteServed(bucket: string): void {
    const { catalog, clock } = this.#options;
    if (catalog.isWriter) this.#foundMs.set(bucket, clock.now());
  }

  /** Call it when an outage begins. After a failure or a crash, a refill undoes more removals. */
  save(bucket: string): void {
    const foundMs = this.#foundMs.get(bucket);
    this.#foundMs.delete(bucket);
    if (foundMs !== undefined) unlessThrown(Error, () => this.#record(bucket, foundMs));
  }

  /** Call it regularly, and before the store closes. */
  saveAll(): void {
    for (const bucket of this.#foundMs.keys()) this.save(bucket);
  }

  /** Removes the record of a deleted bucket. */
  forget(bucket: string): void {
    this.#foundMs.delete(bucket);
    this.#options.tree.records.deleteServedMs(bucket);
  }

  findLastRemovals(bucket: string): LastRemovals {
    const { read } = this.#options.catalog;
    const sinceMs = this.#findLastMs(bucket) - ACCIDENT_MS;
    // The refill itself causes later rows, for the files that it could not bring back.
    const untilMs = read.removals.findLastMs(bucket, Number.MAX_SAFE_INTEGER) ?? 0;
    return {
      sinceMs,
      list: () =>
        read.removals.listBetween(bucket, sinceMs, untilMs)
          .filter(({ key }) => read.findObject(bucket, key) === undefined)
          .map((row) => ({ ...row, movedTo: read.moves.findNewKey(bucket, row.key) })),
      has(key) {
        const removal = read.removals.find(bucket, key);
        return removal?.isRequested === false && removal.sinceMs >= sinceMs;
      },
      wasRequested: (key) => read.removals.find(bucket, key)?.isRequested === true,
    };
  }

  /** Stops writing once the record is an hour past the last removal, so that a disk can sleep. */
  #record(bucket: string, foundMs: number): void {
    const { catalog, tree: { records } } = this.#options;
    const removedMs = catalog.read.removals.findLastMs(bucket, foundMs);
    if (removedMs === undefined) return;
    const storedMs = records.findServedMs(bucket);
    const isSettled = removedMs + ACCIDENT_MS < storedMs && storedMs <= foundMs;
    if (!isSettled) records.setServedMs(bucket, foundMs);
  }

  /**
   * Returns the latest time at which the bucket is known to have been in service. A search and a
   * removal prove that too, which matters if the record is missing or old.
   */
  #findLastMs(bucket: string): number {
    const { catalog: { read }, clock, tree } = this.#options;
    const nowMs = clock.now();
    const timesMs = [
      tree.records.findServedMs(bucket),
      read.findSearchedMs(bucket) ?? 0,
      read.removals.findLastMs(bucket, nowMs) ?? 0,
    ];
    // A time in the future comes from a wrong clock.
    return Math.max(...timesMs.filter((timeMs) => timeMs <= nowMs));
  }
}
