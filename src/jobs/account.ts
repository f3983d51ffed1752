/**
 * The account of a job that reads or moves data. The job enters each item that it finds (an object,
 * a version, a setting, a user or a policy) exactly once, and its last line comes from the counts.
 */

import { LIMITS } from "../base/limits.ts";
import { compose, type Marked, type Phrase } from "../base/marks.ts";
import { oneLine } from "../base/one_line.ts";
import { markPublic } from "../base/public_reasons.ts";
import { count } from "../base/quantities.ts";
import { EXACT_STYLE, type Tally } from "../base/report_style.ts";

/**
 * - `verified`: the item was compared with a hash or with its original, and matches.
 * - `notVerified`: the item was handled, but no evidence shows that it is intact.
 * - `leftOut`: the job skipped the item, because it is unsupported or may not be read.
 * - `failed`: the item is damaged or differs, or handling it caused an error.
 */
export type Outcome = "verified" | "notVerified" | "leftOut" | "failed";

export interface AccountItem {
  readonly outcome: Exclude<Outcome, "verified">;
  /** The item's name, such as `bucket/key`. */
  readonly subject: string;
  readonly reason: string;
  /** The marks of `reason`. */
  readonly marks?: Marked["marks"];
}

export type AccountCounts = Readonly<Record<Outcome, number>>;

/** The field `account` of every `--json` report. */
export interface AccountReport extends AccountCounts {
  /** The first items of each outcome except `verified`. */
  readonly items: readonly AccountItem[];
}

const NO_COUNTS: AccountCounts = { verified: 0, notVerified: 0, leftOut: 0, failed: 0 };

export class Account {
  readonly #print: (line: string) => void;
  readonly #counts: Record<Outcome, number>;
  readonly #items: AccountItem[];

  /** `print` receives a line for each item that is not verified. `resumed` is an earlier state. */
  constructor(print: (line: string) => void = () => {}, resumed?: AccountReport) {
    const { items = [], ...counts } = { ...NO_COUNTS, ...resumed };
    this.#print = print;
    this.#counts = counts;
    this.#items = [...items];
  }

  addVerified(items = 1): void {
    this.#counts.verified += items;
  }

  /** With `isPublic`, users other than the administrator may read the reason. */
  add(outcome: AccountItem["outcome"], subject: string, cause: Phrase, isPublic = false): void {
    const number = ++this.#counts[outcome];
    const item = { outcome, subject, ...toReason(cause) };
    const { reason } = item;
    if (number <= LIMITS.checkProblemsMax) this.#items.push(isPublic ? markPublic(item) : item);
    if (outcome !== "notVerified") {
      this.#print(oneLine(`${subject}: ${reason}`));
    } else if (number <= LIMITS.unverifiedPrintedMax) {
      this.#print(oneLine(`${subject}: not verified: ${reason}`));
    } else if (number === LIMITS.unverifiedPrintedMax + 1) {
      this.#print("more items are not verified: the last line counts them, and --json names them");
    }
  }

  get counts(): AccountCounts {
    return { ...this.#counts };
  }

  /** The exit code of the command, which is 1 if anything was left out or failed. */
  get exitCode(): number {
    return this.#counts.leftOut + this.#counts.failed === 0 ? 0 : 1;
  }

  /** Returns the last line. `work` says what the job did, as in "checked 3 objects". */
  summarize(work: string, style = EXACT_STYLE): string {
    const [verified, ...others] = talliesOf(this.#counts);
    // The verified items include settings, so their number would seem to contradict `work`.
    const details = style.details(style.isBrief ? undefined : verified, ...others);
    return `${work}: ${verdictOf(this.#counts)}${details}`;
  }

  toJSON(): AccountReport {
    return { ...this.#counts, items: [...this.#items] };
  }
}

/** Returns the fields in which an item carries a phrase. */
export function toReason(phrase: Phrase): Pick<AccountItem, "reason" | "marks"> {
  const { message: reason, ...marks } = compose(phrase);
  return { reason, ...marks };
}

export function describeCounts(counts: AccountCounts, style = EXACT_STYLE): string {
  return talliesOf(counts).filter(([number]) => number > 0 || !style.isBrief)
    .map((tally) => tally.join(" ")).join(", ") || "nothing verified";
}

function talliesOf({ verified, notVerified, leftOut, failed }: AccountCounts): Tally[] {
  const problems: Tally[] = [[leftOut, "left out"], [failed, "failed"]];
  return [[verified, "verified"], [notVerified, "not verified"], ...problems];
}

function verdictOf({ notVerified, leftOut, failed }: AccountCounts): string {
  if (leftOut + failed > 0) return count(leftOut + failed, "problem");
  return notVerified === 0 ? "no problems" : "not everything was verified";
}
