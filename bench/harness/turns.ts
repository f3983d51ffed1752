/** Measures the same work on several running servers, one after another. */

import type { WhileIdle } from "./lanes.ts";
import type { Subject } from "./subject.ts";
import { mainThreadSeconds, memoryMb, resetPeakMemory, startCpuClock } from "./usage.ts";

export interface Turn<S, R> {
  /** Whether the servers may defer a part of the work. */
  readonly isWrite: boolean;
  /** How long a server must be idle before its deferred work counts as finished. */
  readonly restMs?: number | undefined;
  /** Runs the servers' shared rest. By default, nothing else works during it. */
  readonly whileIdle?: WhileIdle;
  /** Runs while the server is still paused. */
  prepare?(subject: S): Promise<void>;
  work(subject: S): Promise<R>;
  /** Runs when the server is paused again. */
  verify?(subject: S, result: R): Promise<void>;
}

/** The resources that a server used from the start of the work until it was idle again. */
export interface Usage {
  cpuSeconds: number;
  /** The part of `cpuSeconds` that the main thread of the first process used. */
  mainSeconds: number;
  /** The highest peak of resident memory among the server's processes. */
  peakMb: number;
}

/** The quiet time before and after a turn. */
const TURN_REST_MS = 100;
/** The limit of the shared rest, because MinIO's scanner can keep it slightly busy for minutes. */
export const SHARED_REST_MS_MAX = 8000;

/**
 * Gives each server a turn while the others are paused, and leaves all of them paused. The
 * machine's speed drifts within a minute, so samples that are compared must be close in time. The
 * servers therefore wait for the timers of their deferred work together, after the last turn.
 */
export async function takeTurns<S extends Subject, R>(
  subjects: readonly S[],
  turn: Turn<S, R>,
): Promise<{ subject: S; result: R; usage: Usage }[]> {
  for (const subject of subjects) subject.pause();
  const turns: { subject: S; result: R; usage: Usage }[] = [];
  for (const subject of subjects) {
    await turn.prepare?.(subject);
    subject.resume();
    // Keeps the work of the timers that expired during the pause out of the measurement.
    await subject.rest(TURN_REST_MS);
    subject.pids.forEach(resetPeakMemory);
    const usage = { cpuSeconds: 0, mainSeconds: 0, peakMb: 0 };
    const result = await addUsage(subject, usage, async () => {
      const result = await turn.work(subject);
      await subject.rest(TURN_REST_MS);
      return result;
    });
    await turn.verify?.(subject, result);
    turns.push({ subject, result, usage });
  }
  if (turn.isWrite) {
    const rest = () =>
      Promise.all(
        turns.map(({ subject, usage }) =>
          addUsage(subject, usage, () => subject.rest(turn.restMs, SHARED_REST_MS_MAX))
        ),
      );
    await (turn.whileIdle?.(rest) ?? rest());
  }
  return turns;
}

/** Lets the server run for the duration of `work`. */
async function addUsage<R>(subject: Subject, usage: Usage, work: () => Promise<R>): Promise<R> {
  const clocks = subject.pids.map(startCpuClock);
  const mainBefore = mainThreadSeconds(subject.pid);
  subject.resume();
  const result = await work();
  subject.pause();
  usage.cpuSeconds += clocks.reduce((sum, readMs) => sum + readMs(), 0) / 1000;
  usage.mainSeconds += mainThreadSeconds(subject.pid) - mainBefore;
  usage.peakMb = Math.max(...subject.pids.map((pid) => memoryMb(pid, "VmHWM")));
  return result;
}
