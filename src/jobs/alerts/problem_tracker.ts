/** Turns successive lists of problems into appearances and resolutions, and damps flapping. */

import { DAY_MS } from "../../base/quantities.ts";
import type { Problem } from "../../base/problem.ts";
import { describeForAlert } from "./alert_text.ts";

/** A shorter problem is not announced, such as the unknown state of a target after a start. */
const APPEARANCE_MS = 45_000;
/** The time for which a problem must stay away. It doubles whenever it returns within a day. */
const RESOLUTION_MS = 45_000;
const RESOLUTION_MS_MAX = 4 * 3_600_000;
/** The kinds of past events. The status lists them for a while, and their end resolves nothing. */
const EVENT_KINDS = ["mass-change"];
/** The kinds that appear only after a wait of their own, and are announced immediately. */
const CONFIRMED_KINDS = ["disk-hanging"];
/** The kinds that count losses. Their resolution repeats the last figures, not the first. */
const COUNTING_KINDS = ["unsent-dropped"];

/** A problem that is present or was resolved recently. It is stored as JSON. */
export interface TrackedProblem {
  readonly id: string;
  text: string;
  /** The start of the present run of checks that all found the problem, or all did not. */
  sinceMs: number;
  isPresent: boolean;
  isAnnounced: boolean;
  /** The number of its announcements since it last stayed away for a day. */
  announcements: number;
}

export interface ProblemChanges {
  readonly appeared: readonly string[];
  readonly resolved: readonly string[];
}

/**
 * Updates `tracked` in place with the problems that are present now. An incomplete list resolves no
 * problem.
 */
export function trackProblems(
  tracked: TrackedProblem[],
  problems: readonly Problem[],
  nowMs: number,
  isComplete: boolean,
): ProblemChanges {
  const unexpected = problems.filter(({ isExpected }) => !isExpected);
  const present = new Map(unexpected.map((one) => [identify(one), describeForAlert(one)]));
  for (const { id, text, isPresent } of isComplete ? [] : tracked) {
    if (isPresent) present.set(id, text);
  }
  for (const [id, text] of present) {
    if (tracked.some((known) => known.id === id)) continue;
    tracked.push({
      id,
      text,
      sinceMs: nowMs,
      isPresent: true,
      isAnnounced: false,
      announcements: 0,
    });
  }
  const appeared: string[] = [];
  const resolved: string[] = [];
  for (const problem of tracked.splice(0)) {
    const text = present.get(problem.id);
    const isPresent = text !== undefined;
    if (isPresent !== problem.isPresent || nowMs < problem.sinceMs) problem.sinceMs = nowMs;
    problem.isPresent = isPresent;
    const lastedMs = nowMs - problem.sinceMs;
    const [kind] = JSON.parse(problem.id);
    if (isPresent && COUNTING_KINDS.includes(kind)) problem.text = text;
    const isLasting = lastedMs >= APPEARANCE_MS || CONFIRMED_KINDS.includes(kind);
    if (isPresent && !problem.isAnnounced && isLasting) {
      Object.assign(problem, { text, isAnnounced: true, announcements: problem.announcements + 1 });
      appeared.push(text);
    } else if (!isPresent && problem.isAnnounced && lastedMs >= resolutionMsOf(problem)) {
      problem.isAnnounced = false;
      if (!EVENT_KINDS.includes(kind)) resolved.push(problem.text);
    }
    const isRemembered = problem.announcements > 0 && lastedMs < DAY_MS;
    if (isPresent || problem.isAnnounced || isRemembered) tracked.push(problem);
  }
  return { appeared, resolved };
}

function resolutionMsOf({ announcements }: TrackedProblem): number {
  return Math.min(RESOLUTION_MS * 2 ** (announcements - 1), RESOLUTION_MS_MAX);
}

function identify({ kind, subject }: Problem): string {
  return JSON.stringify([kind, subject]);
}

/**
 * Omits the entries of 0.4.0, whose ids were derived from the messages. No problem would match
 * them, so they would be announced as resolved. A problem that persists is announced again instead.
 */
export function withoutOldIds(tracked: readonly TrackedProblem[]): TrackedProblem[] {
  return tracked.filter(({ id }) => id.startsWith('["'));
}
