/**
 * An in-memory index of the records that have undelivered events (record_events.ts). It is built by
 * one scan after startup and updated as records are applied.
 */

import { allSettled, eachLimited } from "../../../base/async/concurrency.ts";
import { sleep } from "../../../base/async/timers.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { EventQueue, QueuedEvent } from "../../../store/model.ts";
import {
  type ClusterRecord,
  nameKey,
  nameOf,
  objectName,
  type RecordName,
} from "../records/record.ts";
import { eventsOf, hasEvents, withEvents } from "./record_events.ts";
import { namePages } from "../records/record_ranges.ts";
import { completeWrites } from "./key_read.ts";
import { pendingWrites } from "./pending_writes.ts";
import type { PeerBucketsOptions } from "./peer_buckets.ts";

export type PeerEventsOptions = Pick<
  PeerBucketsOptions,
  "records" | "quorum" | "registers" | "timers"
>;

interface Queue extends Pick<EventQueue, "bucket" | "target"> {
  /** The names of the records with events in this queue, by name key, in order of discovery. */
  readonly names: Map<string, RecordName>;
}

/**
 * The limit on concurrent removals. Each is a consensus round, and more make slow nodes time out.
 */
const REMOVALS_MAX = 16;

export class PeerEvents {
  readonly #options: PeerEventsOptions;
  readonly #queues = new Map<string, Queue>();
  #initialScan: Promise<void> | undefined;

  constructor(options: PeerEventsOptions) {
    this.#options = options;
  }

  /**
   * Indexes the events of newly applied records. Delivered events are forgotten here, because most
   * nodes never list the queue.
   */
  trackQueues(records: readonly ClusterRecord[]): void {
    for (const record of records) {
      if (record.kind !== "object") continue;
      for (const queue of this.#queues.values()) {
        if (queue.bucket !== record.bucket || !queue.names.has(nameKey(record))) continue;
        this.#forget(queue, record);
      }
      if (!hasEvents(record)) continue;
      for (const { target } of eventsOf(record)) {
        this.#queueOf({ bucket: record.bucket, target }).names.set(nameKey(record), nameOf(record));
      }
    }
  }

  async queues(): Promise<readonly EventQueue[]> {
    await (this.#initialScan ??= this.#scan());
    return Array.from(
      this.#queues.values(),
      ({ names, ...queue }) => ({ ...queue, waiting: names.size }),
    );
  }

  async list(
    queue: EventQueue,
    limit: number,
    after?: QueuedEvent,
  ): Promise<readonly QueuedEvent[]> {
    await (this.#initialScan ??= this.#scan());
    const { names } = this.#queues.get(`${queue.bucket}/${queue.target}`) ?? {};
    if (names === undefined) return [];
    // A batch contains all events of a key, so the next batch starts at the following key.
    const last = after && nameKey(objectName(after.bucket, after.key));
    const from = last !== undefined && names.has(last) ? 1 + [...names.keys()].indexOf(last) : 0;
    // This avoids `drop`, whose iterator the first `take` would close.
    const rest = names.values();
    for (let skipped = 0; skipped < from; skipped++) rest.next();
    // An empty result means an empty queue, so the search continues past delivered events.
    for (let size = limit;; size = Math.min(2 * size, LIMITS.listKeysMax)) {
      const asked = rest.take(size).toArray();
      if (asked.length === 0) return [];
      const waiting = (await this.#read(queue, asked)).filter((events) => events.length > 0);
      if (waiting.length > 0) return waiting.slice(0, limit).flat();
    }
  }

  /** Returns the undelivered events of each record. */
  async #read(queue: EventQueue, names: readonly RecordName[]): Promise<QueuedEvent[][]> {
    // A local record may come from a proposal that is later lost. A quorum read returns only chosen
    // records.
    const found = await this.#options.quorum.read(names);
    // The recipient of an event may list the key's versions, and must find the change there.
    const keys = found.flatMap((key) => key && pendingWrites(key).length > 0 ? [key] : []);
    await allSettled(keys.map((key) => completeWrites(this.#options, key)));
    return names.map((name, index) => {
      const events = eventsOf(found[index]).filter(({ target }) => target === queue.target);
      if (events.length === 0) this.#forget(queue, name);
      return events.map((event) => ({ ...event, bucket: name.bucket, key: name.key }));
    });
  }

  async remove(events: readonly QueuedEvent[]): Promise<void> {
    const byKey = Map.groupBy(events, ({ bucket, key }) => nameKey(objectName(bucket, key)));
    await eachLimited([...byKey.values()], REMOVALS_MAX, (events) => this.#removeOf(events));
  }

  async #removeOf(events: readonly QueuedEvent[]): Promise<void> {
    const [first] = events;
    if (first === undefined) return;
    const name = objectName(first.bucket, first.key);
    const isDelivered = (one: Pick<QueuedEvent, "sequencer" | "target">) =>
      events.some(({ sequencer, target }) => sequencer === one.sequencer && target === one.target);
    await this.#options.registers.change(name, [], ({ current }) => {
      const waiting = eventsOf(current);
      const left = waiting.filter((event) => !isDelivered(event));
      if (current === undefined || left.length === waiting.length) return { answer: undefined };
      return { record: withEvents(current, left), answer: undefined };
    });
  }

  #queueOf({ bucket, target }: Pick<EventQueue, "bucket" | "target">): Queue {
    return this.#queues.getOrInsert(`${bucket}/${target}`, { bucket, target, names: new Map() });
  }

  /** Removes a record from the queue, unless it has received new events in the meantime. */
  #forget(queue: Pick<EventQueue, "bucket" | "target">, name: RecordName): void {
    const local = eventsOf(this.#options.records.find(name));
    if (local.some(({ target }) => target === queue.target)) return;
    const { names } = this.#queueOf(queue);
    names.delete(nameKey(name));
    if (names.size === 0) this.#queues.delete(`${queue.bucket}/${queue.target}`);
  }

  async #scan(): Promise<void> {
    const { records, timers } = this.#options;
    for (const names of namePages(records, "object")) {
      this.trackQueues(names.flatMap((name) => records.find(name) ?? []));
      await sleep(timers, 0); // Yields to requests.
    }
  }
}
