/** The view that the block layer has of the metadata index: which blocks are in use. */

import { sleep, type Timers } from "../../base/async/timers.ts";

export interface References {
  /** Returns the subset of `hashes` that an object or part references. The result may be stale. */
  find(hashes: readonly string[]): Promise<ReadonlySet<string>>;
  /**
   * Resolves when `find` reflects every write that was acknowledged before this call. Throws
   * ServiceUnavailable when that cannot be established.
   */
  catchUp(): Promise<void>;
  /**
   * Lists the referenced hashes above `after` in ascending order. Only an index that is replicated
   * on every node provides this.
   */
  readonly list?: (after: string, limit: number) => readonly string[];
}

export const BATCH_BLOCKS = 500; // blocks examined per batch

/** Returns whether the index is a database, which does not report changed references to a node. */
export function isIndexShared(references: References): boolean {
  return references.list === undefined;
}

/** Iterates over an ascending list of hashes in batches, yielding to the event loop. */
export async function* hashBatches(
  list: (after: string, limit: number) => readonly string[] | Promise<readonly string[]>,
  timers: Timers,
  size = BATCH_BLOCKS,
): AsyncGenerator<readonly string[]> {
  for (let after = "";;) {
    const batch = await list(after, size);
    const last = batch.at(-1);
    if (last === undefined) return;
    yield batch;
    if (batch.length < size) return;
    after = last;
    await sleep(timers, 0);
  }
}
