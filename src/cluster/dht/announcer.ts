/**
 * Publishes this node's provider records to the k nodes closest to each key. Keys are batched, so
 * that nearby keys share one lookup and each node receives few messages. The owner supplies the
 * lookup and the transport.
 */

import { type LoopRecords, UNTRACKED } from "../../base/async/run_record.ts";
import { count } from "../../base/quantities.ts";
import type { Contact, NodeId } from "../transport/transport.ts";
import { eachLimited } from "../../base/async/concurrency.ts";
import type { Timers } from "../../base/async/timers.ts";
import { commonPrefixBits, type DhtKey, nearest } from "./distance.ts";

export const DHT_ANNOUNCED_KEYS_MAX = 1000; // keys per announcement message
export const DHT_ANNOUNCE_DELAY_MS = 100;
const DHT_ANNOUNCE_BATCH_MAX = 10_000;
export const DHT_ANNOUNCEMENTS_MAX = 100_000; // queued announcements
export const DHT_UPKEEP_CONCURRENCY = 8;
const LOOP_NAME = "announcing keys in the DHT";

/** The nodes closest to a key. */
export interface Neighborhood {
  readonly contacts: readonly Contact[];
  /**
   * The prefix length within which `contacts` can be reused. For any key that shares this many
   * leading bits with the original key, the closest nodes are among `contacts`.
   */
  readonly prefixBits: number;
}

export interface AnnouncerOptions {
  readonly self: Contact;
  readonly k: number;
  readonly timers: Timers;
  readonly loops?: LoopRecords | undefined;
  findAround(key: DhtKey): Promise<Neighborhood>;
  /** Sends at most `DHT_ANNOUNCED_KEYS_MAX` keys, and returns whether the node accepted them. */
  send(to: Contact, keys: readonly DhtKey[]): Promise<boolean>;
  /** Stores a provider record locally, when this node is itself among the closest to the key. */
  keep(key: DhtKey): void;
  /** Tracks background work that a timer started. */
  run(work: Promise<void>): void;
}

/** The keys to announce to one node. */
interface Delivery {
  readonly to: Contact;
  readonly keys: DhtKey[];
}

/**
 * Queues at most `DHT_ANNOUNCEMENTS_MAX` keys and drops the oldest beyond that. Dropping is
 * safe, because the caller republishes all keys before their records expire.
 */
export class Announcer {
  readonly #options: AnnouncerOptions;
  /** The queued keys, oldest first. */
  readonly #due = new Set<DhtKey>();
  /** The keys that a majority of their target nodes did not accept. */
  readonly #failed = new Set<DhtKey>();
  #cancelTimer: (() => void) | undefined;
  #isFlushing = false;
  #pauses = 0;
  #isStopped = false;

  constructor(options: AnnouncerOptions) {
    this.#options = options;
  }

  /** The number of keys that have not been announced successfully yet. */
  get waiting(): number {
    return this.#due.size + this.#failed.size;
  }

  add(keys: readonly DhtKey[]): void {
    for (const key of keys) addBounded(this.#due, key);
    this.#flushSoon();
  }

  /** Queues the failed keys again. */
  retry(): void {
    const keys = [...this.#failed];
    this.#failed.clear();
    this.add(keys);
  }

  /**
   * Suspends announcements until the returned function is called. A node that does not know its
   * neighbors yet would announce to the wrong nodes.
   */
  pause(): () => void {
    this.#pauses++;
    return () => {
      this.#pauses--;
      this.#flushSoon();
    };
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer?.();
  }

  #flushSoon(): void {
    if (this.#cancelTimer !== undefined || !this.#canFlush()) return;
    this.#cancelTimer = this.#options.timers.after(DHT_ANNOUNCE_DELAY_MS, () => {
      this.#cancelTimer = undefined;
      const { run, loops = UNTRACKED } = this.#options;
      if (!this.#isFlushing) run(loops.track(LOOP_NAME, () => this.#flush()));
    });
  }

  #canFlush(): boolean {
    return this.#due.size > 0 && this.#pauses === 0 && !this.#isStopped;
  }

  async #flush(): Promise<void> {
    this.#isFlushing = true;
    try {
      while (this.#canFlush()) await this.#announceBatch(takeSorted(this.#due));
    } finally {
      this.#isFlushing = false;
    }
  }

  async #announceBatch(keys: readonly DhtKey[]): Promise<void> {
    // For each key, the number of nodes that accepted it minus the number that did not.
    const balance = new Map<DhtKey, number>(keys.map((key) => [key, 0]));
    const settle = (settled: readonly DhtKey[], change: number) => {
      for (const key of settled) balance.set(key, (balance.get(key) ?? 0) + change);
    };
    await eachLimited(await this.#plan(keys), DHT_UPKEEP_CONCURRENCY, async ({ to, keys }) => {
      if (to.id === this.#options.self.id) keys.forEach((key) => this.#options.keep(key));
      const isAccepted = to.id === this.#options.self.id || await this.#options.send(to, keys);
      settle(keys, isAccepted ? 1 : -1);
    });
    const failed = keys.filter((key) => (balance.get(key) ?? 0) < 0);
    for (const key of failed) addBounded(this.#failed, key);
    if (failed.length === 0) return;
    const reason = `most of the closest nodes did not accept ${count(failed.length, "key")}`;
    this.#options.loops?.noteError(LOOP_NAME, reason);
  }

  /**
   * Groups the keys into messages. `keys` must be sorted, so that keys with a long common prefix
   * are adjacent and can share a lookup.
   */
  async #plan(keys: readonly DhtKey[]): Promise<readonly Delivery[]> {
    const { self, k } = this.#options;
    const byNode = new Map<NodeId, Delivery>();
    let around: Neighborhood & { readonly key: DhtKey } | undefined;
    for (const key of keys) {
      if (around === undefined || commonPrefixBits(around.key, key) < around.prefixBits) {
        around = { key, ...await this.#options.findAround(key) };
      }
      for (const to of nearest(key, [self, ...around.contacts], k)) {
        byNode.getOrInsert(to.id, { to, keys: [] }).keys.push(key);
      }
    }
    return [...byNode.values()].flatMap(inMessages);
  }
}

function inMessages({ to, keys }: Delivery): Delivery[] {
  const size = DHT_ANNOUNCED_KEYS_MAX;
  const messages = Math.ceil(keys.length / size);
  return Array.from({ length: messages }, (_, index) => ({
    to,
    keys: keys.slice(index * size, (index + 1) * size),
  }));
}

/** Removes a batch of the oldest keys from the set, and returns them sorted. */
function takeSorted(due: Set<DhtKey>): DhtKey[] {
  const keys = due.values().take(DHT_ANNOUNCE_BATCH_MAX).toArray();
  for (const key of keys) due.delete(key);
  return keys.sort();
}

function addBounded(keys: Set<DhtKey>, key: DhtKey): void {
  keys.delete(key);
  keys.add(key);
  for (const oldest of keys) {
    if (keys.size <= DHT_ANNOUNCEMENTS_MAX) return;
    keys.delete(oldest);
  }
}
