/** Tells the operator how to answer a hold: by undoing each burst of changes, or by accepting. */

import { acceptCommand, type AnswerKind } from "../../../base/answer.ts";
import { type Mark, markTime } from "../../../base/marks.ts";
import { type Action, describeActions, type Problem } from "../../../base/problem.ts";
import { count } from "../../../base/quantities.ts";
import { shell } from "../../../base/shell.ts";
import type { Span } from "../../../jobs/clock/clock_sequence.ts";

/** A time to which the bucket can return, because it precedes a burst of changes. */
export interface Burst {
  readonly undoMs: number;
  /** The objects that existed at that time, and were replaced by this burst or a later one. */
  readonly objects: number;
  /** Whether the burst precedes the mass change, and is no part of it. */
  readonly isEarlier?: boolean;
  /** Whether the last restore of the whole bucket has undone it. */
  readonly isUndone?: boolean;
}

/** The time between a mass change and its undo. A restore to that time returns the damage. */
export interface DamagedPeriod extends Span {
  readonly bucket: string;
}

/** A problem in the record of holds. Releases before 1.0.0-rc.3 stored no `actions`. */
export interface StoredProblem extends Pick<Problem, "kind" | "subject" | "message" | "marks"> {
  readonly remedy: string;
  readonly actions?: readonly Action[];
}

/** The fields of a hold that its guide depends on. */
interface GuidedHold {
  readonly problem: StoredProblem;
  readonly bursts?: readonly Burst[];
  readonly undo?: { readonly isOutdated: boolean };
  readonly reportedMs?: number | undefined;
}

export const CHECK_ALL: readonly Action[] = [{
  label: "Check your buckets, restore what you need, and then run",
  command: acceptCommand("holds-lost"),
}];
const HELD_PAST =
  "Whatever the copies had is kept in their past, which does not expire until you accept the change";
const SINGLE_FILES = "Undoing the later changes as a whole would bring the damage back, so " +
  "find the files that you need, and restore each with its path and --at";
const NO_PAST = "No copy keeps a past of this bucket, so the earlier content may be lost";

/** Matches a stored remedy that ends with a command without quotes or parentheses. */
const FINAL_COMMAND = /^(.* run): (zs3(?: [\w./:=-]*\w)+)$/;

/** Returns the marks of a hold's message and guide. Releases up to 1.0.0-rc.4 stored none. */
export function listMarks({ problem, bursts = [] }: GuidedHold): Mark[] {
  const times = bursts.flatMap(({ undoMs }) => markTime(undoMs).marks ?? []);
  const stored = problem.marks?.filter((it) => !times.some(({ text }) => text === it.text));
  return [...stored ?? [], ...times];
}

/** Adds `remedy`, which the record's format requires. */
export function storedProblem(problem: Problem): StoredProblem {
  return { ...problem, remedy: describeActions(problem.actions) };
}

/** `siblings` are the holds of the same kind and bucket, which one answer ends together. */
export function guideHold(
  hold: GuidedHold,
  siblings: readonly GuidedHold[],
  damaged: readonly DamagedPeriod[] = [],
): Omit<Problem, "kind" | "subject"> {
  const { problem: { kind, subject: bucket, message }, bursts, reportedMs } = hold;
  if (kind === "holds-lost") return { message, actions: CHECK_ALL };
  if (kind !== "mass-change") {
    const accept = acceptAction("To let them go, run", bucket, "unexplained-removal");
    return { message, actions: [...storedActions(hold.problem), accept] };
  }
  const hasPast = reportedMs === undefined;
  const safety = hasPast ? HELD_PAST : NO_PAST;
  const title = `Many objects in ${bucket} were overwritten or deleted`;
  const effect = hasPast ? ", and let its past expire again" : "";
  const changes = siblings.length > 1 ? `all its ${siblings.length} mass changes` : "the change";
  const accept = acceptAction(`To keep ${bucket} as it is now${effect}, accept ${changes}`, bucket);
  if (bursts === undefined) {
    return { title, message, safety, actions: [...storedActions(hold.problem), accept] };
  }
  const undone = bursts.find(({ isUndone }) => isUndone);
  const open = bursts.filter(({ isUndone }) => !isUndone);
  const safe = open.filter(({ undoMs }) =>
    !damaged.some((it) => it.bucket === bucket && it.fromMs < undoMs && undoMs < it.untilMs)
  );
  const undos = safe.toReversed().map((burst) => undoAction(bucket, burst, bursts, hasPast));
  if (open.some((it) => !it.isEarlier && !safe.includes(it))) {
    undos.unshift(listAction(SINGLE_FILES, bucket));
  }
  if (undone === undefined) {
    const several = bursts.filter(({ isEarlier }) => !isEarlier).length > 1
      ? ". The changes came in several bursts, and some may be your own work"
      : "";
    const stop = { label: "If the change was not intended, first stop its cause" };
    return { title, message: message + several, safety, actions: [stop, ...undos, accept] };
  }
  const restored = `${message}. A restore has undone the changes since ${
    new Date(undone.undoMs).toISOString()
  }`;
  if (hold.undo?.isOutdated) {
    const check = listAction(
      "If you did not make those changes, find the time to return to",
      bucket,
    );
    return {
      title: `Objects in ${bucket} have changed again since the undo`,
      message: `${restored}, but objects were overwritten or deleted after it began`,
      safety,
      actions: [check, ...isUndone(hold) ? [] : undos, accept],
    };
  }
  if (!isUndone(hold)) {
    return {
      title: `The mass change in ${bucket} was partly undone`,
      message: `${restored}. The other changes are not undone, and may be your own work`,
      safety,
      actions: [...undos, accept],
    };
  }
  const isLast = siblings.every((it) => isUndone(it) && !it.undo?.isOutdated);
  return {
    title: `The mass change in ${bucket} was undone${isLast ? ": only accepting remains" : ""}`,
    message: restored,
    safety: "The objects of that time are back from the copies, and the restore found none missing",
    actions: isLast
      ? [acceptAction("To end this message, accept the bucket as it is now", bucket)]
      : [{
        label: `Answer the other mass changes of ${bucket} first, because accepting ends them all`,
      }],
  };
}

export function isUndone({ bursts }: GuidedHold): boolean {
  return bursts?.every(({ isEarlier, isUndone }) => isEarlier || isUndone) === true;
}

/** Counts only the objects that no restore to a later time has brought back. */
function undoAction(bucket: string, burst: Burst, all: readonly Burst[], hasPast: boolean): Action {
  const { undoMs: atMs } = burst;
  const back = all.find(({ undoMs, isUndone }) => isUndone && undoMs > atMs)?.objects ?? 0;
  // Two bursts can change the same objects, and then the difference says nothing.
  const objects = burst.objects > back ? burst.objects - back : burst.objects;
  const time = new Date(atMs).toISOString();
  const lead = hasPast ? "Undo" : "Only if the bucket keeps versions, you can undo";
  return {
    label: `${lead} the changes to ${count(objects, "object")} since ${time}`,
    command: shell`zs3 restore ${bucket} --at=${time}`,
    button: { kind: "undo", bucket, atMs, objects },
  };
}

/** Returns the actions of a stored problem. An earlier release has them only in its sentences. */
function storedActions(
  { kind, actions, message, remedy, subject: bucket }: StoredProblem,
): readonly Action[] {
  if (actions !== undefined) return actions;
  if (kind !== "mass-change") return [{ label: remedy }];
  const [, label, command] = FINAL_COMMAND.exec(remedy) ?? [];
  const action: Action = label && command ? { label, command } : { label: remedy };
  const atMs = Date.parse(action.command?.split("--at=")[1] ?? "");
  const objects = parseInt(message.replaceAll(",", ""));
  const undo: Action = atMs > 0 && objects > 0
    ? { ...action, button: { kind: "undo", bucket, atMs, objects } }
    : action;
  return [undo, listAction("To see all times to return to, run", bucket)];
}

/** Returns the step for a mass change whose bursts are not at hand. */
export function chooseTimeAction(bucket: string): Action {
  return listAction(
    "If it was not intended, choose a time before it, and restore with that --at",
    bucket,
  );
}

export function listAction(label: string, bucket: string): Action {
  return { label, command: shell`zs3 restore ${bucket} --list` };
}

function acceptAction(label: string, bucket: string, only: AnswerKind = "mass-change"): Action {
  return { label, command: acceptCommand(only, bucket), button: { kind: "accept", bucket, only } };
}
