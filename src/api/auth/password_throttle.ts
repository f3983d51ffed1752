/**
 * Slows down the guessing of passwords. A client that has sent several wrong ones waits before each
 * further check, so the right password is delayed but still accepted. Other clients do not wait.
 *
 * The wait precedes the check. Otherwise a client could take a missing answer for a wrong password,
 * and send its next guess immediately.
 *
 * A guesser can share the member's address, so the User-Agent decides the order. A device whose
 * last password was right does not wait, and the others go by their failures. A forged User-Agent
 * gains no guesses, because every failure delays the whole client.
 *
 * A replaced password is refused but not counted, because a sync app retries it in parallel and
 * would keep the queue of its address full. Every other wrong password counts.
 */

import { hash } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { LRUCache } from "lru-cache";
import { S3Error } from "../../base/errors.ts";
import { plainAddress } from "../../base/http/client_address.ts";

/** The number of consecutive failures after which a client waits. Each pause forgives one. */
export const FREE_FAILURES = 5;
export const PAUSE_MS = 2000;
/** The number of checks that may wait for one client. None waits over twice as many pauses. */
export const CLIENT_WAITING_MAX = 15;
/**
 * The number of checks that may wait in all, because each of them holds a request slot. As many
 * again are reserved for the first check of a client, so that long queues do not keep others out.
 */
export const WAITING_MAX = 120;
const CLIENTS_MAX = 10_000;
const TOO_MANY = "Too many wrong passwords came from this address. Try again in a minute.";

export interface Attempt<T> {
  /** The client's User-Agent, which tells the devices at one address apart. */
  readonly agent?: string | undefined;
  readonly check: () => T;
  /** Returns whether a failed check had a replaced password. */
  readonly isOutdated?: () => boolean;
}

interface Waiter {
  readonly device: string;
  readonly sinceMs: number;
  readonly run: () => void;
  readonly refuse: () => void;
}

export class PasswordThrottle {
  /** The time at which all failures of a client are forgiven. */
  readonly #forgivenMs = new LRUCache<string, number>({ max: CLIENTS_MAX });
  /** The consecutive failures of each device. It is 0 only after a right password. */
  readonly #failures = new LRUCache<string, number>({ max: CLIENTS_MAX });
  /** The waiting checks of each client, in the order of their arrival. */
  readonly #queues = new Map<string, Waiter[]>();
  readonly #pauseMs: number;

  constructor(pauseMs = PAUSE_MS) {
    this.#pauseMs = pauseMs;
  }

  /**
   * Runs the check in its turn, and counts a SignatureDoesNotMatch as a failure. Throws SlowDown,
   * without running the check, if too many others precede it.
   */
  async run<T>(client: string, attempt: Attempt<T>): Promise<T> {
    const device = `${client} ${hash("sha256", attempt.agent ?? "", "base64")}`;
    const check = (): T => this.#check(client, device, attempt);
    const isFree = !this.#queues.has(client) && this.#waitMs(client) <= 0;
    if (isFree || this.#failures.get(device) === 0) return check();
    return await new Promise<T>((resolve, reject) =>
      this.#enqueue(client, {
        device,
        sinceMs: performance.now(),
        run: () => resolve(Promise.try(check)),
        refuse: () => reject(new S3Error("SlowDown", { message: TOO_MANY })),
      })
    );
  }

  /** In a full queue, the last check in the order of turns gives way. */
  #enqueue(client: string, waiter: Waiter): void {
    const total = this.#queues.values().reduce((sum, { length }) => sum + length, 0);
    const queue = this.#queues.get(client);
    if (queue === undefined) {
      return total < 2 * WAITING_MAX ? void this.#serve(client, [waiter]) : waiter.refuse();
    }
    if (queue.push(waiter) > CLIENT_WAITING_MAX || total >= WAITING_MAX) {
      this.#take(queue, -1)?.refuse();
    }
  }

  async #serve(client: string, queue: Waiter[]): Promise<void> {
    this.#queues.set(client, queue);
    while (queue.length > 0) {
      const waitMs = this.#waitMs(client);
      if (waitMs > 0) {
        await delay(waitMs);
        continue; // A device that skips the queue may have failed in the meantime.
      }
      this.#take(queue, 0)?.run();
      const overdueMs = performance.now() - 2 * CLIENT_WAITING_MAX * this.#pauseMs;
      while (queue[0] !== undefined && queue[0].sinceMs < overdueMs) queue.shift()?.refuse();
    }
    this.#queues.delete(client);
  }

  /** Removes the first or the last check in the order of turns: fewest failures, then arrival. */
  #take(queue: Waiter[], at: 0 | -1): Waiter | undefined {
    const rankOf = ({ device }: Waiter): number => this.#failures.get(device) ?? 0;
    const waiter = queue.toSorted((a, b) => rankOf(a) - rankOf(b)).at(at);
    return waiter && queue.splice(queue.indexOf(waiter), 1)[0];
  }

  #waitMs(client: string): number {
    const toleratedMs = (FREE_FAILURES - 1) * this.#pauseMs;
    return (this.#forgivenMs.get(client) ?? 0) - toleratedMs - performance.now();
  }

  /** A success forgives the client nothing, because a guesser can share the member's address. */
  #check<T>(client: string, device: string, { check, isOutdated }: Attempt<T>): T {
    try {
      const result = check();
      this.#failures.set(device, 0);
      return result;
    } catch (error) {
      if (error instanceof S3Error && error.code === "SignatureDoesNotMatch" && !isOutdated?.()) {
        const fromMs = Math.max(this.#forgivenMs.get(client) ?? 0, performance.now());
        this.#forgivenMs.set(client, fromMs + this.#pauseMs);
        this.#failures.set(device, (this.#failures.get(device) ?? 0) + 1);
      }
      throw error;
    }
  }
}

/** Returns an IPv4 address, or the /64 of an IPv6 address, all of which one machine can use. */
export function networkOf(address: string): string {
  const plain = plainAddress(address);
  const host = URL.parse(`http://[${plain.replace(/%.*/, "")}]`)?.hostname;
  if (host === undefined) return plain;
  const [head = [], tail = []] = host.slice(1, -1).split("::")
    .map((part) => part.split(":").filter((group) => group !== ""));
  const zeros = Array.from({ length: 8 - head.length - tail.length }, () => "0");
  return [...head, ...zeros, ...tail].slice(0, 4).join(":");
}
