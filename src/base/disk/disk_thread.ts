/**
 * A thread that makes the calls of one disk at a time. It has its own pool for asynchronous calls,
 * so a hanging disk cannot use up the pool of a thread that serves requests.
 */

import { KiB, MiB } from "../limits.ts";
import { startProgram } from "../start_worker.ts";
import {
  type Call,
  createExecutor,
  MAILBOX,
  type Mailbox,
  openMailbox,
  type Reply,
  serveCalls,
} from "./disk_program.ts";
import { createSystemCalls } from "./system_calls.ts";

const MESSAGE_BYTES_MAX = 256 * MiB;
const START_MS_MAX = 30_000;
/** Waits are counted in slices, so that a pause of the whole process does not exhaust one. */
const WAIT_SLICE_MS = 20;

export class DiskThread implements Disposable {
  readonly #worker: Worker;
  readonly #mailbox: Mailbox;
  /** The receivers of the outstanding replies by id. Id 0 is an abandoned synchronous call. */
  readonly #receivers = new Map<number, (reply: Reply) => void>();
  #lastId = 0;

  /** Blocks until the thread runs, which takes about 30 ms. */
  constructor() {
    const memory = new SharedArrayBuffer(64 * KiB, { maxByteLength: MESSAGE_BYTES_MAX });
    this.#mailbox = openMailbox(memory);
    const text = `onmessage = ({ data }) => onmessage = (${serveCalls})(
      (${openMailbox})(data), ${JSON.stringify(MAILBOX)},
      (${createExecutor})((${createSystemCalls})(process.getBuiltinModule("node:fs"))),
      (message, transfer) => postMessage(message, transfer));`;
    this.#worker = startProgram(text, "disk");
    this.#worker.onmessage = ({ data: [id, reply] }: MessageEvent<[number, Reply]>) => {
      const receive = this.#receivers.get(id);
      this.#receivers.delete(id);
      receive?.(reply);
    };
    this.#worker.postMessage(memory);
    if (Atomics.wait(this.#mailbox.header, 0, MAILBOX.starting, START_MS_MAX) === "timed-out") {
      this.#worker.terminate();
      throw new Error("the thread for a disk did not start");
    }
  }

  /**
   * Blocks for up to `waitMs`, and returns a promise if the reply takes longer. No other
   * synchronous call may be made until that promise resolves.
   */
  callSync(call: Call, waitMs: number): Reply | Promise<Reply> {
    const { header, read, write } = this.#mailbox;
    const { called, abandoned } = MAILBOX;
    write(call, call[0] === 0 || call.every((value) => typeof value !== "object"));
    Atomics.store(header, 0, called);
    if (Atomics.notify(header, 0) === 0) this.#worker.postMessage(null);
    for (let ms = 0; ms < waitMs && Atomics.load(header, 0) === called; ms += WAIT_SLICE_MS) {
      Atomics.wait(header, 0, called, WAIT_SLICE_MS);
    }
    if (Atomics.compareExchange(header, 0, called, abandoned) !== called) return read() as Reply;
    return new Promise((resolve) => this.#receivers.set(0, resolve));
  }

  /** Takes ownership of the byte arrays in the call. */
  call(call: Call): Promise<Reply> {
    const transfer = call.flatMap((value) =>
      value instanceof Uint8Array ? [value.buffer as ArrayBuffer] : []
    );
    this.#worker.postMessage([++this.#lastId, call], transfer);
    Atomics.notify(this.#mailbox.header, 0); // The thread may be waiting for a synchronous call.
    return new Promise((resolve) => this.#receivers.set(this.#lastId, resolve));
  }

  [Symbol.dispose](): void {
    this.#worker.terminate();
  }
}
