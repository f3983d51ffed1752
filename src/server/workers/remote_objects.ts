/**
 * Lets two threads use each other's objects. Data is copied, and each function or method stays in
 * its thread and is called through a channel. Such a call returns a promise, which can also be
 * iterated if the result is an asynchronous iterable. Sets may contain only plain data.
 */

import { KiB } from "../../base/limits.ts";
import { Channel, type Port } from "./channel.ts";

type Callable = (...values: unknown[]) => unknown;
type Members = Record<PropertyKey, unknown>;

/** A value without its functions. Each entry names the object and the member that had one. */
interface Packed {
  readonly value: unknown;
  readonly functions: readonly (readonly [holder: object, name: string, id: number])[];
}

interface Peer {
  invoke(id: number, values: Packed): Promise<Packed>;
  release(id: number): void;
}

const CLONED_CLASSES = [Set, Date, RegExp];
const DISPOSE = "[dispose]";
const ITERATE = "[iterate]";
/** The names or the bytes that one call takes from an iterator. Other items come one by one. */
const BATCH_STRINGS = 256;
const BATCH_BYTES = 64 * KiB;
const ROOT_ID = 0;

export class RemoteObjects {
  readonly #channel: Channel<Peer>;
  /** This thread's functions that the other thread can call. */
  readonly #shared = new Map<number, Callable>();
  readonly #unreachable: FinalizationRegistry<number>;
  /** The rejection functions of the unanswered calls. */
  readonly #pending = new Set<(reason: Error) => void>();
  #lastId = ROOT_ID;
  #lastRetainedId = ROOT_ID;
  /** The error with which new calls fail, other than those of `callRoot`. */
  outage: Error | undefined;

  /** The other thread reaches `root` through `callRoot`. */
  constructor(port: Port, root: (...values: never[]) => unknown) {
    this.#shared.set(ROOT_ID, root as Callable);
    const peer: Peer = {
      invoke: (id, values) => this.#invoke(id, values),
      release: (id) => void this.#shared.delete(id),
    };
    this.#channel = new Channel<Peer>(port, peer);
    this.#unreachable = new FinalizationRegistry((id) => this.#channel.notify("release", id));
  }

  get isBusy(): boolean {
    return this.#pending.size > 0;
  }

  /** Waits for the answer even during an outage. */
  async callRoot(...values: unknown[]): Promise<unknown> {
    return this.#unpack(await this.#channel.call("invoke", ROOT_ID, this.#pack(values)));
  }

  /** Exempts the functions that have been shared so far from `abandon`. */
  retainShared(): void {
    this.#lastRetainedId = this.#lastId;
  }

  /**
   * Starts an outage, and rejects the unanswered calls. They may still run in the other thread, but
   * can no longer use their arguments, which the callers may have closed.
   */
  abandon(reason: Error): void {
    this.outage = reason;
    for (const reject of this.#pending) reject(reason);
    this.#pending.clear();
    for (const id of this.#shared.keys()) if (id > this.#lastRetainedId) this.#shared.delete(id);
  }

  async #invoke(id: number, values: Packed): Promise<Packed> {
    const run = this.#shared.get(id);
    if (run === undefined) throw new Error("the other thread has abandoned the operation");
    return this.#pack(await run(...this.#unpack(values) as unknown[]));
  }

  async #call(id: number, values: unknown[]): Promise<unknown> {
    if (this.outage !== undefined) throw this.outage;
    const { promise, resolve, reject } = Promise.withResolvers<Packed>();
    this.#channel.call("invoke", id, this.#pack(values)).then(resolve, reject);
    this.#pending.add(reject);
    return this.#unpack(await promise.finally(() => this.#pending.delete(reject)));
  }

  #pack(whole: unknown): Packed {
    const functions: [object, string, number][] = [];
    const pack = (value: unknown): unknown => {
      if (typeof value !== "object" || value === null || isPlainData(value)) return value;
      if (CLONED_CLASSES.some((it) => value instanceof it)) return value;
      if (value instanceof Map) return new Map(value.entries().map(([key, it]) => [key, pack(it)]));
      // Cloning a view would copy its whole buffer.
      if (value instanceof Uint8Array) {
        return value.length === value.buffer.byteLength ? value : new Uint8Array(value);
      }
      const members = membersOf(value);
      const data = members.map(([name, it]) => [name, typeof it === "function" ? 0 : pack(it)]);
      const copy = Array.isArray(value) ? data.map(([, it]) => it) : Object.fromEntries(data);
      for (const [name, member] of members) {
        if (typeof member !== "function") continue;
        this.#shared.set(++this.#lastId, member.bind(value));
        functions.push([copy, name, this.#lastId]);
      }
      return copy;
    };
    return { value: pack(whole), functions };
  }

  #unpack({ value, functions }: Packed): unknown {
    for (const [holder, name, id] of functions) {
      const call = (...values: unknown[]) => asIterable(this.#call(id, values));
      this.#unreachable.register(call, id);
      const members = holder as Members;
      if (name === ITERATE) members[Symbol.asyncIterator] = () => iterateBatches(call());
      else if (name === DISPOSE) members[Symbol.dispose] = () => void call();
      else members[name] = call;
    }
    return value;
  }
}

/** Returns whether the value has only primitives, arrays and plain objects. */
function isPlainData(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return typeof value !== "function";
  const isPlain = Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype;
  return isPlain && !(Symbol.asyncIterator in value) && !(Symbol.dispose in value) &&
    Object.values(value).every(isPlainData);
}

/** Returns the fields of an object, and the methods and computed fields of its class. */
function membersOf(value: object): [string, unknown][] {
  if (Symbol.asyncIterator in value) {
    return [[ITERATE, () => takeBatch((value as AsyncIterable<unknown>)[Symbol.asyncIterator]())]];
  }
  const members = Object.entries(value);
  const all = value as Members;
  const prototype = Object.getPrototypeOf(value);
  if (Symbol.dispose in value) members.push([DISPOSE, all[Symbol.dispose]]);
  if (Array.isArray(value) || prototype === Object.prototype || prototype === null) return members;
  const methods = Object.getOwnPropertyNames(prototype).filter((name) => name !== "constructor");
  return members.concat(methods.map((name) => [name, all[name]]));
}

/** The next items of an iterator. The last batch has no `rest`, so a small body needs one call. */
interface Batch {
  readonly items: readonly unknown[];
  readonly rest?: { take(): Promise<Batch>; end(): Promise<void> };
}

async function takeBatch(iterator: AsyncIterator<unknown>): Promise<Batch> {
  const items: unknown[] = [];
  let bytes = 0;
  for (let next = await iterator.next(); !next.done; next = await iterator.next()) {
    const { value } = next;
    const isSmall = value instanceof Uint8Array && (bytes += value.length) < BATCH_BYTES;
    // The iterator may reuse the buffer for its next chunk.
    const count = items.push(isSmall ? new Uint8Array(value) : value);
    if (count < BATCH_STRINGS && (isSmall || typeof value === "string")) continue;
    const end = async (): Promise<void> => void await iterator.return?.();
    return { items, rest: { take: () => takeBatch(iterator), end } };
  }
  return { items };
}

async function* iterateBatches(opening: Promise<unknown>): AsyncGenerator<unknown> {
  let batch = await opening as Batch;
  try {
    yield* batch.items;
    while (batch.rest !== undefined) yield* (batch = await batch.rest.take()).items;
  } finally {
    await batch.rest?.end().catch(() => {}); // An earlier error is the one to report.
  }
}

/** Lets a promise stand for a listing or a body. A body may also be one array of bytes. */
function asIterable(result: Promise<unknown>): Promise<unknown> & AsyncIterable<unknown> {
  result.catch(() => {}); // A body need not be read, and a disposal has no receiver for its error.
  return Object.assign(result, {
    async *[Symbol.asyncIterator]() {
      const value = await result;
      yield* value instanceof Uint8Array ? [value] : value as AsyncIterable<unknown>;
    },
  });
}
