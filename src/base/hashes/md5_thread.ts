/** Manages the worker that computes the MD5 of large bodies while they are being received. */

import { isShortage } from "../http/descriptor_shortage.ts";
import { KiB } from "../limits.ts";
import { isMemoryTight } from "../memory.ts";
import { startWorker } from "../start_worker.ts";
import { MD5_LAYOUT, md5Kernels } from "./md5_kernel.ts";
import { markStopped, MD5_PAGES, MD5_WORDS, SLOT_WORDS, wakeWorker } from "./md5_memory.ts";
import { type Md5Start, runMd5Program } from "./md5_program.ts";

/** A body up to this size is hashed without the MD5 worker. */
export const MD5_INLINE_BYTES_MAX = 128 * KiB;

/** The worker starts on first use, and is replaced together with its memory after a failure. */
export class Md5Thread implements Disposable {
  #running: { readonly worker: Worker; readonly memory: SharedArrayBuffer } | undefined;
  #isDisposed = false;

  /**
   * Returns the worker's memory for `openBodyMd5`, or undefined if the body should be hashed
   * inline. Starting the worker costs 50 ms of CPU time and 12 MB, so it is not used for a short
   * body or if memory is tight.
   */
  share(sizeHint: number | undefined): SharedArrayBuffer | undefined {
    const isShort = sizeHint !== undefined && sizeHint <= MD5_INLINE_BYTES_MAX;
    if (isShort || isMemoryTight() || this.#isDisposed) return undefined;
    try {
      if (this.#running === undefined) this.#start();
    } catch (error) {
      if (!isShortage(error)) throw error;
    }
    return this.#running?.memory;
  }

  /** Stops the worker permanently. Bodies that are still open fail. */
  [Symbol.dispose](): void {
    this.#isDisposed = true;
    this.#stop();
  }

  #start(): void {
    const memory = new WebAssembly.Memory({ initial: MD5_PAGES, maximum: MD5_PAGES, shared: true });
    const program = `onmessage = ({ data }) => (${runMd5Program})(data);`;
    const url = URL.createObjectURL(new Blob([program], { type: "text/javascript" }));
    try {
      const worker = startWorker(url, "md5");
      worker.onerror = (event) => {
        event.preventDefault();
        if (this.#running?.worker === worker) this.#stop();
      };
      const places = { layout: MD5_LAYOUT, shared: MD5_WORDS, slot: SLOT_WORDS };
      worker.postMessage({ memory, kernels: md5Kernels(MD5_PAGES), ...places } satisfies Md5Start);
      this.#running = { worker, memory: memory.buffer as unknown as SharedArrayBuffer };
    } finally {
      URL.revokeObjectURL(url);
    }
  }

  #stop(): void {
    if (this.#running === undefined) return;
    const words = new Int32Array(this.#running.memory);
    markStopped(words);
    wakeWorker(words);
    this.#running.worker.terminate();
    this.#running = undefined;
  }
}
