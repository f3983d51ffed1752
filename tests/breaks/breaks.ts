/**
 * Small breaks of the source, each with one test of CI that catches it. Write a new break from the
 * source alone, and look for its test afterwards. If there is none, add one.
 */

import { ACCIDENTS } from "./accidents.ts";
import { APPENDS } from "./appends.ts";
import { DELETIONS } from "./deletions.ts";
import { FSYNCS } from "./fsyncs.ts";
import { GUARDS } from "./guards.ts";
import { ORDERS } from "./orders.ts";
import { RECOVERY } from "./recovery.ts";
import { RULES } from "./rules.ts";
import { SUMS } from "./sums.ts";
import { VERDICTS } from "./verdicts.ts";

export interface Break {
  /** The first cell of the row in src/DELETIONS.md whose evidence the break ignores. */
  readonly row?: string;
  readonly name: string;
  /** The path relative to `src`. */
  readonly file: string;
  /** The text to replace, which occurs once in the file, and its replacement. */
  readonly change: readonly [from: string, to: string];
  /** The path below `tests`, and a part of the test's name. */
  readonly caughtBy: readonly [file: string, test: string];
}

export const BREAKS: readonly Break[] = [
  ...RULES,
  ...FSYNCS,
  ...ORDERS,
  ...DELETIONS,
  ...VERDICTS,
  ...GUARDS,
  ...ACCIDENTS,
  ...RECOVERY,
  ...SUMS,
  ...APPENDS,
];
