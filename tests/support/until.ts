import { letCopiesRun } from "./copies/held_copies.ts";

/** The timeout, which is generous even on a busy machine. */
const SECONDS_MAX = 120;
/** The timeout for a wait that cannot poll, such as the read of a stream. */
export const WAIT_MS_MAX = SECONDS_MAX * 1000;
/** The pause between polls is a tenth of the time waited so far, within these bounds. */
const PAUSE_MS_MIN = 20;
const PAUSE_MS_MAX = 200;

/**
 * Polls a condition with backoff, and throws on timeout. `what` describes the condition,
 * and may be a function that is evaluated at the timeout. The default is the condition's source.
 * Copies advance during the wait.
 */
export async function until(
  condition: () => boolean | Promise<boolean>,
  what: string | (() => string) = String(condition),
): Promise<void> {
  using _copies = letCopiesRun();
  const startMs = performance.now();
  const endMs = startMs + WAIT_MS_MAX;
  // Polls once more after the deadline, in case the machine was paused until then.
  for (let isLast = false; !await condition(); isLast = performance.now() > endMs) {
    if (isLast) {
      const missed = typeof what === "string" ? what : what();
      throw new Error(`waited ${SECONDS_MAX} s for ${missed}`);
    }
    const pauseMs = Math.max(PAUSE_MS_MIN, (performance.now() - startMs) / 10);
    await new Promise((resolve) => setTimeout(resolve, Math.min(pauseMs, PAUSE_MS_MAX)));
  }
}

/** Works like `until` for long work: the timeout starts again whenever `progress` grows. */
export async function untilFinished(
  isFinished: () => boolean | Promise<boolean>,
  progress: () => number,
  what: string | (() => string),
): Promise<void> {
  while (!await isFinished()) {
    const before = progress();
    await until(async () => await isFinished() || progress() > before, what);
  }
}
