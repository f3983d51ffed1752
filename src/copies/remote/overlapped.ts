/** Hides the round trips between the parts or chunks of one large object. */

import type { Semaphore } from "../../base/async/semaphore.ts";
import { MiB } from "../../base/limits.ts";

/** The units of a target's `streams` that one part or chunk in flight takes. */
export const STREAM_UNITS = 4;

/**
 * A slower request is not overlapped. Its round trip matters little, and sharing the line would
 * only enlarge what a disconnection wastes.
 */
const OVERLAPPED_MS_MAX = 2_000;

/** Gives an object that is smaller than a chunk a share of a stream, so that more are in flight. */
export function streamUnitsOf(size: number): number {
  return Math.min(STREAM_UNITS, Math.ceil(size / MiB) || 1);
}

/**
 * Yields the results in order. Each call in flight beyond the first borrows one of the `streams`
 * while no other object waits for it, which keeps their bound on memory. No call outlives the loop.
 */
export async function* overlapped<Item, Result>(
  items: AsyncIterable<Item> | Iterable<Item>,
  { streams, callsMax }: { readonly streams: Semaphore; readonly callsMax: number },
  call: (item: Item) => Promise<Result>,
): AsyncGenerator<Result> {
  const running: Promise<Result>[] = [];
  let borrowed: Disposable | undefined;
  let lastMs = Infinity;
  const mayAdd = (): boolean => {
    if (running.length >= callsMax) return false;
    borrowed?.[Symbol.dispose]();
    if (running.length === 0) return true;
    borrowed = lastMs < OVERLAPPED_MS_MAX
      ? streams.tryAcquire(running.length * STREAM_UNITS)
      : undefined;
    return borrowed !== undefined;
  };
  try {
    for await (const item of items) {
      const startMs = performance.now();
      const result = call(item);
      result.then(() => lastMs = performance.now() - startMs, () => lastMs = Infinity);
      running.push(result);
      while (!mayAdd()) yield* running.splice(0, 1);
    }
    yield* running;
  } finally {
    await Promise.allSettled(running);
    borrowed?.[Symbol.dispose]();
  }
}
