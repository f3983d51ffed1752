/**
 * Recovers from file descriptor exhaustion. Clients that hold all descriptors with idle connections
 * could make requests fail indefinitely, because the process cannot open files. All connections are
 * therefore closed, and active clients reconnect.
 */

import type { Log } from "../log.ts";
import { systemTimers, type Timers } from "../async/timers.ts";
import { LEAVE_PORT_MS } from "./http_port.ts";

export class DescriptorShortage {
  /** The callback that closes the connections. */
  onShortage: () => unknown = () => {};
  readonly #timers: Timers;
  #isScheduled = false;

  constructor(timers: Timers = systemTimers) {
    this.#timers = timers;
  }

  /**
   * Wraps `log` to detect a shortage, because every failure to open a file is logged as a fault.
   */
  watching(log: Log): Log {
    return {
      ...log,
      fault: (requestId, cause) => {
        log.fault(requestId, cause);
        if (isDuringShortage(cause)) this.note();
      },
    };
  }

  /** Schedules `onShortage` after a delay, so that the error responses are sent first. */
  note(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#timers.after(LEAVE_PORT_MS, () => {
      this.#isScheduled = false;
      this.onShortage();
    });
  }
}

/**
 * Returns whether the error is EMFILE, or no descriptor is left now. The errors of SQLite and of a
 * worker that crashes do not have that code.
 */
export function isDuringShortage(error: unknown): boolean {
  if (isShortage(error)) return true;
  try {
    Deno.openSync("/").close();
    return false;
  } catch (probeError) {
    return isShortage(probeError);
  }
}

/** Returns whether the error or one of its causes is EMFILE, or the system-wide ENFILE. */
export function isShortage(cause: unknown): boolean {
  if (!(cause instanceof Error)) return false;
  if ("code" in cause && (cause.code === "EMFILE" || cause.code === "ENFILE")) return true;
  const causes = cause instanceof SuppressedError ? [cause.error, cause.suppressed] : [cause.cause];
  return causes.some(isShortage);
}
