/**
 * The Kademlia routing table of k-buckets (sections 2.2 to 2.4 and 4.1 of the paper). It performs
 * no I/O. It reports which contacts to ping and which ids to look up, and kademlia.ts does so.
 */

import type { Random } from "../../base/async/clock.ts";
import type { Contact, NodeId } from "../transport/transport.ts";
import type { Timers } from "../../base/async/timers.ts";
import { commonPrefixBits, type DhtKey, ID_BITS, nearest, randomIdSharing } from "./distance.ts";

export const DHT_REPLACEMENTS_MAX = 20; // the replacement cache of each bucket
export const DHT_FRESH_MS = 15 * 60_000; // a contact seen this recently is not pinged
export const DHT_FAILING_MS = 60_000; // how long a contact must fail before it is dropped

/** An entry is mutated in place, because every message updates one and most contacts are known. */
interface Entry {
  contact: Contact;
  /** The time of the last message from the contact, by `Timers.elapsed`. */
  seenAt: number;
  /** The time of the first failure since the contact was last seen. */
  failingSince: number | undefined;
}

interface Bucket {
  /** At most k contacts, least recently seen first. */
  readonly entries: Entry[];
  /** The replacement cache of contacts that did not fit, least recently seen first. */
  readonly replacements: Entry[];
  /** The entry that is being pinged to find out whether it can be replaced. */
  checking: NodeId | undefined;
  /** The time of the last lookup in this bucket's range. */
  lookedUpAt: number;
}

/**
 * Bucket i holds the ids that share exactly i leading bits with this node's id, and the last bucket
 * also holds those that share more. Only the last bucket is split when it is full, as in the
 * paper's tree, where only the branch with the node's own id is split.
 *
 * The table has at most 160 buckets, each with k contacts and `DHT_REPLACEMENTS_MAX`
 * replacements. In a network of n nodes with random ids, it holds about k·log2(n/k) contacts.
 */
export class RoutingTable {
  readonly #self: NodeId;
  readonly #k: number;
  readonly #timers: Pick<Timers, "elapsed">;
  readonly #buckets: Bucket[];

  constructor(self: NodeId, k: number, timers: Pick<Timers, "elapsed">) {
    this.#self = self;
    this.#k = k;
    this.#timers = timers;
    this.#buckets = [{
      entries: [],
      replacements: [],
      checking: undefined,
      lookedUpAt: timers.elapsed(),
    }];
  }

  /** The number of contacts, including failing ones and excluding replacements. */
  get size(): number {
    return this.#buckets.reduce((sum, bucket) => sum + bucket.entries.length, 0);
  }

  get replacements(): number {
    return this.#buckets.reduce((sum, bucket) => sum + bucket.replacements.length, 0);
  }

  get bucketCount(): number {
    return this.#buckets.length;
  }

  find(id: NodeId): Readonly<Entry> | undefined {
    const { entries } = this.#bucketOf(id);
    return entries[indexOfId(entries, id)];
  }

  /**
   * Records an authenticated message from the contact. If its bucket is full, may return a contact
   * for the caller to ping, which is replaced if it does not respond. The caller must report the
   * outcome of the ping with `seen` or `failed`.
   */
  seen(contact: Contact): Contact | undefined {
    if (contact.id === this.#self) return undefined;
    const bucket = this.#bucketOf(contact.id);
    if (bucket.checking === contact.id) bucket.checking = undefined;
    const seenAt = this.#timers.elapsed();
    const entry = takeEntry(bucket.entries, contact.id);
    if (entry === undefined) return this.#admit({ contact, seenAt, failingSince: undefined });
    if (entry.contact.address !== contact.address) entry.contact = contact;
    entry.seenAt = seenAt;
    entry.failingSince = undefined;
    bucket.entries.push(entry);
    return undefined;
  }

  /**
   * Records that a node did not respond, and replaces it if a replacement is available. Otherwise
   * the contact is retained, because the failure may be transient or this node may be partitioned.
   * `closest` omits the contact until it is seen again.
   */
  failed(id: NodeId): void {
    const bucket = this.#bucketOf(id);
    if (bucket.checking === id) bucket.checking = undefined;
    takeEntry(bucket.replacements, id);
    const entry = bucket.entries[indexOfId(bucket.entries, id)];
    if (entry === undefined) return;
    const replacement = bucket.replacements.pop();
    if (replacement !== undefined) {
      takeEntry(bucket.entries, id);
      insertBySeen(bucket.entries, replacement);
    } else if (entry.failingSince === undefined) {
      entry.failingSince = this.#timers.elapsed();
    } else if (this.#isGone(entry.failingSince)) {
      takeEntry(bucket.entries, id);
    }
  }

  /** Returns the `limit` closest contacts to the key, closest first, excluding failing ones. */
  closest(key: DhtKey, limit: number): Contact[] {
    const own = this.#bucketNumber(key);
    const found: Contact[] = [];
    addLive(found, this.#bucketAt(own));
    // The contacts in all later buckets share as many bits with the key as this node does, so they
    // form one group. Each earlier bucket shares fewer bits, and is farther than the one after it.
    if (found.length < limit) {
      for (const bucket of this.#buckets.slice(own + 1)) addLive(found, bucket);
    }
    for (let index = own - 1; index >= 0 && found.length < limit; index--) {
      addLive(found, this.#bucketAt(index));
    }
    return nearest(key, found, limit);
  }

  /** Returns the contacts that did not fit into the key's bucket. */
  replacementsFor(key: DhtKey): Contact[] {
    return this.#bucketOf(key).replacements.map(({ contact }) => contact);
  }

  /** Returns the contacts that failed their last call or have not been seen for `unseenMs`. */
  contactsToPing(unseenMs: number): Contact[] {
    const seenUntil = this.#timers.elapsed() - unseenMs;
    return this.#buckets.flatMap(({ entries }) => entries)
      .filter(({ failingSince, seenAt }) => failingSince !== undefined || seenAt <= seenUntil)
      .map((entry) => entry.contact);
  }

  /** Records a lookup of the key, which postpones the refresh of its bucket. */
  markLookup(key: DhtKey): void {
    this.#bucketOf(key).lookedUpAt = this.#timers.elapsed();
  }

  /** Returns the buckets that have had no lookup for `idleMs`, farthest first. */
  idleBuckets(idleMs: number): number[] {
    const until = this.#timers.elapsed() - idleMs;
    return this.#buckets.flatMap(({ lookedUpAt }, index) => lookedUpAt <= until ? index : []);
  }

  /** Returns a random id in the bucket's range. Looking it up refreshes the bucket. */
  randomIdIn(bucket: number, random: Random): NodeId {
    return randomIdSharing(this.#self, bucket, random);
  }

  #bucketNumber(id: NodeId): number {
    return Math.min(commonPrefixBits(this.#self, id), this.#buckets.length - 1);
  }

  #bucketOf(id: NodeId): Bucket {
    return this.#bucketAt(this.#bucketNumber(id));
  }

  #bucketAt(index: number): Bucket {
    const bucket = this.#buckets[index];
    if (bucket === undefined) throw new RangeError(`there is no bucket ${index}`);
    return bucket;
  }

  /** Adds a new contact to its bucket, or to the replacement cache if the bucket is full. */
  #admit(entry: Entry): Contact | undefined {
    const bucket = this.#bucketWithRoom(entry.contact.id);
    takeEntry(bucket.replacements, entry.contact.id);
    if (bucket.entries.length < this.#k || dropFailing(bucket)) {
      bucket.entries.push(entry);
      return undefined;
    }
    bucket.replacements.push(entry);
    if (bucket.replacements.length > DHT_REPLACEMENTS_MAX) bucket.replacements.shift();
    return this.#entryToCheck(bucket);
  }

  /** Returns the id's bucket. While that is the last bucket and is full, it is split first. */
  #bucketWithRoom(id: NodeId): Bucket {
    for (;;) {
      const index = this.#bucketNumber(id);
      const bucket = this.#bucketAt(index);
      const canSplit = index === this.#buckets.length - 1 && index < ID_BITS - 1;
      if (!canSplit || bucket.entries.length < this.#k) return bucket;
      this.#splitLast(bucket);
    }
  }

  /** Splits the last bucket. It has no replacements, because it is split before it needs any. */
  #splitLast(bucket: Bucket): void {
    const bits = this.#buckets.length - 1;
    const isNear = ({ contact }: Entry) => commonPrefixBits(this.#self, contact.id) > bits;
    const near = bucket.entries.filter(isNear);
    const far = bucket.entries.filter((entry) => !isNear(entry));
    bucket.entries.splice(0, Infinity, ...far);
    this.#buckets.push({ ...bucket, entries: near, replacements: [] });
  }

  /** Returns the least recently seen contact, unless it is still fresh or a ping is in flight. */
  #entryToCheck(bucket: Bucket): Contact | undefined {
    const oldest = bucket.entries[0];
    if (oldest === undefined || bucket.checking !== undefined) return undefined;
    if (this.#timers.elapsed() - oldest.seenAt < DHT_FRESH_MS) return undefined;
    bucket.checking = oldest.contact.id;
    return oldest.contact;
  }

  /**
   * Returns whether a failing contact should be evicted. If all contacts are failing, this node is
   * probably partitioned, so none is evicted.
   */
  #isGone(failingSince: number): boolean {
    if (this.#timers.elapsed() - failingSince < DHT_FAILING_MS) return false;
    return this.#buckets.some(({ entries }) =>
      entries.some((entry) => entry.failingSince === undefined)
    );
  }
}

function addLive(found: Contact[], { entries }: Bucket): void {
  for (const { contact, failingSince } of entries) {
    if (failingSince === undefined) found.push(contact);
  }
}

/** Removes and returns the entry with this id, if there is one. */
function takeEntry(entries: Entry[], id: NodeId): Entry | undefined {
  const index = indexOfId(entries, id);
  const entry = entries[index];
  if (entry === undefined) return undefined;
  entries.copyWithin(index, index + 1);
  entries.pop();
  return entry;
}

/**
 * Returns the entry's index, or -1. This runs for every message, and `findIndex` is several times
 * slower.
 */
function indexOfId(entries: readonly Entry[], id: NodeId): number {
  let index = entries.length - 1;
  while (index >= 0 && entries[index]?.contact.id !== id) index--;
  return index;
}

/** Evicts one failing entry, and returns whether there was one. */
function dropFailing({ entries }: Bucket): boolean {
  const index = entries.findIndex((entry) => entry.failingSince !== undefined);
  if (index >= 0) entries.splice(index, 1);
  return index >= 0;
}

function insertBySeen(entries: Entry[], entry: Entry): void {
  const later = entries.findIndex(({ seenAt }) => seenAt > entry.seenAt);
  entries.splice(later < 0 ? entries.length : later, 0, entry);
}
