/**
 * A discrete-event loop that provides virtual time. It runs scheduled events in order, as fast as
 * possible, and has no notion of machines or networks.
 *
 * A run is deterministic as long as no code in it waits for real timers or I/O. After each event
 * the loop drains the microtask queue, and assumes that any pending promise is waiting for a later
 * event.
 */

import { setImmediate } from "node:timers";

interface Entry {
  readonly atMs: number;
  readonly sequence: number;
  readonly run: () => void;
  isCancelled: boolean;
}

/** The number of events at one instant that indicates a livelock. */
const EVENTS_AT_ONE_TIME_MAX = 1_000_000;
const USUAL_MS_MAX = 24 * 3_600_000;

/** Thrown when the simulation cannot make the expected progress. */
export class StuckError extends Error {
  constructor(message: string) {
    super(message);
    this.name = "StuckError";
  }
}

export class EventLoop {
  readonly #queue: Entry[] = [];
  #nowMs = 0;
  #sequence = 0;
  #eventsNow = 0;
  #events = 0;
  #isDriven = false;

  /** The milliseconds since the simulation began. */
  get nowMs(): number {
    return this.#nowMs;
  }

  /** The number of events that have run. */
  get events(): number {
    return this.#events;
  }

  /**
   * Schedules `run` after `delayMs`, and returns a function that cancels it. Simultaneous events
   * run in the order in which they were scheduled.
   */
  after(delayMs: number, run: () => void): () => void {
    if (Number.isNaN(delayMs)) throw new RangeError("a delay must be a number");
    const atMs = this.#nowMs + Math.max(0, delayMs);
    const entry: Entry = { atMs, sequence: this.#sequence++, run, isCancelled: false };
    push(this.#queue, entry);
    return () => void (entry.isCancelled = true);
  }

  /** Resolves after `delayMs` of virtual time. */
  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => void this.after(delayMs, resolve));
  }

  /** Runs all events up to and including the given time. */
  async run(untilMs: number): Promise<void> {
    await this.#drive(() => false, untilMs);
    this.#nowMs = Math.max(this.#nowMs, untilMs);
  }

  /**
   * Runs events until the predicate holds. Throws StuckError if no events remain or `msMax`
   * elapses.
   */
  async runUntil(predicate: () => boolean, msMax = USUAL_MS_MAX): Promise<void> {
    const deadlineMs = this.#nowMs + msMax;
    if (await this.#drive(predicate, deadlineMs)) return;
    throw new StuckError(
      this.#next() === undefined
        ? `stuck at ${this.#nowMs} ms: nothing is left to happen, and what is waited for hasn't`
        : `stuck: what is waited for hasn't happened in ${msMax} ms`,
    );
  }

  /**
   * Runs events until the promise settles, and returns its result. Throws StuckError like
   * `runUntil`.
   */
  async drive<T>(promise: Promise<T>, msMax = USUAL_MS_MAX): Promise<T> {
    let isSettled = false;
    const settle = () => void (isSettled = true);
    promise.then(settle, settle);
    await this.runUntil(() => isSettled, msMax);
    return await promise;
  }

  /** Runs events up to `deadlineMs`, and returns whether the predicate became true. */
  async #drive(predicate: () => boolean, deadlineMs: number): Promise<boolean> {
    if (this.#isDriven) {
      throw new Error("the loop is driven already: await inside of it instead of driving it again");
    }
    this.#isDriven = true;
    try {
      await microtasks();
      while (!predicate()) {
        const entry = this.#next();
        if (entry === undefined || entry.atMs > deadlineMs) return false;
        this.#happen(entry);
        await microtasks();
      }
      return true;
    } finally {
      this.#isDriven = false;
    }
  }

  #happen(entry: Entry): void {
    pop(this.#queue);
    this.#eventsNow = entry.atMs === this.#nowMs ? this.#eventsNow + 1 : 0;
    if (this.#eventsNow > EVENTS_AT_ONE_TIME_MAX) {
      throw new StuckError(`${this.#eventsNow} events at ${this.#nowMs} ms: time stands still`);
    }
    this.#nowMs = entry.atMs;
    this.#events++;
    entry.run();
  }

  #next(): Entry | undefined {
    while (this.#queue[0]?.isCancelled) pop(this.#queue);
    return this.#queue[0];
  }
}

/** Resolves when the microtask queue has drained. */
function microtasks(): Promise<void> {
  return new Promise((resolve) => void setImmediate(resolve));
}

function isBefore(a: Entry, b: Entry): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.sequence < b.sequence);
}

/** Inserts an entry into the binary min-heap. */
function push(heap: Entry[], entry: Entry): void {
  let place = heap.length;
  while (place > 0) {
    const above = (place - 1) >> 1;
    const parent = heap[above];
    if (parent === undefined || isBefore(parent, entry)) break;
    heap[place] = parent;
    place = above;
  }
  heap[place] = entry;
}

/** Removes the earliest entry from the heap. */
function pop(heap: Entry[]): void {
  const last = heap.pop();
  if (last === undefined || heap.length === 0) return;
  let place = 0;
  while (true) {
    const left = 2 * place + 1;
    const a = heap[left];
    const b = heap[left + 1];
    const child = a !== undefined && b !== undefined && isBefore(b, a) ? b : a;
    if (child === undefined || isBefore(last, child)) break;
    heap[place] = child;
    place = child === a ? left : left + 1;
  }
  heap[place] = last;
}
