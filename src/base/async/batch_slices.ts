/**
 * Divides the work of copies, restores and served folders into time slices, between which other
 * requests get in. All such work of a thread shares one slice, so that it pauses together.
 *
 * A pause lasts until Deno has polled its sockets, which a new request or enough turns of the event
 * loop prove. `pollIfDue` is not enough here: it gives up after 25 ms, and the other stages of a
 * batch can fill that time with a few long turns.
 */

import { nextTurn, TURNS_PER_POLL } from "./concurrency.ts";

export const BATCH_SLICE_MS = 20;
/** The longest pause, for a thread whose turns are long because of other work. */
const PAUSE_MS_MAX = 200;

let polledMs = 0;
let pause: Promise<void> | undefined;

/** Notes that a request has arrived. */
export function notePoll(): void {
  polledMs = performance.now();
}

/**
 * Runs the next step of a key in a batch: immediately, or else in a later slice. Only the part of
 * `step` before its first `await` is sure to start within a slice.
 */
export function inTimeSlice<T>(step: () => Promise<T>): Promise<T> {
  if (pause === undefined && performance.now() - polledMs < BATCH_SLICE_MS) return step();
  return (pause ??= awaitPoll()).then(() => inTimeSlice(step));
}

async function awaitPoll(): Promise<void> {
  const lastMs = polledMs;
  const endMs = performance.now() + PAUSE_MS_MAX;
  for (let turn = 0; turn < TURNS_PER_POLL; turn++) {
    await nextTurn();
    if (polledMs !== lastMs || performance.now() > endMs) break;
  }
  notePoll();
  pause = undefined;
}
