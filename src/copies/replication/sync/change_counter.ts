/**
 * Counts each bucket's queue of overwrites and deletions, and is the only writer of its mass
 * changes. The queue belongs to no target, so a change counts once, even if every target is down.
 */

import { crc32 } from "node:zlib";
import type { Background } from "../../../base/async/background.ts";
import { sleep } from "../../../base/async/timers.ts";
import { ignoreCodes } from "../../../base/errors.ts";
import type { QueuedEvent } from "../../../store/model.ts";
import { COUNTED_QUEUE, parseEntry, queueOf } from "../../../store/rules/replication_queue.ts";
import { type ReplicationTarget, targetsOf } from "../../../store/rules/replication_targets.ts";
import {
  type ChangeCounts,
  countChanges,
  detectMassChange,
  findMassChange,
} from "../targets/mass_change.ts";
import { findProgress } from "../targets/progress.ts";
import { findRebuildable, writeSystemRecord } from "../../../jobs/system_record.ts";
import { REPLICATION_RETRY_MS, type TargetContext } from "./key_copier.ts";
import { readQueue } from "./lost_copies.ts";
import { REPLICATION_BATCH_MAX } from "./queue_drain.ts";

interface CounterOptions extends Pick<TargetContext, "store" | "holds" | "timers" | "isOwn"> {
  readonly background: Background;
  /**
   * Returns whether a search for moved files has followed the entry, and requests one otherwise.
   */
  readonly ensureSearched: (event: QueuedEvent) => Promise<boolean>;
}

/** The prefix of each bucket's `ChangeCounts` in the system bucket. */
export const COUNTS_PREFIX = "replication/counts-";
const SETTLE_MS_MAX = 20_000;

export class ChangeCounter {
  readonly #options: CounterOptions;
  readonly #counting = new Set<string>();
  /** The counts that could not be stored, with the ETag of the record that they continue. */
  readonly #unstored = new Map<string, { counts: ChangeCounts; etag: string | undefined }>();

  constructor(options: CounterOptions) {
    this.#options = options;
  }

  /** Counts the queued changes in the background, if this node is responsible for the bucket. */
  wake(bucket: string): void {
    const { background, isOwn } = this.#options;
    if (this.#counting.has(bucket)) return;
    this.#counting.add(bucket);
    background.run("replication counts", async () => {
      using _running = { [Symbol.dispose]: () => this.#counting.delete(bucket) };
      while (!background.isStopping && isOwn?.(bucket) !== false && await this.#countBatch(bucket));
    });
  }

  /**
   * Waits until the queued changes are counted. Returns false after a timeout. Any node can ask.
   */
  async settle(bucket: string, signal = this.#options.background.signal): Promise<boolean> {
    const { store, timers } = this.#options;
    const endMs = timers.elapsed() + SETTLE_MS_MAX;
    const list = async () =>
      new Set(
        (await readQueue(store, bucket, COUNTED_QUEUE)).entries().map(([key, [first]]) =>
          `${first?.timeMs} ${key}`
        ),
      );
    // A deletion by hand causes a search, and the second round covers the others that it finds.
    for (let round = 0; round < 2; round++) {
      for (let left = await list(); left.size > 0; left = left.intersection(await list())) {
        if (timers.elapsed() > endMs || signal.aborted) return false;
        this.wake(bucket);
        await sleep(timers, REPLICATION_RETRY_MS, signal);
      }
    }
    return true;
  }

  /** Returns whether the batch was full. */
  async #countBatch(bucket: string): Promise<boolean> {
    const { store, ensureSearched } = this.#options;
    const queue = queueOf(bucket, COUNTED_QUEUE.id);
    const handled: QueuedEvent[] = [];
    const losses: QueuedEvent[] = [];
    for (const event of await store.index.listEvents(queue, REPLICATION_BATCH_MAX)) {
      const isMissing = parseEntry(event).kind === "missing";
      if (isMissing && !await ensureSearched(event)) break;
      handled.push(event);
      if (!isMissing || !await this.#isMoved(event)) losses.push(event);
    }
    if (losses.length > 0 && !await this.#count(bucket, losses)) return false;
    if (handled.length > 0) await store.index.removeEvents(handled);
    return handled.length >= REPLICATION_BATCH_MAX;
  }

  /** Returns whether a file that disappeared has another key now, or is back at its own. */
  async #isMoved(event: QueuedEvent): Promise<boolean> {
    const { index } = this.#options.store;
    return index.moves?.findNewKey(event) !== undefined ||
      (await index.find(event).catch(() => {}))?.info.modifiedMs === parseEntry(event).replacedMs;
  }

  /** Returns false if the entries must wait for a missing disk. */
  async #count(bucket: string, events: readonly QueuedEvent[]): Promise<boolean> {
    const { store, holds, timers } = this.#options;
    const { settings, isMissing } = await store.findBucket(bucket) ?? {};
    if (isMissing) return false;
    const targets = targetsOf(settings);
    if (targets.length === 0) return true;
    const { value, etag } = await findRebuildable<ChangeCounts>(store, COUNTS_PREFIX + bucket) ??
      {};
    const unstored = this.#unstored.get(bucket);
    const latest = unstored && unstored.etag === etag ? unstored.counts : value;
    const counts = latest ?? await this.#inherit(bucket, targets);
    this.#unstored.set(bucket, { counts, etag });
    await holds.read();
    for (const it of counts.found) {
      it.isAccepted ||= !!it.isListed && !holds.has(bucket, it.sinceMs);
    }
    let known = unstored ? undefined : findMassChange(bucket, counts);
    const report = async (): Promise<void> => {
      const hold = findMassChange(bucket, counts);
      const last = counts.found.at(-1);
      if (!hold || !last || hold.problem.message === known?.problem.message) return;
      await holds.report(known = hold, targets.some(({ keepMs }) => keepMs));
      last.isListed = true;
    };
    const repeated = new Set(counts.batch);
    const ids = counts.batch = events.map((it) => crc32(it.sequencer + it.text));
    const entries = events.filter((_, at) => !repeated.has(ids[at] ?? 0)).map(parseEntry);
    countChanges(counts, entries);
    await holds.noteReplacement(bucket, Math.max(0, ...entries.map(({ timeMs }) => timeMs)));
    // One batch can extend a mass change and begin the next one.
    await report();
    await detectMassChange(store, bucket, counts, timers.now());
    await report();
    // A full disk must not block `erase`. Only a failed report leaves the entries in the queue.
    await writeSystemRecord(store, COUNTS_PREFIX + bucket, counts, etag)
      .then(() => this.#unstored.delete(bucket), ignoreCodes("StorageFull"));
    return true;
  }

  /** Continues the counts that releases up to 0.9.0 stored, so that a nightly job stays routine. */
  async #inherit(bucket: string, targets: readonly ReplicationTarget[]): Promise<ChangeCounts> {
    for (const { id } of targets) {
      const progress = await findProgress(this.#options.store, { bucket, id });
      const old = (progress as { changes?: ChangeCounts } | undefined)?.changes;
      if (old) return { ...old, found: old.found.map((it) => ({ ...it, isListed: true })) };
    }
    return { periods: [], found: [] };
  }
}
