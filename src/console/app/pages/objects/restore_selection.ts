/** Previews or runs the restore of a selection, from the copies or else from the versions. */

import { readVersioning } from "../../api/bucket_settings.ts";
import { restoreVersion } from "../../api/copy.ts";
import { findStateAt, historyPages } from "../../api/history.ts";
import { deleteAll, type Version } from "../../api/objects.ts";
import { findCopies, readEvents } from "../../api/restore.ts";
import { SERVER } from "../../api/server.ts";
import { counted } from "../../parts/format.ts";
import type { Task } from "../../parts/progress.tsx";
import { forEachObject, type Selection, tooMany } from "./selection.ts";

/** Without `at`, each entry returns to its own state. */
export interface RestoreOrder extends Selection {
  readonly removes: boolean;
  readonly isDryRun: boolean;
}

export interface Outcome extends Record<Change | "problems", number> {
  /** The first changes, problems and remarks of the server. */
  readonly lines: string[];
  readonly faults: string[];
  readonly remarks: Set<string>;
}

type Change = "added" | "replaced" | "removed" | "unchanged";

const LINES_MAX = 10;

export async function restoreSelection(order: RestoreOrder, task: Task): Promise<Outcome> {
  const { bucket, entries, at, removes, isDryRun } = order;
  const counts = { added: 0, replaced: 0, removed: 0, unchanged: 0, problems: 0 };
  const outcome: Outcome = { ...counts, lines: [], faults: [], remarks: new Set() };
  let files = 0;
  const onChange = (key: string, change: Change) => {
    outcome[change]++;
    if (files++ < LINES_MAX && isDryRun) outcome.lines.push(`${key} will be ${change}`);
    task.report({ text: `${counted(files, "file")}…` });
  };
  if ((await findCopies(bucket)).length === 0) {
    await restoreVersions(order, task, onChange);
    return outcome;
  }
  for (const { key: path, atMs } of entries) {
    const request = { bucket, path, atMs: at?.getTime() ?? atMs, removes, isDryRun };
    for await (const events of readEvents("restore", request, task.signal)) {
      for (const event of events) {
        if (event.kind === "change") onChange(event.key, event.action);
        if (event.kind === "remark" && outcome.remarks.size < LINES_MAX) {
          outcome.remarks.add(event.message);
        }
        if (event.kind !== "done") continue;
        const { failed, leftOut, notVerified, items } = event.report.account;
        const shown = items.slice(0, LINES_MAX - outcome.faults.length);
        outcome.problems += failed + leftOut + notVerified;
        outcome.faults.push(...shown.map(({ subject, reason }) => `${subject}: ${reason}`));
      }
    }
  }
  return outcome;
}

/** Uses only S3 requests, so that it works for every user who may write the objects. */
async function restoreVersions(
  { bucket, entries, at, removes, isDryRun }: RestoreOrder,
  task: Task,
  onChange: (key: string, change: Change) => void,
): Promise<void> {
  // While versioning is suspended, a write can permanently replace the current version.
  if (await readVersioning(bucket) !== "Enabled") {
    throw new Error("Enable versioning first, so that the current versions are kept.");
  }
  const outdated = new Map<string, { key: string; earlier: Version | undefined }>();
  const { consoleObjectsMax } = SERVER.limits;
  for (const { key: path, isFolder } of entries) {
    for await (const page of historyPages({ bucket, path, depth: isFolder ? "all" : "file" })) {
      task.signal.throwIfAborted();
      for (const history of page) {
        const { key = "", isDeleted } = history[0] ?? {};
        const earlier = at ? findStateAt(history, at) : history.find((it) => !it.isDeleted);
        if (outdated.has(key) || (earlier ? earlier.isLatest : isDeleted || !removes)) continue;
        outdated.set(key, { key, earlier });
        onChange(key, !earlier ? "removed" : isDeleted ? "added" : "replaced");
      }
      if (outdated.size > consoleObjectsMax) throw tooMany(consoleObjectsMax);
    }
  }
  if (isDryRun) return;
  await forEachObject(
    [...outdated.values()],
    "restored",
    task,
    ({ key, earlier }) => earlier ? restoreVersion(bucket, earlier) : deleteAll(bucket, [{ key }]),
  );
}
