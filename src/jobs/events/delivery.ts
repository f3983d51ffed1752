/**
 * Delivers queued events to webhooks and SQS at least once. An event is removed from the index only
 * after its receiver has accepted it. The events of one key are delivered in order.
 */

import { eachLimited } from "../../base/async/concurrency.ts";
import { type Background, storeBackground } from "../../base/async/background.ts";
import { backoffMs } from "../../base/async/backoff.ts";
import { sleep, type Timers } from "../../base/async/timers.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Log } from "../../base/log.ts";
import { advise, type Problem } from "../../base/problem.ts";
import {
  formatSentEvent,
  type Notification,
  type ObjectEvent,
  parseNotifications,
  selectNotifications,
} from "../../store/events.ts";
import type { KeyIndex } from "../../store/key_index.ts";
import type { Listeners } from "../../store/listeners.ts";
import type { EventQueue, QueuedEvent } from "../../store/model.ts";
import type { Pass } from "../scheduler.ts";
import type { ObjectMeta } from "../../store/object_store.ts";
import { EventSender, type Failure, type SenderOptions } from "./sender.ts";
import { isReplicationQueue } from "../../store/rules/replication_queue.ts";

export const EVENT_BATCH_MAX = 100; // events read from a queue per batch
const EVENT_REQUEST_CONCURRENCY = 8;
const EVENTS_RETRY_MS = 1_000;
const EVENTS_RETRY_MS_MAX = 60_000;
const READ_EVENTS_IN_FLIGHT_MAX = 100; // ObjectAccessed events in flight; more are dropped

export interface EventDeliveryOptions extends SenderOptions {
  readonly index: Pick<
    KeyIndex<unknown>,
    "findBucket" | "listEventQueues" | "listEvents" | "removeEvents"
  >;
  /** The live listeners, which receive read events. */
  readonly listeners: Pick<Listeners, "isEmpty" | "notify">;
  readonly timers: Timers;
  readonly log: Log;
  /** Selects the buckets that this server is responsible for. In a cluster, one node is enough. */
  readonly isOwn?: (bucket: string) => boolean;
  /** Whether no webhook may be called. Queued events wait, and read events are dropped. */
  readonly isPaused?: () => boolean;
}

export interface EventCounts {
  readonly waiting: readonly EventQueue[];
  readonly delivered: number;
  /** The number of failed delivery attempts. */
  readonly failed: number;
  /** The number of events dropped because a queue was full or a read event was undeliverable. */
  readonly dropped: number;
}

/** Receives ObjectAccessed events. Reads change nothing, so these are not stored or retried. */
export interface ReadEvents {
  /** Whether any listener or notification rule wants read events. */
  readonly areWanted: boolean;
  notify(event: ObjectEvent, meta?: ObjectMeta): void;
  /** Updates the cached notification rules of a bucket. */
  setNotifications(bucket: string, notifications: readonly Notification[]): void;
}

/** The state of one pass through a queue. */
interface Round {
  /** The keys that had an event rejected. */
  readonly refused: Set<string>;
  /** The last event that was rejected or skipped. The next batch starts after it. */
  after: QueuedEvent | undefined;
  /** Whether any event was delivered in this pass. */
  hasDelivered: boolean;
}

export class EventDelivery implements ReadEvents, AsyncDisposable {
  readonly sender: EventSender;
  readonly #options: EventDeliveryOptions;
  readonly #background: Background;
  /** The active queues, as `bucket/target`. Each runs separately, so none can block another. */
  readonly #working = new Set<string>();
  /** The latest failure of each queue whose delivery has not resumed, while it has a rule. */
  readonly #problems = new Map<string, Problem>();
  /** The notification rules that match read events, by bucket. */
  readonly #readRules = new Map<string, readonly Notification[]>();
  #sending = 0;
  readonly #counts = { waiting: [] as EventQueue[], delivered: 0, failed: 0, dropped: 0 };

  constructor(options: EventDeliveryOptions) {
    this.#options = options;
    this.#background = storeBackground(options.timers, options.log);
    this.sender = new EventSender(options, this.#background.signal);
  }

  get counts(): EventCounts {
    return { ...this.#counts };
  }

  /** Returns a sentence for each queue whose events cannot be delivered. */
  listProblems(): Problem[] {
    return [...this.#problems.values()];
  }

  get areWanted(): boolean {
    return this.#readRules.size > 0 || !this.#options.listeners.isEmpty;
  }

  setNotifications(bucket: string, notifications: readonly Notification[]): void {
    const readRules = notifications.filter(({ events }) =>
      events.some((name) => name.startsWith("ObjectAccessed:"))
    );
    if (readRules.length === 0) this.#readRules.delete(bucket);
    else this.#readRules.set(bucket, readRules);
    for (const queue of this.#counts.waiting) {
      if (queue.bucket !== bucket || hasRule(notifications, queue)) continue;
      this.#problems.delete(idOf(queue));
    }
  }

  notify(event: ObjectEvent, meta?: ObjectMeta): void {
    this.#options.listeners.notify(event);
    const { bucket, key, timeMs } = event;
    const sequencer = timeMs.toString(16).toUpperCase().padStart(16, "0");
    for (const notification of selectNotifications(this.#readRules.get(bucket) ?? [], event)) {
      if (this.#sending >= READ_EVENTS_IN_FLIGHT_MAX || this.#options.isPaused?.()) {
        this.#counts.dropped++;
        continue;
      }
      const { target } = notification;
      const text = formatSentEvent(event, notification, meta);
      this.#background.run("delivering a read event", async () => {
        this.#sending++;
        const failure = await this.sender.send({ bucket, key, target, text, sequencer })
          .finally(() => this.#sending--);
        if (failure === undefined) this.#counts.delivered++;
        else {
          this.#counts.dropped++;
          this.#options.log.loops?.noteError("delivering a read event", failure.reason);
        }
      });
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#background[Symbol.asyncDispose]();
    this.sender[Symbol.dispose]();
  }

  /** Starts to deliver every queue that has events. Delivery continues after this resolves. */
  async run({ listBuckets, report }: Pass): Promise<void> {
    const { index, webhooks, sqs, isOwn = () => true } = this.#options;
    // Events also queue up for webhooks that are no longer configured, and must stay bounded.
    const mayHaveEvents = webhooks.length > 0 || sqs !== undefined ||
      (await listBuckets()).some(({ settings }) => settings?.notification !== undefined);
    const queues = mayHaveEvents ? await index.listEventQueues() : [];
    this.#counts.waiting = queues.filter((queue) =>
      isOwn(queue.bucket) && !isReplicationQueue(queue)
    );
    for (const queue of this.#counts.waiting) this.#work(queue, report);
  }

  /** Picks up the notification rules for reads, which other nodes may have changed. */
  async refreshReadRules(pass: Pass): Promise<void> {
    const buckets = await pass.listBuckets();
    const names = new Set(buckets.map(({ name }) => name));
    for (const name of this.#readRules.keys()) if (!names.has(name)) this.#readRules.delete(name);
    for (const { name, settings } of buckets) {
      this.setNotifications(name, parseNotifications(settings?.notification));
    }
  }

  #work(queue: EventQueue, report: Pass["report"]): void {
    const id = idOf(queue);
    if (this.#working.has(id)) return;
    this.#working.add(id);
    this.#background.run("delivering events", () =>
      this.#drain(id, queue, report).finally(() => {
        this.#working.delete(id);
        this.#problems.delete(id);
      }));
  }

  /**
   * Delivers events until the queue is empty, with exponential backoff while the webhook is
   * unreachable. A rejected event blocks only later events of the same key. It is retried after the
   * rest of the queue has been attempted.
   */
  async #drain(id: string, queue: EventQueue, report: Pass["report"]): Promise<void> {
    const { index, timers, log, isPaused, isOwn = () => true } = this.#options;
    const { signal } = this.#background;
    const name = `events of ${queue.bucket} for ${queue.target}`;
    let failures = 0;
    let round = newRound();
    while (!signal.aborted && isOwn(queue.bucket) && !isPaused?.()) {
      const events = await index.listEvents(queue, EVENT_BATCH_MAX, round.after);
      const isEnd = events.length === 0;
      if (isEnd && round.after === undefined) {
        if (failures > 0) log.notice(`${name} are delivered again`);
        return;
      }
      const { delivered, failure } = await this.#send(events, round.refused);
      if (delivered.size > 0) await index.removeEvents([...delivered]);
      if (signal.aborted) return;
      round.after = events.findLast(({ key }) => round.refused.has(key)) ?? round.after;
      round.hasDelivered ||= delivered.size > 0;
      if (failure !== undefined && await this.#isUnsubscribed(queue)) this.#problems.delete(id);
      else if (failure !== undefined) {
        report(`${name}: ${failure.reason}`);
        log.loops?.noteError("delivering events", failure.reason);
        this.#problems.set(id, {
          kind: "events-undelivered",
          subject: name,
          message: `${name} cannot be delivered: ${failure.reason}`,
          actions: advise("Check the receiver, or remove the bucket's notification rule"),
        });
      } else if (delivered.size > 0 && round.refused.size === 0) this.#problems.delete(id);
      if (failure !== undefined && failures === 0) log.notice(`${name} wait: ${failure.reason}`);
      if (failure?.isRefusal === false || isEnd) {
        failures = round.hasDelivered ? 1 : failures + 1;
        await this.#dropOldest(queue, name);
        const waitMs = backoffMs(failures - 1, EVENTS_RETRY_MS, EVENTS_RETRY_MS_MAX);
        await sleep(timers, waitMs, signal);
        round = newRound();
      } else if (failure !== undefined) {
        failures = Math.max(failures, 1);
        if (delivered.size === 0) await sleep(timers, EVENTS_RETRY_MS, signal);
      }
    }
    // A pause can last until the operator acts, so the limit applies to it too.
    if (isPaused?.() && queue.waiting > LIMITS.eventsWaitingMax) {
      await this.#dropOldest(queue, name);
    }
  }

  /**
   * Returns whether the queue's rules or its bucket are known to be gone. Its events then raise no
   * alarm, but are still retried, because tools replace a rule by removing it first.
   */
  #isUnsubscribed(queue: EventQueue): Promise<boolean> {
    return this.#options.index.findBucket(queue.bucket).then(
      (bucket) => !hasRule(parseNotifications(bucket?.settings?.notification), queue),
      () => false,
    );
  }

  /**
   * Sends a batch, and returns the delivered events and a failure, if any. Skips the keys in
   * `refused`, and adds the key of each rejected event to it.
   */
  async #send(
    events: readonly QueuedEvent[],
    refused: Set<string>,
  ): Promise<{ delivered: ReadonlySet<QueuedEvent>; failure: Failure | undefined }> {
    const delivered = new Set<QueuedEvent>();
    let failure: Failure | undefined;
    const byKey = Map.groupBy(events.filter(({ key }) => !refused.has(key)), ({ key }) => key);
    await eachLimited([...byKey.values()], EVENT_REQUEST_CONCURRENCY, async (keyEvents) => {
      for (const event of keyEvents) {
        if (failure?.isRefusal === false && delivered.size === 0) return; // the webhook is down
        const reason = await this.sender.send(event);
        if (reason !== undefined) {
          if (reason.isRefusal) refused.add(event.key);
          if (failure?.isRefusal !== false) failure = reason;
          this.#counts.failed++;
          return;
        }
        this.#counts.delivered++;
        delivered.add(event);
      }
    });
    return { delivered, failure };
  }

  /** Drops the oldest events in excess of LIMITS.eventsWaitingMax. */
  async #dropOldest(queue: EventQueue, name: string): Promise<void> {
    const { index, log } = this.#options;
    const found = (await index.listEventQueues())
      .find(({ bucket, target }) => bucket === queue.bucket && target === queue.target);
    let excess = (found?.waiting ?? 0) - LIMITS.eventsWaitingMax;
    let dropped = 0;
    while (excess > 0 && !this.#background.signal.aborted) {
      const events = await index.listEvents(queue, Math.min(excess, EVENT_BATCH_MAX));
      if (events.length === 0) break;
      await index.removeEvents(events);
      excess -= events.length;
      dropped += events.length;
    }
    this.#counts.dropped += dropped;
    if (dropped > 0) {
      log.notice(`${name}: the oldest ${dropped} were dropped, because the queue is full`);
    }
  }
}

function idOf({ bucket, target }: EventQueue): string {
  return `${bucket}/${target}`;
}

function hasRule(notifications: readonly Notification[], queue: EventQueue): boolean {
  return notifications.some(({ target }) => target === queue.target);
}

function newRound(): Round {
  return { refused: new Set(), after: undefined, hasDelivered: false };
}
