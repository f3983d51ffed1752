/** The dialogs that rename, move and copy objects and folders. */

import { folderOf } from "../../api/objects.ts";
import { Field, useField } from "../../parts/field.tsx";
import { counted, formatCount } from "../../parts/format.ts";
import { notify, warn } from "../../parts/notices.tsx";
import { useFolderPermissions } from "../../parts/permissions.ts";
import { type Task, TaskDialog } from "../../parts/progress.tsx";
import { useConfirmation } from "../../parts/use_confirmation.tsx";
import { useFolderPicker } from "../folder_picker.tsx";
import { copySelection } from "./copy_selection.ts";
import { type CopyPlan, targetOf } from "./copy_survey.ts";
import { findLeftBehind } from "./left_behind.ts";
import type { Selection, SelectionDialogProps } from "./selection.ts";

export function RenameDialog(props: SelectionDialogProps) {
  const { selection: { bucket, entries: [entry] } } = props;
  const [, parent = "", oldName = "", end = ""] = /^(.*?)([^/]*)(\/?)$/s.exec(entry?.key ?? "") ??
    [];
  const [name, nameField] = useField(oldName);
  const { run, confirmation } = useCopy(props);
  const submit = async (task: Task) => {
    if (name.trim() === "") throw new Error("Enter a name.");
    if (name.includes("/")) throw new Error("A name cannot contain a slash. Use Move instead.");
    const from = parent + oldName + end;
    await run({ bucket, from, to: parent + name + end, verb: "renamed" }, task);
  };
  return (
    <TaskDialog title="Rename" action="Rename" onSubmit={submit}>
      <Field label="New name" {...nameField} />
      {confirmation}
    </TaskDialog>
  );
}

export function CopyDialog(props: SelectionDialogProps & { readonly action: "Move" | "Copy" }) {
  const { selection, action } = props;
  const { prefix, entries } = selection;
  const [target, picker] = useFolderPicker({ bucket: selection.bucket, prefix });
  const { bucket, prefix: to } = target ?? selection;
  const mayWrite = useFolderPermissions(bucket, to).write;
  const { run, confirmation } = useCopy(props);
  const submit = (task: Task) =>
    run({ bucket, from: prefix, to, verb: action === "Move" ? "moved" : "copied" }, task);
  const title = entries.length === 1 ? action : `${action} ${formatCount(entries.length)} entries`;
  return (
    <TaskDialog
      {...{ title, action }}
      isDisabled={target === undefined || !mayWrite}
      onSubmit={submit}
    >
      {entries.length === 1 && <p class="key">{entries[0]?.key}</p>}
      {picker}
      <p class="hint" role="status">
        {target && mayWrite
          ? `${action} to ${bucket}/${to}`
          : "Open a folder that you may write to."}
      </p>
      {bucket !== selection.bucket && (
        <p class="hint">
          In another bucket, the files get the group of their new folder, and lose their ACLs. Only
          a served folder keeps their dates.
        </p>
      )}
      {confirmation}
    </TaskDialog>
  );
}

/**
 * Returns `run`, which carries out a plan and announces the result, and the dialog that asks for
 * confirmation if the plan has warnings.
 */
function useCopy({ selection, onChange }: SelectionDialogProps) {
  const [confirmation, confirm] = useConfirmation("Continue?", "Continue");
  const run = async (plan: CopyPlan, task: Task): Promise<void> => {
    // The listing is refreshed when the dialog closes, which is after the check below.
    let isChanged = false;
    try {
      const { written, skipped } = await copySelection(
        selection,
        plan,
        { ...task, confirm },
        () => isChanged = true,
      );
      const rest = skipped === 0 ? "" : `, ${formatCount(skipped)} skipped`;
      const result = `${counted(written, "object")} ${plan.verb}${rest}`;
      const leaves = written > 0 && leavesFolder(selection, plan);
      if (leaves) task.report({ text: "Checking the old names…" });
      const warning = leaves && await findLeftBehind(selection, task.signal);
      if (warning) warn(`${result}. ${warning}`);
      else notify(result);
    } finally {
      if (isChanged) onChange();
    }
  };
  return { run, confirmation };
}

/** Returns whether a plan takes files out of a folder, which may be shared. */
function leavesFolder({ bucket, entries }: Selection, plan: CopyPlan): boolean {
  if (plan.verb === "copied") return false;
  // A search result can be in a subfolder of `from`.
  return plan.bucket !== bucket ||
    entries.some(({ key }) => !targetOf(plan, key).startsWith(folderOf(key)));
}
