/** Continues the piece sums of an object with the bytes of one append. See `GrownSums`. */

import type { GrownSums } from "../../catalog/saved_growth.ts";
import { lastPieceOf, PIECE_BYTES, type Run, RunBuilder, wholeBytesOf } from "./piece_sums.ts";
import type { Content, SumStore } from "./sum_store.ts";

export class GrowingSums {
  readonly #store: SumStore;
  readonly #id: string;
  readonly #runs: Run[] = [];
  readonly #builder = new RunBuilder((run) => this.#runs.push(run));
  /** The end of the sums that the store already has under the id. */
  #savedEnd = 0;

  /** Starts the sums of an empty object under a new `id`. */
  constructor(store: SumStore, id: string) {
    this.#store = store;
    this.#id = id;
  }

  /**
   * Continues the sums of the content, or returns undefined if some are missing. Sums that are
   * stored by a hash are copied to `newId`, because equal objects share them.
   */
  static resume(store: SumStore, content: Content, newId: string): GrowingSums | undefined {
    return GrowingSums.#copy(store, content, newId) ?? GrowingSums.#continue(store, content);
  }

  static #copy(store: SumStore, content: Content, id: string): GrowingSums | undefined {
    // A small object has no sums under its hash.
    if (content.grown !== undefined && content.size <= PIECE_BYTES) return undefined;
    const sums = new GrowingSums(store, id);
    for (let offset = 0; offset < content.size;) {
      const run = store.findByHash(content, offset);
      if (run?.start !== offset || offset % PIECE_BYTES !== 0) return undefined;
      sums.#builder.resume(run);
      offset = run.end;
    }
    return sums;
  }

  static #continue(store: SumStore, content: Content): GrowingSums | undefined {
    const { size, grown } = content;
    if (grown === undefined) return undefined;
    const sums = new GrowingSums(store, grown.id);
    sums.#savedEnd = wholeBytesOf(size);
    if (sums.#savedEnd > 0) {
      const last = store.findGrown(content, sums.#savedEnd - 1);
      if (last === undefined) return undefined;
      sums.#builder.resume(last);
    }
    sums.#builder.resume(lastPieceOf(size, grown.lastSum));
    return sums;
  }

  update(bytes: Uint8Array): void {
    this.#builder.update(bytes);
  }

  /** Returns the value for the object's row. Call it once, after the last byte. */
  end(): GrownSums {
    const { lastSum } = this.#builder;
    this.#builder.endWhole();
    return { id: this.#id, lastSum };
  }

  /** Stores the new whole pieces. Racing appends share the id, so only the winner may call this. */
  save(): void {
    const runs = this.#runs.filter(({ end }) => end > this.#savedEnd);
    if (runs.length > 0) this.#store.saveGrown(this.#id, runs);
  }
}
