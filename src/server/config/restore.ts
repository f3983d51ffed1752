/** Parses the operand and the flags of `zs3 restore`. */

import { isAbsolute } from "node:path";
import { isKey, isOperatorBucketName } from "../../store/names.ts";
import { parsePastTime } from "./past_time.ts";
import { isUrl, parseTargetName } from "./remote.ts";
import type { Settings } from "./settings.ts";
import { UsageError } from "./usage_error.ts";

export type RestoreConfig = Readonly<NonNullable<ReturnType<typeof parseRestore>>>;

/** Returns undefined for `--all`, which has no operand. Throws UsageError. */
export function parseRestore([operand]: readonly string[], settings: Settings) {
  if (operand === undefined) return undefined;
  const [bucket = "", ...names] = operand.replace(/^s3:\/\//, "").split("/");
  const path = names.join("/");
  const file = isAbsolute(operand) || /^\.\.?(?:[\\/]|$)/.test(operand) ? operand : undefined;
  if (!file && (!isOperatorBucketName(bucket) || (path !== "" && !isKey(path)))) {
    throw new UsageError("restore needs a bucket, a folder or a file, such as photos/2023");
  }
  if (isUrl(settings.find("to")?.text)) throw new UsageError("--to must be a directory");
  const at = settings.value("at");
  const to = settings.value("to");
  const isListing = settings.value("list") ?? false;
  const removes = settings.value("delete");
  if (isListing && (at ?? to) !== undefined) {
    throw new UsageError("--list cannot be combined with --at or --to");
  }
  if (removes && (at === undefined || to !== undefined)) {
    throw new UsageError("--delete needs --at, and cannot be combined with --to");
  }
  const isCanceling = settings.value("cancel") ?? false;
  if (isCanceling && (isListing || settings.value("dry-run") || (at ?? to) !== undefined)) {
    throw new UsageError("--cancel cannot be combined with --at, --to, --list or --dry-run");
  }
  return {
    bucket,
    path,
    isListing,
    isCanceling,
    removes,
    /** The operand, if it is a path on disk. Only the server can map it to a bucket and a key. */
    file,
    /** The directory for plain files, or undefined to restore in place. */
    to,
    atMs: at === undefined ? undefined : parsePastTime(at, Date.now()),
    /** The URL or absolute path of the only copy to read. */
    from: parseTargetName(settings, "from"),
    isDryRun: settings.value("dry-run") ?? false,
  };
}
