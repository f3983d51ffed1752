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
  static resume(
    store: SumStore,
    content: Content,
    newId: () => string,
    sizeHint = Infinity,
  ): GrowingSums | undefined {
    const { size, grown } = content;
    // Most small appends complete no piece, and so need none of the stored sums.
    if (grown !== undefined && size % PIECE_BYTES + sizeHint < PIECE_BYTES) {
      return GrowingSums.#continue(store, size, grown, undefined);
    }
    const copied = GrowingSums.#copy(store, content, newId());
    if (copied !== undefined || grown === undefined) return copied;
    const whole = wholeBytesOf(size);
    const last = whole === 0 ? undefined : store.findGrown(content, whole - 1);
    return whole === 0 || last ? GrowingSums.#continue(store, size, grown, last) : undefined;
  }

  static #copy(store: SumStore, content: Content, id: string): GrowingSums | undefined {
    const sums = new GrowingSums(store, id);
    for (let offset = 0; offset < content.size;) {
      const run = store.findByHash(content, offset);
      if (run?.start !== offset || offset % PIECE_BYTES !== 0) return undefined;
      sums.#builder.resume(run);
      offset = run.end;
    }
    return sums;
  }

  /** New pieces extend the run `last`, or else start a run of their own. */
  static #continue(
    store: SumStore,
    size: number,
    grown: GrownSums,
    last: Run | undefined,
  ): GrowingSums {
    const sums = new GrowingSums(store, grown.id);
    sums.#savedEnd = wholeBytesOf(size);
    if (last !== undefined) sums.#builder.resume(last);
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
