import type { Body } from "../object_store.ts";

/** Divides one body into consecutive parts. Disposing cancels the unread rest. */
export class BodySplitter implements AsyncDisposable {
  readonly #chunks: AsyncGenerator<Uint8Array>;
  #rest: Uint8Array = new Uint8Array();

  constructor(body: Body) {
    this.#chunks = (async function* () {
      yield* body;
    })();
  }

  /**
   * Yields the next `size` bytes. The last part also reads the end of the body, where a verifying
   * body throws. Throws RangeError if the body has a different length than its parts.
   */
  async *take(size: number, isLast: boolean): Body {
    for (let left = size; left > 0;) {
      if (!await this.#fill()) throw new RangeError("the body is shorter than its parts");
      const piece = this.#rest.subarray(0, left);
      this.#rest = this.#rest.subarray(piece.length);
      left -= piece.length;
      yield piece;
    }
    if (!isLast || !await this.#fill()) return;
    // The body's own error is more specific, so the body is read to its end first.
    for await (const _ of this.#chunks);
    throw new RangeError("the body is longer than its parts");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#chunks.return(undefined);
  }

  /** Reads until some bytes are buffered. Returns false at the end of the body. */
  async #fill(): Promise<boolean> {
    while (this.#rest.length === 0) {
      const next = await this.#chunks.next();
      if (next.done) return false;
      this.#rest = next.value;
    }
    return true;
  }
}
