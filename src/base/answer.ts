/** Defines which problems one `zs3 replication accept` ends. */

import type { Problem } from "./problem.ts";
import { shell } from "./shell.ts";

/** The problems that an answer can end. */
export type AnswerKind = keyof typeof HAS_BUCKET;

/** An operator's answer. Without either field, it ends every problem that waits for one. */
export interface Answer {
  readonly bucket?: string | undefined;
  /** The only kind of problem to end. */
  readonly only?: AnswerKind | undefined;
}

/** Whether the subject of each kind is a bucket. The other kinds concern the whole server. */
const HAS_BUCKET = {
  "mass-change": true,
  "unexplained-removal": true,
  "mirror-unfinished": true,
  "misdated-locks": true,
  "holds-lost": false,
  "catalog-lost": false,
  "clock-behind": false,
  "clock-record-lost": false,
} as const;

/** Throws the error that `refuse` makes of the reason, if the kind is unknown or has no bucket. */
export function parseAnswer(
  bucket: string | undefined,
  only: string | undefined,
  refuse: (reason: string) => Error,
): Answer {
  if (only === undefined) return { bucket };
  if (!isAnswerKind(only)) throw refuse(`must be one of ${Object.keys(HAS_BUCKET).join(", ")}`);
  if (bucket === undefined || HAS_BUCKET[only]) return { bucket, only };
  throw refuse(`is ${only}, which concerns the whole server, so omit the bucket`);
}

export function isAnswered(
  { kind, subject }: Pick<Problem, "kind" | "subject">,
  { bucket = subject, only }: Answer,
): boolean {
  return subject === bucket && kind === (only ?? kind);
}

/** Returns the command that ends this problem, and none of another kind or bucket. */
export function acceptCommand(kind: Problem["kind"], bucket?: string): string {
  return bucket
    ? shell`zs3 replication accept ${bucket} --only=${kind}`
    : shell`zs3 replication accept --only=${kind}`;
}

function isAnswerKind(name: string): name is AnswerKind {
  return Object.hasOwn(HAS_BUCKET, name);
}
