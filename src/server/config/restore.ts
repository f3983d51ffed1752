/** Parses the operand and the flags of `zs3 restore`. */

import { DAY_MS } from "../../base/quantities.ts";
import { isKey, isOperatorBucketName } from "../../store/names.ts";
import type { Selection } from "../../jobs/restore/restore_contract.ts";
import { isUrl, parseTargetName } from "./remote.ts";
import type { Settings } from "./settings.ts";
import { UsageError } from "./usage_error.ts";

export interface RestoreConfig extends Selection {
  /** The URL or absolute path of the only copy to read. */
  readonly from: string | undefined;
  /** The directory for plain files, or undefined to restore in place. */
  readonly to: string | undefined;
  readonly isDryRun: boolean;
  readonly isConfirmed: boolean;
}

const UNITS_MS: Readonly<Record<string, number>> = { m: 60_000, h: 3_600_000, d: DAY_MS };
const TIME = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:\d\d)?))?$/;

/** Returns undefined for `--all`, which has no operand. Throws UsageError. */
export function parseRestore(
  [operand]: readonly string[],
  settings: Settings,
): RestoreConfig | undefined {
  if (operand === undefined) return undefined;
  const [bucket = "", ...names] = operand.replace(/^s3:\/\//, "").split("/");
  const path = names.join("/");
  if (!isOperatorBucketName(bucket) || (path !== "" && !isKey(path))) {
    throw new UsageError("restore needs a bucket, a folder or a file, such as photos/2023");
  }
  if (isUrl(settings.find("to")?.text)) throw new UsageError("--to must be a directory");
  const at = settings.value("at");
  return {
    bucket,
    path,
    atMs: at === undefined ? undefined : parsePastTime(at, Date.now()),
    from: parseTargetName(settings, "from"),
    to: settings.value("to"),
    isDryRun: settings.value("dry-run") ?? false,
    isConfirmed: settings.value("yes") ?? false,
  };
}

/** Parses the value of `--at`. A time without a zone is local, and a date means its start. */
export function parsePastTime(text: string, nowMs: number): number {
  const [, amount, unit = ""] = /^(\d+)([mhd])$/.exec(text === "yesterday" ? "1d" : text) ?? [];
  const ms = amount === undefined ? parseDate(text) : nowMs - +amount * (UNITS_MS[unit] ?? NaN);
  if (ms > nowMs) throw new UsageError("--at is in the future: check the date and the time zone");
  if (ms >= 0) return ms;
  throw new UsageError("--at needs a time such as yesterday, 3h, 2026-05-01 or 2026-05-01T12:00Z");
}

/** Returns NaN for an invalid date. `Date.parse` alone would turn February 30 into March 2. */
function parseDate(text: string): number {
  const [, day = "", time = "00:00"] = TIME.exec(text) ?? [];
  return new Date(day).toJSON()?.startsWith(day) ? Date.parse(`${day}T${time}`) : NaN;
}
