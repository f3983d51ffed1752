/** Parses the operand and the flags of `zs3 restore`. */

import { isKey, isOperatorBucketName } from "../../store/names.ts";
import type { Selection } from "../../jobs/restore/restore_contract.ts";
import { parsePastTime } from "./past_time.ts";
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
