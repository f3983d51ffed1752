/**
 * Stores provider records until they expire. The store is bounded and in memory only, because
 * providers republish their records.
 */

import type { Contact, NodeId } from "../transport/transport.ts";
import type { Timers } from "../../base/async/timers.ts";
import type { DhtKey } from "./distance.ts";

export const DHT_PROVIDER_RECORDS_MAX = 250_000;

interface ProviderRecord {
  readonly contact: Contact;
  readonly expiresAt: number;
}

export interface ProviderBounds {
  readonly perKeyMax: number;
  readonly recordsMax: number;
}

const BOUNDS: ProviderBounds = {
  perKeyMax: 20,
  recordsMax: DHT_PROVIDER_RECORDS_MAX,
};

/**
 * A key with too many records evicts its oldest one. When the whole store is full, the least
 * recently announced key evicts its oldest record.
 */
export class Providers {
  readonly #ttlMs: number;
  readonly #timers: Pick<Timers, "elapsed">;
  readonly #bounds: ProviderBounds;
  /**
   * The records by key, least recently announced key first. Each list is non-empty, oldest first.
   */
  readonly #records = new Map<DhtKey, ProviderRecord[]>();
  #count = 0;

  constructor(ttlMs: number, timers: Pick<Timers, "elapsed">, bounds = BOUNDS) {
    this.#ttlMs = ttlMs;
    this.#timers = timers;
    this.#bounds = bounds;
  }

  /** The number of records, including expired ones that have not been dropped yet. */
  get count(): number {
    return this.#count;
  }

  get keyCount(): number {
    return this.#records.size;
  }

  /** Adds a record for the provider, replacing its earlier record for the key. */
  add(key: DhtKey, contact: Contact): void {
    const kept = this.#take(key).filter((record) =>
      record.contact.id !== contact.id && this.#isAlive(record)
    );
    kept.push({ contact, expiresAt: this.#timers.elapsed() + this.#ttlMs });
    const records = kept.slice(-this.#bounds.perKeyMax);
    this.#records.set(key, records);
    this.#count += records.length;
    while (this.#count > this.#bounds.recordsMax) this.#dropOldest();
  }

  /** Returns the providers with unexpired records other than `except`, most recent first. */
  find(key: DhtKey, except: NodeId): Contact[] {
    const records = this.#records.get(key) ?? [];
    return records
      .filter((record) => this.#isAlive(record) && record.contact.id !== except)
      .map((record) => record.contact)
      .reverse();
  }

  /**
   * Drops the keys whose records have all expired. The expired records of any other key are dropped
   * when the key is next announced.
   */
  expire(): void {
    for (const [key, records] of this.#records) {
      if (records.some((record) => this.#isAlive(record))) return;
      this.#take(key);
    }
  }

  #isAlive(record: ProviderRecord): boolean {
    return record.expiresAt > this.#timers.elapsed();
  }

  #take(key: DhtKey): ProviderRecord[] {
    const records = this.#records.get(key) ?? [];
    this.#records.delete(key);
    this.#count -= records.length;
    return records;
  }

  #dropOldest(): void {
    for (const [key, records] of this.#records) {
      records.shift();
      this.#count--;
      if (records.length === 0) this.#records.delete(key);
      return;
    }
  }
}
