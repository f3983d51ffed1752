/**
 * Notifies this node's subscribers of changes that are made through other nodes. Each other member
 * is long-polled for as long as this node has a subscriber.
 */

import { sleep, type Timers } from "../../base/async/timers.ts";
import type { ObjectEvent } from "../../store/events.ts";
import { type Listener, Listeners } from "../../store/listeners.ts";
import type { Json, JsonObject } from "../../base/json.ts";
import type { RunInBackground } from "../../base/async/background.ts";
import type { Peers } from "./peers.ts";
import type { MemberKey, Members } from "./member.ts";
import { ignoreUnavailable } from "./unavailable.ts";

const LISTEN_CALL_MS = 5_000;
const LISTEN_RETRY_MS = 1_000;
const LISTEN_EXPIRY_MS = 15_000; // a peer's subscription expires if it is not polled
const LISTEN_BATCH_MAX = 1_000; // events returned to a peer per poll
const LISTEN_EVENTS_MAX = 10_000; // events buffered per peer subscription

export interface EventSubscriptionsOptions {
  readonly membership: Pick<Members, "others">;
  readonly peers: Pick<Peers, "call">;
  readonly timers: Timers;
  readonly run: RunInBackground;
  /** The subscribers to the changes that are made through this node. */
  readonly local: Listeners;
}

/** The queue of events for one remote subscriber. */
interface Subscription extends Disposable {
  readonly events: ObjectEvent[];
  wake(): void;
  cancelEnd(): void;
}

export class EventSubscriptions {
  readonly #options: EventSubscriptionsOptions;
  readonly #subscribers = new Listeners();
  readonly #polled = new Set<MemberKey>();
  readonly #subscriptions = new Map<MemberKey, Subscription>();

  constructor(options: EventSubscriptionsOptions) {
    this.#options = options;
  }

  /** Adds a subscriber. Resolves when every reachable member has registered the subscription. */
  async add(listener: Listener): Promise<Disposable> {
    const { membership, local } = this.#options;
    const stack = new DisposableStack();
    stack.use(local.add(listener));
    stack.use(this.#subscribers.add(listener));
    await Promise.all(membership.others().map((member) => this.#follow(member)));
    return stack;
  }

  endAll(): void {
    this.#subscribers.endAll();
  }

  /** Answers a member's long poll with its queued events, or with none after a timeout. */
  async answer(as: MemberKey): Promise<JsonObject> {
    const { timers } = this.#options;
    const known = this.#subscriptions.get(as);
    const subscription = known ?? this.#subscribe(as);
    subscription.cancelEnd();
    if (known !== undefined && known.events.length === 0) {
      const woken = new AbortController();
      subscription.wake = () => woken.abort();
      await sleep(timers, LISTEN_CALL_MS, woken.signal);
    }
    const events = subscription.events.splice(0, LISTEN_BATCH_MAX);
    subscription.cancelEnd = timers.after(LISTEN_EXPIRY_MS, () => subscription[Symbol.dispose]());
    return { isNew: known === undefined, events: events as unknown as Json };
  }

  #subscribe(as: MemberKey): Subscription {
    const events: ObjectEvent[] = [];
    const notify = (event: ObjectEvent) => {
      events.push(event);
      // Drops a subscriber that falls too far behind. Its next poll returns `isNew`, which reveals
      // that events were lost.
      if (events.length > LISTEN_EVENTS_MAX) subscription[Symbol.dispose]();
      subscription.wake();
    };
    const listening = this.#options.local.add({ notify, end: () => {} });
    const subscription: Subscription = {
      events,
      wake: () => {},
      cancelEnd: () => {},
      [Symbol.dispose]: () => {
        subscription.cancelEnd();
        listening[Symbol.dispose]();
        if (this.#subscriptions.get(as) === subscription) this.#subscriptions.delete(as);
      },
    };
    this.#subscriptions.set(as, subscription);
    return subscription;
  }

  /**
   * Starts polling the member, and resolves after the first poll. Polling continues in the
   * background while this node has a subscriber.
   */
  async #follow(member: MemberKey): Promise<void> {
    if (this.#polled.has(member)) return;
    this.#polled.add(member);
    const isFollowing = await this.#poll(member, true);
    this.#options.run("listening to a member", async () => {
      let isFirst = !isFollowing;
      while (!this.#subscribers.isEmpty && this.#options.membership.others().includes(member)) {
        const isAnswered = await this.#poll(member, isFirst);
        isFirst &&= !isAnswered;
        if (!isAnswered) await sleep(this.#options.timers, LISTEN_RETRY_MS);
      }
      this.#polled.delete(member);
    });
  }

  async #poll(member: MemberKey, isFirst: boolean): Promise<boolean> {
    const message = { kind: "events.listen", data: {} };
    try {
      const { data } = await this.#options.peers.call(member, message, 2 * LISTEN_CALL_MS);
      // Events were lost, because the member restarted or its queue overflowed.
      if (data["isNew"] === true && !isFirst) this.#subscribers.endAll();
      for (const event of data["events"] as unknown as readonly ObjectEvent[]) {
        this.#subscribers.notify(event);
      }
      return true;
    } catch (error) {
      ignoreUnavailable(error);
      return false;
    }
  }
}
