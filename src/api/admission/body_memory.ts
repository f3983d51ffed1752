/** Limits the total memory used by request bodies that are being received. */

import type { Caller } from "../auth/keyring.ts";
import { Semaphore } from "../../base/async/semaphore.ts";
import { S3Error } from "../../base/errors.ts";
import { KiB } from "../../base/limits.ts";
import { type SharedLoad, USER_COUNTERS } from "./shared_load.ts";
import { ANONYMOUS, findUserCounter } from "./user_shares.ts";

/** The default reservation for one streamed body. Its buffers take 320 KiB if memory is tight. */
export const BODY_BYTES_IN_MEMORY = 384 * KiB;
export const BODY_MEMORY_WAIT_MS = 5_000;

interface Share {
  readonly max: number;
  readonly taken: Semaphore;
}

export class BodyMemory {
  /** The total budget. All amounts in this class are in KiB. */
  readonly #max: number;
  readonly #total: Semaphore;
  /**
   * The per-user budgets, indexed by `findUserCounter`. A body counts against both its user's
   * budget and the total, so that one user cannot exhaust the total.
   */
  readonly #shares = new Map<number, Share>();
  readonly #userBodies: Int32Array;

  constructor(bytesMax: number, load?: SharedLoad) {
    this.#max = Math.ceil(bytesMax / KiB);
    this.#total = new Semaphore(this.#max, Infinity, load?.bodies);
    this.#userBodies = load?.userBodies ?? new Int32Array(USER_COUNTERS);
  }

  /**
   * Reserves memory for receiving a body of `length` bytes (undefined if unknown). A large body is
   * streamed, so it reserves only `bufferBytes`. Throws SlowDown if the memory does not become
   * available within BODY_MEMORY_WAIT_MS.
   */
  async take(
    length: number | undefined,
    caller: Caller,
    bufferBytes: number = BODY_BYTES_IN_MEMORY,
  ): Promise<DisposableStack> {
    // A request without a body, such as CopyObject, does not queue behind uploads.
    if (length === 0) return new DisposableStack();
    const bytes = Math.min(length ?? Infinity, bufferBytes);
    const amount = Math.min(Math.ceil(bytes / KiB), this.#max);
    const share = this.#findShare(caller);
    using held = new DisposableStack();
    if (share !== undefined) {
      held.use(await acquireWithTimeout(share.taken, Math.min(amount, share.max)));
    }
    held.use(await acquireWithTimeout(this.#total, amount));
    return held.move();
  }

  #findShare(caller: Caller): Share | undefined {
    const count = findUserCounter(caller);
    if (count === undefined) return undefined;
    return this.#shares.getOrInsertComputed(count, () => this.#openShare(count));
  }

  #openShare(count: number): Share {
    const max = Math.ceil(this.#max / (count === ANONYMOUS ? 4 : 2));
    const taken = this.#userBodies.subarray(count, count + 1);
    return { max, taken: new Semaphore(max, Infinity, taken) };
  }
}

async function acquireWithTimeout(semaphore: Semaphore, amount: number): Promise<Disposable> {
  const taken = semaphore.tryAcquire(amount);
  if (taken !== undefined) return taken;
  try {
    return await semaphore.acquire(amount, AbortSignal.timeout(BODY_MEMORY_WAIT_MS));
  } catch (cause) {
    throw new S3Error("SlowDown", { cause });
  }
}
