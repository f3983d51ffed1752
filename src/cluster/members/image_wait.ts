/**
 * Keeps images of running machines away from the targets and webhooks of their original. At the
 * same addresses, they look exactly like the original after a power failure, and have its token for
 * the whole-server target. A running original soon replaces that token, so they wait that long.
 */

import type { Timers } from "../../base/async/timers.ts";
import type { JsonObject } from "../../base/json.ts";
import { CLUSTER_TOKEN_MS } from "../../jobs/replication/targets/ownership.ts";
import { isCount } from "../transport/message_fields.ts";

/** Leaves time for the original's next check, and for the age of the image's last saved state. */
const IMAGE_WAIT_MS = CLUSTER_TOKEN_MS + 120_000;

export class ImageWait {
  readonly #timers: Timers;
  readonly #startedMs: number;
  #endMs = -Infinity;

  constructor(timers: Timers) {
    this.#timers = timers;
    this.#startedMs = timers.elapsed();
  }

  get remainingMs(): number {
    return Math.max(0, Math.floor(this.#endMs - this.#timers.elapsed()));
  }

  get isActive(): boolean {
    return this.remainingMs > 0;
  }

  /**
   * Returns whether the wait applies to a target. A target that was added since this process
   * started is exempt, because the original cluster cannot have it.
   */
  covers(addedMs: number): boolean {
    const ageMs = this.#timers.now() - addedMs;
    return this.isActive && (ageMs < 0 || ageMs > this.#timers.elapsed() - this.#startedMs);
  }

  /** Begins the wait for a run that was last seen `silentMs` ago, and did not stop normally. */
  begin(silentMs: number): void {
    this.#set(IMAGE_WAIT_MS - Math.max(0, silentMs));
  }

  /**
   * Follows the view of a settled member. Nodes that start together share the longest wait. A node
   * that joins a running cluster adopts its wait, which afterwards can only get shorter.
   */
  follow({ imageWaitMs, isChecked }: JsonObject, isStarting: boolean): void {
    const theirs = isCount(imageWaitMs) ? imageWaitMs : 0;
    if (isChecked !== false) this.#set(isStarting ? theirs : Math.min(this.remainingMs, theirs));
    else if (isStarting) this.#set(Math.max(this.remainingMs, theirs));
  }

  end(): void {
    this.#set(0);
  }

  #set(remainingMs: number): void {
    this.#endMs = this.#timers.elapsed() + remainingMs;
  }
}
