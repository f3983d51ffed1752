/** Defines the conditions that `zs3 status` lists and that alerts announce. */

import type { ProblemKind } from "./problem_kinds.ts";

/**
 * A condition that needs the operator's attention. `kind` and `subject` identify it for as long as
 * it lasts, so they contain no counts or times. No field may contain a secret.
 */
export interface Problem {
  readonly kind: ProblemKind;
  /** The affected object, bucket, disk, node or target, or "" for the whole server or cluster. */
  readonly subject: string;
  /** A sentence that names the subject and says what is wrong, without a final period. */
  readonly message: string;
  /** The operator's next step, which may be to wait. */
  readonly remedy: string;
  /** Whether this is ordinary work in progress, such as a first copy, which causes no alert. */
  readonly isExpected?: true;
}

/** The fields in which a JSON document lists its problems. */
export interface ProblemReport {
  /** Everything that needs the operator's attention, as complete sentences. */
  readonly problems: readonly string[];
  /** The same problems in the same order. Servers before 0.5.0 omit this field. */
  readonly problemDetails: readonly Problem[];
}

/** Describes a refusal of requests. Its cause may be a disk, the database or other nodes. */
export function outageProblem(subject: string, message: string): Problem {
  const remedy = "Remove that cause (see the server's log and zs3 help troubleshooting)";
  return { kind: "outage", subject, message, remedy };
}

/** Joins the sentences. A message that ends with a quoted error may already have a period. */
export function describeProblem({ message, remedy }: Problem): string {
  return `${message.replace(/\.$/, "")}. ${remedy}`;
}

export function reportProblems(problems: readonly Problem[]): ProblemReport {
  return { problems: problems.map(describeProblem), problemDetails: problems };
}
