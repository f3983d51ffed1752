/** Lets several sequences of measurements share the machine, so that their rests overlap. */

import { eachLimited } from "../../src/base/async/concurrency.ts";
import { Semaphore } from "../../src/base/async/semaphore.ts";

/** Runs a wait during which the caller's servers are idle, and lets another sequence work. */
export type WhileIdle = (wait: () => Promise<unknown>) => Promise<void>;

/**
 * Runs up to `count` sequences concurrently. Only one of them works at a time, and it keeps the
 * machine until it calls `whileIdle` or ends.
 */
export async function runInLanes<T>(
  items: readonly T[],
  count: number,
  sequence: (item: T, whileIdle: WhileIdle) => Promise<void>,
): Promise<void> {
  const machine = new Semaphore(1);
  await eachLimited(items, count, async (item) => {
    let held = await machine.acquire(1);
    try {
      await sequence(item, async (wait) => {
        held[Symbol.dispose]();
        await wait();
        held = await machine.acquire(1);
      });
    } finally {
      held[Symbol.dispose]();
    }
  });
}
