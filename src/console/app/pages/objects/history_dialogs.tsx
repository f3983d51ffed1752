/** The dialogs that choose an earlier time, and that restore the objects of that time. */

import { useState } from "preact/hooks";
import { readVersioning } from "../../api/bucket_settings.ts";
import { findCopies } from "../../api/restore.ts";
import { messageOf } from "../../api/server_error.ts";
import { Dialog, useClose } from "../../parts/dialog.tsx";
import { Field, Switch, useField } from "../../parts/field.tsx";
import { counted, formatCount, formatMoment } from "../../parts/format.ts";
import { notify } from "../../parts/notices.tsx";
import { goTo } from "../../parts/route.ts";
import { useLoad } from "../../parts/use_load.ts";
import { type Task, TaskDialog } from "../../parts/progress.tsx";
import { type Outcome, restoreSelection } from "./restore_selection.ts";
import type { SelectionDialogProps } from "./selection.ts";

/** Says how far back the bucket's history is complete. */
export function Reach({ bucket }: { readonly bucket: string }) {
  const { value: copies } = useLoad(() => findCopies(bucket), [bucket]);
  const [reach] = copies?.flatMap(({ past }) => past?.reachesBackTo ?? []).sort() ?? [];
  if (reach) return <>The copies reach back to {formatMoment(new Date(reach))}.</>;
  return <>{copies && "Permanently deleted versions are not shown."}</>;
}

/** Opens the folder at the chosen time, unless `onChoose` receives that time. */
export function TimeDialog(props: SelectionDialogProps & { onChoose?: (at: Date) => void }) {
  const { selection: { bucket, prefix, at = new Date() }, onChoose } = props;
  const onClose = useClose();
  const local = new Date(at.getTime() - at.getTimezoneOffset() * 60_000);
  const [text, textField] = useField(local.toISOString().slice(0, 19));
  let chosen: Date | undefined;
  const submit = async () => {
    const ms = new Date(text).getTime();
    if (!(ms <= Date.now())) throw new Error("Enter a date and a time in the past.");
    // A user who may list versions is not necessarily allowed to read the versioning setting.
    const versioning = await readVersioning(bucket).catch(() => undefined);
    if (versioning === "" && (await findCopies(bucket)).length === 0) {
      throw new Error("This bucket has no versions, and no copy that you may restore from.");
    }
    // The whole second counts, because the field has no milliseconds.
    chosen = new Date(ms + 999);
    if (onChoose === undefined) goTo({ page: "objects", bucket, prefix, at: chosen });
  };
  return (
    <Dialog
      title={onChoose ? "Restore" : "View at an earlier time"}
      action={onChoose ? "Preview" : "View"}
      onClose={() => chosen && onChoose ? onChoose(chosen) : onClose()}
      onSubmit={submit}
    >
      <Field label="Date and time" type="datetime-local" step={1} {...textField} />
      <p class="hint">
        The time is in this device's time zone. <Reach bucket={bucket} />
      </p>
    </Dialog>
  );
}

/** Asks for a time first, unless all entries are deleted and so get their last content. */
export function RecoverDialog(props: SelectionDialogProps) {
  const [at, setAt] = useState<Date>();
  return at !== undefined || props.selection.entries.every(({ isDeleted }) => isDeleted)
    ? <RestoreDialog {...props} selection={{ ...props.selection, at }} />
    : <TimeDialog {...props} onChoose={setAt} />;
}

export function RestoreDialog({ selection, onChange }: SelectionDialogProps) {
  const { bucket, entries, at } = selection;
  const [removes, setRemoves] = useState(false);
  const [result, setResult] = useState<Outcome>();
  const run = (isDryRun: boolean, task: Task) =>
    restoreSelection({ ...selection, removes, isDryRun }, task);
  const { value, error } = useLoad(
    async (signal) => ({ removes, ...await run(true, { signal, report() {} }) }),
    [removes],
  );
  const plan = value?.removes === removes ? value : undefined;
  const submit = async (task: Task) => {
    const outcome = await run(false, task).finally(onChange);
    const { added, replaced, removed, problems } = outcome;
    const done = `${counted(added + replaced, "file")} restored` +
      (removed === 0 ? "" : `, ${counted(removed, "newer object")} deleted`);
    if (problems === 0) return notify(done);
    setResult(outcome);
    throw new Error(`${done}, with ${counted(problems, "problem")}.`);
  };
  const { lines = [], faults = [], remarks = [], problems = 0 } = result ?? plan ?? {};
  const unlisted = plan && !result ? plan.added + plan.replaced + plan.removed - lines.length : 0;
  return (
    <TaskDialog
      title={`Restore ${entries[1] ? `${entries.length} entries` : entries[0]?.key || bucket}?`}
      action="Restore"
      isDisabled={plan === undefined}
      onSubmit={submit}
    >
      <p role="status" class={error ? "fault" : ""}>
        {plan === undefined
          ? messageOf(error ?? "Preparing the preview…")
          : `${at ? `Returning to ${formatMoment(at)}` : "This"} adds ` +
            `${counted(plan.added, "file")} and replaces ${plan.replaced}. ` +
            (removes ? `It removes ${plan.removed}. ` : "") +
            "The present content stays restorable."}
      </p>
      {entries.some(({ isFolder }) => isFolder) && (
        <Switch
          label="Also delete objects that did not exist then"
          isOn={removes}
          onChange={setRemoves}
        />
      )}
      {faults.map((line) => <p key={line} class="fault">{line}</p>)}
      {problems > faults.length && (
        <p class="fault">and {formatCount(problems - faults.length)} more</p>
      )}
      <div class="changes">
        {lines.map((line) => <p key={line} class="key">{line}</p>)}
        {unlisted > 0 && <p>and {formatCount(unlisted)} more</p>}
        {Array.from(remarks, (line) => <p key={line} class="hint">Note: {line}</p>)}
      </div>
    </TaskDialog>
  );
}
