/** Deletes a selection after confirmation. */

import { findPast } from "../../api/history.ts";
import { type Consequences, readConsequences } from "../../api/in_force.ts";
import { deleteFolders, deleteObjects, KEYS_PER_REQUEST, type Refusal } from "../../api/objects.ts";
import { SERVER } from "../../api/server.ts";
import { counted, formatCount, formatSeconds } from "../../parts/format.ts";
import { notify } from "../../parts/notices.tsx";
import { type Task, TaskDialog } from "../../parts/progress.tsx";
import { More } from "../../parts/states.tsx";
import { useLoad } from "../../parts/use_load.ts";
import { useShown } from "../../parts/use_shown.ts";
import { placeOf } from "./restore_selection.ts";
import { objectPages, type Selection, type SelectionDialogProps } from "./selection.ts";
import { reportDeletion } from "./undo_deletion.ts";

const NAMES_MAX = 10;
const UNCERTAIN = "Deleted files can be restored only with versioning, or from a copy.";
/** A slow copy must not delay a deletion, which then has no Undo. */
const REACH_MS_MAX = 5_000;
/** For more entries, the server is asked about their folder, which keeps the request small. */
const KEYS_ASKED_MAX = 50;
const DAY_MS = 86_400_000;
/** The period from which a copy counts as keeping its past forever. */
const FOREVER_DAYS = 36_500;

export function DeleteDialog({ selection, onChange }: SelectionDialogProps) {
  const { entries } = selection;
  const folders = entries.filter(({ isFolder }) => isFolder);
  const { bucket, path } = placeOf(selection);
  const keys = entries.length > KEYS_ASKED_MAX ? [path] : entries.map(({ key }) => key);
  const { value: past, error } = useLoad(() => findPast(bucket, path), []);
  const { state: versions, confirm } = useShown(() =>
    readConsequences({ action: "delete", bucket, keys }).catch(() => null)
  );
  const recovery = past && versions !== undefined && describeRecovery(past.keepMs ?? 0, versions);
  const submit = async (task: Task) => {
    // Versioning may have been suspended since the dialog promised that the files can be restored.
    if (versions?.isVersioned) await confirm();
    await deleteSelection(selection, task).finally(onChange);
  };
  return (
    <TaskDialog
      title={entries.length === 1
        ? "Delete this?"
        : `Delete ${formatCount(entries.length)} entries?`}
      action="Delete"
      isDanger
      onSubmit={submit}
    >
      {entries.slice(0, NAMES_MAX).map(({ key }) => <p key={key} class="key">{key}</p>)}
      <More count={entries.length - NAMES_MAX} />
      {folders.length > 0 && (
        <p>Everything inside the {folders.length > 1 ? "folders" : "folder"} is deleted too.</p>
      )}
      <p class="hint recovery" role="status">{error === undefined ? recovery : UNCERTAIN}</p>
    </TaskDialog>
  );
}

/** Deletes the selection, and offers Undo for what was deleted, also after a failure or a stop. */
async function deleteSelection(selection: Selection, { signal, report }: Task): Promise<void> {
  const { bucket, entries } = selection;
  const before = await findPast(bucket, placeOf(selection).path, AbortSignal.timeout(REACH_MS_MAX))
    .catch(() => undefined);
  const refused: Refusal[] = [];
  const deleted = new Set<string>();
  let count = 0;
  let gone = 0;
  let isComplete = false;
  try {
    for await (const page of keyPages(selection)) {
      signal.throwIfAborted();
      // Without a condition, S3 reports the deletion of a missing object as a success.
      const refusals = await deleteObjects(bucket, page.map((key) => ({ key, ifMatch: "*" })));
      refused.push(...refusals.filter(({ code }) => code !== "NoSuchKey"));
      gone += refusals.filter(({ code }) => code === "NoSuchKey").length;
      count += page.length - refusals.length;
      if (count <= SERVER.limits.consoleObjectsMax) page.forEach((key) => deleted.add(key));
      for (const { key } of refusals) deleted.delete(key);
      report({ text: `${counted(count, "object")} deleted…` });
    }
    await deleteFolders(bucket, entries.filter(({ isFolder }) => isFolder).map(({ key }) => key));
    isComplete = refused.length === 0;
  } finally {
    if (refused[0] !== undefined) {
      notify(
        `${counted(refused.length, "object")} could not be deleted. ${refused[0].message}`,
        true,
      );
    }
    if (gone > 0) notify(`${counted(gone, "object")} had already been deleted or moved.`);
    const isWhole = isComplete && gone === 0;
    const text = isWhole ? "Deleted" : `Deleted ${counted(count, "object")}`;
    const keys = count > SERVER.limits.consoleObjectsMax ? [] : [...deleted];
    if (isWhole || count > 0) await reportDeletion(text, { selection, keys, before });
  }
}

/** Yields the keys of the existing objects in the selection, one request's worth at a time. */
async function* keyPages({ bucket, entries }: Selection): AsyncGenerator<readonly string[]> {
  const files = entries.filter(({ isFolder, isDeleted }) => !isFolder && !isDeleted);
  for (let at = 0; at < files.length; at += KEYS_PER_REQUEST) {
    yield files.slice(at, at + KEYS_PER_REQUEST).map(({ key }) => key);
  }
  for (const { key: prefix } of entries.filter(({ isFolder }) => isFolder)) {
    for await (const page of objectPages({ bucket, prefix })) yield page.map(({ key }) => key);
  }
}

/** Says how long the selection stays restorable. */
function describeRecovery(keepMs: number, versions: Consequences | null): string {
  const start = "With “Show deleted”, files can be restored";
  if (keepMs > 0) return `${start} ${describePeriod(keepMs)}, if they have reached a copy.`;
  if (versions?.isVersioned) return `${start} until their versions expire.`;
  return [...versions?.effects ?? [], UNCERTAIN].join(" ");
}

function describePeriod(ms: number): string {
  const days = Math.floor(ms / DAY_MS);
  if (days >= FOREVER_DAYS) return "at any time";
  return `for ${days > 0 ? counted(days, "day") : formatSeconds(ms / 1000)}`;
}
