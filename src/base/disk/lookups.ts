/**
 * Lets synchronous code look at an extra disk without blocking its thread.
 *
 * A lookup whose answer is unknown interrupts the code. The disk's thread then answers all lookups
 * of that run together, and the code runs again as the answers arrive. Each run thus sees the disk
 * at one moment, after the changes that were queued earlier and before the later ones. Code that
 * looks only at the data directory's disk runs once, and immediately.
 */

import { type DiskChannel, DiskStalled, unwrap } from "./disk_channel.ts";
import type { Call, Reply } from "./disk_program.ts";

/** The items to look up in one run. More could make a slow disk look like one that hangs. */
export const LOOKUP_BATCH = 128;

/** The answers of each disk by call, or undefined for a disk that does not respond. */
type Answers = Map<DiskChannel, ReadonlyMap<string, Reply | undefined> | undefined>;

interface Run {
  readonly answers: Answers | undefined;
  questions: Map<DiskChannel, Map<string, Call>> | undefined;
  isInterrupted: boolean;
}

/**
 * A shared instance, because capturing a stack trace for each throw is slow. It is created on first
 * use, because an error at the top level makes V8 parse the whole bundle again.
 */
let interruption: DiskStalled | undefined;

let current: Run | undefined;

/**
 * Runs `work` until all its lookups have answers, and returns the outcome of that run. `work` must
 * make its lookups before its first await, and before any effect that must not be repeated. Throws
 * DiskStalled if a disk hangs.
 */
export function look<T>(work: () => T): T | Promise<Awaited<T>> {
  return runUntilAnswered(work, true, undefined);
}

/** Works like `look`, but the lookups on a stalled disk throw DiskStalled instead of waiting. */
export function glance<T>(work: () => T): T | Promise<Awaited<T>> {
  return runUntilAnswered(work, false, undefined);
}

export function isLooking(): boolean {
  return current !== undefined;
}

/** Makes a lookup within `look`. The call may be repeated, so it must be idempotent. */
export function ask<T>(channel: DiskChannel, call: Call): T {
  const reply = expect(channel, call);
  if (reply === "unknown") throw interruption ??= new DiskStalled();
  return unwrap(reply);
}

/** Announces a lookup without interrupting the run, so that several share one round trip. */
export function expect(channel: DiskChannel, call: Call): Reply | "unknown" | undefined {
  if (current === undefined) throw new TypeError("a lookup on an extra disk needs `look`");
  const answers = current.answers?.get(channel);
  if (answers === undefined && current.answers?.has(channel)) return undefined;
  const id = JSON.stringify(call);
  (current.questions ??= new Map()).getOrInsertComputed(channel, () => new Map()).set(id, call);
  const reply = answers?.get(id);
  if (reply === undefined) current.isInterrupted = true;
  return reply ?? "unknown";
}

/** Interrupts the run if one of its lookups has no answer yet. Call this before an effect. */
export function requireAnswers(): void {
  if (current?.isInterrupted) throw interruption ??= new DiskStalled();
}

/** Maps the items within `look`, so that their lookups share each round trip. */
export function askEach<T, R>(items: readonly T[], lookUp: (item: T) => R): R[] {
  const results: R[] = [];
  for (const item of items) {
    try {
      results.push(lookUp(item));
    } catch (error) {
      if (error !== interruption) throw error;
    }
  }
  requireAnswers();
  return results;
}

function runUntilAnswered<T>(
  work: () => T,
  isPatient: boolean,
  answers: Answers | undefined,
): T | Promise<Awaited<T>> {
  const outer = current;
  const run: Run = current = { answers, questions: undefined, isInterrupted: false };
  try {
    const result = work();
    if (!run.isInterrupted) return result;
    if (result instanceof Promise) result.catch(() => {});
  } catch (error) {
    if (!run.isInterrupted) throw error;
  } finally {
    current = outer;
  }
  const { promise, resolve } = Promise.withResolvers<unknown>();
  fetchAnswers(
    run,
    isPatient,
    (all) => resolve(Promise.try(runUntilAnswered, work, isPatient, all)),
  );
  return promise as Promise<Awaited<T>>;
}

function fetchAnswers(run: Run, isPatient: boolean, then: (answers: Answers) => void): void {
  // A disk that did not respond is not asked again.
  const all: Answers = new Map(run.answers?.entries().filter(([, answers]) => !answers));
  let left = run.questions?.size ?? 0;
  for (const [channel, questions] of run.questions ?? []) {
    let cancel: (() => void) | undefined;
    const receive = (reply?: Reply): void => {
      if (all.has(channel)) return;
      cancel?.();
      const replies = reply?.value as Reply[] | undefined;
      all.set(
        channel,
        reply && new Map(questions.keys().map((id, at) => [id, replies?.[at] ?? reply])),
      );
      if (--left === 0) then(all);
    };
    if (!isPatient && channel.isStalled) receive();
    else {
      if (!isPatient) cancel = channel.onStall(receive);
      channel.send([0, "answerAll", [...questions.values()]], receive);
    }
  }
}
