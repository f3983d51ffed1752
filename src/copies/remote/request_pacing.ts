/** Delays or withholds the requests that a server's earlier responses advise against. */

import { backoffMs } from "../../base/async/backoff.ts";
import { sleep, type Timers } from "../../base/async/timers.ts";
import { HOUR_MS } from "../../base/quantities.ts";
import { PAUSE_MS_PER_WASTED_BYTE } from "./full_backoff.ts";
import type { RemoteRequest } from "./permissions.ts";
import { isTargetFull, type RemoteError } from "./remote_error.ts";
import { SMALL_UPLOAD_BYTES_MAX } from "./uplink.ts";

/** Backblaze B2 may reorder the writes of one name that are less than a second apart. */
export const WRITE_SPACING_MS = 1_100;
/** A request fails instead of waiting longer, so that the status shows the reason. */
const WAIT_MS_MAX = { single: 5_000, retried: 60_000 };
const RETRY_AFTER_MS_MAX = HOUR_MS;
/** The bounds of the backoff between the large uploads that try a full target. */
const TRIAL_MS_MIN = 2_000;
const TRIAL_MS_MAX = 300_000;

interface Refusal {
  readonly error: RemoteError;
  untilMs: number;
}

/** The refusal of an upload for lack of space, which applies to all that are at least as large. */
interface Full extends Refusal {
  readonly size: number;
  trials: number;
}

export class RequestPacing {
  readonly #timers: Timers;
  /** The last response with Retry-After. */
  #busy: Refusal | undefined;
  #full: Full | undefined;
  /** The ends of the recent writes by name, oldest first. */
  readonly #writtenMs = new Map<string, number>();

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Waits until the request may be sent. Throws the server's last error if that takes too long. */
  async wait(request: RemoteRequest, spacesWrites: boolean, signal: AbortSignal): Promise<void> {
    const nowMs = this.#timers.elapsed();
    const busyMs = (this.#busy?.untilMs ?? nowMs) - nowMs;
    if (busyMs > WAIT_MS_MAX[request.isSingleAttempt ? "single" : "retried"]) {
      throw this.#busy?.error;
    }
    // A multipart upload is dated by its start.
    const isSpaced = spacesWrites && isWrite(request) && request.query?.uploadId === undefined;
    const writtenMs = isSpaced ? this.#writtenMs.get(nameOf(request)) : undefined;
    const waitMs = Math.max(busyMs, (writtenMs ?? -Infinity) + WRITE_SPACING_MS - nowMs);
    if (waitMs > 0) await sleep(this.#timers, waitMs, signal);
  }

  /** Throws the last refusal of a full target, except for an occasional trial. */
  requireRoom(size: number): void {
    const full = this.#full;
    const nowMs = this.#timers.elapsed();
    if (full === undefined || size < full.size || size <= SMALL_UPLOAD_BYTES_MAX) return;
    if (nowMs < full.untilMs) throw full.error;
    const firstMs = Math.max(TRIAL_MS_MIN, size * PAUSE_MS_PER_WASTED_BYTE);
    full.untilMs = nowMs + backoffMs(++full.trials, firstMs, TRIAL_MS_MAX);
  }

  /** Records a request that the server may have applied. */
  noteSent(request: RemoteRequest): void {
    const { uploads, partNumber } = request.query ?? {};
    if (!isWrite(request) || uploads !== undefined || partNumber !== undefined) return;
    const nowMs = this.#timers.elapsed();
    for (const [name, writtenMs] of this.#writtenMs) {
      if (nowMs - writtenMs < WRITE_SPACING_MS) break;
      this.#writtenMs.delete(name);
    }
    this.#writtenMs.delete(nameOf(request));
    this.#writtenMs.set(nameOf(request), nowMs);
  }

  noteStored(size: number): void {
    if (size >= (this.#full?.size ?? Infinity)) this.#full = undefined;
  }

  /** `size` is that of the upload, if the request was one. */
  noteRefusal(error: RemoteError, retryAfter: string | undefined, size: number | undefined): void {
    const nowMs = this.#timers.elapsed();
    const delayMs = /^\d+$/.test(retryAfter ?? "")
      ? Number(retryAfter) * 1000
      : Date.parse(retryAfter ?? "") - this.#timers.now();
    const untilMs = nowMs + Math.min(delayMs, RETRY_AFTER_MS_MAX);
    if (error.isRetryable && untilMs > (this.#busy?.untilMs ?? nowMs)) {
      this.#busy = { error, untilMs };
    }
    if (size === undefined || !isTargetFull(error)) return;
    const last = this.#full ?? { size, trials: 0, untilMs: nowMs + TRIAL_MS_MIN };
    this.#full = { ...last, error, size: Math.min(size, last.size) };
  }
}

function isWrite({ method, key }: RemoteRequest): boolean {
  return key !== undefined && method !== "GET" && method !== "HEAD";
}

function nameOf({ bucket, key }: RemoteRequest): string {
  return `${bucket}/${key}`;
}
