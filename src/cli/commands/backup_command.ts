/**
 * `zs3 backup`: copies the data directory, checks the copy and prints the account. The copy reports
 * what it leaves out, and the check decides the outcome of everything else.
 */

import { oneLine } from "../../base/one_line.ts";
import type { ProgressBar } from "../../base/progress_bar.ts";
import { count } from "../../base/quantities.ts";
import { Account } from "../../jobs/account.ts";
import type { BackupSummary, BackupWatch } from "../../jobs/maintenance/backup.ts";
import { runCheck } from "../../jobs/maintenance/run_check.ts";
import {
  type Checkable,
  type CheckWatch,
  describeDiskTotals,
} from "../../jobs/maintenance/check.ts";
import { type DamagedObjects, describeObject } from "../../store/damaged_objects.ts";
import type { KeyCheck } from "../../store/encryption/key_file.ts";
import type { Print } from "../print.ts";

export interface BackupSteps {
  /** Makes the copy, and propagates any error that `watch` throws. */
  copy(watch: BackupWatch): Promise<BackupSummary>;
  openCopy(summary: BackupSummary): Promise<Checkable & AsyncDisposable>;
  /** Moves the copy into place. */
  finish(summary: BackupSummary): Promise<void>;
}

export interface BackupCommandOptions {
  readonly bar: ProgressBar;
  readonly print: Print;
  /** The signal that cancels the backup. */
  readonly stop: AbortSignal;
  /** The path of the finished backup. */
  readonly to: string;
  readonly isJson: boolean;
  /** The damaged objects. A server that is restored from the backup refuses those of `target`. */
  readonly damaged: Readonly<Record<"source" | "target", DamagedObjects>>;
  /** The check with the master keys that a server restored from the backup would have. */
  readonly checkKey: KeyCheck;
}

const DELETED = "its file was deleted outside zs3, so the object is not in the backup";

/** Returns the exit code, which is 1 if anything was left out or is damaged. */
export async function makeBackup(
  steps: BackupSteps,
  options: BackupCommandOptions,
): Promise<number> {
  const { bar, print, stop, to, isJson, damaged, checkKey } = options;
  const account = new Account((line) => {
    if (isJson) return;
    bar.erase();
    print(line);
  });
  const leftOut = new Set<string>();
  const common: Pick<CheckWatch, "progress" | "pace"> = {
    progress(done, total, subject) {
      stop.throwIfAborted();
      if (!isJson) bar.show({ done, total }, oneLine(subject));
    },
    pace: () => stop.aborted ? Promise.reject(stop.reason) : Promise.resolve(),
  };
  const summary = await steps.copy({
    ...common,
    problem(subject, what) {
      if (!leftOut.has(subject)) account.add("leftOut", subject, what);
      leftOut.add(subject);
    },
    deleted: (subject) => account.add("notVerified", subject, DELETED),
  });
  {
    await using copy = await steps.openCopy(summary);
    await runCheck(copy, {
      ...common,
      purpose: "backup",
      account,
      checkKey,
      leftOut,
      damaged: damaged.target,
    });
  }
  if (summary.kind === "content") carryDamage(damaged, account);
  stop.throwIfAborted();
  await steps.finish(summary);
  if (!isJson) bar.erase();
  if (!isJson && summary.kind === "content") {
    for (const line of describeDiskTotals(summary.disks)) print(line);
  }
  print(
    isJson
      ? JSON.stringify({ to, summary, account })
      : account.summarize(`${to} has ${summaryText(summary)}`),
  );
  return account.exitCode;
}

/** Adds the objects that a node knows to have lost a block, which its backup cannot reveal. */
function carryDamage({ source, target }: BackupCommandOptions["damaged"], account: Account): void {
  for (const object of source.list().filter((object) => !target.has(object))) {
    target.add(object, object.reason);
    account.add(
      "failed",
      describeObject(object),
      "it is damaged, so its copy in the backup may be damaged too",
    );
  }
}

function summaryText(summary: BackupSummary): string {
  const { linked, copied } = summary;
  const files = ` (${count(copied, "file")} copied, ${linked} shared)`;
  const bytes = count(summary.bytes, "byte");
  if (summary.kind === "content") return `${count(summary.blocks, "block")} of ${bytes}${files}`;
  const buckets = count(summary.buckets, "bucket");
  return `${count(summary.objects, "object")} of ${bytes} in ${buckets}${files}`;
}
