/**
 * Tracks the blocks that a read, a copy or a repair could not find on any reachable node, so that
 * `zs3 status` can report them. The set is held in memory, and is empty after a restart.
 */

import { eachLimited } from "../../../base/async/concurrency.ts";
import { succeeds } from "../../members/unavailable.ts";
import type { References } from "../references.ts";

export const REPAIR_CONCURRENCY = 4;
/** Lost blocks that a node tracks, and searches for again in every repair pass. */
const LOST_BLOCKS_MAX = 500;

export class LostBlocks {
  readonly #hashes = new Set<string>();

  get size(): number {
    return this.#hashes.size;
  }

  list(): ReadonlySet<string> {
    return new Set(this.#hashes);
  }

  add(hash: string): void {
    if (this.#hashes.size < LOST_BLOCKS_MAX) this.#hashes.add(hash);
  }

  /** Forgets the blocks that are no longer referenced, and those that `fetch` now finds. */
  async recheck(
    references: Pick<References, "find">,
    fetch: (hash: string) => Promise<unknown>,
    signal: AbortSignal,
  ): Promise<void> {
    if (this.#hashes.size === 0) return;
    const hashes = [...this.#hashes];
    const referenced = await references.find(hashes);
    await eachLimited(hashes, REPAIR_CONCURRENCY, async (hash) => {
      if (signal.aborted) return;
      if (!referenced.has(hash) || await succeeds(fetch(hash))) this.#hashes.delete(hash);
    });
  }
}
