/**
 * Pauses large uploads after a full target has refused one late, which wastes the parts that were
 * sent. Garage, for example, accepts all parts and checks its quota only at the completion.
 */

import type { Timers } from "../../base/async/timers.ts";
import { MiB } from "../../base/limits.ts";
import { HOUR_MS } from "../../base/quantities.ts";
import { isTargetFull, RemoteError } from "./remote_error.ts";

export const PAUSE_MS_PER_WASTED_BYTE = 1_000 / MiB;
const PAUSE_MS_MAX = 6 * HOUR_MS;
const NO_REFUSAL = { error: undefined as unknown, size: Infinity, pauseMs: 0, untilMs: -Infinity };

export class FullBackoff {
  readonly #timers: Pick<Timers, "elapsed" | "now">;
  /** The last refusal, which applies to all uploads that are at least as large. */
  #last = NO_REFUSAL;

  constructor(timers: Pick<Timers, "elapsed" | "now">) {
    this.#timers = timers;
  }

  /** Throws the last refusal during its pause. */
  requireRoom(size: number): void {
    const last = this.#last;
    if (size >= last.size && this.#timers.elapsed() < last.untilMs) throw last.error;
  }

  noteStored(size: number): void {
    if (size >= this.#last.size) this.#last = NO_REFUSAL;
  }

  /** Starts a pause in proportion to all the bytes that were wasted since the last success. */
  noteFailure(error: unknown, size: number, sentBytes: number): void {
    if (sentBytes === 0 || !(error instanceof RemoteError) || !isTargetFull(error)) return;
    const last = this.#last;
    const nowMs = this.#timers.elapsed();
    const pauseMs = Math.min(last.pauseMs + sentBytes * PAUSE_MS_PER_WASTED_BYTE, PAUSE_MS_MAX);
    // Without the time, the status would still show only the refusal after space was added.
    const end = new Date(this.#timers.now() + pauseMs).toISOString();
    const message = error.message.replace(/\.$/, "") +
      ` (large files wait until ${end}, or until the target is added again)`;
    this.#last = {
      error: new RemoteError(error.code, message, error),
      size: Math.min(size, last.size),
      pauseMs,
      untilMs: nowMs + pauseMs,
    };
  }
}
