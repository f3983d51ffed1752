/** Turns successive lists of problems into appearances and resolutions, and damps flapping. */

import { DAY_MS } from "../../base/quantities.ts";

/** A shorter problem is not announced, such as the unknown state of a target after a start. */
export const APPEARANCE_MS = 45_000;
/** The time for which a problem must stay away. It doubles whenever it returns within a day. */
export const RESOLUTION_MS = 45_000;
const RESOLUTION_MS_MAX = 4 * 3_600_000;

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

/** Updates `tracked` in place with the problems that are present now. */
export function trackProblems(
  tracked: TrackedProblem[],
  problems: readonly string[],
  nowMs: number,
): ProblemChanges {
  const present = new Map(problems.map((text) => [identify(text), text]));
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
  const [appeared, resolved]: [string[], string[]] = [[], []];
  for (const problem of tracked.splice(0)) {
    const text = present.get(problem.id);
    const isPresent = text !== undefined;
    if (isPresent !== problem.isPresent || nowMs < problem.sinceMs) problem.sinceMs = nowMs;
    problem.isPresent = isPresent;
    const lastedMs = nowMs - problem.sinceMs;
    if (isPresent && !problem.isAnnounced && lastedMs >= APPEARANCE_MS) {
      Object.assign(problem, { text, isAnnounced: true, announcements: problem.announcements + 1 });
      appeared.push(text);
    } else if (!isPresent && problem.isAnnounced && lastedMs >= resolutionMsOf(problem)) {
      problem.isAnnounced = false;
      resolved.push(problem.text);
    }
    const isRemembered = problem.announcements > 0 && lastedMs < DAY_MS;
    if (isPresent || problem.isAnnounced || isRemembered) tracked.push(problem);
  }
  return { appeared, resolved };
}

function resolutionMsOf({ announcements }: TrackedProblem): number {
  return Math.min(RESOLUTION_MS * 2 ** (announcements - 1), RESOLUTION_MS_MAX);
}

/**
 * Returns what stays the same while a problem lasts: its first clause, without the quantities,
 * times and plurals. Numbers that are part of a name or an address remain.
 */
export function identify(text: string): string {
  const [clause = ""] = text.split(/: |\. |; /);
  return clause
    .replace(/ \(and .*?\)/g, "")
    .replace(/\d{4}-\d\d-\d\d(T[\d:.]+Z)?/g, "#")
    .replace(/(?<=^|\s)(?<!bucket )\d[\d,]*(\.\d+)?(%|\s\p{L}+)/gu, "#")
    .replace(/#(,? (and )?#)+/g, "#")
    .replace(/\b(is|are|has|have|was|were)\b/g, "");
}
