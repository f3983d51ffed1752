import { sleep, type Timers } from "../../base/async/timers.ts";

const REPAIR_PAGE = 500; // blocks examined per batch

/** Iterates over an ascending list of hashes in batches, yielding to the event loop. */
export async function* hashBatches(
  list: (after: string, limit: number) => readonly string[],
  timers: Timers,
): AsyncGenerator<readonly string[]> {
  for (let after = "";;) {
    const batch = list(after, REPAIR_PAGE);
    const last = batch.at(-1);
    if (last === undefined) return;
    yield batch;
    if (batch.length < REPAIR_PAGE) return;
    after = last;
    await sleep(timers, 0);
  }
}
