/** Hashes successive versions of a document, resuming after the chunks that they begin with. */

import { Buffer } from "node:buffer";
import { createHash, type Hash } from "node:crypto";

export class ResumedMd5 {
  /** The chunks of the previous version, each with the state of the hash after it. */
  readonly #steps: { readonly chunk: Uint8Array; readonly hash: Hash }[] = [];

  /** Returns the MD5 in hex. The caller must not modify the chunks afterwards. */
  digest(chunks: readonly Uint8Array[]): string {
    const steps = this.#steps;
    const firstChanged = steps.findIndex(({ chunk }, at) => {
      const next = chunks[at];
      return next === undefined || (next !== chunk && Buffer.compare(next, chunk) !== 0);
    });
    if (firstChanged >= 0) steps.length = firstChanged;
    const resume = () => steps.at(-1)?.hash.copy() ?? createHash("md5");
    for (const chunk of chunks.slice(steps.length)) {
      steps.push({ chunk, hash: resume().update(chunk) });
    }
    return resume().digest("hex");
  }
}
