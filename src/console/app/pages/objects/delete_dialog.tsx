/** Deletes a selection after confirmation. */

import { findPast, type Reach } from "../../api/history.ts";
import { type Consequences, readConsequences } from "../../api/in_force.ts";
import { readDetails } from "../../api/object_details.ts";
import { deleteFolders, deleteObjects, ifUnchanged, inBatches, isLink } from "../../api/objects.ts";
import { SERVER } from "../../api/server.ts";
import { counted, formatCount, formatKeep } from "../../parts/format.ts";
import { notify } from "../../parts/notices.tsx";
import { readFolderPermissions } from "../../parts/permissions.ts";
import { type Task, TaskDialog } from "../../parts/progress.tsx";
import { Lines } from "../../parts/states.tsx";
import { useGuard, useVersionGuard } from "../../parts/use_confirmation.tsx";
import { useLoad } from "../../parts/use_load.ts";
import { CHANGED, useShown } from "../../parts/use_shown.ts";
import { describeLock } from "./lock_facts.tsx";
import { placeOf } from "./restore_selection.ts";
import { objectPages, type Selection, type SelectionDialogProps } from "./selection.ts";
import { reportDeletion } from "./undo_deletion.ts";

const NAMES_MAX = 10;
const UNCERTAIN = "Deleted files can be restored only with versioning, or from a copy.";
const UNCONFIRMED = "The server has not confirmed that a copy still keeps these files. " +
  "There will be no Undo, and they may not be restorable.";
const LINKS = "Only the administrator can restore a symbolic link from a copy.";
const LOCKS = "This bucket has Object Lock. Deleting a locked file only hides it: " +
  "its version stays, and uses disk space, at least until the lock ends.";
/** The longest time for which a slow copy delays a deletion, which then has no Undo. */
const REACH_MS_MAX = 5_000;
/** For more entries, the server is asked about their folder, which keeps the request small. */
const KEYS_ASKED_MAX = 50;

export function DeleteDialog({ selection, onChange }: SelectionDialogProps) {
  const { entries } = selection;
  const folders = entries.filter(({ isFolder }) => isFolder);
  const { bucket, path } = placeOf(selection);
  const names = entries.map(({ key }) => key);
  const keys = entries.length > KEYS_ASKED_MAX ? [path] : names;
  const [question, guard] = useVersionGuard(bucket);
  const [copyQuestion, ask] = useGuard("Delete without Undo?");
  const { value: past, error, reload } = useLoad(() => findPast(bucket, path), []);
  const { state: versions, confirm } = useShown(() =>
    readConsequences({ action: "delete", bucket, keys }).catch(() => null)
  );
  const { value: lockNote } = useLoad(() => findLockNote(selection), []);
  const recovery = past && versions !== undefined && describeRecovery(past.keepMs ?? 0, versions);
  const submit = async (task: Task) => {
    // Versioning may have been suspended since the dialog promised that the files can be restored.
    if (versions?.isVersioned) await confirm();
    await guard(entries.flatMap(({ key, isDeleted }) => isDeleted ? [] : key));
    const before = await findPast(bucket, path, AbortSignal.timeout(REACH_MS_MAX))
      .catch(() => undefined);
    if (before === undefined && past?.keepMs) await ask(() => Promise.resolve([UNCONFIRMED]));
    if (before && (before.keepMs ?? 0) < (past?.keepMs ?? 0)) {
      reload();
      throw new Error(CHANGED);
    }
    await deleteSelection(selection, before, task).finally(onChange);
  };
  const subject = entries.length === 1 ? "this" : `${formatCount(entries.length)} entries`;
  return (
    <TaskDialog title={`Delete ${subject}?`} action="Delete" isDanger onSubmit={submit}>
      <Lines kind="key" texts={names.slice(0, NAMES_MAX)} total={names.length} />
      {folders.length > 0 && (
        <p>Everything inside the {folders.length > 1 ? "folders" : "folder"} is deleted too.</p>
      )}
      {lockNote && <p class="warning">{lockNote}</p>}
      <p class="hint recovery" role="status">{error === undefined ? recovery : UNCERTAIN}</p>
      {!!past?.keepMs && !past.isAdmin && entries.some(isLink) && <p class="hint">{LINKS}</p>}
      {question}
      {copyQuestion}
    </TaskDialog>
  );
}

/** Deletes the selection, and offers Undo for what was deleted, also after a failure or a stop. */
async function deleteSelection(
  selection: Selection,
  before: Reach | undefined,
  { signal, report }: Task,
): Promise<void> {
  const { bucket, entries } = selection;
  const refused: string[] = [];
  const deleted = new Set<string>();
  let count = 0;
  let gone = 0;
  let isComplete = false;
  try {
    for await (const page of deletionPages(selection)) {
      signal.throwIfAborted();
      const refusals = await deleteObjects(bucket, page.map(ifUnchanged));
      refused.push(...refusals.filter(({ code }) => code !== "NoSuchKey").map((it) => it.message));
      gone += refusals.filter(({ code }) => code === "NoSuchKey").length;
      count += page.length - refusals.length;
      if (count <= SERVER.limits.consoleObjectsMax) page.forEach(({ key }) => deleted.add(key));
      for (const { key } of refusals) deleted.delete(key);
      report({ text: `${counted(count, "object")} deleted…` });
    }
    await deleteFolders(bucket, entries.filter(({ isFolder }) => isFolder).map(({ key }) => key));
    isComplete = refused.length === 0;
  } finally {
    if (refused.length > 0) {
      notify(`${counted(refused.length, "object")} could not be deleted. ${refused[0]}`, true);
    }
    if (gone > 0) notify(`${counted(gone, "object")} had already been deleted or moved.`);
    const isWhole = isComplete && gone === 0;
    // An empty directory is no object.
    const text = count === 0 ? "Deleted" : `Deleted ${counted(count, "object")}`;
    const keys = count > SERVER.limits.consoleObjectsMax ? [] : [...deleted];
    if (isWhole || count > 0) await reportDeletion(text, { selection, keys, before });
  }
}

/** Yields the existing objects in the selection, one request's worth at a time. */
async function* deletionPages({ bucket, entries }: Selection) {
  const files = entries.filter(({ isFolder, isDeleted }) => !isFolder && !isDeleted);
  yield* inBatches(files);
  for (const { key: prefix } of entries.filter(({ isFolder }) => isFolder)) {
    yield* objectPages({ bucket, prefix });
  }
}

/** Names the lock of a single file. S3 lists no locks, so a larger selection gets the rule. */
async function findLockNote({ bucket, prefix, entries }: Selection): Promise<string> {
  if (!(await readFolderPermissions(bucket, prefix)).hasObjectLock) return "";
  const [first, second] = entries;
  if (first === undefined || first.isFolder || second !== undefined) return LOCKS;
  const details = await readDetails(bucket, { key: first.key }).catch(() => undefined);
  if (details === undefined) return LOCKS;
  const protection = describeLock(details.lock);
  return protection && `This file is locked by ${protection}. Deleting only hides it: ` +
      "its version stays, and uses disk space.";
}

/** Says how long the selection stays restorable. */
function describeRecovery(keepMs: number, versions: Consequences | null): string {
  const start = "With “Show deleted”, files can be restored";
  if (keepMs > 0) return `${start} for ${formatKeep(keepMs)}, if they have reached a copy.`;
  if (versions?.isVersioned) return `${start} until their versions expire.`;
  return [...versions?.effects ?? [], UNCERTAIN].join(" ");
}
