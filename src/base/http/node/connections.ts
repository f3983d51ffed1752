/**
 * The connections of one thread. Enforces the timeouts, and the limit that all threads share.
 *
 * At the limit, a new connection replaces the longest idle connection of its own thread. If there
 * is none, it waits until a connection closes or another thread evicts one in its next sweep.
 */

import type { LoopTracker } from "../../async/run_record.ts";
import type { Timers } from "../../async/timers.ts";
import {
  addCount,
  type CloseReason,
  type ConnectionCounts,
  incrementBelow,
  readCount,
} from "../connection_counts.ts";
import { Connection, type ConnectionTimeouts } from "./connection.ts";

const CONNECTION_SWEEP_MS = 250; // the precision of the three connection timeouts
/** Gives a connection that was just admitted time to send its request. */
const EVICTABLE_IDLE_MS_MIN = 250;
/** The connections per thread that may wait for a slot. Each holds a file descriptor. */
export const WAITING_CONNECTIONS_MAX = 512;

export interface ConnectionLimits extends ConnectionTimeouts {
  readonly connectionsMax: number;
}

/** An accepted socket from which nothing has been read yet. */
export interface Accepted {
  /** Starts reading requests. The caller must then `release` the connection when it closes. */
  serve(connection: Connection): void;
  close(): void;
}

export interface ConnectionsOptions {
  readonly limits: ConnectionLimits;
  readonly counts: ConnectionCounts;
  readonly timers: Timers;
  readonly loops: LoopTracker;
}

export class Connections {
  readonly #options: ConnectionsOptions;
  readonly #open = new Set<Connection>();
  readonly #waiting: Accepted[] = [];
  #cancelSweep: (() => void) | undefined;

  constructor(options: ConnectionsOptions) {
    this.#options = options;
  }

  accept(accepted: Accepted): void {
    addCount(this.#options.counts.accepted, 1);
    if (this.#waiting.length >= WAITING_CONNECTIONS_MAX) {
      addCount(this.#options.counts.full, 1);
      return accepted.close();
    }
    this.#waiting.push(accepted);
    addCount(this.#options.counts.waiting, 1);
    this.#admitWaiting();
    this.#sweepLater();
  }

  /** Frees the slot of a connection whose socket has closed. Idempotent. */
  release(connection: Connection): void {
    if (this.#remove(connection)) this.#admitWaiting();
  }

  /** Closes the waiting connections and those that `isSelected` accepts, by default all. */
  close(isSelected: (connection: Connection) => boolean = () => true): void {
    addCount(this.#options.counts.waiting, -this.#waiting.length);
    for (const accepted of this.#waiting.splice(0)) accepted.close();
    for (const connection of this.#open) if (isSelected(connection)) this.#close(connection);
  }

  #admitWaiting(): void {
    const { counts, limits } = this.#options;
    while (this.#waiting.length > 0) {
      if (incrementBelow(counts.open, limits.connectionsMax)) this.#admitFirst();
      else if (!this.#evictLongestIdle()) return;
    }
  }

  #admitFirst(): void {
    const accepted = this.#waiting.shift();
    addCount(this.#options.counts.waiting, -1);
    const connection = new Connection(this.#options.timers, () => accepted?.close());
    this.#open.add(connection);
    accepted?.serve(connection);
  }

  /** Returns false if no connection has been idle long enough to be evicted. */
  #evictLongestIdle(): boolean {
    let longest: Connection | undefined;
    let longestMs: number = EVICTABLE_IDLE_MS_MIN;
    for (const connection of this.#open) {
      const { idleMs = 0 } = connection;
      if (idleMs > longestMs) {
        longest = connection;
        longestMs = idleMs;
      }
    }
    if (longest !== undefined) this.#close(longest, "full");
    return longest !== undefined;
  }

  #close(connection: Connection, reason?: CloseReason): void {
    if (reason !== undefined) addCount(this.#options.counts[reason], 1);
    this.#remove(connection);
    connection.close();
  }

  #remove(connection: Connection): boolean {
    if (!this.#open.delete(connection)) return false;
    addCount(this.#options.counts.open, -1);
    connection.onClosed();
    if (this.#open.size + this.#waiting.length === 0) {
      this.#cancelSweep?.();
      this.#cancelSweep = undefined;
    }
    return true;
  }

  #sweepLater(): void {
    if (this.#open.size + this.#waiting.length === 0) return;
    this.#cancelSweep ??= this.#options.timers.after(CONNECTION_SWEEP_MS, () => {
      this.#cancelSweep = undefined;
      void this.#options.loops.track("sweeping connections", () => this.#sweep());
      this.#sweepLater();
    });
  }

  #sweep(): void {
    const { limits, counts: { open, waiting } } = this.#options;
    for (const connection of this.#open) {
      const reason = connection.findTimeout(limits);
      if (reason !== undefined) this.#close(connection, reason);
    }
    this.#admitWaiting();
    // Makes room for connections that wait on other threads.
    while (readCount(open) + readCount(waiting) > limits.connectionsMax) {
      if (!this.#evictLongestIdle()) return;
    }
  }
}
