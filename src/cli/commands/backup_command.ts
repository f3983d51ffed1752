/** `zs3 backup`: runs the copy, shows its progress and prints a summary. */

import type { BackupSummary, BackupWatch } from "../../jobs/maintenance/backup.ts";
import { count } from "../../base/quantities.ts";
import { oneLine } from "../../base/one_line.ts";
import type { ProgressBar } from "../../base/progress_bar.ts";

export interface BackupCommandOptions {
  readonly bar: ProgressBar;
  readonly print: (line: string) => void;
  /** The signal that cancels the backup. */
  readonly stop: AbortSignal;
  /** The path of the finished backup. */
  readonly to: string;
}

/**
 * Runs `make`, which must propagate any error that `watch` throws. Returns the exit code: 0 if the
 * backup is complete, or 1 if an object was left out or is damaged.
 */
export async function makeBackup(
  make: (watch: BackupWatch) => Promise<BackupSummary>,
  { bar, print, stop, to }: BackupCommandOptions,
): Promise<number> {
  let problems = 0;
  let damaged = 0;
  const summary = await make({
    progress: (done, total, subject) => bar.show({ done, total }, oneLine(subject)),
    problem: (subject, what) => {
      problems++;
      bar.erase();
      print(oneLine(`${subject}: ${what}`));
    },
    damage: (subject) => {
      damaged++;
      bar.erase();
      print(oneLine(`${subject}: it is damaged, so its copy in the backup may be damaged too`));
    },
    pace: () => {
      stop.throwIfAborted();
      return Promise.resolve();
    },
  });
  bar.erase();
  const outcome = problems === 0 ? "" : `, without ${count(problems, "object")}`;
  const damage = damaged === 0 ? "" : `; ${count(damaged, "object is", "objects are")} damaged`;
  print(`${to} has ${summaryText(summary)}${outcome}${damage}`);
  return problems + damaged === 0 ? 0 : 1;
}

function summaryText(summary: BackupSummary): string {
  const { linked, copied } = summary;
  const files = ` (${count(copied, "file")} copied, ${linked} shared)`;
  switch (summary.kind) {
    case "files":
      return `${count(summary.objects, "object")} of ${count(summary.bytes, "byte")} in ` +
        count(summary.buckets, "bucket") + files;
    case "content":
      return `${count(summary.blocks, "block")} of ${count(summary.bytes, "byte")}${files}`;
  }
}
