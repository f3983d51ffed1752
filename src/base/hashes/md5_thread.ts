/**
 * Manages the worker that computes the MD5 of large bodies while they are being received.
 *
 * Starting a worker costs 50 ms of CPU time and 12 MB. If memory is tight, the worker's program
 * therefore runs on the calling thread, where it still hashes four concurrent bodies in half the
 * time that they would take separately. Other modules say "the MD5 worker" for both cases.
 */

import { isShortage } from "../http/descriptor_shortage.ts";
import { KiB } from "../limits.ts";
import { isMemoryTight } from "../memory.ts";
import { startProgram } from "../start_worker.ts";
import { MD5_LAYOUT, md5Kernels } from "./md5_kernel.ts";
import { markStopped, MD5_PAGES, MD5_WORDS, SLOT_WORDS, wakeWorker } from "./md5_memory.ts";
import { type Md5Start, runMd5Program } from "./md5_program.ts";

/** A body up to this size is hashed without the MD5 worker. */
export const MD5_INLINE_BYTES_MAX = 128 * KiB;
/** The time for which an idle worker blocks before it returns to its event loop. */
const WORKER_BLOCKING_MS = 1000;
const KEEP_ALIVE_INTERVAL_MS = 3_600_000;

type Start = Omit<Md5Start, "kernels" | "blockingMs">;

/** The worker starts on first use, and is replaced together with its memory after a failure. */
export class Md5Thread implements Disposable {
  #running: { readonly memory: SharedArrayBuffer; readonly end: () => void } | undefined;
  #isEnabled: boolean;

  /** If `isEnabled` is false, every body is hashed inline. */
  constructor(isEnabled: boolean = true) {
    this.#isEnabled = isEnabled;
  }

  /**
   * Returns the worker's memory for `openBodyMd5`, or undefined if the body should be hashed
   * inline. For a body that another thread receives, use `shareWithOtherThread`.
   */
  share(sizeHint: number | undefined): SharedArrayBuffer | undefined {
    const isShort = sizeHint !== undefined && sizeHint <= MD5_INLINE_BYTES_MAX;
    if (isShort || !this.#isEnabled) return undefined;
    try {
      if (this.#running === undefined) this.#start();
    } catch (error) {
      if (!isShortage(error)) throw error;
    }
    return this.#running?.memory;
  }

  /**
   * Works like `share`, for a body that another thread receives. Returns undefined if memory is
   * tight, because the program then shares this thread, and a steady supply of bytes from another
   * thread would starve the event loop.
   */
  shareWithOtherThread(sizeHint: number | undefined): SharedArrayBuffer | undefined {
    return isMemoryTight() ? undefined : this.share(sizeHint);
  }

  /** Stops the worker permanently. Bodies that are still open fail. */
  [Symbol.dispose](): void {
    this.#isEnabled = false;
    this.#stop();
  }

  #start(): void {
    const memory = new WebAssembly.Memory({ initial: MD5_PAGES, maximum: MD5_PAGES, shared: true });
    const buffer = memory.buffer as unknown as SharedArrayBuffer;
    const start = { memory, layout: MD5_LAYOUT, shared: MD5_WORDS, slot: SLOT_WORDS };
    const onFailure = () => {
      if (this.#running?.memory === buffer) this.#stop();
    };
    const run = isMemoryTight() ? runOnThisThread : runInWorker;
    this.#running = { memory: buffer, end: run(start, onFailure) };
  }

  #stop(): void {
    if (this.#running === undefined) return;
    const words = new Int32Array(this.#running.memory);
    markStopped(words);
    wakeWorker(words);
    this.#running.end();
    this.#running = undefined;
  }
}

/** Starts the program, and returns a function that releases its resources. */
function runInWorker(start: Start, onFailure: () => void): () => void {
  const program = `onmessage = ({ data }) => (${runMd5Program})(data);`;
  const worker = startProgram(program, "md5");
  worker.onerror = (event) => {
    event.preventDefault();
    onFailure();
  };
  const kernels = md5Kernels(MD5_PAGES);
  worker.postMessage({ ...start, kernels, blockingMs: WORKER_BLOCKING_MS } satisfies Md5Start);
  return () => worker.terminate();
}

/** Works like `runInWorker`, but the program hashes during turns of this thread's event loop. */
function runOnThisThread(start: Start, onFailure: () => void): () => void {
  const kernels = md5Kernels(MD5_PAGES, "few");
  runMd5Program({ ...start, kernels, blockingMs: 0 }).catch(onFailure);
  // Deno 2.9.6 exits if only `Atomics.waitAsync` is pending, which would abandon an open body.
  const keepAlive = setInterval(() => {}, KEEP_ALIVE_INTERVAL_MS);
  return () => clearInterval(keepAlive);
}
