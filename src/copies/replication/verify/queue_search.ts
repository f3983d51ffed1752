/**
 * Looks up keys in the queue of a target. The queue is read only as far as necessary, because a
 * recorder asks for its oldest keys at every write, and an outage makes the queue long.
 */

import type { QueuedEvent } from "../../../store/model.ts";
import { parseEntry, queueOf } from "../../../store/rules/replication_queue.ts";
import type { Store } from "../../../store/store.ts";
import { REPLICATION_BATCH_MAX } from "../sync/queue_drain.ts";
import type { BucketTarget } from "../targets/destination.ts";

export class QueueSearch {
  readonly #store: Store<unknown>;
  readonly #target: BucketTarget;
  /** The entries that have been read, by key. */
  readonly #entries = new Map<string, QueuedEvent[]>();
  #last: QueuedEvent | undefined;
  #isComplete = false;
  #reading: Promise<void> | undefined;

  constructor(store: Store<unknown>, target: BucketTarget) {
    this.#store = store;
    this.#target = target;
  }

  /** Returns whether the key is queued. It returns false only after reading the whole queue. */
  async has(key: string): Promise<boolean> {
    while (!this.#entries.has(key) && !this.#isComplete) {
      await (this.#reading ??= this.#readBatch().finally(() => this.#reading = undefined));
    }
    return this.#entries.has(key);
  }

  /** Removes the entries of a key that have been read, if they only announce a new object. */
  async forget(key: string): Promise<void> {
    const events = this.#entries.get(key) ?? [];
    const areWrites = events.map(parseEntry).every(({ kind, replacedMs }) =>
      (kind === "write" || kind === "found") && replacedMs === undefined
    );
    if (events.length > 0 && areWrites) await this.#store.index.removeEvents(events);
  }

  async #readBatch(): Promise<void> {
    const queue = queueOf(this.#target.bucket, this.#target.target.id);
    const events = await this.#store.index.listEvents(queue, REPLICATION_BATCH_MAX, this.#last);
    for (const event of events) this.#entries.getOrInsert(event.key, []).push(event);
    this.#last = events.at(-1);
    this.#isComplete = events.length === 0;
  }
}
