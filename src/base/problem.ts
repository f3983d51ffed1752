/**
 * Defines the conditions that `zs3 status` lists, the console shows and alerts announce. People
 * read the fields of `ProblemGuide`. Scripts and logs get `message` and `remedy`, whose wording is
 * stable.
 */

import { PROBLEM_HEADINGS } from "./problem_headings.ts";
import type { ProblemKind } from "./problem_kinds.ts";

/**
 * A condition that needs the operator's attention. `kind` and `subject` identify it for as long as
 * it lasts, so they contain no counts or times. No field may contain a secret. A producer sets only
 * those fields of the guide that `explainProblem` cannot derive.
 */
export interface Problem extends Partial<ProblemGuide> {
  readonly kind: ProblemKind;
  /** The affected object, bucket, disk, node or target, or "" for the whole server or cluster. */
  readonly subject: string;
  /** A sentence that names the subject and says what is wrong, without a final period. */
  readonly message: string;
  /** The operator's next steps as one paragraph. The next step may be to wait. */
  readonly remedy: string;
  /** Whether this is ordinary work in progress, such as a first copy, which causes no alert. */
  readonly isExpected?: true;
}

/** The parts in which a problem is presented. Times in them are in ISO 8601. */
export interface ProblemGuide {
  /** A headline of at most twelve words. */
  readonly title: string;
  /** The facts of this case, without advice. */
  readonly explanation: string;
  /** The data that is known to be safe or at risk. It is empty for an unknown kind. */
  readonly safety: string;
  readonly actions: readonly Action[];
  /** The topic of `zs3 help` that has the background. */
  readonly page: string;
}

export interface Action {
  /** An instruction without final punctuation, which introduces the command if there is one. */
  readonly label: string;
  /** A command for a POSIX shell. Only a value that zs3 cannot know is a placeholder. */
  readonly command?: string;
  /** The values with which a button does what the command does. */
  readonly button?: UndoButton | AcceptButton;
}

export interface UndoButton {
  readonly kind: "undo";
  readonly bucket: string;
  readonly atMs: number;
  readonly objects: number;
}

export interface AcceptButton {
  readonly kind: "accept";
  readonly bucket: string;
}

/**
 * One step of a remedy: an instruction, or an instruction that ends with a command. The third form
 * is for an action that `remedy` words differently, or omits if `sentence` is absent.
 */
export type Step =
  | string
  | readonly [lead: string, command: string]
  | Action & { readonly sentence?: string };

export interface Advice {
  readonly remedy: string;
  readonly actions: readonly Action[];
}

/** The fields in which a JSON document lists its problems. */
export interface ProblemReport {
  /** Everything that needs the operator's attention, as complete sentences. */
  readonly problems: readonly string[];
  /**
   * The same problems in the same order. Servers before 0.5.0 omit this field, and those before
   * 1.0.0-rc.3 omit the guide.
   */
  readonly problemDetails: readonly Problem[];
}

/** Matches the times in a guide's sentences, but not the value of a flag. */
export const ISO_TIME = /(?<= )\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z/g;
/** A command without quotes, parentheses or a further sentence. */
const FINAL_COMMAND = /^(.* run): (zs3(?: [\w./:=-]*\w)+)$/;
const UNKNOWN_HEADING = ["The server needs attention", "", "troubleshooting"] as const;

/** Builds a problem's `remedy` and `actions` from one list of steps. */
export function advise(...steps: readonly (Step | false | undefined)[]): Advice {
  const parts = steps.flatMap((step) => step ? [expandStep(step)] : []);
  return {
    remedy: parts.flatMap(({ sentence }) => sentence ?? []).join(". "),
    actions: parts.map(({ sentence: _, ...action }) => action),
  };
}

/** Returns a step whose sentence in `remedy` names a page, which the guide shows separately. */
export function seePage(label: string, page: string): Step {
  return { label, sentence: `${label} (see zs3 help ${page})` };
}

/** Returns a step whose sentence in `remedy` has the command in backticks. */
export function quotedStep(lead: string, command: string): Step {
  return { label: lead.replace(/:$/, ""), command, sentence: `${lead} \`${command}\`` };
}

/** Completes the guide, also for a problem that another release has sent or stored. */
export function explainProblem(problem: Problem): Problem & ProblemGuide {
  const { kind, message, remedy } = problem;
  const isKnown = Object.hasOwn(PROBLEM_HEADINGS, kind);
  const [title, safety, page] = isKnown ? PROBLEM_HEADINGS[kind] : UNKNOWN_HEADING;
  return {
    ...problem,
    title: problem.title ?? title,
    explanation: problem.explanation ?? message,
    safety: problem.safety ?? safety,
    actions: problem.actions ?? [actionOfRemedy(remedy)],
    page: problem.page ?? page,
  };
}

/** Separates the command that ends an earlier release's remedy, so that it is not wrapped. */
export function actionOfRemedy(remedy: string): Action {
  const [, label, command] = FINAL_COMMAND.exec(remedy) ?? [];
  return label && command ? { label, command } : { label: remedy };
}

/** Describes a refusal of requests. Its cause may be a disk, the database or other nodes. */
export function outageProblem(subject: string, message: string): Problem {
  const advice = advise({
    label: "Remove that cause. The server's log has the details",
    sentence: "Remove that cause (see the server's log and zs3 help troubleshooting)",
  });
  return { kind: "outage", subject, message, ...advice };
}

/** Joins the sentences. A message that ends with a quoted error may already have a period. */
export function describeProblem({ message, remedy }: Pick<Problem, "message" | "remedy">): string {
  return `${message.replace(/\.$/, "")}. ${remedy}`;
}

export function reportProblems(problems: readonly Problem[]): ProblemReport {
  return { problems: problems.map(describeProblem), problemDetails: problems.map(explainProblem) };
}

function expandStep(step: Step): Action & { readonly sentence?: string } {
  if (typeof step === "string") return { label: step, sentence: step };
  if ("label" in step) return step;
  const [lead, command] = step;
  return { label: lead.replace(/:$/, ""), command, sentence: `${lead} ${command}` };
}
